//! Interprets an observation: the leader, the members in quorum, and the committed monmap.

use std::collections::BTreeSet;
use std::time::Duration;

use moncluster_api::{MemberName, MemberStatus, QuorumState, ValidatedCluster, majority};

use crate::observation::{
    Answer, ClaimFact, ClaimPhase, CommittedMonmap, ContainerState, Observation, PodPhase,
};
use crate::observation::{MonState, PodFact};
use crate::report::is_managed;

/// An observation and the facts derived from it.
#[derive(Debug, Clone)]
pub(crate) struct View<'a> {
    pub(crate) cluster: &'a ValidatedCluster,
    pub(crate) observation: &'a Observation,
    /// The member whose report describes the quorum: the leader, or a peon if the leader does not respond.
    pub(crate) quorum_source: Option<(&'a MemberName, &'a Answer)>,
    /// The committed monmap, only if it is known to be current.
    pub(crate) map: Option<&'a CommittedMonmap>,
    /// The known voters, by rank.
    pub(crate) voters: Vec<MemberName>,
    /// The voters that are in quorum.
    pub(crate) in_quorum: BTreeSet<MemberName>,
    pub(crate) state: QuorumState,
}

impl<'a> View<'a> {
    pub(crate) fn new(cluster: &'a ValidatedCluster, seen: &'a Observation) -> Self {
        let mut view = Self {
            cluster,
            observation: seen,
            quorum_source: None,
            map: None,
            voters: Vec::new(),
            in_quorum: BTreeSet::new(),
            state: QuorumState::Unknown,
        };
        view.quorum_source = view.find_quorum_source();
        view.voters = view.find_voters();
        if let Some((_, speaker)) = view.quorum_source {
            view.in_quorum =
                speaker.quorum.iter().filter(|name| view.voters.contains(name)).cloned().collect();
            view.map = seen.committed.as_ref().filter(|map| {
                view.is_fresh(map.at)
                    && map.epoch == speaker.monmap_epoch
                    && map.voters.len() == view.voters.len()
                    && map.voters.iter().all(|voter| view.voters.contains(&voter.name))
            });
        }
        view.state = view.quorum_state();
        view
    }

    /// Calls `evaluate` as if the alternative settings (the spec or `lastGood`) were in effect.
    pub(crate) fn with_alternative<T>(&self, evaluate: impl FnOnce(&View<'_>) -> T) -> Option<T> {
        let cluster = self.cluster.alternative()?;
        let seen =
            Observation { nodes: self.observation.alternative_nodes.clone(), ..self.observation.clone() };
        Some(evaluate(&View::new(cluster, &seen)))
    }

    /// Returns whether a fact from this time is recent enough to use.
    fn is_fresh(&self, at: moncluster_api::Moment) -> bool {
        let limit = (self.cluster.healing().probe_interval.0 * 2).max(FRESH_MIN);
        self.observation.now.since(at) <= limit && at.since(self.observation.now) <= limit
    }

    /// Returns a monitor's fresh status, if it belongs to this cluster.
    pub(crate) fn answer(&self, name: &MemberName) -> Option<&'a Answer> {
        self.any_answer(name).filter(|answer| !self.is_foreign(answer))
    }

    fn any_answer(&self, name: &MemberName) -> Option<&'a Answer> {
        self.observation.probes.get(name).filter(|probe| self.is_fresh(probe.at))?.answer.as_ref()
    }

    /// Returns whether the monitor under this name belongs to another cluster.
    pub(crate) fn answers_foreign(&self, name: &MemberName) -> bool {
        self.any_answer(name).is_some_and(|answer| self.is_foreign(answer))
    }

    fn is_foreign(&self, answer: &Answer) -> bool {
        self.observation.status.fsid.as_ref().is_some_and(|fsid| *fsid != answer.fsid)
    }

    /// Returns the fresh statuses of all monitors of this cluster.
    pub(crate) fn answers(&self) -> impl Iterator<Item = (&'a MemberName, &'a Answer)> {
        self.observation.probes.keys().filter_map(|name| Some((name, self.answer(name)?)))
    }

    fn find_quorum_source(&self) -> Option<(&'a MemberName, &'a Answer)> {
        let serves = |answer: &Answer| {
            let size = answer.members.iter().filter(|member| member.rank.is_some()).count();
            answer.ready && answer.quorum.len() > size / 2 && answer.leader.is_some()
        };
        let key = |(name, answer): &(&MemberName, &Answer)| {
            let leads = answer.state == MonState::Leader;
            (answer.election_epoch, answer.monmap_epoch, leads, std::cmp::Reverse((*name).clone()))
        };
        self.answers()
            .filter(|(_, answer)| matches!(answer.state, MonState::Leader | MonState::Peon) && serves(answer))
            .max_by_key(key)
    }

    fn find_voters(&self) -> Vec<MemberName> {
        let of = |answer: &Answer| {
            let mut members: Vec<_> =
                answer.members.iter().filter_map(|m| Some((m.rank?, m.name.clone()))).collect();
            members.sort();
            members.into_iter().map(|(_, name)| name).collect::<Vec<_>>()
        };
        if let Some((_, speaker)) = self.quorum_source {
            return of(speaker);
        }
        let newest = self.answers().max_by_key(|(_, answer)| answer.monmap_epoch);
        let read = self.observation.committed.as_ref();
        let recorded = self.observation.status.quorum.monmap_epoch;
        match (newest, read) {
            (Some((_, answer)), _)
                if answer.monmap_epoch >= read.map_or(recorded, |map| map.epoch.max(recorded)) =>
            {
                of(answer)
            }
            (_, Some(map)) if map.epoch >= recorded => {
                map.voters.iter().map(|voter| voter.name.clone()).collect()
            }
            _ => {
                let mut ranked: Vec<_> =
                    self.observation.status.members.iter().filter_map(|m| Some((m.rank?, &m.name))).collect();
                ranked.sort();
                ranked.into_iter().map(|(_, name)| name.clone()).collect()
            }
        }
    }

    fn quorum_state(&self) -> QuorumState {
        if let Some((_, speaker)) = self.quorum_source {
            return match slack(self.in_quorum.len() + self.count_joining(speaker), self.voters.len()) {
                _ if self.in_quorum.len() == self.voters.len() => QuorumState::Full,
                slack if slack >= 1 => QuorumState::Degraded,
                _ => QuorumState::AtRisk,
            };
        }
        // No responding monitor is in a quorum. Counts the voters that could form one without them.
        let elsewhere = self
            .voters
            .iter()
            .filter(|name| self.answer(name).is_none() && !self.is_certainly_down(name))
            .count();
        let since = self.observation.status.quorum.leaderless_since;
        let long = since.is_some_and(|since| self.observation.now.since(since) >= LEADERLESS_TIMEOUT);
        let possible = elsewhere as u32 >= majority(self.voters.len() as u32);
        match long && !possible && !self.voters.is_empty() {
            true => QuorumState::Lost,
            false => QuorumState::Unknown,
        }
    }

    /// Returns whether Kubernetes proves that no process of this member runs.
    fn is_certainly_down(&self, name: &MemberName) -> bool {
        let Some(pod) = self.observation.pods.get(name) else {
            return !self.is_external(name);
        };
        let Some(node) = pod.node.as_ref() else {
            return true;
        };
        match self.observation.nodes.get(node) {
            None => true,
            Some(node) if node.out_of_service => true,
            Some(node) => node.ready && !is_running(pod),
        }
    }

    /// Counts the voters that are about to join the quorum: they respond, have the committed data, and would count
    /// as soon as another member failed. Such a voter was just added, or its vote arrived after the last election
    /// was won, and another election follows soon. A voter may stand for election under a monmap learned from its
    /// peers before that map's commit reaches it; it then reports the previous epoch.
    fn count_joining(&self, speaker: &Answer) -> usize {
        let status = &self.observation.status;
        let newcomer = status.operation.as_ref().map(|it| it.replacement.as_ref().unwrap_or(&it.target));
        let is_new = |name: &MemberName| {
            let since = status.member(name).and_then(|member| member.out_since);
            newcomer == Some(name)
                || since.is_none_or(|since| self.observation.now.since(since) < JOINING_TIMEOUT)
        };
        let arrives = |answer: &Answer| {
            let takes_part = match answer.state {
                MonState::Probing | MonState::Electing | MonState::Peon | MonState::Learner => true,
                // While clients write, the voter must first fetch the versions that it missed. A full sync starts
                // at 0.
                MonState::Synchronizing => answer.last_committed > 0,
                // The voter responded before the election, and the quorum source after it.
                MonState::Leader => answer.election_epoch < speaker.election_epoch,
                MonState::Shutdown => false,
            };
            takes_part
                && answer.monmap_epoch + 1 >= speaker.monmap_epoch
                && answer.last_committed + JOINING_LAG_MAX >= speaker.last_committed
        };
        let outside = self.voters.iter().filter(|name| !self.in_quorum.contains(*name) && is_new(name));
        outside.filter(|name| self.answer(name).is_some_and(arrives)).count()
    }

    /// Returns the number of voters in quorum beyond a majority.
    pub(crate) fn slack(&self) -> i64 {
        slack(self.in_quorum.len(), self.voters.len())
    }

    pub(crate) fn is_voter(&self, name: &MemberName) -> bool {
        self.voters.contains(name)
    }

    /// Returns whether the spec lists this monitor as external. A member of this MonCluster never is.
    pub(crate) fn is_external(&self, name: &MemberName) -> bool {
        self.cluster.spec().external_members.contains(name) && !is_managed(self, name)
    }

    /// Counts the voters that `spec.replicas` covers: neither external nor unknown ones.
    pub(crate) fn replicas(&self) -> u32 {
        self.voters.iter().filter(|name| is_managed(self, name)).count() as u32
    }

    /// Returns a name in `spec.externalMembers` that is not an external voter: not added yet, or mistyped.
    pub(crate) fn missing_external(&self) -> Option<&'a MemberName> {
        self.cluster
            .spec()
            .external_members
            .iter()
            .find(|name| !self.is_voter(name) || !self.is_external(name))
    }

    pub(crate) fn leader(&self) -> Option<&'a MemberName> {
        self.quorum_source.and_then(|(_, speaker)| speaker.leader.as_ref())
    }

    /// Returns whether all other voters are in quorum.
    pub(crate) fn others_in_quorum(&self, name: &MemberName) -> bool {
        self.voters.iter().all(|voter| voter == name || self.in_quorum.contains(voter))
    }

    /// Returns whether a member's Service exists, and has the member's recorded address.
    pub(crate) fn service_has_address_of(&self, member: &MemberStatus) -> bool {
        let ip = self.observation.services.get(&member.name).and_then(|service| service.ip.as_ref());
        ip.is_some() && ip == member.address.as_deref().and_then(ip_of).as_ref()
    }

    /// Returns the PVC that holds this member's store, if it is the recorded one and is usable.
    pub(crate) fn store(&self, name: &MemberName) -> Option<&'a ClaimFact> {
        let recorded = self.observation.status.member(name).and_then(|member| member.pvc_uid.as_ref());
        // No new pod can use a Terminating PVC.
        let has_pod = self.observation.pods.get(name).is_some_and(|pod| pod.node.is_some() && !pod.deleting);
        self.observation.claims.get(name).filter(|claim| {
            recorded.is_none_or(|uid| *uid == claim.uid)
                && claim.phase != ClaimPhase::Lost
                && !claim.volume_missing
                && (has_pod || !claim.deleting)
                && claim.retired_until.is_none()
        })
    }

    /// Returns whether a member's external exposure matches the spec.
    pub(crate) fn is_exposed_as_wanted(&self, name: &MemberName) -> bool {
        self.observation.status.member(name).is_none_or(|member| member.expose == self.cluster.expose())
    }

    /// Counts the other members in quorum that report this one as out of quorum.
    pub(crate) fn peers_reporting_out(&self, name: &MemberName) -> usize {
        let misses = |peer: &&MemberName| {
            *peer != name && self.answer(peer).is_some_and(|answer| !answer.quorum.contains(name))
        };
        self.in_quorum.iter().filter(misses).count()
    }
}

/// A voter that responds but has been out of quorum for longer than this no longer counts as joining.
const JOINING_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum lag of a joining voter, in Paxos versions. Some are committed between two probes.
const JOINING_LAG_MAX: u64 = 1000;

/// Returns the number of live voters beyond a majority of `size`.
pub(crate) fn slack(live: usize, size: usize) -> i64 {
    // Both count monitors in a monmap, so the casts cannot overflow.
    live as i64 - i64::from(majority(size as u32))
}

pub(crate) fn is_running(pod: &PodFact) -> bool {
    match pod.phase {
        PodPhase::Running | PodPhase::Unknown => pod.container == ContainerState::Running,
        PodPhase::Pending | PodPhase::Succeeded | PodPhase::Failed => false,
    }
}

/// Formats `IP:PORT`, with an IPv6 address in brackets.
pub(crate) fn endpoint(ip: &str, port: u16) -> String {
    if ip.contains(':') { format!("[{ip}]:{port}") } else { format!("{ip}:{port}") }
}

/// Returns the IP of an `IP:PORT`.
pub(crate) fn ip_of(address: &str) -> Option<String> {
    let (ip, _) = address.rsplit_once(':')?;
    Some(ip.trim_start_matches('[').trim_end_matches(']').to_owned())
}

/// A round of probes may take a few seconds, however short the interval is.
const FRESH_MIN: Duration = Duration::from_secs(10);

/// Three election timeouts of ceph-mon (`mon_election_timeout` is 5 s). After this long without a leader, the cause
/// is not merely a slow election.
pub(crate) const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(15);

//! Probing: finds the live peers, whether this monitor is behind, and whether a quorum already exists.

mod sync_choice;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{MapEpoch, Rank, Version};
use mon_types::kv::StoreError;
use mon_types::message::{MMonElection, MMonProbe, ProbeOp};
use mon_types::monmap::MonMap;
use mon_types::release::NEWER_RELEASE_ADVICE;

use crate::bug::{self, Bug};
use crate::consensus::election::PeerInfo;
use crate::consensus::members::Members;
use crate::consensus::sync::Kind;
use crate::consensus::{Consensus, Role, fence};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// Probe results since the last bootstrap.
#[derive(Debug, Clone, Default)]
pub(crate) struct Probe {
    /// Members outside any quorum that replied, with their committed ranges.
    found: BTreeMap<Rank, (Version, Version)>,
    /// Peers probed back since the last full round, so that two probing monitors do not loop.
    probed_back: BTreeSet<AddrVec>,
    /// Members that replied and from which no sync is needed.
    in_sync_with: BTreeSet<Rank>,
    /// The proposals of ceph-mons that have not replied yet. A ceph-mon proposes only once in 5 s.
    pub(super) early_proposals: BTreeMap<Rank, MMonElection>,
    next: Duration,
    joined_at: Option<Duration>,
    /// The quorum's last committed version when one of its members first replied.
    first_seen: Option<Version>,
    pub(crate) followed_at: Option<Duration>,
    /// The leader that has not yet answered a request to follow it, and the time of that request.
    pub(super) unanswered_follow: Option<(AddrVec, Duration)>,
    /// When the first possible provider for a forced sync replied.
    first_source: Option<Duration>,
}

/// Maximum number of peers outside the monmap that are probed back.
const EXTRA_PEERS_MAX: usize = 32;
/// Interval between requests to join the monmap.
const JOIN_INTERVAL: Duration = Duration::from_secs(2);
/// Time between values for each attempt of a ceph-mon to join, up to ceph-mon's own `paxos_propose_interval`.
const VALUE_INTERVAL_STEP: Duration = Duration::from_millis(100);
const VALUE_INTERVAL_MAX: Duration = Duration::from_secs(1);

impl Probe {
    pub(crate) fn reset(&mut self) {
        self.found.clear();
        self.in_sync_with.clear();
        self.early_proposals.clear();
    }

    pub(crate) fn found_names(&self, members: &Members) -> BTreeSet<String> {
        let ranks = self.found.keys().copied().chain(members.me());
        ranks.filter_map(|rank| members.monmap().name_of(rank).map(str::to_owned)).collect()
    }
}

impl Consensus {
    /// Returns the least time between two values. ceph-mon joins only if the quorum commits at most
    /// `paxos_max_join_drift` values between the end of its sync and its next probe (`Monitor::handle_probe_reply`).
    #[must_use]
    pub fn value_interval(&self) -> Option<Duration> {
        let attempts = self.liveness.join_attempts();
        (attempts > 0 && !self.fence.is_recovering())
            .then(|| (VALUE_INTERVAL_STEP * attempts).min(VALUE_INTERVAL_MAX))
    }

    /// Probes all known peers.
    pub(crate) fn send_probes(&mut self, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        self.probe.next = cx.now.mono + self.config.probe_interval;
        self.probe.probed_back.clear();
        let mut peers: Vec<AddrVec> = self.members.others().map(|(_, info)| info.addrs.clone()).collect();
        peers.extend(self.extra_peers.iter().cloned());
        for peer in peers {
            if peer != self.identity.addrs
                && !peer.is_blank()
                && self.liveness.may_enqueue(&peer, cx.now.mono)
            {
                self.send_probe(cx, &peer)?;
            }
        }
        Ok(())
    }

    pub(crate) fn send_probe(&mut self, cx: &mut Cx<'_>, to: &AddrVec) -> Result<(), StoreError> {
        let mut m = self.probe_message(cx, ProbeOp::Probe, self.paxos.last_committed())?;
        // ceph-mon sends 0 here. A higher version makes an electing ceph-mon that is behind start a sync with its
        // election timer still running, and it aborts if that fires (`Monitor::handle_probe_probe`).
        if !self.liveness.is_confirmed_moncluster(to) {
            m.paxos_first_version = Version(0);
        }
        cx.out.send(to, m, None);
        Ok(())
    }

    /// Probes a peer again if its reply shows that it is a moncluster, and lacks versions that this monitor has trimmed.
    /// The first probe may have had no first version.
    fn probe_peer_behind(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonProbe,
    ) -> Result<(), StoreError> {
        let is_behind = self.paxos.first_committed() > m.paxos_last_version.next();
        let is_moncluster = !m.past.is_empty();
        if self.role == Role::Probing
            && is_behind
            && is_moncluster
            && self.probe.probed_back.insert(from.clone())
        {
            cx.out.send(from, self.probe_message(cx, ProbeOp::Probe, self.paxos.last_committed())?, None);
        }
        Ok(())
    }

    /// Builds a probe message with this monitor's state and the checksums of its values up to `until`.
    fn probe_message(&self, cx: &Cx<'_>, op: ProbeOp, until: Version) -> Result<MMonProbe, StoreError> {
        let mut m = MMonProbe::new(self.identity.fsid, op, self.identity.name.clone());
        m.has_ever_joined = self.joined;
        m.mon_release = self.identity.release as u8;
        m.required_features = self.required_features().0;
        m.paxos_first_version = self.paxos.first_committed();
        m.paxos_last_version = self.paxos.last_committed();
        if !self.config.ceph_mon_rule {
            m.past = self.recent_checksums(cx.store, until)?;
        }
        Ok(m)
    }

    /// Sends the monmap and the committed range to a peer whose last committed version is `last`.
    pub(crate) fn send_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        to: &AddrVec,
        has_joined: bool,
        last: Version,
    ) -> Result<(), StoreError> {
        if has_joined && self.members.rank_of(to).is_none() {
            return self.send_durable_probe_reply(cx, to);
        }
        cx.out.send(to, self.probe_reply(cx, last)?, None);
        Ok(())
    }

    /// Builds the probe reply for a peer whose last committed version is `last`.
    pub(crate) fn probe_reply(&self, cx: &Cx<'_>, last: Version) -> Result<MMonProbe, StoreError> {
        let mut m = self.probe_message(cx, ProbeOp::Reply, last)?;
        m.monmap = self.members.encoded().clone();
        if let Some(view) = self.view.as_ref().filter(|view| !view.learner) {
            m.quorum = view.members.clone();
            m.leader = Some(view.leader);
        }
        Ok(m)
    }

    fn required_features(&self) -> mon_types::features::Features {
        mon_types::features::Features::required_in_quorum(self.members.monmap().persistent_features)
    }

    pub(crate) fn tick_probe(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.election_wanted && cx.now.mono >= self.elector.not_before() {
            self.election_wanted = false;
            match self.role {
                Role::Probing => self.maybe_elect(cx),
                Role::Leader | Role::Peon | Role::Electing => self.want_election(cx),
                Role::Synchronizing | Role::Learner => {}
            }
        }
        if self.probe_deadline().is_some_and(|due| cx.now.mono >= due) {
            self.send_probes(cx)?;
        }
        Ok(())
    }

    pub(crate) fn probe_deadline(&self) -> Option<Duration> {
        let peers = self.members.others().next().is_some() || !self.extra_peers.is_empty();
        (self.role == Role::Probing && peers).then_some(self.probe.next)
    }

    pub(crate) fn handle_probe(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonProbe) -> Result<(), Halt> {
        if m.fsid != self.identity.fsid {
            self.log_foreign_monitor(cx, from, &format!("mon.{}", m.name), m.fsid);
            return Ok(());
        }
        if m.op == ProbeOp::Reply {
            if self.is_dropped(from) {
                return Ok(());
            }
            self.record_peer_monmap(from, &m.monmap);
            self.probe_peer_behind(cx, from, &m)?;
        }
        let (first, last) = (m.paxos_first_version, m.paxos_last_version);
        match m.op {
            ProbeOp::Probe => {
                if matches!(self.role, Role::Leader | Role::Peon | Role::Electing) {
                    match self.compare_checksums(cx.store, &m.past)? {
                        Some(finding) => self.record_comparison(cx, from, finding),
                        None => _ = self.start_comparison(cx, from, first, last),
                    }
                }
                self.handle_probe_request(cx, from, &m)
            }
            ProbeOp::Reply if self.histories.is_comparing(from, cx.now.mono) => {
                self.histories.hold_reply(from, m);
                Ok(())
            }
            ProbeOp::Reply if self.must_compare(from, &m) => {
                match self.compare_checksums(cx.store, &m.past)? {
                    Some(finding) => {
                        self.record_comparison(cx, from, finding);
                        self.handle_compared_probe_reply(cx, from, finding, &m)
                    }
                    None if self.start_comparison(cx, from, first, last) => {
                        self.histories.hold_reply(from, m);
                        Ok(())
                    }
                    None => self.handle_probe_reply(cx, from, &m),
                }
            }
            ProbeOp::Reply => self.handle_probe_reply(cx, from, &m),
            ProbeOp::MissingFeatures => {
                let features = mon_types::features::Features(m.required_features);
                cx.out.log(
                    Level::Error,
                    format!(
                        "mon.{} rejects this monitor: its cluster requires release {} and features {}; raise or unset \
                         mon_release. {NEWER_RELEASE_ADVICE}",
                        m.name,
                        m.mon_release,
                        features.without(self.identity.features)
                    ),
                );
                Ok(())
            }
        }
    }

    fn handle_probe_request(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonProbe) -> Result<(), Halt> {
        let release_min = self.members.monmap().min_mon_release.0;
        if m.mon_release != 0 && m.mon_release < release_min {
            let mut refusal = self.probe_message(cx, ProbeOp::MissingFeatures, m.paxos_last_version)?;
            refusal.mon_release = release_min;
            cx.out.send(from, refusal, None);
            return Ok(());
        }
        if self.members.rank_of(from).is_none()
            && *from != self.identity.addrs
            && self.extra_peers.len() < EXTRA_PEERS_MAX
            && self.extra_peers.insert(from.clone())
        {
            self.publish_peers(cx);
        }
        // Only ceph-mon names no features in a probe. One that was removed from the monmap cannot join.
        if m.required_features == 0 && (self.members.rank_of(from).is_some() || !m.has_ever_joined) {
            self.liveness.record_join_attempt(from);
        }
        self.send_probe_reply(cx, from, m.has_ever_joined, m.paxos_last_version)?;
        let behind = m.paxos_first_version > self.paxos.last_committed().next();
        let may_be_rival = self.is_outsider(from)
            || fence::skips_versions(self.paxos.last_committed(), m.paxos_first_version);
        match self.role {
            // Its reply has its monmap. If this quorum is over, it times out by itself.
            Role::Leader | Role::Peon if behind && may_be_rival => Ok(self.send_probe(cx, from)?),
            Role::Leader | Role::Peon | Role::Electing if behind => {
                if self.can_propose() || self.role == Role::Peon {
                    self.note_overtaken(cx, &m.name);
                }
                self.bootstrap(cx, &format!("mon.{} has trimmed versions that this monitor lacks", m.name))
            }
            // The peer may have been down during the last round of probes.
            Role::Probing
                if !self.probe.found.contains_key(&self.rank_or_none(from))
                    && self.probe.probed_back.insert(from.clone()) =>
            {
                self.send_probe(cx, from)?;
                Ok(())
            }
            Role::Electing => {
                if let Some(rank) = self.members.rank_of(from) {
                    let last = m.paxos_last_version;
                    self.with_elector(cx, |elector, cx, input| {
                        elector.record_last_committed(cx, input, rank, last)
                    });
                }
                Ok(())
            }
            Role::Probing | Role::Synchronizing | Role::Leader | Role::Peon | Role::Learner => Ok(()),
        }
    }

    fn rank_or_none(&self, addrs: &AddrVec) -> Rank {
        self.members.rank_of(addrs).unwrap_or(Rank(u32::MAX))
    }

    /// Handles a probe reply from a peer whose history matches, as far as it can be compared.
    pub(crate) fn handle_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonProbe,
    ) -> Result<(), Halt> {
        if self.role != Role::Probing && self.role != Role::Electing {
            return Ok(());
        }
        let Ok(other) = self.members.decode_if_different(&m.monmap) else { return Ok(()) };
        let epoch = other.as_ref().unwrap_or_else(|| self.members.monmap()).epoch;
        if let Some(map) = other
            && self.should_adopt(&map, m)
        {
            self.adopt_monmap(cx, map)?;
            return self.bootstrap(cx, "a peer's monmap is newer");
        }
        if self.members.monmap().epoch == MapEpoch(0) && self.learn_name(from, &m.name) {
            self.publish_under_new_rank(cx);
            return self.bootstrap(cx, "learned a peer's name");
        }
        if self.role == Role::Electing {
            if !m.quorum.is_empty()
                && self.members.rank_of(from).is_some_and(|rank| self.elector.awaits(rank))
            {
                // The reply was sent after the proposal that this monitor acked, so that election is over.
                return self.bootstrap(cx, &format!("mon.{} is in a quorum without this monitor", m.name));
            }
            // The peer may have rejected the proposal or the ack because it carried an older monmap.
            self.with_elector(cx, |elector, cx, input| elector.resend_to(cx, input, from));
            // The replies of other peers may have ended the probing before this one arrived.
            return if m.quorum.is_empty() { self.handle_early_proposal(cx, from) } else { Ok(()) };
        }
        if self.leaving.is_some() {
            // The monmap alone does not help a peer that lacks the values before it. This monitor may be their only
            // source.
            let values =
                m.paxos_last_version >= self.paxos.last_committed() || bug::is_on(Bug::LeavesWithValues);
            let has = values && epoch >= self.members.monmap().epoch;
            return self.note_informed(self.members.rank_of(from).filter(|_| has));
        }
        if !self.seeks_quorum() {
            return Ok(());
        }
        if !m.quorum.is_empty() {
            self.probe.first_seen.get_or_insert(m.paxos_last_version);
        }
        if let Some(kind) = self.sync_needed(from, m) {
            if self.should_wait_for_other_provider(cx.now.mono, from) {
                return Ok(());
            }
            let asked = self.forced_sync.rejected_recently(from, cx.now.mono, self.config.probe_interval);
            return if asked { Ok(()) } else { self.start_sync(cx, from, kind, m.paxos_first_version) };
        }
        if self.marks.must_sync() {
            self.forced_sync.record_rejection(from, cx.now.mono);
            return Ok(());
        }
        if self.holds_back_reply(cx, from, m) {
            return Ok(());
        }
        self.probe.in_sync_with.extend(self.members.rank_of(from));
        if m.quorum.is_empty() {
            if let Some(rank) = self.members.rank_of(from) {
                self.probe.found.insert(rank, (m.paxos_first_version, m.paxos_last_version));
                self.handle_early_proposal(cx, from)?;
                if self.role == Role::Probing {
                    self.maybe_elect(cx);
                }
            }
            return Ok(());
        }
        self.join_quorum(cx, from, m);
        Ok(())
    }

    /// Handles the proposal that a ceph-mon sent before its probe reply, if any.
    fn handle_early_proposal(&mut self, cx: &mut Cx<'_>, from: &AddrVec) -> Result<(), Halt> {
        let Some(proposal) = self.probe.early_proposals.remove(&self.rank_or_none(from)) else {
            return Ok(());
        };
        self.dispatch_election(cx, from, proposal)?;
        self.run_until_idle(cx)
    }

    /// Whether a peer's monmap supersedes the local one.
    pub(super) fn should_adopt(&self, map: &MonMap, m: &MMonProbe) -> bool {
        let current = self.members.monmap();
        m.has_ever_joined
            && map.fsid == self.identity.fsid
            && map.epoch > MapEpoch(0)
            && (map.epoch > current.epoch || (!self.joined && !self.map_from_cluster && map != current))
    }

    /// Fills in a peer's name or address. Before the first quorum, the monmap may have only one of them.
    fn learn_name(&mut self, from: &AddrVec, name: &str) -> bool {
        let known = self.members.monmap();
        let stand_in =
            from.0.iter().find_map(|addr| known.name_of_addr(addr)).filter(|n| n.starts_with("noname-"));
        if stand_in.is_none() && known.mons.get(name).is_none_or(|info| !info.addrs.is_blank()) {
            return false;
        }
        let mut map = known.clone();
        let changed = match stand_in {
            Some(stand_in) => map.rename(stand_in, name),
            None => match map.mons.get_mut(name).filter(|info| info.addrs.is_blank()) {
                Some(info) => {
                    info.addrs = from.clone();
                    true
                }
                None => false,
            },
        };
        if changed {
            map.rank_by_address();
            self.members = Members::new(map, &self.identity);
        }
        changed
    }

    /// Whether a peer's history must be compared before its reply is handled. A sync of recent values does its own
    /// comparison.
    fn must_compare(&self, from: &AddrVec, m: &MMonProbe) -> bool {
        let is_searching = matches!(self.role, Role::Probing | Role::Electing);
        let syncs = self.role == Role::Probing
            && !self.histories.has_diverged(from)
            && m.monmap == *self.members.encoded()
            && self.sync_needed(from, m) == Some(Kind::Recent);
        is_searching && !syncs && self.seeks_quorum()
    }

    /// Reacts to an existing quorum: calls an election, follows as a learner, or requests to join the monmap.
    fn join_quorum(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonProbe) {
        let leader = m.leader.and_then(|rank| self.members.addrs_of(rank)).cloned();
        // The first quorum may have listed this monitor by name only. Its members ignore proposals from an
        // unlisted address.
        let listed_addrs = self.members.me().and_then(|me| self.members.addrs_of(me));
        if listed_addrs.is_some_and(|addrs| !addrs.is_blank()) {
            // In a moncluster quorum, a member that cannot reach the leader would only disrupt it.
            let reaches = leader.as_ref().is_none_or(|leader| !self.liveness.is_dead(leader, cx.now.mono));
            if reaches
                || !self.liveness.is_moncluster(from)
                || m.leader.is_some_and(|leader| self.should_replace_leader(cx.now.mono, leader, &m.quorum))
            {
                self.want_election(cx);
            }
            return;
        }
        let Some(leader) = leader else { return };
        if self.is_learner() {
            // Until the cluster's store lists this monitor as a learner, it keeps up by syncing. A ceph-mon leader
            // would not understand the follow request.
            if self.learners.contains_key(&self.identity.name) && self.following.as_ref() != Some(&leader) {
                self.follow(cx, &leader);
            }
            return;
        }
        if self.probe.joined_at.is_none_or(|at| cx.now.mono >= at + JOIN_INTERVAL) {
            self.probe.joined_at = Some(cx.now.mono);
            cx.out.log(Level::Info, "requesting to join the monmap");
            cx.out.send(&leader, self.identity.join_request(), None);
        }
    }

    /// Starts an election once a majority has been found.
    fn maybe_elect(&mut self, cx: &mut Cx<'_>) {
        let behind =
            |(first, _): &(Version, Version)| first.0 > 1 && *first > self.paxos.last_committed().next();
        let counted = self.probe.found.values().filter(|has| !behind(has)).count();
        if self.members.me().is_some() && counted + 1 >= self.members.majority() {
            self.want_election(cx);
        }
    }

    /// Whether an election message may be handled while still probing. One from moncluster includes the sender's
    /// log range. A ceph-mon must have replied to a probe first.
    pub(crate) fn may_elect_with(&self, from: &AddrVec, m: &MMonElection) -> bool {
        let marked = PeerInfo::of(m).is_some();
        marked || self.members.rank_of(from).is_some_and(|rank| self.probe.in_sync_with.contains(&rank))
    }
}

//! Computes the observed part of the status: members, quorum and endpoints. The rows add the operations.

pub(crate) mod action_event;
pub(crate) mod backup;
pub(crate) mod conditions;
mod member;
mod pending;
pub(crate) mod refusal;
mod release;
mod rollout;
pub(crate) mod storage;
pub(crate) mod suppress_noise;

use moncluster_api::{
    AuthStatus, Candidate, Endpoints, MemberName, MemberStatus, MonClusterStatus, ObjectNames, QuorumState,
    Recovery, VersionStatus, addrvec, majority,
};

use crate::decision::{Event, Reason};
use crate::view::{View, ip_of};
use crate::{placement, storage_class};

/// Returns the status updated from the observation, and the events for its changes.
pub(crate) fn observed(view: &View<'_>) -> (MonClusterStatus, Vec<Event>) {
    let mut status = view.observation.status.clone();
    status.observed_generation = view.cluster.generation();
    status.selector.clone_from(&view.observation.cluster.selector);
    recover_members(view, &mut status);
    for member in &mut status.members {
        member::update(view, member);
    }
    quorum(view, &mut status);
    let voters = view.voters.iter();
    status.replicas = view.replicas();
    status.ready_replicas = view.in_quorum.iter().filter(|name| is_managed(view, name)).count() as u32;
    status.updated_replicas = voters.filter(|name| is_updated(view, name)).count() as u32;
    if let Some(class) =
        storage_class::used_classes(&view.observation.claims).next().filter(|it| !it.is_empty())
    {
        status.storage_class_name = Some(class.clone());
    }
    rollout::update(view, &mut status);
    release::update(view, &mut status);
    // The key of a new or adopted cluster counts as current, and a rotation request can be withdrawn.
    let generation = view.cluster.spec().auth.admin_key_generation.unwrap_or(0);
    if !status.bootstrapped || generation <= status.auth.admin_key_generation {
        status.auth = AuthStatus { admin_key_generation: generation, replacing_admin_key: None };
    }
    status.healing.no_spare_node = (!placement::has_spare(view)).then(|| placement::advice(view));
    status.version = VersionStatus {
        current: view.answers().map(|(_, answer)| answer.version.clone()).filter(|v| !v.is_empty()).min(),
        target: Some(view.observation.cluster.image.clone()).filter(|image| !image.is_empty()),
    };
    status.endpoints = endpoints(view, &status);
    if let Some(map) = view.map {
        let is_complete = view.replicas() >= view.cluster.replicas();
        status
            .reserved_addresses
            .retain(|it| !is_complete && map.voters.iter().all(|voter| voter.address != *it));
    }
    let backup_event = backup::update(view, &mut status);
    status.recovery =
        (status.bootstrapped && view.state == QuorumState::Lost).then(|| recovery(view, &status));
    if status.hibernated_since.is_some() {
        // Members that were stopped on purpose have not failed, and no timeout runs for them.
        status.quorum.leaderless_since = None;
        status.recovery = None;
        status.members.iter_mut().for_each(member::end_outage);
        return (status, Vec::new());
    }
    let mut events = change_events(view, &status);
    events.extend(backup_event);
    events.extend(release::events(&view.observation.status.release, &status.release));
    (status, events)
}

/// Returns whether a voter's pod matches the spec.
pub(crate) fn is_updated(view: &View<'_>, name: &MemberName) -> bool {
    let wanted = view.observation.stateful_sets.get(name).map(|set| &set.revision_wanted);
    let has = view.observation.pods.get(name).map(|pod| &pod.revision);
    wanted.is_some() && wanted == has
}

/// Returns whether the operator manages this monitor: it has a status entry or an object of this cluster.
pub(crate) fn is_managed(view: &View<'_>, name: &MemberName) -> bool {
    let seen = view.observation;
    seen.status.member(name).is_some()
        || seen.stateful_sets.contains_key(name)
        || seen.services.contains_key(name)
        || seen.claims.get(name).is_some_and(|claim| claim.retired_until.is_none())
}

/// Restores the status entry of a managed voter that lacks one, and ensures that its name is never reused.
fn recover_members(view: &View<'_>, status: &mut MonClusterStatus) {
    if view.map.is_none() {
        return;
    }
    for name in view.voters.iter().filter(|name| is_managed(view, name)) {
        if status.member(name).is_none() && status.members.len() < 32 {
            status.members.push(MemberStatus::new(name.clone()));
        }
    }
    let used = view
        .voters
        .iter()
        .filter(|name| !view.is_external(name))
        .filter_map(MemberName::index)
        .map(|index| index.saturating_add(1))
        .max();
    status.next_member_index = status.next_member_index.max(used.unwrap_or(0));
}

fn quorum(view: &View<'_>, status: &mut MonClusterStatus) {
    let now = view.observation.now;
    let quorum = &mut status.quorum;
    quorum.state = view.state;
    quorum.in_quorum = view.voters.iter().filter(|name| view.in_quorum.contains(name)).cloned().collect();
    quorum.size = view.voters.len() as u32;
    quorum.required = majority(quorum.size);
    quorum.summary = format!("{}/{}", quorum.in_quorum.len(), quorum.size);
    // Such a member stops with any node that has an OSD.
    let circular = view.in_quorum.iter().filter(|name| storage_class::is_circular(view, name)).count() as u32;
    quorum.fault_tolerance = match view.quorum_source {
        Some(_) => u32::try_from(view.slack()).unwrap_or(0).saturating_sub(circular),
        None => 0,
    };
    quorum.leader = view.leader().cloned();
    quorum.observed_time = Some(now);
    let newest = view.answers().map(|(_, answer)| answer.last_committed).max();
    quorum.last_committed = quorum.last_committed.max(newest.unwrap_or(0));
    match view.quorum_source {
        Some((_, speaker)) => {
            quorum.election_epoch = speaker.election_epoch;
            quorum.monmap_epoch = speaker.monmap_epoch;
            quorum.leaderless_since = None;
            quorum.last_quorum_time = Some(now);
        }
        None if status.bootstrapped => quorum.leaderless_since = quorum.leaderless_since.or(Some(now)),
        None => {}
    }
}

fn endpoints(view: &View<'_>, status: &MonClusterStatus) -> Endpoints {
    let names: ObjectNames<'_> = view.cluster.names();
    let members = || view.voters.iter().filter_map(|name| status.member(name));
    // A member serves msgr1 once it was restarted with the address. Later rollouts do not interrupt that.
    let serves = |it: &MemberStatus| it.msgr1 && (status.endpoints.msgr1 || is_updated(view, &it.name));
    let msgr1 = view.cluster.wants_msgr1(&view.observation.status)
        && members().next().is_some()
        && members().all(serves);
    let address = |name: &MemberName| {
        let (address, has_msgr1) = match view.is_external(name) {
            true => {
                let voter =
                    view.observation.committed.as_ref()?.voters.iter().find(|voter| voter.name == *name)?;
                (&voter.address, voter.msgr1)
            }
            false => (status.member(name)?.address.as_ref()?, true),
        };
        Some(addrvec(address, msgr1 && has_msgr1))
    };
    Endpoints {
        msgr1,
        mon_host: view.voters.iter().filter_map(address).collect::<Vec<_>>().join(","),
        service_name: names.client_service(),
        config_map_name: names.client_config(),
        keyring_secret_name: names.client_keyring(),
    }
}

/// Returns the voters whose stores exist, the one with the newest data first.
pub(crate) fn candidates(view: &View<'_>, status: &MonClusterStatus) -> Vec<Candidate> {
    let mut candidates: Vec<_> = status
        .members
        .iter()
        .filter(|member| view.is_voter(&member.name) && view.store(&member.name).is_some())
        .map(|member| Candidate {
            name: member.name.clone(),
            reachable: view.answer(&member.name).is_some(),
            last_committed: member.paxos.map_or(0, |paxos| paxos.last_committed),
        })
        .collect();
    candidates.sort_by_key(|candidate| (std::cmp::Reverse(candidate.last_committed), candidate.name.clone()));
    candidates
}

fn recovery(view: &View<'_>, status: &MonClusterStatus) -> Recovery {
    let candidates = candidates(view, status);
    let missing = majority(view.voters.len() as u32)
        .saturating_sub(candidates.iter().filter(|candidate| candidate.reachable).count() as u32);
    let lost = |name: &&MemberName| view.is_voter(name);
    let lost: Vec<_> = view
        .observation
        .addresses_refused
        .iter()
        .filter(lost)
        .filter_map(|name| {
            let address = status.member(name)?.address.as_deref().and_then(ip_of)?;
            Some(format!("{address} of mon.{name}"))
        })
        .collect();
    let addresses = match lost.is_empty() {
        true => String::new(),
        false => format!(
            "Kubernetes cannot restore the members' addresses ({}): free them if other Services have them. If Services \
             have a new range of addresses: kubectl moncluster recover --new-addresses. ",
            lost.join(", ")
        ),
    };
    let advice = match missing {
        0 if !addresses.is_empty() => addresses.trim_end().to_owned(),
        _ => format!(
            "{addresses}{missing} more monitor(s) must come back for a quorum: bring back the nodes or volumes of those that \
             are out, and the operator does the rest. Only if they are permanently lost: kubectl moncluster recover."
        ),
    };
    Recovery { candidates, advice }
}

/// Returns the events for changes that the operator did not cause.
fn change_events(view: &View<'_>, status: &MonClusterStatus) -> Vec<Event> {
    let before = &view.observation.status;
    let mut events = Vec::new();
    let mut emit = |reason, member: Option<&MemberName>, message: String| {
        events.push(Event { reason, member: member.cloned(), message });
    };
    for member in &status.members {
        let was = before.member(&member.name).and_then(|was| was.out_since);
        let name = &member.name;
        match (was, member.out_since, member.out_cause) {
            (None, Some(_), Some(cause)) => {
                emit(Reason::MemberOutOfQuorum, Some(name), format!("mon.{name} is out of quorum: {cause}"));
            }
            (Some(since), None, _) if member.in_quorum => {
                let seconds = view.observation.now.since(since).as_secs();
                let text = format!("mon.{name} is back in quorum after {seconds} s");
                emit(Reason::MemberBackInQuorum, Some(name), text);
            }
            _ => {}
        }
    }
    if let (Some(old), Some(new)) = (&before.quorum.leader, &status.quorum.leader)
        && old != new
    {
        emit(Reason::LeaderChanged, Some(new), format!("mon.{new} leads, after mon.{old}"));
    }
    let (old, new) = (before.quorum.state, status.quorum.state);
    if status.bootstrapped && old != new {
        match new {
            QuorumState::Lost => {
                let text =
                    status.recovery.as_ref().map_or_else(String::new, |recovery| recovery.advice.clone());
                emit(Reason::QuorumLost, None, format!("no quorum: {text}"));
            }
            QuorumState::AtRisk => {
                let text = format!("{} in quorum: one more failure loses the quorum", status.quorum.summary);
                emit(Reason::QuorumAtRisk, None, text);
            }
            QuorumState::Full | QuorumState::Degraded | QuorumState::Unknown => {}
        }
        if old == QuorumState::Lost && new.has_quorum() {
            emit(Reason::QuorumRestored, None, format!("{} in quorum", status.quorum.summary));
        }
    }
    events
}

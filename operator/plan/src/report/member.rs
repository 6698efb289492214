//! One member's entry in the status.

use moncluster_api::{MemberState, MemberStatus, OutageCause, PaxosStatus};

use crate::cause::cause;
use crate::observation::{Answer, MonState};
use crate::view::{View, endpoint};

/// Updates a member's entry. The address and the PVC are recorded once: if the objects differ later, the objects
/// are wrong.
pub(super) fn update(view: &View<'_>, member: &mut MemberStatus) {
    let name = member.name.clone();
    let seen = view.observation;
    let names = view.cluster.names();
    let in_map = view.map.and_then(|map| map.voters.iter().chain(&map.learners).find(|v| v.name == name));
    let service = seen.services.get(&name);
    if member.address.is_none() {
        member.expose = service.and_then(|service| service.expose);
        member.msgr1 = view.cluster.wants_msgr1(&seen.status);
    }
    member.msgr1 = in_map.map_or(member.msgr1, |voter| voter.msgr1);
    let ip = service.and_then(|service| service.ip.as_ref());
    let given = ip.map(|ip| endpoint(ip, view.cluster.network().msgr2_port));
    member.address = match in_map {
        Some(voter) => Some(voter.address.clone()),
        None => member.address.take().or(given),
    };
    if let Some(claim) = seen.claims.get(&name).filter(|claim| claim.retired_until.is_none()) {
        member.pvc_name = Some(names.claim(&name));
        member.pvc_uid = member.pvc_uid.take().or_else(|| Some(claim.uid.clone()));
    }
    let pod = seen.pods.get(&name);
    member.pod_name = pod.map(|_| names.pod(&name));
    member.pod_uid = pod.map(|pod| pod.uid.clone());
    if let Some(node) = pod.and_then(|pod| pod.node.as_ref()) {
        member.node_name = Some(node.clone());
        if let Some(fact) = seen.nodes.get(node) {
            member.topology.clone_from(&fact.topology);
        }
    }
    member.rank =
        view.voters.iter().position(|voter| *voter == name).and_then(|rank| u32::try_from(rank).ok());
    match view.answer(&name) {
        Some(answer) => apply_probe(view, member, answer),
        None => {
            member.state = MemberState::Unreachable;
            member.sync_bytes = None;
            member.sync_progress_time = None;
        }
    }
    update_quorum_state(view, member);
}

fn apply_probe(view: &View<'_>, member: &mut MemberStatus, answer: &Answer) {
    member.state = match answer.state {
        MonState::Leader => MemberState::Leader,
        MonState::Peon => MemberState::Peon,
        MonState::Electing => MemberState::Electing,
        MonState::Probing => MemberState::Probing,
        MonState::Synchronizing => MemberState::Synchronizing,
        MonState::Learner => MemberState::Learner,
        MonState::Shutdown => MemberState::Unreachable,
    };
    member.version = Some(answer.version.clone()).filter(|version| !version.is_empty());
    member.paxos =
        Some(PaxosStatus { first_committed: answer.first_committed, last_committed: answer.last_committed });
    member.store_bytes = Some(answer.store_bytes);
    member.disk_free_percent = match answer.disk_bytes_total {
        0 => None,
        total => {
            let percent = u128::from(answer.disk_bytes_available) * 100 / u128::from(total);
            Some(percent.min(100) as u8)
        }
    };
    member.last_seen_time = Some(view.observation.now);
    match answer.sync_bytes {
        Some(bytes) if member.sync_bytes != Some(bytes) => {
            member.sync_bytes = Some(bytes);
            member.sync_progress_time = Some(view.observation.now);
        }
        Some(_) => {}
        None => {
            member.sync_bytes = None;
            member.sync_progress_time = None;
        }
    }
}

/// Updates the member's quorum state and timestamps. Without a quorum, members that were out stay out, and no
/// others are marked as out.
fn update_quorum_state(view: &View<'_>, member: &mut MemberStatus) {
    let now = view.observation.now;
    member.in_quorum = view.in_quorum.contains(&member.name);
    member.in_quorum_since = member.in_quorum.then(|| member.in_quorum_since.unwrap_or(now));
    if member.in_quorum || !view.is_voter(&member.name) {
        end_outage(member);
    } else if view.quorum_source.is_some() || member.out_since.is_some() {
        let cause = cause(view, member);
        if member.out_cause.is_some_and(OutageCause::is_node_failure) && !cause.is_node_failure() {
            member.node_returned_time = Some(now);
        }
        member.out_since = member.out_since.or(Some(now));
        member.out_cause = Some(cause);
    }
}

pub(super) const fn end_outage(member: &mut MemberStatus) {
    (member.out_since, member.out_cause) = (None, None);
    (member.node_returned_time, member.failed_replacements) = (None, None);
}

//! Diagnoses why a member is out of quorum, and the replacement timeout for each cause.

use std::time::Duration;

use moncluster_api::{MemberName, MemberStatus, OutageCause};

use crate::observation::{ClaimFact, ContainerState, MonState, PodFact};
use crate::view::{View, is_running};

/// Returns the most likely cause of a member's outage.
pub(crate) fn cause(view: &View<'_>, member: &MemberStatus) -> OutageCause {
    let name = &member.name;
    if view.answers_foreign(name) {
        return OutageCause::Foreign;
    }
    let Some(claim) = view.store(name) else {
        return OutageCause::VolumeLost;
    };
    // A rejection is remembered for a while, also if a later request succeeded and its response was lost.
    if view.observation.addresses_refused.contains(name) && !view.service_has_address_of(member) {
        return OutageCause::AddressLost;
    }
    let pod = view.observation.pods.get(name);
    if pod.is_some_and(exited_with_bad_store) {
        return OutageCause::StoreCorrupt;
    }
    if let Some(cause) = node_cause(view, pod, claim) {
        return cause;
    }
    match view.answer(name) {
        Some(answer) if answer.state == MonState::Synchronizing => {
            let last = member.sync_progress_time.unwrap_or(view.observation.now);
            match view.observation.now.since(last) >= SYNC_STALLED_AFTER {
                true => OutageCause::SyncStalled,
                false => OutageCause::Synchronizing,
            }
        }
        Some(_) => OutageCause::Electing,
        None if pod.is_some_and(|pod| is_running(pod) && !pod.deleting) => OutageCause::Partitioned,
        // The kubelet does not mount a Terminating PVC again.
        None if claim.deleting => OutageCause::VolumeLost,
        None => OutageCause::PodFailing,
    }
}

/// Returns the cause according to the pod's node or, for an unscheduled pod, the nodes that the volume is bound to.
fn node_cause(view: &View<'_>, pod: Option<&PodFact>, claim: &ClaimFact) -> Option<OutageCause> {
    let names: Vec<&String> = match pod.and_then(|pod| pod.node.as_ref()) {
        Some(node) => vec![node],
        None => claim.nodes.iter().flatten().collect(),
    };
    if names.is_empty() {
        return None;
    }
    let nodes: Vec<_> = names.iter().filter_map(|name| view.observation.nodes.get(*name)).collect();
    if nodes.is_empty() {
        return Some(OutageCause::NodeDeleted);
    }
    if nodes.iter().all(|node| node.out_of_service) {
        return Some(OutageCause::OutOfService);
    }
    // A node that is cordoned and down is under maintenance and expected to return.
    if nodes.iter().all(|node| node.cordoned) {
        return Some(OutageCause::Drained);
    }
    nodes.iter().all(|node| !node.ready).then_some(OutageCause::NodeUnreachable)
}

/// Returns whether a member has been out for longer than its cause allows. A pod gets its whole timeout after its node
/// has returned, because most members rejoin then.
pub(crate) fn is_overdue(view: &View<'_>, member: &MemberStatus) -> bool {
    let Some((out_since, cause)) = member.out_since.zip(member.out_cause) else { return false };
    let since = member.node_returned_time.filter(|_| !cause.is_node_failure()).unwrap_or(out_since);
    replace_timeout(view, &member.name, cause).is_some_and(|it| view.observation.now.since(since) >= it)
}

/// Returns how long a member may be out for this cause before it is replaced; `None` means never.
fn replace_timeout(view: &View<'_>, name: &MemberName, cause: OutageCause) -> Option<Duration> {
    let after = view.cluster.healing().replace_after;
    let or_never = |span: moncluster_api::Span| (!span.is_zero()).then_some(span.0);
    match cause {
        OutageCause::VolumeLost | OutageCause::StoreCorrupt | OutageCause::AddressLost => {
            Some(after.volume_lost.0)
        }
        OutageCause::NodeDeleted | OutageCause::OutOfService => Some(after.node_deleted.0),
        OutageCause::NodeUnreachable => or_never(after.node_unreachable),
        OutageCause::PodFailing | OutageCause::SyncStalled => or_never(after.pod_failing),
        OutageCause::Drained => or_never(after.drained),
        // The operator itself may be partitioned, so two other members must also report it as out of quorum.
        OutageCause::Partitioned | OutageCause::Electing => match view.peers_reporting_out(name) >= 2 {
            true => or_never(after.node_unreachable),
            false => None,
        },
        OutageCause::Synchronizing | OutageCause::Foreign => None,
    }
}

/// docs/reference/exit-codes.md: 20 is "no store", 22 is "the store cannot be trusted".
fn exited_with_bad_store(pod: &PodFact) -> bool {
    pod.container != ContainerState::Running && matches!(pod.exit_code, Some(20 | 22))
}

/// Returns whether a monitor is down after it exited with code 25, disk full (docs/reference/exit-codes.md).
pub(crate) fn has_full_disk(view: &View<'_>, name: &MemberName) -> bool {
    view.answer(name).is_none()
        && view.observation.pods.get(name).is_some_and(|pod| pod.exit_code == Some(25))
}

/// A sync without progress for this long is stalled.
const SYNC_STALLED_AFTER: Duration = Duration::from_secs(300);

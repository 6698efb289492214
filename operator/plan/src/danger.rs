//! Stores that work now, and that a routine event would destroy. The operator stops no such member for a rollout or for
//! hibernation.

use moncluster_api::{CLAIM_DELETED, MemberName};

use crate::placement;
use crate::report::is_updated;
use crate::view::View;

/// What threatens a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Danger {
    /// Its PVC is Terminating. Kubernetes keeps that only as long as a pod on a node uses it.
    ClaimDeleted,
}

/// Returns what threatens the store of a member whose pod is on a node.
pub(crate) fn find(view: &View<'_>, name: &MemberName) -> Option<Danger> {
    view.observation.pods.get(name).filter(|pod| pod.node.is_some())?;
    view.store(name)?.deleting.then_some(Danger::ClaimDeleted)
}

/// Returns why a member's pod must keep running.
pub(crate) fn why_kept(view: &View<'_>, name: &MemberName) -> Option<&'static str> {
    match find(view, name) {
        Some(Danger::ClaimDeleted) => Some("its PVC was deleted, and lasts only as long as its pod"),
        None => None,
    }
}

/// Returns whether a member in danger can be stopped, so that its replacement gets its node. The others must hold the
/// quorum meanwhile, so none of them may be about to be drained.
pub(crate) fn can_give_up_node(view: &View<'_>, name: &MemberName) -> bool {
    let seen = view.observation;
    let stays = |other: &MemberName| {
        seen.pods.get(other).is_none_or(|pod| {
            !pod.deleting && pod.node.as_ref().and_then(|it| seen.nodes.get(it)).is_none_or(|it| !it.cordoned)
        })
    };
    find(view, name).is_some()
        && view.voters.len() >= 3
        && view.others_in_quorum(name)
        && view.voters.iter().all(stays)
        && placement::own_node_is_usable(view, name)
}

/// Returns why `spec.hibernate` cannot take effect yet.
pub(crate) fn hibernation_blocker(view: &View<'_>) -> Option<String> {
    let monitor = view.voters.iter().find_map(|name| Some(format!("mon.{name}: {}", why_kept(view, name)?)));
    let osd =
        view.observation.deleted_osd_claims.first().map(|claim| {
            format!("PVC {claim}: it was deleted, and lasts only as long as the pod of its OSD")
        });
    monitor.or(osd).map(|why| format!("hibernation waits for {why}"))
}

/// Reports the voters in danger, as a reason and a message.
pub(crate) fn problem(view: &View<'_>) -> Option<(&'static str, String)> {
    let danger = view.voters.iter().find_map(|name| find(view, name))?;
    let all = || view.voters.iter().filter(|name| find(view, name) == Some(danger));
    let names = all().map(|name| format!("mon.{name}")).collect::<Vec<_>>().join(", ");
    let rollout = if all().all(|name| is_updated(view, name)) { "" } else { "; the rollout waits for that" };
    Some(match danger {
        Danger::ClaimDeleted => (
            CLAIM_DELETED,
            format!(
                "the store of {names} lasts only as long as its pod, because its PVC was deleted: delete no pod and \
                 drain no node until the operator has replaced each such member{rollout}"
            ),
        ),
    })
}

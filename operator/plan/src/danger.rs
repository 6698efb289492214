//! Stores that work now, and that a routine event would destroy. The operator stops no such member for a rollout or for
//! hibernation.

use moncluster_api::{CLAIM_DELETED, MemberName, STORE_DELETED, VOLATILE_STORE};

use crate::action::Action;
use crate::observation::StoreCheck;
use crate::planner::target;
use crate::report::is_updated;
use crate::view::View;

/// What threatens a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Danger {
    /// Its PVC is Terminating. Kubernetes keeps that only as long as a pod on a node uses it.
    ClaimDeleted,
    /// Its files were deleted. The monitor works on with those that it has open.
    StoreDeleted,
    /// A reboot deletes it.
    Volatile,
}

impl Danger {
    /// Returns the reason and the cause of a replacement, if the store lasts only as long as its pod.
    pub(crate) fn deletion(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::ClaimDeleted => Some((CLAIM_DELETED, "its PVC was deleted")),
            Self::StoreDeleted => Some((STORE_DELETED, "its files were deleted")),
            Self::Volatile => None,
        }
    }
}

/// Returns what threatens the store of a member whose pod is on a node.
pub(crate) fn find(view: &View<'_>, name: &MemberName) -> Option<Danger> {
    let pod = view.observation.pods.get(name).filter(|pod| pod.node.is_some())?;
    let has_no_files = || view.answer(name).is_some_and(|it| it.disk_bytes_total > 0 && it.store_bytes == 0);
    match view.store(name)?.deleting {
        true => Some(Danger::ClaimDeleted),
        false if has_no_files() => Some(Danger::StoreDeleted),
        false => (pod.store_check == StoreCheck::Volatile).then_some(Danger::Volatile),
    }
}

/// Returns whether a monitor runs, and the check of its store has no result yet.
pub(crate) fn is_unchecked(view: &View<'_>, name: &MemberName) -> bool {
    let pod = view.observation.pods.get(name).filter(|pod| !pod.deleting && view.answer(name).is_some());
    pod.is_some_and(|pod| matches!(pod.store_check, StoreCheck::Due | StoreCheck::Running))
}

/// Returns the action that starts the check of a running monitor's store, if that is due.
pub(crate) fn start_check(view: &View<'_>, name: &MemberName) -> Option<Action> {
    let pod = view.observation.pods.get(name).filter(|pod| pod.store_check == StoreCheck::Due)?;
    is_unchecked(view, name)
        .then(|| Action::CheckStore { member: name.clone(), target: target(&pod.uid, "") })
}

/// Reports a voter whose store is not known to outlast a reboot, as a reason and a message.
pub(crate) fn remark(view: &View<'_>) -> Option<(&'static str, String)> {
    view.voters.iter().find_map(|name| {
        let why = match &view.observation.pods.get(name)?.store_check {
            StoreCheck::Impossible(why) => why,
            StoreCheck::Running if is_unchecked(view, name) => {
                "the container check-store of its pod has not finished"
            }
            StoreCheck::Passed | StoreCheck::Due | StoreCheck::Running | StoreCheck::Volatile => return None,
        };
        Some((
            "NotChecked",
            format!("it is not known whether the store of mon.{name} outlasts a reboot: {why}"),
        ))
    })
}

/// Returns why a member's pod must keep running.
pub(crate) fn why_kept(view: &View<'_>, name: &MemberName) -> Option<&'static str> {
    match find(view, name) {
        Some(Danger::ClaimDeleted) => Some("its PVC was deleted, and lasts only as long as its pod"),
        Some(Danger::StoreDeleted) => Some("its files were deleted, and last only as long as it runs"),
        Some(Danger::Volatile) => Some("a reboot would delete its store"),
        None => is_unchecked(view, name).then_some("its store is being checked"),
    }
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
    Some(match danger.deletion() {
        Some((reason, cause)) => (
            reason,
            format!(
                "the store of {names} lasts only as long as its pod, because {cause}: delete no pod and drain no node \
                 until the operator has replaced each such member{rollout}"
            ),
        ),
        None => {
            let advice = match view.observation.status.bootstrapped {
                true => format!(
                    "reboot no node, provide volumes on the nodes' disks, and then replace one member at a time, \
                     starting with kubectl moncluster replace {}{rollout}",
                    all().next()?
                ),
                false => "delete the MonCluster and its PVC, and use volumes on the nodes' disks".into(),
            };
            let text = format!(
                "a reboot would delete the store of {names}, because it is in memory or in the kubelet's container: \
                 {advice}; see docs/guides/runbook.md, \"A reboot would delete a store\""
            );
            (VOLATILE_STORE, text)
        }
    })
}

//! The condition CsiReady: whether ceph-csi can serve the StorageClasses. It is not a part of Ready, because clients
//! with librados or libcephfs need no driver.

use std::collections::BTreeSet;
use std::time::Duration;

use moncluster_api::ConditionStatus;
use moncluster_api::storage::{DRIVER_NOT_NEEDED, StorageNames};

use super::output::{Finding, Output};
use crate::{CsiFacts, Event, Observation};

const CONDITION: &str = "CsiReady";
/// A PVC is reported once it has been Pending for this long.
const PENDING_MAX: Duration = Duration::from_secs(30);

pub(super) fn report(seen: &Observation, out: &mut Output<'_>) {
    if seen.storage_classes.is_empty() {
        return out.status.conditions.retain(|it| it.kind != CONDITION);
    }
    let (status, (reason, message)) =
        match seen.csi.as_ref().map(|it| it.as_ref().map(|it| find_problem(seen, it))) {
            None => return,
            Some(Err(why)) => (ConditionStatus::Unknown, ("NotChecked", why.clone())),
            Some(Ok(Some(finding))) => (ConditionStatus::False, finding),
            Some(Ok(None)) => {
                (ConditionStatus::True, ("Ready", "the drivers are registered, and no PVC waits".into()))
            }
        };
    if status == ConditionStatus::False
        && reason != DRIVER_NOT_NEEDED
        && out.status.condition(CONDITION).is_none_or(|it| it.reason != reason)
    {
        out.events.push(Event { is_warning: true, reason: reason.into(), message: message.clone() });
    }
    out.set_condition(CONDITION, status, reason, &message);
}

/// Returns the reason of the first problem, and the messages of all.
fn find_problem(seen: &Observation, facts: &CsiFacts) -> Option<Finding> {
    let drivers = seen.storage_classes.values().filter_map(|class| class["provisioner"].as_str());
    let (running, missing): (BTreeSet<_>, _) = drivers.partition(|it| facts.drivers.contains(*it));
    let unmanaged = why_list_is_unmanaged(seen, facts).filter(|_| !running.is_empty());
    let is_used = |class: &String| {
        facts.pending.contains_key(class) || seen.client_volumes.iter().any(|it| it.class == *class)
    };
    let mut used = seen.storage_classes.iter().filter(|(name, _)| is_used(name));
    let is_needed =
        used.any(|(_, class)| class["provisioner"].as_str().is_some_and(|it| missing.contains(it)));
    let names = Vec::from_iter(missing).join(" or ");
    let advice = "set the chart values csi.install and csi.drivers, or check the driver's pods";
    let missing = is_needed.then(|| ("DriverMissing", format!("no node runs {names}: {advice}")));
    let unneeded = (!names.is_empty()).then(|| {
        (DRIVER_NOT_NEEDED, format!("no node runs {names}, and no PVC needs that yet: for PVCs, {advice}"))
    });
    let outdated = seen.cluster.monitor_list_error.clone().map(|why| ("MonitorListOutdated", why));
    let pending = seen.storage_classes.keys().filter_map(|class| facts.pending.get(class));
    let pending = pending.filter(|it| seen.now.since(it.created) >= PENDING_MAX).map(|it| {
        let why = it.warning.as_deref().unwrap_or("no controller of its driver has responded");
        ("ClaimPending", format!("PVC {}/{} is Pending: {why}", it.namespace, it.name))
    });
    let all = outdated.into_iter().chain(unmanaged).chain(missing).chain(pending);
    all.reduce(|(reason, first), (_, next)| (reason, format!("{first}; {next}"))).or(unneeded)
}

/// Healing changes the monitors' addresses, so a driver with a fixed list of them eventually mounts nothing.
fn why_list_is_unmanaged(seen: &Observation, facts: &CsiFacts) -> Option<Finding> {
    let metadata = &seen.storage.metadata;
    let names = StorageNames { namespace: metadata.namespace.as_ref()?, storage: metadata.name.as_ref()? };
    let message =
        "the driver does not learn of replaced monitors: set the chart value csi.install or csi.configMaps";
    let has_own_list = facts.mounted_config_maps.get(names.namespace)?.contains(&names.csi_config());
    (!has_own_list).then(|| ("MonitorListUnmanaged", message.into()))
}

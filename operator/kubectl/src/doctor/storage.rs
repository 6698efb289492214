//! Diagnoses the CephStorage. The operator's messages already say what to do.

use moncluster_api::ConditionStatus;
use moncluster_api::storage::{DRIVER_NOT_NEEDED, DaemonState, OsdState};

use super::{Finding, Severity};
use crate::render::storage::{alerts, health};
use crate::screen::{Screen, StorageError};

pub(super) fn diagnose(screen: &Screen) -> Vec<Finding> {
    let finding = |grade, what: String, advice: &str| Finding { grade, what, advice: advice.into() };
    if let Some(StorageError { is_forbidden, message }) = &screen.storage_error {
        // A role that covers only the monitors is no fault of the cluster.
        let grade = if *is_forbidden { Severity::Ok } else { Severity::Warning };
        return vec![finding(grade, format!("storage not checked: {message}"), "")];
    }
    let Some(storage) = &screen.storage else { return Vec::new() };
    let status = &storage.status;
    if status.conditions.is_empty() {
        let what = format!("the operator has never reconciled CephStorage {}", storage.name);
        return vec![finding(Severity::Warning, what, "check the operator's version and log")];
    }
    let has_data = status.osds.iter().any(|osd| osd.state != OsdState::Creating) && status.pgs.total > 0;
    let is_unavailable = status.condition("Available").is_some_and(|it| it.status == ConditionStatus::False);
    let lost = status.osds.iter().filter(|osd| osd.state == OsdState::Lost).count();
    let grade = match status.health.as_deref() {
        _ if has_data && (is_unavailable || lost > 1) => Severity::Critical,
        Some("HEALTH_ERR") => Severity::Critical,
        Some("HEALTH_OK") => Severity::Ok,
        _ => Severity::Warning,
    };
    let what = format!("storage {}: health {}, {} OSDs up", storage.name, health(status), status.osd_summary);
    let has_details = grade != Severity::Ok && status.health.is_some();
    let summary =
        finding(grade, what, if has_details { "kubectl moncluster ceph health detail" } else { "" });
    let alerts =
        alerts(storage).into_iter().map(|it| finding(Severity::Warning, format!("storage {it}"), ""));
    let daemons = status.daemons.iter().filter(|daemon| daemon.state == DaemonState::Down);
    let daemons = daemons.map(|it| finding(Severity::Warning, format!("{} is Down", it.name), &it.message));
    let osds = status.osds.iter().filter(|osd| osd.state != OsdState::Up).map(|osd| {
        let grade = if osd.state == OsdState::Removed { Severity::Ok } else { Severity::Warning };
        let remedies =
            osd.remedies.iter().map(|it| format!("\n{}:\n  {}", it.when, it.commands.join("\n  ")));
        let advice: String = std::iter::once(osd.message.clone()).chain(remedies).collect();
        finding(grade, format!("osd.{} is {:?}", osd.id, osd.state), &advice)
    });
    let driver = status.condition("CsiReady").filter(|it| it.reason == DRIVER_NOT_NEEDED);
    let driver = driver.map(|it| finding(Severity::Ok, it.message.clone(), ""));
    std::iter::once(summary).chain(driver).chain(alerts).chain(daemons).chain(osds).collect()
}

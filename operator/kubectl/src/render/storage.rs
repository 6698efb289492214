//! Renders the CephStorage on the status screen.

use moncluster_api::ConditionStatus;
use moncluster_api::storage::{CephStorageStatus, DRIVER_NOT_NEEDED};

use super::Table;
use super::members::{bytes, or_dash};
use crate::screen::Storage;

/// Renders the summary, alerts and daemons.
pub(super) fn storage(storage: &Storage) -> String {
    let status = &storage.status;
    let Some(ready) = status.condition("Ready") else {
        return format!("\nStorage    {}: not reconciled yet\n", storage.name);
    };
    let mut text = String::from("\n");
    let mut line = |name: &str, value: String| text.push_str(&format!("{name:<10} {value}\n"));
    line("Storage", format!("{}: Ready {} ({})", storage.name, ready.status, ready.reason));
    line("Health", health(status));
    if let Some(image) = &status.image {
        line("Image", format!("{}, Ceph {}", image.source.reference(), image.version));
    }
    let capacity = bytes(status.capacity_bytes);
    line("OSDs", format!("{} up, {}% of {capacity} used", status.osd_summary, status.used_percent));
    line("PGs", format!("{}: {} active, {} clean", status.pgs.total, status.pgs.active, status.pgs.clean));
    if !status.storage_classes.is_empty() {
        line("Classes", status.storage_classes.join(", "));
    }
    for (index, alert) in alerts(storage).into_iter().enumerate() {
        line(if index == 0 { "Alerts" } else { "" }, alert);
    }
    let mut table = Table::new(&["DAEMON", "STATE", "NODE", "MESSAGE"]);
    for it in &status.daemons {
        table.row([
            it.name.clone(),
            format!("{:?}", it.state),
            or_dash(it.node.as_ref()),
            it.message.clone(),
        ]);
    }
    for it in &status.osds {
        let name = format!("osd.{}", it.id);
        table.row([name, format!("{:?}", it.state), or_dash(it.node.as_ref()), it.message.clone()]);
    }
    format!("{text}\n{}", table.text())
}

/// Formats Ceph's health with the codes of its checks.
pub(crate) fn health(status: &CephStorageStatus) -> String {
    match (&status.health, status.health_checks.is_empty()) {
        (None, _) => "unknown".into(),
        (Some(health), true) => health.clone(),
        (Some(health), false) => format!("{health} ({})", status.health_checks.join(", ")),
    }
}

/// Returns the pause and the unhealthy conditions. Ready is omitted if it repeats another condition.
pub(crate) fn alerts(storage: &Storage) -> Vec<String> {
    let unhealthy = storage.status.conditions.iter().filter(|it| {
        let healthy = if it.kind == "Degraded" { ConditionStatus::False } else { ConditionStatus::True };
        it.status != healthy && it.reason != DRIVER_NOT_NEEDED
    });
    let is_repeated = |message: &str| unhealthy.clone().any(|it| it.kind != "Ready" && it.message == message);
    let conditions = unhealthy.clone().filter(|it| it.kind != "Ready" || !is_repeated(&it.message));
    let paused = storage.paused.then(|| "paused: nothing is healed or changed".to_owned());
    paused.into_iter().chain(conditions.map(super::status::describe_condition)).collect()
}

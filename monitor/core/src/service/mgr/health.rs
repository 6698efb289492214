//! `MGR_DOWN`: no manager is active.

use mon_types::health::{HealthCheckMap, Severity};

use super::{Mgr, current};
use crate::service::{Round, Service};

/// Raises `MGR_DOWN` only if there are OSDs, whose statistics then go unreported.
///
/// ceph-mon sets the severity only when it creates a map. So the check stays a warning, unless the map changes after
/// `mon_mgr_inactive_grace` without a manager.
pub(super) fn checks(round: &Round<'_>) -> HealthCheckMap {
    let mut checks = HealthCheckMap::default();
    let times = &round.settings.manager;
    let age = round.now.wall.to_duration().saturating_sub(round.monmap().created.to_duration());
    if current(round).active_gid != 0 || age <= times.mkfs_grace || !has_osds(round) {
        return checks;
    }
    let is_error = match round.live.mgr.inactive_for {
        Some(inactive) => inactive > times.inactive_grace,
        None => {
            round.maps.health.of_service(Mgr::NAME).is_some_and(|known| known.status() == Severity::Error)
        }
    };
    let severity = if is_error { Severity::Error } else { Severity::Warning };
    checks.add("MGR_DOWN", severity, "no active mgr").count = 0;
    checks
}

fn has_osds(round: &Round<'_>) -> bool {
    round.maps.osd.map.existing().next().is_some()
}

//! `Row::Bootstrap`: nothing was ever created and there is no volume, so this is a new cluster. The fsid is written
//! to the status first. With `spec.backup.restoreFrom`, the first monitor is restored instead.

use std::time::Duration;

use moncluster_api::OperationKind;

use crate::decision::{Reason, Row};
use crate::operation::restore;
use crate::planner::{Choice, Planner, Start};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    if p.status.bootstrapped || p.status.operation.is_some() {
        return None;
    }
    let fsid = p.view.observation.fresh.fsid.clone();
    // `Row::Adopt` passes over a PVC that is being deleted, but its monitor may run until the PVC is gone.
    let has_volume = p.view.observation.claims.values().any(|claim| claim.retired_until.is_none());
    if fsid.is_empty() || (p.status.fsid.is_none() && has_volume) || !p.can_begin() {
        return Some(p.idle(Row::Bootstrap));
    }
    if let Some(backup) = restore::initial_backup(p) {
        return Some(super::restore::begin_new_cluster(p, &backup));
    }
    p.status.fsid.get_or_insert(fsid);
    let name = p.allocate_member();
    p.emit_event(Reason::BootstrapStarted, Some(&name), format!("creating mon.{name}, the first monitor"));
    let start = Start {
        kind: OperationKind::Bootstrap,
        target: name,
        replacement: None,
        reason: "NewCluster",
        timeout: BOOTSTRAP_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Bootstrap, start))
}

/// After this time the bootstrap is reported as late. It is never aborted.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(600);

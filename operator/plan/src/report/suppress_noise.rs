//! Avoids writing a status in which only times have changed: every write wakes all watchers.

use std::time::Duration;

use moncluster_api::MonClusterStatus;

/// Returns the old status if it is recent and the new one differs only in volatile fields.
pub(crate) fn suppress_noise(old: &MonClusterStatus, new: MonClusterStatus) -> MonClusterStatus {
    let young = match (old.quorum.observed_time, new.quorum.observed_time) {
        (Some(old), Some(new)) => new.since(old) < REFRESH_AFTER && old <= new,
        _ => false,
    };
    if young && without_volatile_fields(old.clone()) == without_volatile_fields(new.clone()) {
        old.clone()
    } else {
        new
    }
}

/// Returns the status without its volatile fields.
fn without_volatile_fields(mut status: MonClusterStatus) -> MonClusterStatus {
    status.quorum.observed_time = None;
    status.quorum.last_quorum_time = None;
    status.quorum.last_committed = 0;
    for member in &mut status.members {
        member.paxos = None;
        member.store_bytes = None;
        member.disk_free_percent = None;
        member.last_seen_time = None;
        member.sync_bytes = None;
        member.sync_progress_time = None;
    }
    status
}

const REFRESH_AFTER: Duration = Duration::from_secs(30);

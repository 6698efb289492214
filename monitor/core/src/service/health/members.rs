//! The local checks of all members, as the leader collects them.

use std::time::Duration;

use mon_types::health::QuorumChecks;

use crate::quorum::QuorumView;
use crate::service::Round;

/// How long committed checks stand in for missing reports. ceph-mon takes this long to form a quorum without a monitor.
const GRACE: Duration = Duration::from_secs(15);

/// Returns the checks to commit for each rank.
pub(super) fn collect_checks(round: &mut Round<'_>, quorum: &QuorumView) -> QuorumChecks {
    let (view, live) = (round.view, &mut round.live.health);
    let (committed, map) = (&view.maps.health.quorum, view.monmap());
    // After a removal, the committed checks of a rank may be those of another monitor. Mixing them with new reports
    // would drop a check or count it twice, and either ends its mute.
    let age = view.now.wall.to_duration().abs_diff(map.changed.to_duration());
    let are_ranks_new = !map.removed_ranks.is_empty() && age < GRACE;
    if are_ranks_new && !quorum.members.iter().all(|rank| live.members.contains_key(rank)) {
        return committed.clone();
    }
    let mut members = QuorumChecks::default();
    for (rank, _) in map.by_rank() {
        let Ok(number) = i32::try_from(rank.0) else { continue };
        let stored = committed.0.get(&number);
        let checks = if quorum.members.contains(&rank) {
            // A member that has not reported yet keeps its committed checks.
            live.members.get(&rank).or(stored)
        } else {
            // So does a monitor that only restarts.
            let since = *live.absent_since.entry(rank).or_insert(view.now.mono);
            stored.filter(|_| !are_ranks_new && view.now.mono < since + GRACE)
        };
        if let Some(checks) = checks {
            members.0.insert(number, checks.clone());
        }
    }
    members
}

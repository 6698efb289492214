//! How much the timeouts grow on slow disks, distant links and overloaded hosts. Safety never depends on them.
//!
//! `sync_times.rs`, `round_trips.rs` and `stalls.rs` measure the inputs. A peon's base timeout for its leader comes
//! from `paxos/adaptive_timeout.rs`.

use std::time::Duration;

use crate::bug::{self, Bug};
use crate::config::Config;

/// Fsyncs shorter than this need no timeout extension.
pub(super) const SLOW_SYNC_MIN: Duration = Duration::from_millis(100);
/// Maximum consecutive fsyncs within one timeout: epoch and promise, on the leader and then on a peon.
pub(super) const SYNCS_PER_TIMEOUT: u32 = 4;
/// Maximum consecutive round trips within one timeout: a proposal, the counter-proposal, and its ack.
const ROUND_TRIPS_PER_TIMEOUT: u32 = 2;

/// What this monitor has measured, or its peers have reported.
pub(super) struct Latencies<PeerSyncs> {
    pub(super) own_sync: Duration,
    pub(super) peer_syncs: PeerSyncs,
    /// The longest round-trip time to a member.
    pub(super) round_trip: Duration,
    /// The longest extension for a member's recent stalls.
    pub(super) stalls: Duration,
    /// On a peon or a learner: the leader's fsync latency, and the extension for its stalls.
    pub(super) leader: Option<(Duration, Duration)>,
}

/// The time that is added to each timeout.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Slack {
    /// For Paxos replies and heartbeats, because of disks and distance.
    pub(super) paxos: Duration,
    /// For heartbeats, because of stalls.
    pub(super) stalls: Duration,
    pub(super) election: Duration,
    /// Before a vote, for the proposal of a better candidate.
    pub(super) vote_delay: Duration,
}

pub(super) fn slack(config: &Config, seen: Latencies<impl Iterator<Item = Duration>>) -> Slack {
    // A disk slower than `sync_time_max` counts as hung, and gets no extension.
    let for_sync = |sync: Duration| {
        let counts =
            (SLOW_SYNC_MIN..=config.sync_time_max).contains(&sync) && !bug::is_on(Bug::SlowDisksTimeOut);
        if counts { sync * SYNCS_PER_TIMEOUT } else { Duration::ZERO }
    };
    let own = for_sync(seen.own_sync);
    let all =
        seen.peer_syncs.map(for_sync).fold(own, Duration::max) + seen.round_trip * ROUND_TRIPS_PER_TIMEOUT;
    // Distance delays a leader's heartbeats, but does not widen the gaps between them.
    let (paxos, stalls) = seen.leader.map_or((all, seen.stalls), |(sync, stalls)| (for_sync(sync), stalls));
    // A ceph-mon that has voted waits no longer than its own election timeout.
    let stalls_max = config.election_timeout_ceph_mon.saturating_sub(config.election_timeout);
    // Half of the slack is the two fsyncs that a better candidate needs to answer a proposal with its own. Between
    // distant sites that proposal can also arrive up to a round trip after another one.
    let syncs = if own.is_zero() { own } else { (own + config.election_timeout) / 2 };
    Slack {
        paxos,
        stalls,
        election: all.max(seen.stalls.min(stalls_max)),
        vote_delay: syncs + seen.round_trip,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_slow_disks_extend_timeouts_and_a_peon_counts_only_its_leaders() {
        let (ms, none) = (Duration::from_millis, Duration::ZERO);
        let with = |peers: [u64; 2], leader| {
            let peer_syncs = peers.into_iter().map(ms);
            slack(
                &Config::default(),
                Latencies { own_sync: ms(1), peer_syncs, round_trip: none, stalls: none, leader },
            )
        };
        assert_eq!(with([99, 60_000], None), Slack::default());
        assert_eq!(
            with([500, 60_000], None),
            Slack { paxos: ms(2000), election: ms(2000), ..Slack::default() }
        );
        assert_eq!(with([500, 1], Some((ms(1), none))), Slack { election: ms(2000), ..Slack::default() });
    }
}

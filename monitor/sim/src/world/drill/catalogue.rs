//! The drills, and their time limits.

use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Drill {
    /// The leader is paused.
    LeaderStops,
    /// All links of the leader are cut, but its connections stay.
    LeaderCut,
    /// The leader's process dies.
    LeaderDies,
    /// All links of a peon are cut.
    PeonCut,
    /// One peon's process dies.
    PeonDies,
    /// The link between the leader and one peon is cut.
    LinkCut,
    /// The same with connection scores, by which a member that reaches all must take over.
    Netsplit,
    /// The leader's disk completes no write.
    LeaderDiskHangs,
    /// A peon's disk completes no write.
    PeonDiskHangs,
    /// The leader hands over.
    StepDown,
    /// A peon gets `quorum exit`, and later `quorum enter`.
    Exit,
    /// All machines lose power, and start again.
    Blackout,
    /// Every sync takes 2 s, and a peon restarts.
    SlowDisks,
    /// A round trip takes 100 ms, and a peon restarts. Then the same with 1.5 s, which exceeds the election timeout.
    DistantSites,
}

impl Drill {
    pub(super) const ALL: [Self; 14] = [
        Self::LeaderStops,
        Self::LeaderCut,
        Self::LeaderDies,
        Self::PeonCut,
        Self::PeonDies,
        Self::LinkCut,
        Self::Netsplit,
        Self::LeaderDiskHangs,
        Self::PeonDiskHangs,
        Self::StepDown,
        Self::Exit,
        Self::Blackout,
        Self::SlowDisks,
        Self::DistantSites,
    ];

    /// Whether the drill causes an election. If so, the election backoff must have reset first.
    pub(super) fn elects(self) -> bool {
        match self {
            Self::LeaderStops | Self::LeaderCut | Self::LeaderDies | Self::StepDown | Self::Blackout => true,
            Self::SlowDisks | Self::DistantSites | Self::Netsplit | Self::LeaderDiskHangs => true,
            Self::PeonCut | Self::PeonDies | Self::LinkCut | Self::Exit | Self::PeonDiskHangs => false,
        }
    }

    /// Whether the drill applies to this number of members, commit rule and election strategy.
    pub(super) fn suits(self, members: usize, ceph_mon_rule: bool, by_scores: bool) -> bool {
        match self {
            Self::Blackout => true,
            // ceph-mon leaders do not hand over, and ceph-mon peons follow any candidate. With connection scores, a
            // peon with better scores takes over from a leader with a dead link, and a named successor may
            // lose its election.
            Self::StepDown | Self::LinkCut => members > 2 && !ceph_mon_rule && !by_scores,
            Self::Netsplit => members > 2 && !ceph_mon_rule && by_scores,
            // A real ceph-mon would block.
            Self::LeaderDiskHangs | Self::PeonDiskHangs => members > 2 && !ceph_mon_rule,
            Self::Exit | Self::SlowDisks | Self::DistantSites => members > 2 && !ceph_mon_rule,
            Self::LeaderStops | Self::LeaderCut | Self::LeaderDies | Self::PeonCut | Self::PeonDies => {
                members > 2
            }
        }
    }
}

/// The maximum election backoff.
pub(super) const ELECTION_BACKOFF_MAX: Duration = Duration::from_secs(8);
/// Until a member with a hung disk has left the quorum, and the others take writes.
pub(super) const HUNG_DISK_MAX: Duration = Duration::from_secs(7);
/// Monitors extend their timeouts for this long after repeated stalls.
pub(super) const STALLS_REMEMBERED: Duration = Duration::from_secs(60);
/// Until a leader has been replaced by a member that reaches all monitors. ceph-mon takes 10 to 20 s.
pub(super) const NETSPLIT_MAX: Duration = Duration::from_secs(10);
pub(super) const SHORT: Duration = Duration::from_secs(1);

/// Time limits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    /// How long an undisturbed quorum is watched.
    pub(super) rest: Duration,
    pub(super) write: Duration,
    /// Until another member leads after the leader has exited.
    pub(super) successor: Duration,
    /// Until another member leads after a hand-over.
    pub(super) handover: Duration,
    /// Until another member leads if the leader is silent.
    pub(super) silence: Duration,
    /// Until the leader continues without a peon that has exited, or that is silent.
    pub(super) peon_gone: Duration,
    pub(super) peon_silent: Duration,
    /// How long members are cut off or paused.
    pub(super) away: Duration,
    /// Until all members are in quorum again.
    pub(super) together: Duration,
}

pub(super) const MONCLUSTER_BOUNDS: Bounds = Bounds {
    rest: Duration::from_secs(3),
    write: Duration::from_millis(100),
    successor: Duration::from_millis(700),
    // With connection scores the others may prefer a different successor, which takes more rounds.
    handover: Duration::from_secs(4),
    silence: Duration::from_secs(4),
    peon_gone: Duration::from_millis(100),
    peon_silent: Duration::from_millis(3_500),
    away: Duration::from_secs(5),
    together: Duration::from_secs(6),
};

/// Time limits with a ceph-mon: leases last 5 s and are renewed every 3 s, peers time out after 10 s, and a new
/// leader may then have to wait for the leases of the missing members.
pub(super) const CEPH_MON_BOUNDS: Bounds = Bounds {
    rest: Duration::from_secs(14),
    write: Duration::from_millis(100),
    successor: Duration::from_secs(16),
    handover: Duration::from_secs(16),
    silence: Duration::from_secs(60),
    peon_gone: Duration::from_secs(16),
    peon_silent: Duration::from_secs(60),
    away: Duration::from_secs(80),
    together: Duration::from_secs(60),
};

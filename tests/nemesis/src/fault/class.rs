//! The classes of faults.

use std::fmt;

/// A class of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// A minority is killed with SIGKILL and restarted.
    Kill,
    /// A minority is paused, and resumed after the others have elected a leader.
    Pause,
    /// A minority is partitioned from the rest. Clients reach both sides.
    Partition,
    /// One monitor cannot receive from its peers, or cannot send to them.
    OneWay,
    /// The link between two monitors is cut. All other links work.
    OneLink,
    /// Disks of a minority are full.
    DiskFull,
    /// Disks of a minority are frozen most of the time.
    DiskSlow,
    /// The disk of one monitor stays frozen, until it has left the quorum and the others serve.
    DiskHung,
    /// Wall clocks jump. Some monitors are restarted while their clock is wrong.
    Clock,
    /// A member, dead or alive, is replaced by a new one in one step.
    Replace,
    /// All are killed at once.
    PowerCut,
    /// Round trips between all monitors take 100 ms, and a peon restarts.
    Distant,
    /// All disks are frozen for 2 s at a time, and a peon restarts.
    AllSlow,
}

impl Class {
    pub(crate) const ALL: [Self; 13] = [
        Self::Kill,
        Self::Pause,
        Self::Partition,
        Self::OneWay,
        Self::OneLink,
        Self::DiskFull,
        Self::DiskSlow,
        Self::DiskHung,
        Self::Clock,
        Self::Replace,
        Self::PowerCut,
        Self::Distant,
        Self::AllSlow,
    ];

    /// Returns the name used on the command line and in reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::OneWay => "one-way",
            Self::OneLink => "one-link",
            Self::DiskFull => "disk-full",
            Self::DiskSlow => "disk-slow",
            Self::DiskHung => "disk-hung",
            Self::Clock => "clock",
            Self::Replace => "replace",
            Self::PowerCut => "power-cut",
            Self::Distant => "distant",
            Self::AllSlow => "all-slow",
        }
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

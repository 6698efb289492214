//! The classes of faults, and which of them the nemesis and the thrash inject.

use std::fmt;

use anyhow::{Result, ensure};
use clap::ValueEnum;

/// A class of faults. Most hit one monitor, the victim. In the nemesis, some hit several.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Class {
    /// The victim is killed with SIGKILL.
    Kill,
    /// The victim is shut down with SIGTERM.
    Stop,
    /// The victim is paused with SIGSTOP.
    Pause,
    /// All monitors are killed. In the thrash their disks lose what was not synced.
    PowerCut,
    /// The victim is recreated with an empty store, and does a full sync.
    Wipe,
    /// The victim is killed after `sync_force`, and does a full sync over its store.
    ForceSync,
    /// The victim's disk blocks all writes.
    DiskHung,
    /// The victim's disk is full.
    DiskFull,
    /// The victim's disk fails all I/O with EIO.
    DiskFailed,
    /// The victim loses its links to the other monitors. Daemons and clients still reach it.
    Partition,
    /// The victim loses its links to all monitors, daemons and clients.
    Isolate,
    /// The victim cannot receive from the other monitors.
    Deaf,
    /// The victim cannot send to the other monitors.
    Mute,
    /// The victim loses its link to one other monitor.
    OneLink,
    /// The election strategy changes between classic and connectivity. Not in stretch mode.
    Strategy,
    /// Stretch mode: the monitors and OSDs of the victim's site are killed.
    SiteLoss,
    /// Stretch mode: the two data sites lose each other. Both reach the tiebreaker.
    SiteSplit,
    /// Stretch mode: the victim loses the other data site.
    SiteLink,
    /// Either deaf or mute.
    OneWay,
    /// The victim's disk is frozen most of the time.
    DiskSlow,
    /// Wall clocks jump. Some monitors are restarted while their clock is wrong.
    Clock,
    /// The victim, dead or alive, is replaced by a new monitor in one step.
    Replace,
    /// Round trips between all monitors take 100 ms, and a peon restarts.
    Distant,
    /// All disks are frozen for 2 s at a time, and a peon restarts.
    AllSlow,
}

impl Class {
    /// The classes of the nemesis.
    pub(crate) const NEMESIS: [Self; 13] = [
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

    /// Returns the named classes, or all that the thrash can inject in this mode.
    pub(crate) fn of_thrash(named: &[Self], stretch: bool) -> Result<Vec<Self>> {
        let applies = |class: &Self| match class {
            Self::OneWay | Self::DiskSlow | Self::Clock | Self::Replace | Self::Distant | Self::AllSlow => {
                false
            }
            Self::Strategy => !stretch,
            _ => stretch || !class.hits_a_site(),
        };
        for class in named {
            ensure!(
                applies(class),
                "the thrash has no fault {class} {} --stretch",
                if stretch { "with" } else { "without" }
            );
        }
        let classes = if named.is_empty() { Self::value_variants() } else { named };
        Ok(classes.iter().copied().filter(applies).collect())
    }

    /// Returns whether the fault can have several victims.
    pub(crate) fn hits_a_minority(self) -> bool {
        matches!(self, Self::Kill | Self::Pause | Self::Partition | Self::DiskFull | Self::DiskSlow)
    }

    pub(crate) fn hits_a_site(self) -> bool {
        matches!(self, Self::SiteLoss | Self::SiteSplit | Self::SiteLink)
    }

    /// Returns whether the other monitors must serve during the fault. Under a one-way or partial netsplit, ceph-mon
    /// can hold elections until the repair.
    pub(crate) fn must_serve(self, has_ceph_mon: bool) -> bool {
        let is_partial = matches!(self, Self::OneWay | Self::Deaf | Self::Mute | Self::OneLink);
        self != Self::PowerCut && !(is_partial && has_ceph_mon)
    }

    /// Returns whether the victim may exit by itself.
    pub(crate) fn may_exit(self) -> bool {
        matches!(self, Self::DiskFull | Self::DiskFailed)
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

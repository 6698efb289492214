//! What happens in a drill. The seed decides it before the cluster starts.

use rand::RngExt;
use rand_chacha::ChaCha12Rng;

pub(super) struct Script {
    /// If set, the cluster also has a manager, MDS daemons and CephFS.
    pub(super) file_system: Option<Ranks>,
    /// Five monitors in stretch mode. A salvage or a shrink follows the loss of a site and the tiebreaker.
    pub(super) is_stretched: bool,
    /// The indexes of the monitors that run ceph-mon at first.
    pub(super) ceph_mons: Vec<usize>,
    pub(super) disasters: Vec<Disaster>,
}

/// The MDS ranks of the file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ranks {
    One,
    Two,
    /// A second rank has run, and is stopped.
    OneOfTwo,
}

/// One loss of the quorum, with what precedes it and the administrator's mistakes.
#[derive(Debug)]
pub(super) struct Disaster {
    pub(super) recovery: Recovery,
    /// The index of the monitor whose store is used, or which is left running during a restore.
    pub(super) survivor: usize,
    /// First, a backup is tried on spare hosts beside the running cluster.
    pub(super) trial_restore: bool,
    /// A backup is taken before the cluster ages. Otherwise the last one may have been restored before.
    pub(super) new_backup: bool,
    /// An OSD is created after the last backup.
    pub(super) new_osd: bool,
    /// An OSD is down while the cluster ages.
    pub(super) stale_osd: bool,
    /// The OSDs, the manager and the MDS are not stopped.
    pub(super) daemons_run: bool,
    /// A monitor with its old store runs beside the recovered ones.
    pub(super) old_monitor_runs: bool,
    pub(super) slip: Option<Slip>,
    pub(super) order: Order,
    /// The seed of the remaining details.
    pub(super) seed: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Recovery {
    /// All stores are given up for the newest backup, or the oldest.
    Restore { is_oldest: bool },
    /// One damaged store is left.
    Salvage(Damage),
    /// One intact store is left. A stale one was down while the cluster aged.
    Shrink { is_stale: bool },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Damage {
    /// The file `CURRENT` is missing. All data is readable.
    LostCurrent,
    TruncatedWal,
    /// An SST file has one wrong byte.
    WrongByte,
}

/// A mistake in the commands of a recovery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Slip {
    /// Each command is run twice.
    Repeated,
    /// Each command is killed again and again, each time a little later.
    Interrupted,
    /// The recovered monitors are killed as soon as they have a quorum, and the recovery starts again.
    StartedOver,
}

/// The order in which the OSDs return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    /// The maps are imported first, as in the guide.
    ByTheGuide,
    /// All daemons start first, in any order.
    DaemonsFirst,
    /// The maps are imported, and the cluster resumes with only the OSD that may be stale.
    StaleOsdFirst,
}

impl Script {
    pub(super) fn draw(rng: &mut ChaCha12Rng) -> Self {
        let mut disasters: Vec<_> = (0..rng.random_range(1..=3)).map(|_| Disaster::draw(rng)).collect();
        let file_system = rng.random_bool(0.4).then(|| pick(rng, [Ranks::One, Ranks::Two, Ranks::OneOfTwo]));
        let is_stretched = rng.random_bool(0.2);
        let ceph_mons = pick(rng, [&[][..], &[], &[0], &[2], &[0, 1]]).to_vec();
        if is_stretched {
            disasters = disasters.drain(..1).map(Disaster::in_stretch_mode).collect();
        }
        Self { file_system, is_stretched, ceph_mons, disasters }
    }
}

impl Disaster {
    /// The first site survives. The monitors must keep their names, and each site keeps its two OSDs.
    fn in_stretch_mode(self) -> Self {
        let order = if self.order == Order::StaleOsdFirst { Order::ByTheGuide } else { self.order };
        Self {
            survivor: self.survivor % 2,
            trial_restore: false,
            new_osd: false,
            stale_osd: false,
            order,
            ..self
        }
    }

    fn draw(rng: &mut ChaCha12Rng) -> Self {
        let recoveries = [
            Recovery::Restore { is_oldest: rng.random() },
            Recovery::Salvage(pick(rng, [Damage::LostCurrent, Damage::TruncatedWal, Damage::WrongByte])),
            Recovery::Shrink { is_stale: rng.random_bool(0.7) },
        ];
        Self {
            recovery: pick(rng, recoveries),
            survivor: rng.random_range(0..3),
            trial_restore: rng.random_bool(0.15),
            new_backup: rng.random(),
            new_osd: rng.random_bool(0.2),
            stale_osd: rng.random_bool(0.6),
            daemons_run: rng.random_bool(0.3),
            old_monitor_runs: rng.random_bool(0.3),
            slip: pick(rng, [None, Some(Slip::Repeated), Some(Slip::Interrupted), Some(Slip::StartedOver)]),
            order: pick(rng, [Order::ByTheGuide, Order::DaemonsFirst, Order::StaleOsdFirst]),
            seed: rng.random::<u16>().into(),
        }
    }
}

fn pick<T: Copy, const N: usize>(rng: &mut ChaCha12Rng, choices: [T; N]) -> T {
    choices[rng.random_range(0..N)]
}

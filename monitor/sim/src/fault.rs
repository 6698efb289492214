//! Fault classes, and their selection for a run.
//!
//! Faults are numbered. Each is drawn from the run's seed and its own number, with its time after the one before. So
//! leaving one out changes no other, and a failed run can be minimized.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// A process is killed and started again later. Its queued writes may or may not reach the disk.
    Kill,
    /// A machine loses power. Writes that were not synced may be lost, the newest first.
    PowerCut,
    /// All machines lose power at once.
    Blackout,
    /// A process is paused.
    Pause,
    /// The leader is paused.
    PauseLeader,
    /// The leader is killed.
    KillLeader,
    /// The leader is killed, or loses some links, in the middle of a proposal.
    Ambush,
    /// One direction of a link is cut.
    CutOneWay,
    /// A link is cut.
    CutLink,
    /// One machine is cut off from all others.
    Isolate,
    /// The machines are split into two groups.
    Partition,
    /// A link is slow for a while.
    Clog,
    /// A session is replaced, and messages in it are lost.
    Reset,
    /// A connection closes although both processes are running.
    FalseDown,
    /// A disk is slow for a while.
    SlowDisk,
    /// A disk completes no write for longer than the monitor waits.
    HungDisk,
    /// A disk write fails. The process exits, as it must, and is restarted later.
    WriteError,
    /// A machine is lost for good, and another replaces it in the monmap.
    DiskLost,
    /// A wall clock jumps.
    WallJump,
    /// A member is added to the monmap, or removed.
    Membership,
    /// A member is replaced by another in one step.
    Replace,
    /// A machine starts or stops following as a learner.
    Learner,
    /// The leader hands over.
    StepDown,
    /// A process is terminated gracefully, and restarted later.
    Terminate,
    /// A member leaves the quorum for a while.
    QuorumExit,
    /// A member gets `sync_force` and is restarted.
    SyncForce,
    /// During a proposal, while accepts are delayed, a peon rejects the leader because it promised a higher number
    /// to a candidate that never led. Only in runs that focus on it.
    Refusal,
    /// Two leaders die one after the other, each with its own value for the same version. Only in runs that focus on
    /// it.
    Succession,
    /// A peon gets `sync_force`, and is killed during the sync. Only in runs that focus on it.
    SyncCut,
    /// Under leases: a peon's wall clock is set back, the peon is cut off, and the others continue under a new leader.
    /// Only in runs that focus on it.
    LeaseCut,
    /// A leader with a forwarded write cannot send until another leader has committed the write. Only in runs that
    /// focus on it.
    MutedLeader,
    /// A disk is nearly full, so its monitor steps down if it leads. Only in runs with services.
    FullDisk,
}

impl Class {
    pub const ALL: [Self; 32] = [
        Self::Kill,
        Self::PowerCut,
        Self::Blackout,
        Self::Pause,
        Self::PauseLeader,
        Self::KillLeader,
        Self::Ambush,
        Self::CutOneWay,
        Self::CutLink,
        Self::Isolate,
        Self::Partition,
        Self::Clog,
        Self::Reset,
        Self::FalseDown,
        Self::SlowDisk,
        Self::HungDisk,
        Self::WriteError,
        Self::DiskLost,
        Self::WallJump,
        Self::Membership,
        Self::Replace,
        Self::Learner,
        Self::StepDown,
        Self::Terminate,
        Self::QuorumExit,
        Self::SyncForce,
        Self::Refusal,
        Self::Succession,
        Self::SyncCut,
        Self::LeaseCut,
        Self::MutedLeader,
        Self::FullDisk,
    ];

    /// Whether the fault is scripted: it takes several steps without other faults, so only runs that focus on it have
    /// it.
    #[must_use]
    pub fn is_scripted(self) -> bool {
        matches!(self, Self::Refusal | Self::Succession | Self::SyncCut | Self::LeaseCut | Self::MutedLeader)
    }

    /// Whether the fault lasts for so long that only a few runs should have it.
    #[must_use]
    pub fn is_long(self) -> bool {
        matches!(self, Self::HungDisk)
    }

    /// Whether the fault only concerns services.
    #[must_use]
    pub fn needs_services(self) -> bool {
        matches!(self, Self::FullDisk)
    }
}

/// The fault classes of a run, and their frequency.
#[derive(Debug, Clone)]
pub struct FaultMix {
    /// Selected kinds with their weights.
    pub weights: BTreeMap<Class, u32>,
    /// Mean time between faults.
    pub gap: Duration,
    /// Shortest duration.
    pub length_min: Duration,
    /// Longest duration.
    pub length_max: Duration,
}

/// One fault.
#[derive(Debug, Clone)]
pub struct Fault {
    /// The fault's sequence number in the run.
    pub number: u64,
    /// Time after the previous fault.
    pub gap: Duration,
    /// The kind.
    pub class: Class,
    pub length: Duration,
    /// Random generator for the fault's details.
    pub rng: ChaCha8Rng,
}

impl FaultMix {
    /// Returns a mix without faults.
    #[must_use]
    pub fn none() -> Self {
        Self {
            weights: BTreeMap::new(),
            gap: Duration::MAX,
            length_min: Duration::ZERO,
            length_max: Duration::ZERO,
        }
    }

    /// Picks a random set of fault classes, with random weights.
    pub fn choose(rng: &mut ChaCha8Rng) -> Self {
        let chance = [0.15, 0.3, 0.5, 0.8][rng.random_range(0..4)];
        let mut weights = BTreeMap::new();
        let for_all = |class: &Class| !class.is_scripted() && !class.needs_services() && !class.is_long();
        for class in Class::ALL.into_iter().filter(for_all) {
            if rng.random_bool(chance) {
                weights.insert(class, rng.random_range(1..10));
            }
        }
        // From a few per second to one in several seconds; from instants to long enough for a sync.
        let gap = Duration::from_millis([30, 100, 300, 1000, 3000][rng.random_range(0..5)]);
        let length_max = Duration::from_millis([100, 1_000, 4_000, 15_000][rng.random_range(0..4)]);
        Self { weights, gap, length_min: Duration::ZERO, length_max }
    }

    /// Returns the fault with this sequence number, or `None` if no class is selected.
    #[must_use]
    pub fn draw(&self, seed: u64, number: u64) -> Option<Fault> {
        let total: u32 = self.weights.values().sum();
        if total == 0 {
            return None;
        }
        let mut rng = ChaCha8Rng::seed_from_u64(seed.rotate_left(32) ^ number ^ 0x0066_6175_6c74);
        let gap = self.gap.mul_f64(rng.random_range(0.0..2.0));
        let mut ticket = rng.random_range(0..total);
        let class = self.weights.iter().find_map(|(class, weight)| {
            if ticket < *weight {
                return Some(*class);
            }
            ticket -= weight;
            None
        })?;
        // Short durations are as interesting as long ones: evenly distributed on a logarithmic scale.
        let share = 10f64.powf(rng.random_range(-3.0..0.0));
        let length = self.length_min + (self.length_max - self.length_min).mul_f64(share);
        Some(Fault { number, gap, class, length, rng })
    }
}

//! The focus of a run. Some bugs need one kind of event many times in a row, which random faults rarely produce. So
//! a third of the runs with the whole monitor focus on one such kind, as do a few of the consensus-only runs.

use std::time::Duration;

use mon_types::monmap::ElectionStrategy;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::fault::{Class, FaultMix};
use crate::plan::{Latencies, Plan};

/// See the module documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Focus {
    /// No focus.
    None,
    /// Membership changes, several requested at once.
    Members,
    /// Retried operations with IDs.
    Retries,
    /// Registers that many users swap at once, with slow disks, so that one value has many operations.
    Swaps,
    /// Leases: leaders and peons are paused for longer than a lease, while wall clocks jump.
    Leases,
    /// Slow store syncs that are interrupted, while users connect and disconnect.
    Syncs,
    /// Global IDs: small blocks, many logins, and disks that lose unsynced writes.
    Ids,
    /// Leaders that a peon rejects in the middle of a proposal.
    Refusals,
    /// Two leaders that die in the middle of their proposals.
    Successions,
    /// Syncs that are interrupted while the others continue.
    SyncCuts,
    /// Peons under leases that are cut off, with their wall clocks set back.
    LeaseCuts,
    /// Leaders that cannot send, with forwarded writes.
    MutedLeaders,
    /// Writes that users send again to another monitor, while the first copy waits in a paused one.
    DelayedDuplicates,
}

impl Focus {
    /// `MutedLeaders` is listed twice, because in wire mode it rarely finds the quorum that it needs.
    const ALL: [Self; 10] = [
        Self::Members,
        Self::Retries,
        Self::Swaps,
        Self::Leases,
        Self::Syncs,
        Self::Ids,
        Self::SyncCuts,
        Self::MutedLeaders,
        Self::MutedLeaders,
        Self::DelayedDuplicates,
    ];

    /// Picks a random focus.
    pub fn choose(rng: &mut ChaCha8Rng) -> Self {
        match rng.random_bool(0.35) {
            true => Self::ALL[rng.random_range(0..Self::ALL.len())],
            false => Self::None,
        }
    }

    /// Picks a random focus for a consensus-only run.
    pub fn choose_for_consensus(rng: &mut ChaCha8Rng) -> Self {
        match rng.random_range(0..100) {
            0..4 => Self::Refusals,
            4..8 => Self::Successions,
            8..11 => Self::SyncCuts,
            11..14 => Self::LeaseCuts,
            _ => Self::None,
        }
    }

    /// Returns the probability that a user disconnects at its turn. It resends open requests in its next session.
    #[must_use]
    pub fn disconnect_probability(self) -> f64 {
        match self {
            Self::Retries | Self::Syncs | Self::Ids | Self::DelayedDuplicates => 0.2,
            Self::None
            | Self::Members
            | Self::Swaps
            | Self::Leases
            | Self::Refusals
            | Self::Successions
            | Self::SyncCuts
            | Self::LeaseCuts
            | Self::MutedLeaders => 0.04,
        }
    }

    /// Returns the probability that a new session needs a new global ID.
    #[must_use]
    pub fn new_id_probability(self) -> f64 {
        match self {
            Self::Ids => 0.9,
            Self::None
            | Self::Members
            | Self::Retries
            | Self::Swaps
            | Self::Leases
            | Self::Syncs
            | Self::Refusals
            | Self::Successions
            | Self::SyncCuts
            | Self::LeaseCuts
            | Self::MutedLeaders => 0.2,
            // A request that is resent under another ID counts as a new one.
            Self::DelayedDuplicates => 0.02,
        }
    }

    /// Returns the range of the operation mix that users draw from, in percent (see
    /// [`crate::users::user_op::choose`]).
    #[must_use]
    pub fn ops(self) -> std::ops::Range<u32> {
        match self {
            // Only registers, with fewer plain reads.
            Self::Swaps => 0..46,
            // Mostly learners.
            Self::Retries => 72..90,
            // Removals of keys that may not exist, and swaps that create them again.
            Self::DelayedDuplicates => 32..44,
            // Writes and reads, to expose stale reads.
            Self::Leases => 0..60,
            Self::None
            | Self::Members
            | Self::Syncs
            | Self::Ids
            | Self::Refusals
            | Self::Successions
            | Self::SyncCuts
            | Self::LeaseCuts
            | Self::MutedLeaders => 0..100,
        }
    }

    /// Adapts a plan to the focus.
    pub(crate) fn apply_to(self, plan: &mut Plan, rng: &mut ChaCha8Rng) {
        let mut add_faults = |weights: &[(Class, u32)], gap_ms: u64| {
            plan.fault_mix.weights.extend(weights.iter().copied());
            plan.fault_mix.gap = Duration::from_millis(gap_ms);
        };
        match self {
            Self::None => {}
            Self::Members => {
                add_faults(&[(Class::Membership, 20), (Class::Replace, 10)], 300);
                plan.voters = plan.voters.max(3);
                plan.spares = 3;
            }
            Self::Retries => {
                plan.fault_mix.gap = plan.fault_mix.gap.max(Duration::from_millis(300));
                plan.users = 8;
            }
            Self::Swaps => {
                plan.fault_mix.gap = plan.fault_mix.gap.max(Duration::from_millis(1_000));
                plan.latencies.sync = (5_000, 40_000);
                plan.config.services.value_operations_max = 64;
                // With more users, the history of one register could not be checked.
                plan.users = 6;
                plan.clients = plan.clients.min(2);
                plan.keys = 1;
                plan.think_time_max = Duration::from_millis(20);
            }
            Self::Leases => {
                // A paused leader is replaced after 15 s. A peon is paused until its leader has timed it out and
                // its lease has expired.
                let (class, longest) =
                    if rng.random() { (Class::PauseLeader, 26) } else { (Class::Pause, 90) };
                plan.fault_mix = FaultMix {
                    weights: [(class, 1), (Class::WallJump, 3)].into(),
                    gap: Duration::from_secs(4),
                    length_min: Duration::from_secs(14),
                    length_max: Duration::from_secs(longest),
                };
                plan.config.ceph_mon_rule = true;
                plan.drift_ppm = 0;
                plan.voters = 3;
                plan.spares = 0;
                plan.users = 8;
                plan.keys = 1;
            }
            Self::Syncs => {
                add_faults(&[(Class::SyncForce, 30), (Class::Kill, 10), (Class::DiskLost, 5)], 300);
                plan.voters = plan.voters.max(3);
                plan.config.sync_payload_keys_max = rng.random_range(1..4);
                plan.latencies.delay = (1_000, 30_000);
                plan.users = 8;
            }
            Self::Refusals => {
                use_scripted_fault(Class::Refusal, plan);
                plan.strategy = ElectionStrategy::Classic;
                plan.voters = if rng.random() { 5 } else { 7 };
            }
            Self::Successions => {
                use_scripted_fault(Class::Succession, plan);
                plan.voters = if rng.random() { 3 } else { 5 };
            }
            Self::SyncCuts => {
                use_scripted_fault(Class::SyncCut, plan);
                plan.fault_mix.gap = Duration::from_secs(1);
                // One or two keys per message, so that values are committed while keys are copied.
                plan.config.sync_payload_keys_max = rng.random_range(1..3);
                plan.latencies.delay = (1_000, 10_000);
                plan.voters = if rng.random() { 3 } else { 5 };
                plan.users = plan.users.min(1) * 8;
            }
            Self::LeaseCuts => {
                use_scripted_fault(Class::LeaseCut, plan);
                plan.fault_mix.gap = Duration::from_secs(20);
                plan.config.ceph_mon_rule = true;
                plan.drift_ppm = 0;
                plan.voters = 5;
                plan.keys = 1;
            }
            Self::MutedLeaders => {
                use_scripted_fault(Class::MutedLeader, plan);
                plan.fault_mix.gap = Duration::from_secs(2);
                plan.voters = if rng.random() { 3 } else { 5 };
            }
            Self::DelayedDuplicates => {
                plan.fault_mix = FaultMix {
                    weights: [(Class::Pause, 1)].into(),
                    gap: Duration::from_millis(500),
                    length_min: Duration::from_millis(50),
                    length_max: Duration::from_secs(2),
                };
                plan.users = 8;
                plan.clients = plan.clients.min(2);
                plan.keys = 1;
                plan.think_time_max = Duration::from_millis(50);
            }
            Self::Ids => {
                add_faults(&[(Class::PowerCut, 20), (Class::Blackout, 10)], 300);
                plan.config.services.global_id_block = rng.random_range(2..12);
                plan.users = 8;
                plan.think_time_max = Duration::from_millis(20);
            }
        }
    }
}

/// Changes a plan to repeat one scripted fault, with no other faults.
fn use_scripted_fault(class: Class, plan: &mut Plan) {
    plan.fault_mix = FaultMix {
        weights: [(class, 1)].into(),
        gap: Duration::from_secs(5),
        length_min: Duration::ZERO,
        length_max: Duration::from_secs(1),
    };
    plan.config.ceph_mon_rule = false;
    plan.latencies = Latencies::FAST;
    plan.spares = 0;
}

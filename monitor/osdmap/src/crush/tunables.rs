//! CRUSH tunables: retry limits, and legacy flaws of the mapping that stay because existing data is placed by them.

use super::{CrushMap, Op, Rule};

/// The parameters of the CRUSH algorithm. Old clusters keep old values, because every change moves data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tunables {
    /// Retries in the same bucket after a collision.
    pub choose_local_tries: u32,
    /// Retries in the same bucket by a permutation of its items.
    pub choose_local_fallback_tries: u32,
    /// Retries from the root, after the first try.
    pub choose_total_tries: u32,
    /// Whether a failure under a chosen bucket immediately retries the choice of that bucket.
    pub chooseleaf_descend_once: u32,
    /// How much a retry changes the choice under a chosen bucket.
    pub chooseleaf_vary_r: u8,
    /// The version of the straw length calculation for legacy straw buckets.
    pub straw_calc_version: u8,
    /// The algorithms allowed for new buckets, one bit per algorithm.
    pub allowed_bucket_algs: u32,
    /// Whether the devices under chosen buckets stay when one of the buckets changes.
    pub chooseleaf_stable: u8,
    /// The maximum descents from the root in MSR rules.
    pub msr_descents: u32,
    /// The maximum tries in one bucket after collisions in MSR rules.
    pub msr_collision_tries: u32,
}

impl CrushMap {
    /// Returns the largest number of tries that any rule makes for one device.
    #[must_use]
    pub fn tries_max(&self) -> u64 {
        let tunables = &self.tunables;
        let of_rule = |rule: &Rule| {
            let or = |op: Op, usual: u64| {
                let tries = rule.steps.iter().filter(|step| step.op == op).map(|step| step.arg1);
                let tries = tries.filter_map(|tries| u64::try_from(tries).ok()).filter(|tries| *tries > 0);
                tries.max().unwrap_or(usual)
            };
            let total = or(Op::SET_CHOOSE_TRIES, u64::from(tunables.choose_total_tries) + 1);
            let leaf =
                or(Op::SET_CHOOSELEAF_TRIES, if tunables.chooseleaf_descend_once == 0 { total } else { 1 });
            let local = or(Op::SET_CHOOSE_LOCAL_TRIES, tunables.choose_local_tries.into()).saturating_add(
                or(Op::SET_CHOOSE_LOCAL_FALLBACK_TRIES, tunables.choose_local_fallback_tries.into()),
            );
            let msr = or(Op::SET_MSR_DESCENTS, tunables.msr_descents.into())
                .saturating_mul(or(Op::SET_MSR_COLLISION_TRIES, tunables.msr_collision_tries.into()));
            total.saturating_mul(leaf).saturating_mul(local.saturating_add(1)).max(msr)
        };
        self.rules.iter().flatten().map(of_rule).max().unwrap_or_default()
    }
}

/// The algorithms that clients before Hammer support: uniform, list and straw.
const ALGS_BEFORE_HAMMER: u32 = 1 << 1 | 1 << 2 | 1 << 4;
/// The algorithms that clients support since Hammer, which added straw2.
const ALGS_SINCE_HAMMER: u32 = ALGS_BEFORE_HAMMER | 1 << 5;

impl Tunables {
    /// The `argonaut` profile of the first release. It is the default for fields that a map lacks.
    pub const ARGONAUT: Self = Self {
        choose_local_tries: 2,
        choose_local_fallback_tries: 5,
        choose_total_tries: 19,
        chooseleaf_descend_once: 0,
        chooseleaf_vary_r: 0,
        straw_calc_version: 0,
        allowed_bucket_algs: ALGS_BEFORE_HAMMER,
        chooseleaf_stable: 0,
        msr_descents: 100,
        msr_collision_tries: 100,
    };
    /// The `bobtail` profile. `straw_calc_version` is not part of any profile.
    pub const BOBTAIL: Self = Self {
        choose_local_tries: 0,
        choose_local_fallback_tries: 0,
        choose_total_tries: 50,
        chooseleaf_descend_once: 1,
        ..Self::ARGONAUT
    };
    /// The `firefly` profile.
    pub const FIREFLY: Self = Self { chooseleaf_vary_r: 1, ..Self::BOBTAIL };
    /// The `hammer` profile.
    pub const HAMMER: Self = Self { allowed_bucket_algs: ALGS_SINCE_HAMMER, ..Self::FIREFLY };
    /// The `jewel` profile.
    pub const JEWEL: Self = Self { chooseleaf_stable: 1, ..Self::HAMMER };
}

impl Default for Tunables {
    /// Returns the tunables of a new cluster.
    fn default() -> Self {
        Self { straw_calc_version: 1, ..Self::JEWEL }
    }
}

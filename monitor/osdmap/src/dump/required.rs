//! The client release and features that a map requires.

use mon_types::features::Features;
use mon_types::release::ReleaseNumber;

use crate::crush::{Alg, ChooseArgs, CrushMap, DEFAULT_CHOOSE_ARGS, Op, Rule};
use crate::map::OsdMap;
use crate::osd::FixedWeight;
use crate::pool::PoolFlags;

const ARGONAUT: ReleaseNumber = ReleaseNumber(1);
const DUMPLING: ReleaseNumber = ReleaseNumber(4);
const FIREFLY: ReleaseNumber = ReleaseNumber(6);
const HAMMER: ReleaseNumber = ReleaseNumber(8);
const JEWEL: ReleaseNumber = ReleaseNumber(10);
const LUMINOUS: ReleaseNumber = ReleaseNumber(12);
const NAUTILUS: ReleaseNumber = ReleaseNumber(14);
const REEF: ReleaseNumber = ReleaseNumber(18);
const SQUID: ReleaseNumber = ReleaseNumber(19);

impl OsdMap {
    /// Returns the oldest release whose clients support everything that this map uses.
    #[must_use]
    pub fn min_compat_client(&self) -> ReleaseNumber {
        let pools = || self.pools.values();
        let rules = || pools().filter_map(|pool| self.crush.rule(pool.crush_rule.into()));
        let sets = |rule: &Rule, op| rule.steps.iter().any(|step| step.op == op);
        let has_affinity = self.osds.iter().any(|osd| osd.primary_affinity != FixedWeight::ONE);
        newest_required([
            (!self.pg_upmap_primaries.is_empty(), REEF),
            (!self.pg_upmap.is_empty() || !self.pg_upmap_items.is_empty(), LUMINOUS),
            (rules().any(|rule| sets(rule, Op::SET_CHOOSELEAF_STABLE)), JEWEL),
            (rules().any(|rule| sets(rule, Op::SET_CHOOSELEAF_VARY_R)), FIREFLY),
            (has_affinity || pools().any(|pool| pool.is_tier() || !pool.tiers.is_empty()), FIREFLY),
            (pools().any(|pool| pool.flags.contains(PoolFlags::HASHPSPOOL)), DUMPLING),
        ])
        .max(crush_min_compat_client(&self.crush))
    }

    /// Returns the features that a client needs for this map, beyond those of Jewel. A client without them would
    /// send I/O to the wrong OSDs.
    #[must_use]
    pub fn required_features(&self) -> Features {
        let has_weight_sets = self.crush.choose_args.iter().any(|(pool, args)| !is_compat(*pool, args));
        let needs = [
            (
                has_weight_sets || !self.pg_upmap.is_empty() || !self.pg_upmap_items.is_empty(),
                Features::OSDMAP_PG_UPMAP,
            ),
            (!self.pg_upmap_primaries.is_empty(), Features::PG_UPMAP_PRIMARY),
            (self.crush.uses_msr(), Features::CRUSH_MSR),
            (self.require_min_compat_client >= NAUTILUS, Features::CEPHX_V2),
        ];
        needs
            .into_iter()
            .filter(|(is_used, _)| *is_used)
            .fold(Features::default(), |all, (_, bits)| all | bits)
    }
}

fn crush_min_compat_client(crush: &CrushMap) -> ReleaseNumber {
    let tunables = &crush.tunables;
    newest_required([
        (crush.uses_msr(), SQUID),
        (crush.choose_args.iter().any(|(pool, args)| !is_compat(*pool, args)), LUMINOUS),
        (tunables.chooseleaf_stable != 0, JEWEL),
        (crush.all_buckets().any(|bucket| bucket.alg() == Alg::Straw2), HAMMER),
        (tunables.chooseleaf_vary_r != 0, FIREFLY),
        (tunables.chooseleaf_descend_once != 0, DUMPLING),
    ])
}

/// Whether a weight-set can be given to old clients as ordinary bucket weights.
fn is_compat(pool: i64, args: &ChooseArgs) -> bool {
    pool == DEFAULT_CHOOSE_ARGS && args.values().all(|arg| arg.weight_set.len() <= 1 && arg.ids.is_empty())
}

fn newest_required(needs: impl IntoIterator<Item = (bool, ReleaseNumber)>) -> ReleaseNumber {
    needs.into_iter().filter(|(is_used, _)| *is_used).map(|(_, release)| release).fold(ARGONAUT, Ord::max)
}

//! Removes upmap entries, set by an administrator or the balancer, that have become invalid or redundant.
//!
//! A change of the CRUSH map, a pool or an OSD may leave an upmapped PG with two replicas on one host, or on an OSD
//! that is out. Daemons would obey the entry, so monitors remove it in the same epoch, as `OSDMap::clean_pg_upmaps`
//! does.

use std::collections::BTreeMap;

use mon_types::osd::{OsdId, PgId, PoolId};

use crate::crush::RuleConstraints;
use crate::incremental::Incremental;
use crate::map::OsdMap;
use crate::osd::{FixedWeight, OsdState};
use crate::placement::{Placement, PoolShape};
use crate::pool::Pool;

/// The cleanup decision for a PG's upmap entries.
#[derive(Default)]
struct Verdict {
    /// Whether to remove both the `pg_upmap` and the `pg_upmap_items` entry.
    removes_all: bool,
    /// The remaining pairs, if only some are removed.
    items: Option<Vec<(OsdId, OsdId)>>,
}

impl OsdMap {
    /// Removes the upmaps that `inc` makes redundant or invalid. `inc` leads from `before` to this map, and
    /// receives the removals.
    pub fn clean_upmaps(&self, before: &Self, inc: &mut Incremental) {
        if self.pg_upmap.is_empty() && self.pg_upmap_items.is_empty() && self.pg_upmap_primaries.is_empty() {
            return;
        }
        let touched = AffectedPgs::from_incremental(inc);
        let pgs = self.pg_upmap.keys().chain(self.pg_upmap_items.keys());
        let mut pgs: Vec<PgId> = pgs.filter(|pg| touched.contains(**pg, inc)).copied().collect();
        pgs.sort_unstable();
        pgs.dedup();
        let primaries: Vec<PgId> =
            self.pg_upmap_primaries.keys().filter(|pg| touched.contains(**pg, inc)).copied().collect();
        if pgs.is_empty() && primaries.is_empty() {
            return;
        }
        let (placement, mut constraints_by_pool) = (self.placement(), BTreeMap::new());
        for pg in pgs {
            let verdict = self.check_upmap(&placement, &mut constraints_by_pool, before, pg);
            if verdict.removes_all {
                if self.pg_upmap.get(&pg).is_some() {
                    inc.new_pg_upmap.remove(&pg);
                    inc.old_pg_upmap.insert(pg);
                }
                if self.pg_upmap_items.get(&pg).is_some() {
                    inc.new_pg_upmap_items.remove(&pg);
                    inc.old_pg_upmap_items.insert(pg);
                }
            } else if let Some(items) = verdict.items {
                inc.new_pg_upmap_items.insert(pg, items);
            }
        }
        for pg in primaries {
            if !self.is_upmap_primary_effective(&placement, before, pg) {
                inc.new_pg_upmap_primary.remove(&pg);
                inc.old_pg_upmap_primary.insert(pg);
            }
        }
    }

    fn check_upmap(
        &self,
        placement: &Placement<'_>,
        constraints_by_pool: &mut BTreeMap<PoolId, Option<RuleConstraints>>,
        before: &Self,
        pg: PgId,
    ) -> Verdict {
        let remove = Verdict { removes_all: true, items: None };
        let (Some(pool), Some(mut pgs)) = (self.pool(pg.pool), placement.pool(pg.pool)) else {
            return remove;
        };
        if !self.has_pg(pg) || is_merging(pool, pg.seed) {
            return remove;
        }
        let (raw, upmapped) = pgs.raw_and_upmapped(pg.seed);
        let constraints = constraints_by_pool
            .entry(pg.pool)
            .or_insert_with(|| self.crush.rule_constraints(pool.crush_rule.into(), pool.size.into()));
        let is_out = |osd: i32| self.weight(OsdId(osd)) == FixedWeight::ZERO;
        // A hole counts as an OSD that is out.
        if !constraints.as_ref().is_some_and(|constraints| constraints.allows(&upmapped))
            || upmapped.iter().any(|osd| is_out(*osd))
        {
            return remove;
        }
        if let Some(osds) = self.pg_upmap.get(&pg) {
            let had_other_size = before.pool(pg.pool).is_some_and(|before| before.size != pool.size);
            let is_short = osds.len() < pool.size.into();
            let is_redundant = osds.iter().map(|osd| osd.0).eq(raw.iter().copied());
            if is_redundant || osds.len() > pool.size.into() || is_short || had_other_size {
                return remove;
            }
        }
        let Some(items) = self.pg_upmap_items.get(&pg) else { return Verdict::default() };
        let is_valid = |(from, to): &&(OsdId, OsdId)| raw.contains(&from.0) && !is_out(to.0);
        let left: Vec<_> = items.iter().filter(is_valid).copied().collect();
        match left.len() {
            0 => remove,
            count if count == items.len() => Verdict::default(),
            _ => Verdict { removes_all: false, items: Some(left) },
        }
    }

    /// Whether a PG's `pg_upmap_primary` entry is still valid and has an effect.
    fn is_upmap_primary_effective(&self, placement: &Placement<'_>, before: &Self, pg: PgId) -> bool {
        let (Some(pool), Some(mut pgs)) = (self.pool(pg.pool), placement.pool(pg.pool)) else {
            return false;
        };
        let is_as_before = |before: &Pool| before.size == pool.size && before.pg_num == pool.pg_num;
        let has_changed = before.pool(pg.pool).is_some_and(|before| !is_as_before(before));
        let chosen = self.pg_upmap_primaries.get(&pg).map(|osd| osd.0);
        let (_, members) = pgs.raw_and_upmapped(pg.seed);
        let position = members.iter().position(|osd| Some(*osd) == chosen);
        self.has_pg(pg)
            && !is_merging(pool, pg.seed)
            && !has_changed
            && position.is_some_and(|position| position > 0)
    }
}

/// Whether a PG is the source or the target of a pending merge.
fn is_merging(pool: &Pool, seed: u32) -> bool {
    (pool.pg_num_pending..pool.pg_num)
        .any(|source| source == seed || PoolShape::fold(source, pool.pg_num_pending) == seed)
}

/// A filter for the PGs that a change may remap. Checking a PG costs microseconds, and there may be very many.
struct AffectedPgs {
    all: bool,
}

impl AffectedPgs {
    fn from_incremental(inc: &Incremental) -> Self {
        let is_other = |state: &OsdState| state.contains(OsdState::EXISTS);
        Self {
            all: !inc.crush.is_empty()
                || !inc.new_weight.is_empty()
                || inc.new_max_osd.is_some()
                || inc.new_state.values().any(is_other),
        }
    }

    fn contains(&self, pg: PgId, inc: &Incremental) -> bool {
        self.all
            || inc.new_pools.contains_key(&pg.pool)
            || inc.old_pools.contains(&pg.pool)
            || inc.new_pg_upmap.contains_key(&pg)
            || inc.new_pg_upmap_items.contains_key(&pg)
            || inc.new_pg_upmap_primary.contains_key(&pg)
    }
}

//! Removes upmap entries, set by an administrator or the balancer, that have become invalid or redundant.
//!
//! A change of the CRUSH map, a pool or an OSD may leave an upmapped PG with two replicas on one host, or on an OSD
//! that is out. Daemons would obey the entry, so monitors remove it in the same epoch, as `OSDMap::clean_pg_upmaps`
//! does.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::osd::{OsdId, PgId, PoolId};
use mon_types::release::Release;

use crate::crush::RuleConstraints;
use crate::incremental::Incremental;
use crate::map::OsdMap;
use crate::osd::{FixedWeight, OsdState};
use crate::placement::PoolShape;
use crate::pool::Pool;

/// What a pool's rule requires of upmap entries.
struct Requirements {
    constraints: Option<RuleConstraints>,
    /// Each OSD's share of the weight under the rule.
    shares: BTreeMap<i32, f32>,
}

impl OsdMap {
    /// Removes the upmaps that `inc` makes redundant or invalid, as ceph-mon of `release` does. `inc` leads to this map,
    /// and receives the removals. `previous` has the PGs whose `pg_upmap_items` the epoch before has changed; without
    /// that, every upmap is checked.
    pub fn clean_upmaps(&self, release: Release, previous: Option<&BTreeSet<PgId>>, inc: &mut Incremental) {
        let touched = AffectedPgs::from_incremental(inc);
        // An entry from which the previous epoch pruned a pair may be invalid without that pair.
        let may_be_pruned = |pg: &PgId| previous.is_none_or(|previous| previous.contains(pg));
        let pgs =
            self.pg_upmap.keys().chain(self.pg_upmap_items.keys()).chain(self.pg_upmap_primaries.keys());
        let mut pgs: Vec<PgId> =
            pgs.filter(|pg| touched.contains(**pg, inc) || may_be_pruned(pg)).copied().collect();
        if pgs.is_empty() {
            return;
        }
        pgs.sort_unstable();
        pgs.dedup();
        let (placement, mut by_pool) = (self.placement(), BTreeMap::<PoolId, Requirements>::new());
        let (mut shrinking_pools, mut stale_primaries) = (BTreeSet::new(), BTreeSet::new());
        for pg in pgs {
            let pool = self.pool(pg.pool).filter(|pool| self.has_pg(pg) && !is_merging(pool, pg.seed));
            let Some((pool, mut pgs)) = pool.zip(placement.pool(pg.pool)) else {
                self.remove_upmaps(pg, inc);
                shrinking_pools.insert(pg.pool);
                continue;
            };
            let (raw, upmapped) = pgs.raw_and_upmapped(pg.seed);
            let requirements = by_pool.entry(pg.pool).or_insert_with(|| Requirements {
                constraints: self.crush.rule_constraints(pool.crush_rule.into(), pool.size.into()),
                shares: self.crush.rule_shares(pool.crush_rule.into(), release),
            });
            let is_useless = self.pg_upmap.get(&pg).is_some_and(|osds| {
                osds.len() != usize::from(pool.size) || osds.iter().map(|osd| &osd.0).eq(&raw)
            });
            let is_kept = !is_useless
                && self.satisfies(&upmapped, requirements)
                && self.prune_upmap_items(pg, &raw, inc);
            if !is_kept {
                self.remove_upmaps(pg, inc);
            }
            if self
                .pg_upmap_primaries
                .get(&pg)
                .is_some_and(|primary| !is_kept || raw.iter().skip(1).all(|osd| *osd != primary.0))
            {
                stale_primaries.insert(pg);
            }
        }
        for pg in self.pg_upmap_primaries.keys() {
            // Reef (18) keeps all primaries, even those of merged PGs, which no command can name any more.
            let is_stale = release > Release::Reef
                && (stale_primaries.contains(pg) || shrinking_pools.contains(&pg.pool));
            if is_stale || !self.has_pg(*pg) {
                inc.new_pg_upmap_primary.remove(pg);
                inc.old_pg_upmap_primary.insert(*pg);
            }
        }
    }

    /// Whether a PG may be on these OSDs. A hole counts as an OSD without weight.
    fn satisfies(&self, osds: &[i32], Requirements { constraints, shares }: &Requirements) -> bool {
        let has_weight =
            |osd: &i32| shares.get(osd).is_some_and(|share| share * self.weight(OsdId(*osd)).0 as f32 != 0.0);
        constraints.as_ref().is_some_and(|constraints| constraints.allows(osds))
            && osds.iter().all(has_weight)
    }

    /// Removes a PG's `pg_upmap_items` pairs that have no effect. Returns `false` if that would be all of them.
    fn prune_upmap_items(&self, pg: PgId, raw: &[i32], inc: &mut Incremental) -> bool {
        let Some(items) = self.pg_upmap_items.get(&pg) else { return true };
        let is_out = |osd: OsdId| self.osd(osd).is_some_and(|osd| osd.weight == FixedWeight::ZERO);
        let left: Vec<_> =
            items.iter().filter(|(from, to)| raw.contains(&from.0) && !is_out(*to)).copied().collect();
        if left.is_empty() {
            return false;
        }
        if left.len() < items.len() {
            inc.new_pg_upmap_items.insert(pg, left);
        }
        true
    }

    fn remove_upmaps(&self, pg: PgId, inc: &mut Incremental) {
        if self.pg_upmap.contains_key(&pg) {
            inc.new_pg_upmap.remove(&pg);
            inc.old_pg_upmap.insert(pg);
        }
        if self.pg_upmap_items.contains_key(&pg) {
            inc.new_pg_upmap_items.remove(&pg);
            inc.old_pg_upmap_items.insert(pg);
        }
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
            || inc.old_pg_upmap.contains(&pg)
            || inc.old_pg_upmap_items.contains(&pg)
            || inc.old_pg_upmap_primary.contains(&pg)
    }
}

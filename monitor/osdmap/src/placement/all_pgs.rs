//! Maps all PGs of a map in parallel, on rayon's current thread pool.

use std::collections::BTreeMap;

use mon_types::osd::{OsdId, PgId, PoolId};
use rayon::prelude::*;

use super::{PgMapping, Placement, PoolPgs, PoolShape};
use crate::map::OsdMap;

/// The minimum number of PGs that is worth another thread.
const PGS_PER_THREAD_MIN: usize = 128;
/// The maximum number of PGs to map, four times that of the largest clusters. A map may claim billions.
const PGS_MAX: u64 = 1 << 22;

/// An index of the PGs that map to each OSD, whether it is up or not.
#[derive(Debug)]
pub struct PgsByOsd {
    map: OsdMap,
    /// For each pool, pairs of OSD and seed, sorted by OSD.
    seeds: BTreeMap<PoolId, Vec<(i32, u32)>>,
}

impl Placement<'_> {
    /// Counts the PGs whose up set contains each OSD. It is empty if there are more than four million PGs.
    #[must_use]
    pub fn count_up_pgs(&self) -> BTreeMap<i32, u32> {
        let mut counts = BTreeMap::new();
        for (id, pool) in self.map.pools.iter() {
            for osd in self.map_pgs(*id, pool.pg_num, |pgs, seed| pgs.place(seed).up).into_iter().flatten() {
                *counts.entry(osd).or_default() += 1;
            }
        }
        counts
    }

    /// Maps all PGs of a pool. The result is empty if there is no such pool, or more than four million PGs.
    #[must_use]
    pub fn place_pool(&self, id: PoolId) -> Vec<PgMapping> {
        self.map_pgs(id, self.map.pool(id).map_or(0, |pool| pool.pg_num), |pgs, seed| pgs.place(seed))
    }

    /// Whether every PG has `min_size` acting OSDs. It is false if there are more than four million PGs.
    #[must_use]
    pub fn has_min_size(&self) -> bool {
        let remains = |osd: &&i32| self.map.is_up(OsdId(**osd));
        self.map.pools.iter().all(|(id, pool)| {
            let sizes = self
                .map_pgs(*id, pool.pg_num, |pgs, seed| pgs.place(seed).acting.iter().filter(remains).count());
            sizes.iter().filter(|size| **size >= pool.min_size.max(1).into()).count() == pool.pg_num as usize
        })
    }

    /// Runs a query for each of a pool's first `count` PGs, and returns the results in order. The result is empty
    /// if the map has more than [`PGS_MAX`] PGs.
    pub(crate) fn map_pgs<T: Send>(
        &self,
        pool: PoolId,
        count: u32,
        query: impl Fn(&mut PoolPgs<'_>, u32) -> T + Sync,
    ) -> Vec<T> {
        if self.map.pools.iter().map(|(_, pool)| u64::from(pool.pg_num)).sum::<u64>() > PGS_MAX {
            return Vec::new();
        }
        let seeds = (0..count).into_par_iter().with_min_len(PGS_PER_THREAD_MIN);
        seeds
            .map_init(|| self.pool(pool), |pgs, seed| Some(query(pgs.as_mut()?, seed)))
            .flatten_iter()
            .collect()
    }
}

impl PgsByOsd {
    /// Builds the index, which takes microseconds per PG. It is empty if there are more than four million PGs.
    #[must_use]
    pub fn build(map: &OsdMap) -> Self {
        let placement = map.placement();
        let of_pool = |id: PoolId, count: u32| {
            let members = placement.map_pgs(id, count, |pgs, seed| pgs.raw_and_upmapped(seed).1);
            let mut seeds: Vec<_> = (0..)
                .zip(&members)
                .flat_map(|(seed, osds)| osds.iter().map(move |osd| (*osd, seed)))
                .collect();
            seeds.sort_unstable();
            seeds.shrink_to_fit();
            seeds
        };
        Self {
            map: map.clone(),
            seeds: map.pools.iter().map(|(id, pool)| (*id, of_pool(*id, pool.pg_num))).collect(),
        }
    }

    /// Returns the PGs of one OSD.
    pub fn pgs_of(&self, OsdId(osd): OsdId) -> impl Iterator<Item = PgId> {
        self.seeds.iter().flat_map(move |(pool, seeds)| {
            let from = &seeds[seeds.partition_point(|(other, _)| *other < osd)..];
            from.iter().take_while(move |(other, _)| *other == osd).map(|(_, seed)| PgId::new(*pool, *seed))
        })
    }

    /// Whether the index is still valid for a later map of the same cluster.
    #[must_use]
    pub fn is_valid_for(&self, map: &OsdMap) -> bool {
        let pools = |map: &OsdMap| {
            map.pools
                .iter()
                .map(|(id, pool)| (PoolShape::from_pool(*id, pool), pool.pg_num))
                .collect::<Vec<_>>()
        };
        let weights = |map: &OsdMap| map.existing().map(|(id, osd)| (id, osd.weight)).collect::<Vec<_>>();
        let own = &self.map;
        own.epoch == map.epoch
            || own.crush_version == map.crush_version
                && pools(own) == pools(map)
                && weights(own) == weights(map)
                && (&own.pg_upmap, &own.pg_upmap_items) == (&map.pg_upmap, &map.pg_upmap_items)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Incremental;
    use crate::pool::Pool;

    #[test]
    fn all_pgs_are_visited_in_order_unless_there_are_too_many() {
        let visited = |pg_num| {
            let mut inc = Incremental::after(&OsdMap::default());
            inc.new_pools.insert(PoolId(1), Pool { pg_num, ..Pool::default() });
            OsdMap::default().apply(&inc).unwrap().placement().map_pgs(PoolId(1), pg_num, |_, seed| seed)
        };
        assert!(visited(20_000).into_iter().eq(0..20_000));
        assert!(visited(u32::MAX).is_empty());
    }
}

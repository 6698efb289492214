//! PG mapping with a full OSD map.

use std::sync::Arc;

use crate::crush::Mapper;
use crate::map::OsdMap;
use crate::osd::FixedWeight;
use crate::placement::{Osds, PgMapping, PgOverrides, PoolPlacement, PoolShape};
use crate::pool::{Pool, PoolFlags, PoolType};
use mon_types::osd::{OsdId, PgId, PoolId};

/// A map prepared for many PG lookups: the CRUSH map is compiled once.
#[derive(Debug)]
pub struct Placement<'a> {
    pub(super) map: &'a OsdMap,
    compiled: Arc<Compiled>,
}

/// The part of a [`Placement`] whose cost grows with the cluster. It can be cached with its map.
#[derive(Debug)]
pub struct Compiled {
    mapper: Mapper,
    osds: Osds,
}

/// Maps the PGs of one pool, with the map's overrides.
#[derive(Debug)]
pub struct PoolPgs<'a> {
    map: &'a OsdMap,
    id: PoolId,
    placement: PoolPlacement<'a>,
}

impl OsdMap {
    /// Prepares the map for PG lookups.
    #[must_use]
    pub fn placement(&self) -> Placement<'_> {
        self.placement_with(self.compile().into())
    }

    /// Like [`Self::placement`], with the result of [`Self::compile`] on this same map.
    #[must_use]
    pub fn placement_with(&self, compiled: Arc<Compiled>) -> Placement<'_> {
        Placement { map: self, compiled }
    }

    /// Compiles the CRUSH map and the OSDs' states for [`Self::placement_with`].
    #[must_use]
    pub fn compile(&self) -> Compiled {
        let affinity = |share: FixedWeight| share.0;
        let osds = Osds {
            states: self.osds.iter().map(|osd| osd.state.0).collect(),
            weights: self.osds.iter().map(|osd| osd.weight.0).collect(),
            primary_affinities: match self.has_primary_affinity {
                true => self.osds.iter().map(|osd| affinity(osd.primary_affinity)).collect(),
                false => Vec::new(),
            },
        };
        Compiled { mapper: Mapper::new(&self.crush), osds }
    }
}

impl Placement<'_> {
    /// Returns the mapper for a pool's PGs, or `None` if there is no such pool.
    #[must_use]
    pub fn pool(&self, id: PoolId) -> Option<PoolPgs<'_>> {
        let shape = PoolShape::from_pool(id, self.map.pool(id)?);
        let Compiled { mapper, osds } = &*self.compiled;
        Some(PoolPgs { map: self.map, id, placement: PoolPlacement::new(mapper, osds, shape) })
    }

    /// Maps one PG. Returns `None` if there is no such pool.
    #[must_use]
    pub fn place(&self, pg: PgId) -> Option<PgMapping> {
        Some(self.pool(pg.pool)?.place(pg.seed))
    }
}

impl PoolPgs<'_> {
    /// Maps one PG.
    pub fn place(&mut self, seed: u32) -> PgMapping {
        let pg = PgId::new(self.id, seed);
        let numbers = |osds: &[OsdId]| osds.iter().map(|osd| osd.0).collect::<Vec<_>>();
        let temp = self.map.pg_temp.get(&pg).map(|osds| numbers(osds)).unwrap_or_default();
        let upmap = self.map.pg_upmap.get(&pg).map(|osds| numbers(osds));
        let items = self.map.pg_upmap_items.get(&pg);
        let items: Vec<_> =
            items.into_iter().flat_map(|items| items.iter()).map(|(from, to)| (from.0, to.0)).collect();
        self.placement.place(
            seed,
            &PgOverrides {
                temp: &temp,
                primary_temp: self.map.primary_temp.get(&pg).map(|osd| osd.0),
                upmap: upmap.as_deref(),
                upmap_items: &items,
                upmap_primary: self.map.pg_upmap_primaries.get(&pg).map(|osd| osd.0),
            },
        )
    }
}

impl PoolPgs<'_> {
    /// Returns the OSDs of a PG, up or not: by the rule alone, and with upmaps applied. `pg_upmap_primary` is
    /// ignored.
    pub(crate) fn raw_and_upmapped(&mut self, seed: u32) -> (Vec<i32>, Vec<i32>) {
        let pg = PgId::new(self.id, seed);
        let upmap = self.map.pg_upmap.get(&pg).map(|osds| osds.iter().map(|osd| osd.0).collect::<Vec<_>>());
        let items = self.map.pg_upmap_items.get(&pg);
        let items: Vec<_> =
            items.into_iter().flat_map(|items| items.iter()).map(|(from, to)| (from.0, to.0)).collect();
        let upmap_primary = self.map.pg_upmap_primaries.get(&pg).map(|osd| osd.0);
        let exceptions = PgOverrides {
            upmap: upmap.as_deref(),
            upmap_items: &items,
            upmap_primary,
            ..PgOverrides::default()
        };
        let raw = self.placement.raw_osds(seed);
        let mut upmapped = raw.clone();
        self.placement.apply_upmaps(&mut upmapped, &exceptions);
        (raw, upmapped)
    }

    /// Returns the primary that temporary mappings are compared with (`OSDMap::pg_to_raw_up`). Unlike the up primary it
    /// may be down, unless an OSD of the up set has a reduced primary affinity.
    pub fn raw_primary(&mut self, seed: u32) -> Option<i32> {
        let placed = self.place(seed);
        if placed
            .up
            .iter()
            .any(|osd| self.placement.osds.primary_affinity(*osd) != super::PRIMARY_AFFINITY_MAX)
        {
            return placed.up_primary;
        }
        super::first_osd(&self.raw_and_upmapped(seed).1)
    }
}

impl PoolShape {
    /// Extracts the settings that placement needs from a pool.
    #[must_use]
    pub fn from_pool(id: PoolId, pool: &Pool) -> Self {
        Self {
            id: id.0,
            size: pool.size.into(),
            crush_rule: pool.crush_rule.into(),
            pgp_num: pool.pgp_num,
            hashpspool: pool.flags.contains(PoolFlags::HASHPSPOOL),
            is_erasure: pool.kind == PoolType::Erasure,
            nonprimary_shards: pool.nonprimary_shards,
        }
    }
}

impl Pool {
    /// Returns an acting set in the order in which `pg_temp` stores it. With `allow_ec_optimizations` the shards
    /// that can be primary come first, because every client takes the first OSD of the entry as the primary.
    #[must_use]
    pub fn to_pg_temp_order(&self, acting: &[OsdId]) -> Vec<OsdId> {
        let mut shards: Vec<_> = acting.iter().copied().enumerate().collect();
        shards.sort_by_key(|(shard, _)| !self.can_be_primary(*shard));
        shards.into_iter().map(|(_, osd)| osd).collect()
    }

    /// Whether a shard has the whole PG log, which a primary needs.
    #[must_use]
    pub fn can_be_primary(&self, shard: usize) -> bool {
        self.nonprimary_shards >> (shard % 128) & 1 == 0
    }
}

//! Maps a PG to its OSDs: those that CRUSH selects (*up*) and those that currently serve it (*acting*).
//!
//! ```text
//! seed -> CRUSH -> without OSDs that do not exist -> upmaps -> without OSDs that are down -> primary affinity = up
//! pg_temp without OSDs that are down, or else up = acting
//! ```
//!
//! In replicated pools a missing OSD leaves no hole. In erasure-coded pools every shard has a fixed position, and
//! [`NONE`] marks a missing one.

mod all_pgs;
mod by_map;
mod loss;

use crate::crush::{Mapper, NONE, RuleMapper, hash2};

pub use self::all_pgs::PgsByOsd;
pub use self::by_map::{Compiled, Placement, PoolPgs};
pub use self::loss::{Loss, PgMember};

/// The state bit of an OSD that exists.
pub(crate) const EXISTS: u32 = 1;
/// The state bit of an OSD that is up.
pub(crate) const UP: u32 = 2;
/// The primary affinity of an OSD that accepts every primary role.
pub const PRIMARY_AFFINITY_MAX: u32 = 0x1_0000;

/// The per-OSD inputs of placement, indexed by ID.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Osds {
    /// `osd_state`.
    pub states: Vec<u32>,
    /// `osd_weight`: 0 is out, 0x10000 fully in.
    pub weights: Vec<u32>,
    /// `osd_primary_affinity`; empty means [`PRIMARY_AFFINITY_MAX`] for all.
    pub primary_affinities: Vec<u32>,
}

/// The pool settings that placement needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PoolShape {
    /// The pool ID.
    pub id: i64,
    /// The number of replicas or shards.
    pub size: usize,
    /// The pool's CRUSH rule.
    pub crush_rule: i32,
    /// The number of PGs that are placed independently.
    pub pgp_num: u32,
    /// Whether the pool ID is hashed with the seed, so that pools place equal seeds differently (`hashpspool`).
    pub hashpspool: bool,
    /// Whether the pool is erasure-coded, so that every OSD has a fixed position.
    pub is_erasure: bool,
    /// A bit for each shard that is never primary, in a pool with erasure-code optimisations.
    pub nonprimary_shards: u128,
}

/// The OSDMap's explicit overrides for one PG.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PgOverrides<'a> {
    /// `pg_temp`.
    pub temp: &'a [i32],
    /// `primary_temp`.
    pub primary_temp: Option<i32>,
    /// `pg_upmap`.
    pub upmap: Option<&'a [i32]>,
    /// `pg_upmap_items`, as from-to pairs.
    pub upmap_items: &'a [(i32, i32)],
    /// `pg_upmap_primaries`.
    pub upmap_primary: Option<i32>,
}

/// The mapping of a PG.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PgMapping {
    /// The up set: the OSDs that the PG belongs on.
    pub up: Vec<i32>,
    /// The primary of the up set.
    pub up_primary: Option<i32>,
    /// The acting set: the OSDs that currently serve the PG.
    pub acting: Vec<i32>,
    /// The primary of the acting set.
    pub acting_primary: Option<i32>,
}

/// Maps the PGs of one pool.
#[derive(Debug)]
pub struct PoolPlacement<'a> {
    osds: &'a Osds,
    pool: PoolShape,
    rule: Option<RuleMapper<'a>>,
}

impl PoolShape {
    /// Folds a seed onto `count` PGs. A seed whose PG has not been split off yet maps to the lower half.
    #[must_use]
    pub fn fold(seed: u32, count: u32) -> u32 {
        let mask = count.max(1).checked_next_power_of_two().map_or(u32::MAX, |power| power - 1);
        if seed & mask < count { seed & mask } else { seed & mask >> 1 }
    }

    /// Returns the CRUSH input for a seed.
    fn crush_input(&self, seed: u32) -> u32 {
        let seed = Self::fold(seed, self.pgp_num);
        let pool = self.id as u32;
        if self.hashpspool { hash2(seed, pool) } else { seed.wrapping_add(pool) }
    }
}

impl Osds {
    fn exists(&self, osd: i32) -> bool {
        self.has(osd, EXISTS)
    }

    fn is_up(&self, osd: i32) -> bool {
        self.has(osd, EXISTS | UP)
    }

    fn has(&self, osd: i32, bits: u32) -> bool {
        at(&self.states, osd).is_some_and(|state| state & bits == bits)
    }

    /// Whether an OSD is out. IDs outside the map are not.
    fn is_out(&self, osd: i32) -> bool {
        at(&self.weights, osd) == Some(0)
    }

    fn primary_affinity(&self, osd: i32) -> u32 {
        at(&self.primary_affinities, osd).unwrap_or(PRIMARY_AFFINITY_MAX)
    }
}

fn at(column: &[u32], osd: i32) -> Option<u32> {
    column.get(usize::try_from(osd).ok()?).copied()
}

impl<'a> PoolPlacement<'a> {
    /// Prepares mapping for a pool. If its rule is missing, its PGs have no OSDs.
    #[must_use]
    pub fn new(mapper: &'a Mapper, osds: &'a Osds, pool: PoolShape) -> Self {
        let rule = mapper.rule(pool.crush_rule, pool.size, pool.id, &osds.weights);
        Self { osds, pool, rule }
    }

    /// Maps one PG.
    pub fn place(&mut self, seed: u32, exceptions: &PgOverrides<'_>) -> PgMapping {
        let osds = self.osds;
        let input = self.pool.crush_input(seed);
        let mut up = self.raw_osds(seed);
        self.apply_upmaps(&mut up, exceptions);
        self.retain_osds(&mut up, |osd| osds.is_up(osd));
        let up_primary = self.choose_primary(input, &mut up);

        let mut temp = exceptions.temp.to_vec();
        self.retain_osds(&mut temp, |osd| osds.is_up(osd));
        let acting_primary = exceptions.primary_temp.or_else(|| first_osd(&temp));
        if temp.is_empty() {
            return PgMapping {
                acting: up.clone(),
                acting_primary: acting_primary.or(up_primary),
                up,
                up_primary,
            };
        }
        if self.pool.nonprimary_shards != 0 {
            temp = self.to_shard_order(&temp);
        }
        PgMapping { up, up_primary, acting: temp, acting_primary }
    }

    /// Returns the OSDs that the rule selects for a PG, whether they are up or not.
    pub(crate) fn raw_osds(&mut self, seed: u32) -> Vec<i32> {
        let (osds, input) = (self.osds, self.pool.crush_input(seed));
        let mut members = self.rule.as_mut().map_or(Vec::new(), |rule| rule.map(input).to_vec());
        self.retain_osds(&mut members, |osd| osds.exists(osd));
        members
    }

    /// Keeps the OSDs that pass, leaving holes for the others in an erasure-coded pool.
    fn retain_osds(&self, members: &mut Vec<i32>, passes: impl Fn(i32) -> bool) {
        if self.pool.is_erasure {
            members.iter_mut().filter(|osd| !passes(**osd)).for_each(|osd| *osd = NONE);
        } else {
            members.retain(|osd| passes(*osd));
        }
    }

    /// Applies the upmap entries.
    pub(crate) fn apply_upmaps(&self, members: &mut Vec<i32>, exceptions: &PgOverrides<'_>) {
        if let Some(upmap) = exceptions.upmap {
            // A target that is out disables the entry, and the upmap items too.
            if upmap.iter().any(|osd| self.osds.is_out(*osd)) {
                return;
            }
            *members = upmap.to_vec();
        }
        for (from, to) in exceptions.upmap_items {
            let position = members.iter().position(|osd| osd == from);
            if let Some(position) = position.filter(|_| !members.contains(to) && !self.osds.is_out(*to)) {
                members[position] = *to;
            }
        }
        if let Some(primary) = exceptions.upmap_primary
            && at(&self.osds.weights, primary).is_some_and(|weight| weight != 0)
            && let Some(position) = members.iter().position(|osd| *osd == primary)
        {
            members.swap(0, position);
        }
    }

    /// Chooses the first OSD that accepts the primary role by its affinity, or else the first OSD.
    fn choose_primary(&self, input: u32, up: &mut [i32]) -> Option<i32> {
        let affinity = |osd: i32| self.osds.primary_affinity(osd);
        if up.iter().all(|osd| *osd == NONE || affinity(*osd) == PRIMARY_AFFINITY_MAX) {
            return first_osd(up);
        }
        let takes = |osd: i32| {
            let affinity = affinity(osd);
            affinity >= PRIMARY_AFFINITY_MAX || hash2(input, osd as u32) >> 16 < affinity
        };
        let position = up.iter().position(|osd| *osd != NONE && takes(*osd));
        let position = position.or_else(|| up.iter().position(|osd| *osd != NONE))?;
        let primary = up[position];
        if !self.pool.is_erasure {
            up[..=position].rotate_right(1);
        }
        Some(primary)
    }

    /// Restores shard order. Pools with erasure-code optimisations store `pg_temp` with the primary-capable shards
    /// first.
    fn to_shard_order(&self, temp: &[i32]) -> Vec<i32> {
        let is_nonprimary = |shard: &usize| self.pool.nonprimary_shards >> (shard % 128) & 1 == 1;
        let (last, first): (Vec<usize>, Vec<usize>) = (0..self.pool.size).partition(is_nonprimary);
        let mut ordered = vec![NONE; self.pool.size];
        for (shard, osd) in first.into_iter().chain(last).zip(temp) {
            ordered[shard] = *osd;
        }
        ordered
    }
}

fn first_osd(members: &[i32]) -> Option<i32> {
    members.iter().copied().find(|osd| *osd != NONE)
}

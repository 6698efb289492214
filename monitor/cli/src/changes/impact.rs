//! What a change of the OSD map does to PGs, OSDs and clients.
//!
//! Sizes are estimates: a pool's raw usage is divided among its PGs in proportion to the sizes that they report.

mod space;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mon_osdmap::crush::{NONE, Rule};
use mon_osdmap::osd::OsdState;
use mon_osdmap::placement::{PgMapping, PoolShape};
use mon_osdmap::pool::{Pool, PoolFlags, PoolType};
use mon_osdmap::shared::SharedMap;
use mon_osdmap::{OsdId, OsdMap, PgId, PoolId};
use mon_types::features::Features;
use mon_types::release::Release;
use serde::Serialize;

use self::space::{Fullness, Traffic, fullness};
use super::peering::Peering;

/// `SERVER_REEF` without the bits that mark its generation.
const REEF_BIT: u64 = Features::SERVER_REEF.0 & !Features::SERVER_QUINCY.0;
/// Fewer PGs than this may all span the same number of buckets by chance, as does the one PG of the pool `.mgr`.
const CHANCE_PGS: usize = 32;

/// What the cluster reports beside its maps.
#[derive(Debug)]
pub(super) struct Facts {
    release: Release,
    /// The raw bytes of each pool, if a manager reports them.
    pub(super) pool_bytes: Option<BTreeMap<PoolId, u64>>,
    /// The relative sizes of a pool's PGs. Without them, all objects of the pool count as equally large.
    pub(super) pg_sizes: BTreeMap<PgId, f64>,
    pub(super) osds: BTreeMap<i32, OsdUsage>,
    pub(super) peers: Vec<PeerGroup>,
    /// An OSD with this many PGs creates no further one (`OSD::maybe_wait_for_max_pg`).
    pub(super) osd_pgs_max: u32,
}

/// An OSD's capacity and usage in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct OsdUsage {
    pub(super) total: f64,
    pub(super) used: f64,
}

/// The connected clients or daemons of one type that have the same features.
#[derive(Debug)]
pub(super) struct PeerGroup {
    pub(super) kind: String,
    pub(super) features: Features,
    pub(super) count: u64,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Impact {
    /// The number of PGs afterwards.
    pub(super) pgs: usize,
    /// The PGs whose up set changes.
    pub(super) remapped: Vec<Remapped>,
    #[serde(skip)]
    pub(super) pools_remapped: BTreeSet<PoolId>,
    /// The number of PGs with a replica or shard to copy.
    pub(super) pgs_moved: usize,
    pub(super) bytes_moved: Option<u64>,
    /// The bytes of deleted pools, with all replicas.
    pub(super) bytes_deleted: Option<u64>,
    /// The PGs that lose an OSD and then have fewer than `size`.
    pub(super) undersized: Vec<String>,
    /// The PGs that span fewer failure domains, get a smaller `size`, or lose a replica until a backfill has replaced it.
    pub(super) less_redundant: Vec<String>,
    /// The PGs that stop serving I/O.
    pub(super) inactive: Vec<String>,
    /// The existing PGs that the change affects, each with its OSDs if the map has it on a complete up set.
    #[serde(skip)]
    pub(super) touched: BTreeMap<PgId, Option<Vec<i32>>>,
    /// The OSDs that receive data, and whose size is unknown. The manager reports none for an OSD that is out.
    #[serde(skip)]
    pub(super) osds_without_size: Vec<i32>,
    /// The pools that get the flag `full`, which blocks their writes.
    pub(super) pools_full: Vec<String>,
    pub(super) upmaps_dropped: usize,
    /// The OSDs, the fullest afterwards first.
    pub(super) osds: Vec<Fullness>,
    pub(super) clients_locked_out: Vec<LockedOut>,
}

#[derive(Debug, Serialize)]
pub(super) struct Remapped {
    pgid: String,
    from: Vec<i32>,
    to: Vec<i32>,
}

#[derive(Debug, Serialize)]
pub(super) struct LockedOut {
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) release: String,
    pub(super) count: u64,
    pub(super) reason: String,
    #[serde(skip)]
    pub(super) features: Features,
}

impl Facts {
    pub(super) fn new(release: Release) -> Self {
        Self {
            release,
            pool_bytes: None,
            pg_sizes: BTreeMap::new(),
            osds: BTreeMap::new(),
            peers: Vec::new(),
            osd_pgs_max: u32::MAX,
        }
    }
}

impl Impact {
    pub(super) fn between(before: &OsdMap, after: &OsdMap, facts: &Facts) -> Self {
        let mut impact = Self {
            upmaps_dropped: dropped(&before.pg_upmap, &after.pg_upmap)
                + dropped(&before.pg_upmap_items, &after.pg_upmap_items)
                + dropped(&before.pg_upmap_primaries, &after.pg_upmap_primaries),
            clients_locked_out: locked_out(before, after, facts),
            pools_full: newly_full(before, after),
            ..Self::default()
        };
        let (after, mut traffic) = (&settle(before, after), Traffic::default());
        let with_all_osds = revive(before, after);
        let (old, new, all) =
            (before.placement(), after.placement(), with_all_osds.as_ref().map(OsdMap::placement));
        let peering = &[before, after].map(Peering::new);
        let created = after.pools.keys().filter(|id| before.pool(**id).is_none());
        let place = |id| {
            let mut old_pgs = Vec::new();
            let (new_pgs, revived_pgs) = std::thread::scope(|scope| {
                scope.spawn(|| old_pgs = old.place_pool(id));
                (new.place_pool(id), all.as_ref().map(|all| all.place_pool(id)))
            });
            PoolChange { id, before, after, peering, old_pgs, new_pgs, revived_pgs }
        };
        let pools: Vec<_> = before.pools.keys().chain(created).copied().map(place).collect();
        let mut counts = BTreeMap::<i32, u32>::new();
        pools.iter().flat_map(PoolChange::holders).for_each(|osd| *counts.entry(osd).or_default() += 1);
        let overloaded =
            counts.into_iter().filter(|(_, pgs)| *pgs > facts.osd_pgs_max).map(|(osd, _)| osd).collect();
        for pool in &pools {
            pool.add_to(&mut impact, facts, &overloaded, &mut traffic);
        }
        let known = |bytes: f64| facts.pool_bytes.is_some().then(|| bytes.round() as u64);
        (impact.bytes_moved, impact.bytes_deleted) = (known(traffic.moved), known(traffic.deleted));
        impact.osds = fullness(before, after, facts, &traffic);
        impact.osds_without_size =
            traffic.targets.into_iter().filter(|id| !facts.osds.contains_key(id)).collect();
        impact
    }

    /// Describes the harm of this intermediate state that the final state `last` does not show.
    pub(super) fn harm_beyond(&self, last: &Self) -> Option<String> {
        let kinds = [
            ("inactive", &self.inactive, &last.inactive),
            ("less redundant", &self.less_redundant, &last.less_redundant),
        ];
        kinds.into_iter().find_map(|(kind, now, shown)| {
            let shown: BTreeSet<_> = shown.iter().chain(&last.inactive).collect();
            now.iter().any(|pg| !shown.contains(pg)).then(|| format!("{} PGs are {kind}", now.len()))
        })
    }

    /// Describes the OSD that may most easily run out of space while the data moves.
    pub(super) fn unchecked_space(&self) -> Option<String> {
        let peaks = self.osds.iter().filter_map(|osd| Some((osd.id, osd.risky_peak?)));
        let (id, peak) = peaks.max_by(|a, b| a.1.total_cmp(&b.1))?;
        Some(format!(
            "whether osd.{id} has room while the data moves: with its old and its new PGs it would reach {:.0}%",
            peak * 100.0
        ))
    }

    /// Describes the worst harm: I/O stops, or redundancy is lost.
    pub(super) fn harm(&self) -> Option<String> {
        let pgs = |pgs: &[String], state: &str| {
            (!pgs.is_empty()).then(|| format!("{} PGs would be {state}", pgs.len()))
        };
        let osd = |state: &str| {
            let found = self.osds.iter().find(|osd| osd.state == Some(state) && osd.is_affected);
            found.map(|osd| format!("osd.{} would be {state}", osd.id))
        };
        let harms = [
            pgs(&self.inactive, "inactive"),
            osd("full"),
            self.pools_full.first().map(|pool| format!("pool '{pool}' would be full")),
            self.clients_locked_out.first().map(|it| format!("{} {} would be locked out", it.count, it.kind)),
            pgs(&self.undersized, "undersized"),
            pgs(&self.less_redundant, "less redundant"),
            osd("backfillfull"),
        ];
        harms.into_iter().flatten().next()
    }
}

fn newly_full(before: &OsdMap, after: &OsdMap) -> Vec<String> {
    let is_full = |map: &OsdMap, id| map.pool(id).is_some_and(|pool| pool.flags.contains(PoolFlags::FULL));
    let ids = after.pools.keys().filter(|id| is_full(after, **id) && !is_full(before, **id));
    ids.map(|id| after.pool_name_or_empty(*id)).collect()
}

fn dropped<T: Clone>(before: &SharedMap<PgId, T>, after: &SharedMap<PgId, T>) -> usize {
    before.keys().filter(|pg| !after.contains_key(pg)).count()
}

/// Returns the map once new OSDs have started, and the manager has reached the PG counts that the change sets as targets.
fn settle(before: &OsdMap, after: &OsdMap) -> OsdMap {
    let (mut settled, targets) = (after.clone(), |pool: &Pool| (pool.pg_num_target, pool.pgp_num_target));
    for (id, pool) in after.pools.iter() {
        if before.pool(*id).is_some_and(|old| targets(old) != targets(pool)) {
            let (pg_num, pgp_num) = (pool.pg_num_target, pool.pgp_num_target.min(pool.pg_num_target));
            settled.pools.insert(*id, Arc::new(Pool { pg_num, pgp_num, ..Pool::clone(pool) }));
        }
    }
    for (id, _) in after.existing().filter(|(id, _)| !before.exists(*id)) {
        if let Some(osd) = id.index().and_then(|index| settled.osds.get_mut(index)) {
            osd.state = osd.state.with(OsdState::UP);
        }
    }
    settled
}

/// Returns the new map as if the OSDs that are down and in already had returned, or `None` if there are none.
fn revive(before: &OsdMap, after: &OsdMap) -> Option<OsdMap> {
    let mut revived = None;
    for (id, _) in
        after.existing().filter(|(id, osd)| !before.is_up(*id) && !after.is_up(*id) && osd.weight.0 > 0)
    {
        let osd = revived.get_or_insert_with(|| after.clone()).osds.get_mut(id.index()?)?;
        osd.state = osd.state.with(OsdState::UP);
    }
    revived
}

/// The mappings of one pool's PGs. They are empty in a map without the pool.
struct PoolChange<'a> {
    id: PoolId,
    before: &'a OsdMap,
    after: &'a OsdMap,
    /// Before and after.
    peering: &'a [Peering; 2],
    old_pgs: Vec<PgMapping>,
    new_pgs: Vec<PgMapping>,
    /// The new mappings once the OSDs that are down now have returned.
    revived_pgs: Option<Vec<PgMapping>>,
}

fn present(osds: &[i32]) -> impl Iterator<Item = i32> {
    osds.iter().copied().filter(|osd| *osd != NONE)
}

impl PoolChange<'_> {
    /// Returns an OSD once for each replica or shard that it has during the backfill, when PGs are on their old and new OSDs.
    fn holders(&self) -> impl Iterator<Item = i32> {
        let has_shards = self.after.pool(self.id).is_some_and(|pool| pool.kind == PoolType::Erasure);
        (0..).zip(&self.new_pgs).flat_map(move |(seed, new)| {
            let old = self.old_pgs.get(PoolShape::fold(seed, self.old_pgs.len() as u32) as usize);
            let sets = old.into_iter().flat_map(|old| [&old.up, &old.acting]).chain([&new.up]);
            let shards = sets
                .flat_map(|set| set.iter().enumerate())
                .map(|(shard, osd)| (*osd, has_shards.then_some(shard)));
            shards.collect::<BTreeSet<_>>().into_iter().map(|(osd, _)| osd)
        })
    }

    /// `overloaded` has the OSDs that would have more PGs than they accept.
    fn add_to(&self, impact: &mut Impact, facts: &Facts, overloaded: &BTreeSet<i32>, traffic: &mut Traffic) {
        let bytes =
            facts.pool_bytes.as_ref().and_then(|pools| pools.get(&self.id)).map_or(0.0, |it| *it as f64);
        impact.pgs += self.new_pgs.len();
        // While PGs split or merge, each part is compared with the larger PG that has its objects.
        let seeds = 0..self.old_pgs.len().max(self.new_pgs.len()) as u32;
        let none = PgMapping::default();
        let pair = |seed| {
            [&self.old_pgs, &self.new_pgs]
                .map(|pgs| pgs.get(PoolShape::fold(seed, pgs.len() as u32) as usize).unwrap_or(&none))
        };
        // Unless their number is a power of two, the PGs that split next have twice the objects.
        let names = |seed: u32, count: u32| {
            let half = count.next_power_of_two() / 2;
            if seed < half && seed + half >= count { 2.0 } else { 1.0 }
        };
        let (count, old_count) = (seeds.end, self.old_pgs.len() as u32);
        let weight = |seed| {
            let parent = PoolShape::fold(seed, old_count);
            let reported = facts.pg_sizes.get(&PgId::new(self.id, parent));
            names(seed, count) * reported.map_or(1.0, |size| size / names(parent, old_count))
        };
        // The map does not show where a PG without OSDs has its data, so its bytes stay out of the estimate.
        let held = |seed| Some(present(&pair(seed)[0].acting).count()).filter(|osds| *osds > 0);
        let size = self.before.pool(self.id).map_or(0, |pool| pool.size.into());
        let shards: f64 = seeds.clone().map(|seed| weight(seed) * held(seed).unwrap_or(size) as f64).sum();
        let pool = self.after.pool(self.id);
        let (touches_all, spreads) = (self.touches_all(), self.spreads());
        traffic.deleted += if pool.is_none() { bytes } else { 0.0 };
        for seed in seeds {
            let [old, new] = pair(seed);
            let shard_bytes = held(seed).map_or(0.0, |_| bytes * weight(seed) / shards);
            if (seed as usize) < self.old_pgs.len()
                && (touches_all || old.up != new.up || old.acting != new.acting)
            {
                let is_complete = old.up == old.acting && present(&old.up).count() == size;
                impact.touched.insert(PgId::new(self.id, seed), is_complete.then(|| old.up.clone()));
            }
            present(&old.acting).for_each(|osd| *traffic.growth.entry(osd).or_default() -= shard_bytes);
            present(&new.up).for_each(|osd| *traffic.growth.entry(osd).or_default() += shard_bytes);
            let Some(pool) = pool else { continue };
            let pgid = || PgId::new(self.id, seed).to_string();
            // The OSDs that get a replica or shard which `holders` lack.
            let receivers = |holders: &[&[i32]]| {
                let is_held = |(shard, osd): &(usize, i32)| {
                    holders.iter().any(|set| match pool.kind {
                        PoolType::Replicated => set.contains(osd),
                        PoolType::Erasure => set.get(*shard) == Some(osd),
                    })
                };
                let shards = new.up.iter().copied().enumerate().filter(|it| it.1 != NONE && !is_held(it));
                shards.map(|(_, osd)| osd).collect::<Vec<_>>()
            };
            let targets = receivers(&[&old.up, &old.acting]);
            // The data is on the acting set, which differs from the up set during a backfill.
            let copies = receivers(&[&old.acting]);
            copies.iter().for_each(|osd| *traffic.incoming.entry(*osd).or_default() += shard_bytes);
            if old.up != new.up && !self.old_pgs.is_empty() {
                impact.remapped.push(Remapped { pgid: pgid(), from: old.up.clone(), to: new.up.clone() });
                impact.pools_remapped.insert(self.id);
                impact.pgs_moved += usize::from(!copies.is_empty());
                traffic.moved += copies.len() as f64 * shard_bytes;
            }
            if let Some(revived) = self.revived_pgs.as_ref().unwrap_or(&self.new_pgs).get(seed as usize) {
                let is_withheld = targets.iter().any(|osd| overloaded.contains(osd));
                let is_undersized = self.becomes_undersized(pool, old, new, revived);
                impact.undersized.extend(is_undersized.then(pgid));
                impact
                    .less_redundant
                    .extend((!is_undersized && self.loses_redundancy(pool, old, new, &spreads)).then(pgid));
                impact.inactive.extend(self.becomes_inactive(pool, old, new, is_withheld).then(pgid));
            }
            traffic.targets.extend(targets);
        }
    }

    /// Whether the change affects the pool's PGs that stay on their OSDs.
    fn touches_all(&self) -> bool {
        let limits = |map: &OsdMap| {
            let of_pool =
                map.pool(self.id).map(|pool| (pool.size, pool.min_size, pool.pg_num, pool.peering_crush));
            (of_pool, map.backfillfull_ratio.to_bits(), map.full_ratio.to_bits())
        };
        // An OSD outside a PG's acting set may have the only copy of its objects until the PG is clean.
        let stops = |id| self.before.is_up(id) && !self.after.is_up(id);
        limits(self.before) != limits(self.after) || self.before.existing().any(|(id, _)| stops(id))
    }

    /// Returns for each bucket type how many such buckets a PG must keep spanning: as many as all complete PGs span now, because
    /// a rule may name its sites instead of their type. For the failure domains of the rule, each PG keeps its own number.
    fn spreads(&self) -> BTreeMap<i32, usize> {
        let Some(pool) = self.before.pool(self.id) else { return BTreeMap::new() };
        let complete = || self.old_pgs.iter().filter(|pg| present(&pg.up).count() == usize::from(pool.size));
        let shared =
            |kind: &i32| Some((*kind, complete().map(|pg| self.peering[0].spread(*kind, &pg.up)).min()?));
        let rule = self.before.crush.rule(pool.crush_rule.into());
        let of_rule = rule.into_iter().flat_map(Rule::failure_domains);
        let is_intended =
            self.old_pgs.len() >= CHANCE_PGS || rule.is_some_and(|it| it.take_roots().count() > 1);
        let of_all = self
            .before
            .crush
            .types
            .keys()
            .filter_map(shared)
            .filter(|(_, buckets)| is_intended && *buckets > 1);
        of_all.chain(of_rule.map(|kind| (kind, usize::MAX))).collect()
    }

    /// A PG that is only mapped to an OSD that is down already does not count, because it keeps its old replica meanwhile.
    fn becomes_undersized(&self, pool: &Pool, old: &PgMapping, new: &PgMapping, revived: &PgMapping) -> bool {
        let missing =
            |pool: &Pool, pg: &PgMapping| usize::from(pool.size).saturating_sub(present(&pg.up).count());
        let were_missing = self.before.pool(self.id).map_or(0, |was| missing(was, old));
        missing(pool, new) > were_missing && missing(pool, revived) > 0
    }

    /// The OSDs with the data keep serving, also outside the up set. New ones do not count until they are backfilled.
    fn serving(&self, old: &PgMapping) -> Vec<i32> {
        present(&old.acting).filter(|osd| self.after.is_up(OsdId(*osd))).collect()
    }

    fn becomes_inactive(&self, pool: &Pool, old: &PgMapping, new: &PgMapping, is_withheld: bool) -> bool {
        let (mapped, [before, after]) = (present(&new.up).collect::<Vec<_>>(), self.peering);
        let Some(old_pool) = self.before.pool(self.id) else {
            return is_withheld || !after.activates(pool, &mapped);
        };
        let has_no_primary = mapped.is_empty() && present(&old.up).next().is_some();
        let loses_site = after.stops_after_backfill(pool, &mapped)
            && (!before.stops_after_backfill(old_pool, &present(&old.up).collect::<Vec<_>>())
                || old.up != new.up);
        let stops = is_withheld || has_no_primary || loses_site || !after.activates(pool, &self.serving(old));
        stops && before.activates(old_pool, &present(&old.acting).collect::<Vec<_>>())
    }

    fn loses_redundancy(
        &self,
        pool: &Pool,
        old: &PgMapping,
        new: &PgMapping,
        spreads: &BTreeMap<i32, usize>,
    ) -> bool {
        let ([before, after], Some(was)) = (self.peering, self.before.pool(self.id)) else { return false };
        let mapped = present(&new.up).count();
        pool.size < was.size
            || self.serving(old).len() < present(&old.acting).count()
            || spreads.iter().any(|(kind, wanted)| {
                after.spread(*kind, &new.up) < before.spread(*kind, &old.up).min(mapped).min(*wanted)
            })
    }
}

/// Returns a pool's bytes with all replicas or shards. `ceph df` omits those unless every OSD reports its usage by pool.
pub(super) fn raw_bytes(map: &OsdMap, id: PoolId, stored: u64, used: u64) -> Option<u64> {
    let pool = map.pool(id)?;
    let data_shards = match pool.kind {
        _ if used != stored => return Some(used),
        PoolType::Replicated => None,
        PoolType::Erasure => map
            .erasure_code_profiles
            .get(&pool.erasure_code_profile)
            .and_then(|it| it.get(&"k".into())?.to_str().parse().ok()),
    };
    stored.saturating_mul(pool.size.into()).checked_div(data_shards.unwrap_or(1))
}

/// Returns a client's features without Reef's bit if it has the older meaning, as up to Ceph 16.
pub(super) fn true_features(features: Features) -> Features {
    if features.contains(Features::SERVER_QUINCY) { features } else { Features(features.0 & !REEF_BIT) }
}

fn locked_out(before: &OsdMap, after: &OsdMap, facts: &Facts) -> Vec<LockedOut> {
    let of_release = |release| Features::of_client_release(release, facts.release);
    let used = |map: &OsdMap| map.required_features() | of_release(map.min_compat_client());
    let allowed = |map: &OsdMap| of_release(map.require_min_compat_client);
    let ([used_before, used_after], [allowed_before, allowed_after]) =
        ([before, after].map(used), [before, after].map(allowed));
    let check = |peers: &PeerGroup| {
        let reason = if !peers.features.contains(used_after.without(used_before)) {
            format!("the map needs features of {}", after.min_compat_client())
        } else if !peers.features.contains(allowed_after.without(allowed_before)) {
            format!("older than require_min_compat_client {}", after.require_min_compat_client)
        } else {
            return None;
        };
        let release = peers.features.release_shown(facts.release).to_string();
        Some(LockedOut {
            kind: peers.kind.clone(),
            release,
            count: peers.count,
            reason,
            features: peers.features,
        })
    };
    facts.peers.iter().filter_map(check).collect()
}

#[cfg(test)]
mod tests;

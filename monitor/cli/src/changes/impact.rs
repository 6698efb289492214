//! What a change of the OSD map does to PGs, OSDs and clients.
//!
//! Sizes are estimates: every replica or shard of a pool counts with the same share of the pool's raw usage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mon_osdmap::crush::NONE;
use mon_osdmap::osd::OsdState;
use mon_osdmap::placement::{PgMapping, PoolShape};
use mon_osdmap::pool::{Pool, PoolType};
use mon_osdmap::shared::SharedMap;
use mon_osdmap::{OsdId, OsdMap, PgId, PoolId};
use mon_types::features::Features;
use mon_types::release::Release;
use serde::Serialize;

use super::peering::Peering;

/// `SERVER_REEF` without the bits that mark its generation.
const REEF_BIT: u64 = Features::SERVER_REEF.0 & !Features::SERVER_QUINCY.0;

/// What the cluster reports beside its maps.
#[derive(Debug)]
pub(super) struct Facts {
    release: Release,
    /// The raw bytes of each pool, if a manager reports them.
    pub(super) pool_bytes: Option<BTreeMap<PoolId, u64>>,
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
    /// The number of PGs with a replica or shard to copy.
    pub(super) pgs_moved: usize,
    pub(super) bytes_moved: Option<u64>,
    /// The bytes of deleted pools, with all replicas.
    pub(super) bytes_deleted: Option<u64>,
    /// The PGs that lose an OSD and then have fewer than `size`.
    pub(super) undersized: Vec<String>,
    /// The PGs that get two replicas or shards on one host, or a smaller `size`.
    pub(super) less_redundant: Vec<String>,
    /// The PGs that stop serving I/O.
    pub(super) inactive: Vec<String>,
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

/// The used share of an OSD now, and when all PGs are clean after the change.
#[derive(Debug, Serialize)]
pub(super) struct Fullness {
    pub(super) id: i32,
    pub(super) before: f64,
    pub(super) after: f64,
    /// The worst threshold that it then exceeds.
    pub(super) state: Option<&'static str>,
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
        Self { release, pool_bytes: None, osds: BTreeMap::new(), peers: Vec::new(), osd_pgs_max: u32::MAX }
    }
}

/// The bytes that PGs add to each OSD or remove from it, and those that are copied or deleted.
#[derive(Default)]
struct Traffic {
    growth: BTreeMap<i32, f64>,
    moved: f64,
    deleted: f64,
}

impl Impact {
    pub(super) fn between(before: &OsdMap, after: &OsdMap, facts: &Facts) -> Self {
        let mut impact = Self {
            upmaps_dropped: dropped(&before.pg_upmap, &after.pg_upmap)
                + dropped(&before.pg_upmap_items, &after.pg_upmap_items)
                + dropped(&before.pg_upmap_primaries, &after.pg_upmap_primaries),
            clients_locked_out: locked_out(before, after, facts),
            ..Self::default()
        };
        let (after, mut traffic) = (&settle(before, after), Traffic::default());
        let (old, new) = (before.placement(), after.placement());
        let peering = &[before, after].map(Peering::new);
        let counts = new.count_up_pgs().into_iter();
        let overloaded = &counts.filter(|(_, pgs)| *pgs > facts.osd_pgs_max).map(|(osd, _)| osd).collect();
        let created = after.pools.keys().filter(|id| before.pool(**id).is_none());
        for id in before.pools.keys().chain(created).copied() {
            let bytes =
                facts.pool_bytes.as_ref().and_then(|pools| pools.get(&id)).copied().unwrap_or_default();
            let mut old_pgs = Vec::new();
            let new_pgs = std::thread::scope(|scope| {
                scope.spawn(|| old_pgs = old.place_pool(id));
                new.place_pool(id)
            });
            let pool = PoolChange { id, before, after, peering, overloaded, old_pgs, new_pgs };
            pool.add_to(&mut impact, bytes as f64, &mut traffic);
        }
        let known = |bytes: f64| facts.pool_bytes.is_some().then(|| bytes.round() as u64);
        (impact.bytes_moved, impact.bytes_deleted) = (known(traffic.moved), known(traffic.deleted));
        impact.osds = fullness(after, facts, &traffic);
        impact
    }

    pub(super) fn stops_io(&self) -> bool {
        !self.inactive.is_empty()
            || self.osds.iter().any(|osd| osd.state == Some("full") && osd.after > osd.before)
    }

    /// Whether I/O stops, or data or redundancy is lost.
    pub(super) fn is_harmful(&self) -> bool {
        [&self.inactive, &self.undersized, &self.less_redundant].iter().any(|pgs| !pgs.is_empty())
            || !self.clients_locked_out.is_empty()
            || self.osds.iter().any(|osd| matches!(osd.state, Some("full" | "backfillfull")))
    }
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

/// The mappings of one pool's PGs. They are empty in a map without the pool.
struct PoolChange<'a> {
    id: PoolId,
    before: &'a OsdMap,
    after: &'a OsdMap,
    /// Before and after.
    peering: &'a [Peering; 2],
    /// The OSDs that would have more PGs than they accept.
    overloaded: &'a BTreeSet<i32>,
    old_pgs: Vec<PgMapping>,
    new_pgs: Vec<PgMapping>,
}

fn present(osds: &[i32]) -> impl Iterator<Item = i32> {
    osds.iter().copied().filter(|osd| *osd != NONE)
}

impl PoolChange<'_> {
    fn add_to(&self, impact: &mut Impact, bytes: f64, traffic: &mut Traffic) {
        impact.pgs += self.new_pgs.len();
        // While PGs split or merge, each part is compared with the larger PG that has its objects.
        let seeds = 0..self.old_pgs.len().max(self.new_pgs.len()) as u32;
        let none = PgMapping::default();
        let pair = |seed| {
            [&self.old_pgs, &self.new_pgs]
                .map(|pgs| pgs.get(PoolShape::fold(seed, pgs.len() as u32) as usize).unwrap_or(&none))
        };
        let shards: usize = seeds.clone().map(|seed| present(&pair(seed)[0].acting).count()).sum();
        let shard_bytes = bytes / shards.max(1) as f64;
        let pool = self.after.pool(self.id);
        traffic.deleted += if pool.is_none() { bytes } else { 0.0 };
        for seed in seeds {
            let [old, new] = pair(seed);
            present(&old.acting).for_each(|osd| *traffic.growth.entry(osd).or_default() -= shard_bytes);
            present(&new.up).for_each(|osd| *traffic.growth.entry(osd).or_default() += shard_bytes);
            let Some(pool) = pool else { continue };
            let pgid = || PgId::new(self.id, seed).to_string();
            if old.up != new.up && !self.old_pgs.is_empty() {
                impact.remapped.push(Remapped { pgid: pgid(), from: old.up.clone(), to: new.up.clone() });
                // The data is on the acting set, which differs from the up set during a backfill.
                let has_data = |(shard, osd): &(usize, &i32)| match pool.kind {
                    PoolType::Replicated => old.acting.contains(osd),
                    PoolType::Erasure => **osd == NONE || old.acting.get(*shard) == Some(osd),
                };
                let copies = new.up.iter().enumerate().filter(|shard| !has_data(shard)).count();
                impact.pgs_moved += usize::from(copies > 0);
                traffic.moved += copies as f64 * shard_bytes;
            }
            if (seed as usize) < self.new_pgs.len() {
                let (is_undersized, is_inactive) = self.degradation(pool, old, new);
                impact.undersized.extend(is_undersized.then(pgid));
                impact.less_redundant.extend(self.loses_redundancy(pool, old, new).then(pgid));
                impact.inactive.extend(is_inactive.then(pgid));
            }
        }
    }

    /// Returns whether the change makes a PG undersized, or more so, and whether it makes it inactive.
    fn degradation(&self, pool: &Pool, old: &PgMapping, new: &PgMapping) -> (bool, bool) {
        let (mapped, [before, after]) = (present(&new.up).collect::<Vec<_>>(), self.peering);
        let missing = usize::from(pool.size).saturating_sub(mapped.len());
        let is_withheld = mapped
            .iter()
            .any(|osd| self.overloaded.contains(osd) && !old.up.contains(osd) && !old.acting.contains(osd));
        let Some(old_pool) = self.before.pool(self.id) else {
            return (missing > 0, is_withheld || !after.activates(pool, &mapped));
        };
        let were_missing = usize::from(old_pool.size).saturating_sub(present(&old.up).count());
        // The OSDs with the data keep serving, also outside the up set. New ones do not count until they are backfilled.
        let acting: Vec<i32> = present(&old.acting).collect();
        let serving: Vec<i32> = acting.iter().copied().filter(|osd| self.after.is_up(OsdId(*osd))).collect();
        let has_no_primary = mapped.is_empty() && present(&old.up).next().is_some();
        let stops = is_withheld || has_no_primary || !after.activates(pool, &serving);
        (missing > were_missing, stops && before.activates(old_pool, &acting))
    }

    fn loses_redundancy(&self, pool: &Pool, old: &PgMapping, new: &PgMapping) -> bool {
        let [before, after] = self.peering;
        self.before.pool(self.id).is_some_and(|was| {
            pool.size < was.size || after.share_a_host(&new.up) && !before.share_a_host(&old.up)
        })
    }
}

/// Returns a client's features without Reef's bit if it has the older meaning, as up to Ceph 16.
pub(super) fn true_features(features: Features) -> Features {
    if features.contains(Features::SERVER_QUINCY) { features } else { Features(features.0 & !REEF_BIT) }
}

fn fullness(after: &OsdMap, facts: &Facts, traffic: &Traffic) -> Vec<Fullness> {
    let thresholds = [
        ("full", after.full_ratio),
        ("backfillfull", after.backfillfull_ratio),
        ("nearfull", after.nearfull_ratio),
    ];
    let of_osd = |(id, usage): (&i32, &OsdUsage)| {
        let share = (usage.used + traffic.growth.get(id).copied().unwrap_or_default()).max(0.0) / usage.total;
        let state = thresholds.iter().find(|(_, ratio)| share >= f64::from(*ratio)).map(|(state, _)| *state);
        Fullness { id: *id, before: usage.used / usage.total, after: share, state }
    };
    let mut osds: Vec<_> = facts.osds.iter().filter(|(id, _)| after.is_up(OsdId(**id))).map(of_osd).collect();
    osds.sort_by(|a, b| b.after.total_cmp(&a.after));
    osds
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

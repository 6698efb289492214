//! The full flags of pools: set when a quota is reached, or when one of the pool's OSDs is full.

use std::collections::{BTreeMap, BTreeSet};

use mon_options::{Key, opt};
use mon_osdmap::osd::OsdState;
use mon_osdmap::pool::{Pool, PoolFlags};
use mon_osdmap::{Incremental, OsdId, OsdMap, PoolId};
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use crate::command::units;
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::{Round, View, log};

/// The OSD fullness states, worst first, each with the pool flag that it causes.
const FULL_LEVELS: [(OsdState, PoolFlags); 3] = [
    (OsdState::FULL, PoolFlags::FULL),
    (OsdState::BACKFILLFULL, PoolFlags::BACKFILLFULL),
    (OsdState::NEARFULL, PoolFlags::NEARFULL),
];
const POOL_FULL_FLAGS: PoolFlags = PoolFlags::FULL.with(PoolFlags::BACKFILLFULL).with(PoolFlags::NEARFULL);

/// Reads a ratio from the configuration, where it may be a percentage.
pub(super) fn configured_ratio(view: &View<'_>, option: Key<f64>) -> f32 {
    let ratio = view.option(option) as f32;
    if ratio > 1.0 { ratio / 100.0 } else { ratio }
}

/// Resets ratios of 0, which count as unset, to their configured values in the next epoch.
pub(super) fn restore_ratios(view: &View<'_>, inc: &mut Incremental) {
    let map = &view.maps.osd.map;
    for (now, next, option) in [
        (map.full_ratio, &mut inc.new_full_ratio, opt::MON_OSD_FULL_RATIO),
        (map.backfillfull_ratio, &mut inc.new_backfillfull_ratio, opt::MON_OSD_BACKFILLFULL_RATIO),
        (map.nearfull_ratio, &mut inc.new_nearfull_ratio, opt::MON_OSD_NEARFULL_RATIO),
    ] {
        if now <= 0.0 {
            next.get_or_insert_with(|| configured_ratio(view, option));
        }
    }
}

/// Flags each pool with the state of the fullest OSD that it may use. OSDs that are down or out take no writes, and
/// do not count.
pub(super) fn update_pool_full_flags(next: &OsdMap, inc: &mut Incremental) {
    let filling: Vec<(OsdId, OsdState)> = next
        .existing()
        .filter(|(_, osd)| osd.is_up() && osd.is_in())
        .filter(|(_, osd)| FULL_LEVELS.iter().any(|(state, _)| osd.state.contains(*state)))
        .map(|(id, osd)| (id, osd.state))
        .collect();
    let mut devices_by_rule: BTreeMap<u8, BTreeSet<i32>> = BTreeMap::new();
    for (id, pool) in next.pools.iter() {
        // The quota flag takes precedence.
        if pool.flags.contains(PoolFlags::FULL_QUOTA)
            || (filling.is_empty() && !pool.flags.intersects(POOL_FULL_FLAGS))
        {
            continue;
        }
        let taken = next.crush.rule(pool.crush_rule.into()).into_iter().flat_map(|rule| rule.take_roots());
        let devices = devices_by_rule
            .entry(pool.crush_rule)
            .or_insert_with(|| taken.flat_map(|item| next.crush.devices_under(item)).collect());
        let any_osd_has = |state: OsdState| {
            filling.iter().any(|(osd, has)| has.contains(state) && devices.contains(&osd.0))
        };
        let worst = FULL_LEVELS.into_iter().find(|(state, _)| any_osd_has(*state));
        let flags = pool.flags.without(POOL_FULL_FLAGS).with(worst.map(|(_, flag)| flag).unwrap_or_default());
        if flags != pool.flags {
            inc.new_pools.entry(*id).or_insert_with(|| (**pool).clone()).flags = flags;
        }
    }
}

/// Marks pools full that have reached a quota, and clears the flags when they are below it again.
pub(super) fn enforce_quotas(round: &mut Round<'_>) {
    let map = round.osdmap();
    for (id, pool) in map.pools.iter() {
        // Pools stay unchanged until a manager has reported their usage.
        let Some(reached) = reached_quotas(round, *id, pool) else { continue };
        let is_full = !reached.is_empty();
        if is_full == pool.flags.contains(PoolFlags::FULL_QUOTA) {
            continue;
        }
        let name = map.pool_name_or_empty(*id);
        let quota = PoolFlags::FULL_QUOTA.with(PoolFlags::FULL);
        if let Some(pool) = round.next_osdmap().pool_mut(*id) {
            let rest = pool.flags.without(POOL_FULL_FLAGS).without(quota);
            pool.flags = if is_full { rest.with(quota) } else { rest };
        }
        for limit in reached {
            let text = format!("pool '{name}' is full (reached quota's {limit})");
            log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
        }
        if !is_full {
            let text = format!("pool '{name}' no longer out of quota; removing NO_QUOTA flag");
            log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        }
        request_epoch(round);
    }
}

/// Describes the quotas that a pool has reached. Returns `None` if no manager has reported its usage.
fn reached_quotas(round: &Round<'_>, id: PoolId, pool: &Pool) -> Option<Vec<String>> {
    let sum = &round.maps.mgrstat.stat.digest.pool(id.0)?.stats.sum;
    let is_over = |quota: u64, used: i64| quota > 0 && u64::try_from(used).is_ok_and(|used| used >= quota);
    let (bytes, objects) = (pool.quota_max_bytes, pool.quota_max_objects);
    let bytes = is_over(bytes, sum.bytes).then(|| format!("max_bytes: {}", units::bytes(bytes)));
    let objects = is_over(objects, sum.objects).then(|| format!("max_objects: {objects}"));
    Some(bytes.into_iter().chain(objects).collect())
}

//! The properties of pools in the OSD map that usage depends on.

use mon_osdmap::OsdMap;
use mon_osdmap::pool::PoolType;

use crate::service::View;

/// A pool of the OSD map.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Pool {
    pub(super) id: i64,
    pub(super) name: String,
    pub(super) pg_num: u32,
    pub(super) crush_rule: i32,
    /// Raw bytes per byte of data: the replica count, or (k + m) / k.
    pub(super) raw_used_rate: f32,
    /// Object quota; 0 for no limit.
    pub(super) quota_objects: u64,
    /// Quota in bytes; 0 for no limit.
    pub(super) quota_bytes: u64,
    /// Whether it is a cache tier.
    pub(super) is_tier: bool,
}

/// Returns all pools, ordered by ID.
pub(super) fn pools(view: &View<'_>) -> Vec<Pool> {
    let map = &view.maps.osd.map;
    let pools = map.pools.iter().map(|(id, pool)| Pool {
        id: id.0,
        name: map.pool_name_or_empty(*id),
        pg_num: pool.pg_num,
        crush_rule: pool.crush_rule.into(),
        raw_used_rate: raw_used_rate(map, pool),
        quota_objects: pool.quota_max_objects,
        quota_bytes: pool.quota_max_bytes,
        is_tier: pool.is_tier(),
    });
    pools.collect()
}

fn raw_used_rate(map: &OsdMap, pool: &mon_osdmap::pool::Pool) -> f32 {
    let size = f32::from(pool.size);
    if pool.kind == PoolType::Replicated {
        return size;
    }
    let profile = map.erasure_code_profiles.get(&pool.erasure_code_profile);
    let number = |name: &str| -> Option<f32> {
        let entry = profile?.iter().find(|(key, _)| key.to_str() == name);
        entry?.1.to_str().parse().ok()
    };
    match (number("k"), number("m")) {
        (Some(k), Some(m)) if k > 0.0 => (k + m) / k,
        _ => size,
    }
}

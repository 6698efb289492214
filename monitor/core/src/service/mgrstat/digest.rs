//! The manager's PG digest as sections of `ceph report`.

use mon_types::pgmap::{ObjectSum, OsdStats, PgMapDigest, PoolStats, StoreStatfs};
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::pg_state;

/// Returns the sections in Ceph's order.
pub(crate) fn json(digest: &PgMapDigest, release: Release) -> Vec<(&'static str, Value)> {
    let by_class = digest.osd_sum_by_class.iter().map(|(class, sum)| (class.clone(), osd_stats(sum)));
    let pools = digest.pools.iter().map(|(id, stats)| {
        let pgs = digest.num_pg_by_pool.iter().find(|(pool, _)| *pool == i64::from(*id));
        let mut out = Map::from_iter([("poolid".to_owned(), json!(id))]);
        out.extend(pgs.map(|(_, count)| ("num_pg".to_owned(), json!(count))));
        out.extend(pool_stats(stats));
        Value::Object(out)
    });
    let sequences = digest.osd_last_seq.iter().enumerate().map(|(osd, seq)| json!({"osd": osd, "seq": seq}));
    let states = digest
        .num_pg_by_state
        .iter()
        .map(|(state, num)| json!({"state": pg_state::text(*state), "num": num}));
    let by_osd = digest.num_pg_by_osd.iter().map(|(osd, count)| {
        json!({
            "osd": osd,
            "num_primary_pg": count.primary,
            "num_acting_pg": count.acting,
            "num_up_not_acting_pg": count.up_not_acting,
        })
    });
    let mut sections = vec![
        ("num_pg", digest.num_pg.into()),
        ("num_pg_active", digest.num_pg_active.into()),
        ("num_pg_unknown", digest.num_pg_unknown.into()),
        ("num_osd", digest.num_osd.into()),
        ("pool_sum", pool_stats(&digest.pg_sum).into()),
        ("osd_sum", osd_stats(&digest.osd_sum)),
        ("osd_sum_by_class", by_class.collect()),
        ("pool_stats", pools.collect()),
        ("osd_stats", sequences.collect()),
        ("num_pg_by_state", states.collect()),
    ];
    if release >= Release::Tentacle {
        let pools = digest.unavailable.iter().flatten().map(|(pool, pgs)| {
            let pgs: Vec<_> = pgs.iter().map(|pg| format!("{}.{:x}", pg.pool, pg.seed)).collect();
            json!({"poolid": pool.to_string(), "pgs": pgs})
        });
        sections.push(("pool_pg_unavailable_map", pools.collect()));
    }
    sections.push(("num_pg_by_osd", by_osd.collect()));
    sections.push(("purged_snaps", digest.purged_snaps.iter().map(purged_snaps).collect()));
    sections
}

/// Ceph repeats the key `interval` for each range, so JSON parsers see only the last one.
fn purged_snaps((pool, ranges): &(i64, Vec<(u64, u64)>)) -> Value {
    let last = ranges.last().map(|(start, length)| {
        ("interval", json!({"start": format!("{start:x}"), "length": format!("{length:x}")}))
    });
    json!({"pool": pool, "purged_snaps": last.into_iter().collect::<Value>()})
}

fn pool_stats(stats: &PoolStats) -> Map<String, Value> {
    let fields = [
        ("stat_sum", object_sum(&stats.stats.sum)),
        ("store_stats", statfs(&stats.store_stats)),
        ("log_size", stats.log_size.into()),
        ("ondisk_log_size", stats.ondisk_log_size.into()),
        ("up", stats.up.into()),
        ("acting", stats.acting.into()),
        ("num_store_stats", stats.num_store_stats.into()),
    ];
    fields.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

fn object_sum(sum: &ObjectSum) -> Value {
    Value::from_iter([
        ("num_bytes", sum.bytes),
        ("num_objects", sum.objects),
        ("num_object_clones", sum.clones),
        ("num_object_copies", sum.copies),
        ("num_objects_missing_on_primary", sum.missing_on_primary),
        ("num_objects_missing", sum.missing),
        ("num_objects_degraded", sum.degraded),
        ("num_objects_misplaced", sum.misplaced),
        ("num_objects_unfound", sum.unfound),
        ("num_objects_dirty", sum.dirty),
        ("num_whiteouts", sum.whiteouts),
        ("num_read", sum.rd),
        ("num_read_kb", sum.rd_kb),
        ("num_write", sum.wr),
        ("num_write_kb", sum.wr_kb),
        ("num_scrub_errors", sum.scrub_errors),
        ("num_shallow_scrub_errors", sum.shallow_scrub_errors),
        ("num_deep_scrub_errors", sum.deep_scrub_errors),
        ("num_objects_recovered", sum.recovered),
        ("num_bytes_recovered", sum.bytes_recovered),
        ("num_keys_recovered", sum.keys_recovered),
        ("num_objects_omap", sum.omap),
        ("num_objects_hit_set_archive", sum.hit_set_archive),
        ("num_bytes_hit_set_archive", sum.bytes_hit_set_archive),
        ("num_flush", sum.flush),
        ("num_flush_kb", sum.flush_kb),
        ("num_evict", sum.evict),
        ("num_evict_kb", sum.evict_kb),
        ("num_promote", sum.promote),
        ("num_flush_mode_high", sum.flush_mode_high.into()),
        ("num_flush_mode_low", sum.flush_mode_low.into()),
        ("num_evict_mode_some", sum.evict_mode_some.into()),
        ("num_evict_mode_full", sum.evict_mode_full.into()),
        ("num_objects_pinned", sum.pinned),
        ("num_legacy_snapsets", sum.legacy_snapsets),
        ("num_large_omap_objects", sum.large_omap),
        ("num_objects_manifest", sum.manifest),
        ("num_omap_bytes", sum.omap_bytes),
        ("num_omap_keys", sum.omap_keys),
        ("num_objects_repaired", sum.repaired),
    ])
}

fn statfs(store: &StoreStatfs) -> Value {
    json!({
        "total": store.total,
        "available": store.available,
        "internally_reserved": store.internally_reserved,
        "allocated": store.allocated,
        "data_stored": store.data_stored,
        "data_compressed": store.data_compressed,
        "data_compressed_allocated": store.data_compressed_allocated,
        "data_compressed_original": store.data_compressed_original,
        "omap_allocated": store.omap_allocated,
        "internal_metadata": store.internal_metadata,
    })
}

/// Dumps a sum over OSDs. Alerts and ping times are per OSD, and so are empty here.
fn osd_stats(sum: &OsdStats) -> Value {
    let ages = &sum.op_queue_age_hist.0;
    let (commit, apply) = (u64::from(sum.perf.commit), u64::from(sum.perf.apply));
    json!({
        "up_from": sum.up_from,
        "seq": sum.seq,
        "num_pgs": sum.num_pgs,
        "num_osds": sum.num_osds,
        "num_per_pool_osds": sum.num_per_pool_osds,
        "num_per_pool_omap_osds": sum.num_per_pool_omap_osds,
        "kb": sum.kb,
        "kb_used": sum.kb_used,
        "kb_used_data": sum.kb_used_data,
        "kb_used_omap": sum.kb_used_omap,
        "kb_used_meta": sum.kb_used_meta,
        "kb_avail": sum.kb_avail,
        "statfs": statfs(&sum.statfs),
        "hb_peers": sum.hb_peers,
        "snap_trim_queue_len": sum.snap_trim_queue_len,
        "num_snap_trimming": sum.num_snap_trimming,
        "num_shards_repaired": sum.num_shards_repaired,
        "op_queue_age_hist": {"histogram": ages, "upper_bound": 1_u64 << ages.len().min(63)},
        "perf_stat": {
            "commit_latency_ms": commit,
            "apply_latency_ms": apply,
            "commit_latency_ns": commit * 1_000_000,
            "apply_latency_ns": apply * 1_000_000,
        },
        "alerts": [],
        "network_ping_times": [],
    })
}

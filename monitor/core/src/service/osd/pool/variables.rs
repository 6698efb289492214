//! The variables of `osd pool get` and `osd pool set`.

use mon_osdmap::pool::PoolFlags;
use mon_types::release::Release;

/// All variables, in output order.
pub(super) const ALL: &[&str] = &[
    "size",
    "min_size",
    "pg_num",
    "pgp_num",
    "crush_rule",
    "hashpspool",
    "allow_ec_overwrites",
    "nodelete",
    "nopgchange",
    "nosizechange",
    "write_fadvise_dontneed",
    "noscrub",
    "nodeep-scrub",
    "hit_set_type",
    "hit_set_period",
    "hit_set_count",
    "hit_set_fpp",
    "use_gmt_hitset",
    "target_max_objects",
    "target_max_bytes",
    "cache_target_dirty_ratio",
    "cache_target_dirty_high_ratio",
    "cache_target_full_ratio",
    "cache_min_flush_age",
    "cache_min_evict_age",
    "erasure_code_profile",
    "min_read_recency_for_promote",
    "min_write_recency_for_promote",
    "fast_read",
    "hit_set_grade_decay_rate",
    "hit_set_search_last_n",
    "scrub_min_interval",
    "scrub_max_interval",
    "deep_scrub_interval",
    "recovery_priority",
    "recovery_op_priority",
    "scrub_priority",
    "compression_mode",
    "compression_algorithm",
    "compression_required_ratio",
    "compression_max_blob_size",
    "compression_min_blob_size",
    "csum_type",
    "csum_max_block",
    "csum_min_block",
    "fingerprint_algorithm",
    "pg_autoscale_mode",
    "pg_num_min",
    "target_size_bytes",
    "target_size_ratio",
    "pg_autoscale_bias",
    "dedup_tier",
    "dedup_chunk_algorithm",
    "dedup_cdc_chunk_size",
    "eio",
    "bulk",
    "pg_num_max",
    "read_ratio",
    "allow_ec_optimizations",
];

/// The variables that only cache tiers have.
pub(super) const CACHE_TIER_ONLY: [&str; 15] = [
    "hit_set_type",
    "hit_set_period",
    "hit_set_count",
    "hit_set_fpp",
    "use_gmt_hitset",
    "target_max_objects",
    "target_max_bytes",
    "cache_target_dirty_ratio",
    "cache_target_dirty_high_ratio",
    "cache_target_full_ratio",
    "cache_min_flush_age",
    "cache_min_evict_age",
    "min_read_recency_for_promote",
    "min_write_recency_for_promote",
    "hit_set_grade_decay_rate",
];

/// The boolean variables that are pool flags.
pub(super) const FLAGS: [(&str, PoolFlags); 8] = [
    ("nodelete", PoolFlags::NODELETE),
    ("nopgchange", PoolFlags::NOPGCHANGE),
    ("nosizechange", PoolFlags::NOSIZECHANGE),
    ("write_fadvise_dontneed", PoolFlags::WRITE_FADVISE_DONTNEED),
    ("noscrub", PoolFlags::NOSCRUB),
    ("nodeep-scrub", PoolFlags::NODEEP_SCRUB),
    ("eio", PoolFlags::EIO),
    ("bulk", PoolFlags::BULK),
];

/// Whether ceph-mon of a release supports a variable.
pub(super) fn is_known(release: Release, name: &str) -> bool {
    match name {
        "eio" => release > Release::Pacific,
        "read_ratio" => release >= Release::Squid,
        "allow_ec_optimizations" => release >= Release::Tentacle,
        _ => ALL.contains(&name),
    }
}

//! Ceph's options that services read by their names, through a [`View`](crate::service::View).

use mon_options::{Table, value};
use mon_types::release::Release;

/// All of them. What is set of them in a file or on the command line goes into [`Settings::options`](super::Settings).
const READ: &[&str] = &[
    "debug_allow_any_pool_priority",
    "enable_availability_tracking",
    "mds_beacon_grace",
    "mds_beacon_interval",
    "mds_beacon_mon_down_grace",
    "mds_enforce_unique_name",
    "mon_allow_pool_delete",
    "mon_allow_pool_size_one",
    "mon_crush_min_required_version",
    "mon_data_size_warn",
    "mon_debug_block_osdmap_trim",
    "mon_debug_no_require_bluestore_for_ec_overwrites",
    "mon_debug_unsafe_allow_tier_with_nonempty_snaps",
    "mon_down_mkfs_grace",
    "mon_fake_pool_delete",
    "mon_health_detail_to_clog",
    "mon_health_log_update_period",
    "mon_health_to_clog",
    "mon_max_osd",
    "mon_max_pg_per_osd",
    "mon_max_pool_pg_num",
    "mon_mds_blocklist_interval",
    "mon_min_osdmap_epochs",
    "mon_netsplit_grace_period",
    "mon_osd_adjust_down_out_interval",
    "mon_osd_adjust_heartbeat_grace",
    "mon_osd_auto_mark_auto_out_in",
    "mon_osd_auto_mark_in",
    "mon_osd_auto_mark_new_in",
    "mon_osd_backfillfull_ratio",
    "mon_osd_blocklist_default_expire",
    "mon_osd_destroyed_out_interval",
    "mon_osd_down_out_interval",
    "mon_osd_down_out_subtree_limit",
    "mon_osd_force_trim_to",
    "mon_osd_full_ratio",
    "mon_osd_laggy_halflife",
    "mon_osd_laggy_max_interval",
    "mon_osd_laggy_weight",
    "mon_osd_max_initial_pgs",
    "mon_osd_min_down_reporters",
    "mon_osd_min_in_ratio",
    "mon_osd_min_up_ratio",
    "mon_osd_nearfull_ratio",
    "mon_osd_prime_pg_temp",
    "mon_osd_report_timeout",
    "mon_osd_reporter_subtree_level",
    "mon_osdmap_full_prune_enabled",
    "mon_osdmap_full_prune_interval",
    "mon_osdmap_full_prune_min",
    "mon_osdmap_full_prune_txsize",
    "mon_stretch_cluster_recovery_ratio",
    "mon_stretch_max_bucket_weight_delta",
    "mon_stretch_pool_min_size",
    "mon_stretch_pool_size",
    "mon_stretch_recovery_min_wait",
    "mon_warn_older_version_delay",
    "mon_warn_on_cache_pools_without_hit_sets",
    "mon_warn_on_crush_straw_calc_version_zero",
    "mon_warn_on_insecure_global_id_reclaim",
    "mon_warn_on_insecure_global_id_reclaim_allowed",
    "mon_warn_on_legacy_crush_tunables",
    "mon_warn_on_msgr2_not_enabled",
    "mon_warn_on_older_version",
    "mon_warn_on_osd_down_out_interval_zero",
    "mon_warn_on_pool_no_redundancy",
    "mon_warn_on_pool_pg_num_not_power_of_two",
    "osd_crush_chooseleaf_type",
    "osd_failsafe_full_ratio",
    "osd_heartbeat_grace",
    "osd_pool_default_cache_min_evict_age",
    "osd_pool_default_cache_min_flush_age",
    "osd_pool_default_cache_target_dirty_high_ratio",
    "osd_pool_default_cache_target_dirty_ratio",
    "osd_pool_default_cache_target_full_ratio",
    "osd_pool_default_crimson",
    "osd_pool_default_crush_rule",
    "osd_pool_default_ec_fast_read",
    "osd_pool_default_erasure_code_profile",
    "osd_pool_default_flag_bulk",
    "osd_pool_default_flag_ec_optimizations",
    "osd_pool_default_flag_hashpspool",
    "osd_pool_default_flag_nodelete",
    "osd_pool_default_flag_nopgchange",
    "osd_pool_default_flag_nosizechange",
    "osd_pool_default_flags",
    "osd_pool_default_hit_set_bloom_fpp",
    "osd_pool_default_min_size",
    "osd_pool_default_pg_autoscale_mode",
    "osd_pool_default_pg_num",
    "osd_pool_default_pgp_num",
    "osd_pool_default_size",
    "osd_pool_default_type",
    "osd_pool_erasure_code_stripe_unit",
    "osd_pool_use_gmt_hitset",
    "osd_tier_default_cache_hit_set_count",
    "osd_tier_default_cache_hit_set_grade_decay_rate",
    "osd_tier_default_cache_hit_set_period",
    "osd_tier_default_cache_hit_set_search_last_n",
    "osd_tier_default_cache_hit_set_type",
    "osd_tier_default_cache_min_read_recency_for_promote",
    "osd_tier_default_cache_min_write_recency_for_promote",
    "osd_tier_default_cache_mode",
    "paxos_service_trim_max",
    "paxos_service_trim_min",
];

/// Whether services read this option.
#[must_use]
pub fn is_read(name: &str) -> bool {
    READ.binary_search(&name).is_ok()
}

/// An option's default in a release.
#[must_use]
pub fn default_value(release: Release, name: &str) -> Option<String> {
    Table::of(release).find(name).map(|spec| spec.default_for(false))
}

/// A value as the services read it: `5 min` is 300 for them.
///
/// # Errors
/// When the option cannot have it.
pub fn normal_value(release: Release, name: &str, text: &str) -> Result<String, String> {
    match Table::of(release).find(name) {
        Some(option) => value::normalize(&option, text, release).map_err(|bad| bad.to_string()),
        None => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_option_that_is_read_is_one_of_cephs() {
        assert!(READ.is_sorted());
        for name in READ {
            assert!(Table::of(Release::Tentacle).find(name).is_some(), "{name}");
        }
    }

    #[test]
    fn values_are_read_as_ceph_reads_them() {
        let normal = |name, text| normal_value(Release::Reef, name, text);
        assert_eq!(normal("mon_allow_pool_delete", "1").as_deref(), Ok("true"));
        assert_eq!(normal("osd_pool_default_pg_num", "16").as_deref(), Ok("16"));
        assert!(normal("osd_pool_default_pg_num", "many").is_err());
    }
}

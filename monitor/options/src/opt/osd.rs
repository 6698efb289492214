//! Options of the OSD service: OSD state, maps, pools, cache tiers and stretch mode.

use std::time::Duration;

use crate::row::Kind::Size;
use crate::row::{Group, Key, Row, ceph, own};

options! {
    OSD_ROWS;

    [Osd]
    PAXOS_PROPOSE_INTERVAL: Duration = ceph("paxos_propose_interval",
        "Seconds between OSD map epochs under sustained churn; 0 disables pacing. Unless set, 0.35 to 1 by cluster size");
    PAXOS_MIN_WAIT: Duration = ceph("paxos_min_wait", "Seconds that a change of the OSD map waits for others; applies only if set");
    OSD_HEARTBEAT_GRACE: Duration = ceph("osd_heartbeat_grace", "Seconds that an OSD must be reported as failed before it is marked down");
    MON_HOST_FAILURE_TIMEOUT: Duration = own("mon_host_failure_timeout", "0",
        "Seconds, at least 2, after which the daemons of a silent host are failed; also shortens read leases and the clients' timeout for a monitor. 0: Ceph's timeouts").min("0");
    OSD_POOL_DEFAULT_READ_LEASE_RATIO: f64 = ceph("osd_pool_default_read_lease_ratio",
        "Read lease of OSDs as a fraction of osd_heartbeat_grace; if set, mon_host_failure_timeout does not shorten it");
    MON_CLIENT_PING_INTERVAL: Duration = ceph("mon_client_ping_interval",
        "Seconds between a client's pings to its monitor; if set, mon_host_failure_timeout does not shorten it");
    MON_CLIENT_PING_TIMEOUT: Duration = ceph("mon_client_ping_timeout",
        "Seconds after which a client leaves a silent monitor; if set, mon_host_failure_timeout does not shorten it");
    MDS_RECONNECT_TIMEOUT: Duration = ceph("mds_reconnect_timeout",
        "Seconds that a new MDS waits for clients; unless set, mon_host_failure_timeout raises it to mds_beacon_grace plus the longest session_timeout");
    OSD_HEARTBEAT_STALE: Duration = ceph("osd_heartbeat_stale", "Seconds beyond osd_heartbeat_grace after which a failure report is dropped");
    MON_OSD_ADJUST_HEARTBEAT_GRACE: bool = ceph("mon_osd_adjust_heartbeat_grace", "Extend osd_heartbeat_grace for OSDs that were laggy");
    MON_OSD_MIN_DOWN_REPORTERS: i64 = ceph("mon_osd_min_down_reporters",
        "Failure reports from distinct subtrees that are needed to mark an OSD down");
    MON_OSD_REPORTER_SUBTREE_LEVEL: String = ceph("mon_osd_reporter_subtree_level", "CRUSH bucket type by which failure reporters are counted");
    MON_OSD_REPORT_TIMEOUT: Duration = ceph("mon_osd_report_timeout", "Seconds without a beacon after which an OSD is marked down; every election, such as a change of leader, restarts the wait, and doubles it for an OSD whose beacon interval the leader does not know");
    MON_OSD_MIN_UP_RATIO: f64 = ceph("mon_osd_min_up_ratio", "Fraction of up OSDs below which no more OSDs are marked down");
    MON_OSD_DOWN_OUT_INTERVAL: Duration = ceph("mon_osd_down_out_interval", "Seconds after which a down OSD is marked out; 0: never");
    MON_OSD_ADJUST_DOWN_OUT_INTERVAL: bool = ceph("mon_osd_adjust_down_out_interval", "Extend mon_osd_down_out_interval for OSDs that were laggy");
    MON_OSD_DOWN_OUT_SUBTREE_LIMIT: String = ceph("mon_osd_down_out_subtree_limit",
        "Smallest CRUSH bucket type whose OSDs are not marked out when all are down");
    MON_OSD_DESTROYED_OUT_INTERVAL: Duration = ceph("mon_osd_destroyed_out_interval", "Seconds after which a destroyed OSD is marked out");
    MON_OSD_MIN_IN_RATIO: f64 = ceph("mon_osd_min_in_ratio", "Fraction of in OSDs below which no more OSDs are marked out");
    MON_OSD_AUTO_MARK_IN: bool = ceph("mon_osd_auto_mark_in", "Mark every booting OSD in");
    MON_OSD_AUTO_MARK_AUTO_OUT_IN: bool = ceph("mon_osd_auto_mark_auto_out_in", "Mark a booting OSD in if it was marked out automatically");
    MON_OSD_AUTO_MARK_NEW_IN: bool = ceph("mon_osd_auto_mark_new_in", "Mark a new OSD in when it first boots");
    MON_OSD_LAGGY_HALFLIFE: i64 = ceph("mon_osd_laggy_halflife", "Half-life of an OSD's laggy estimates in seconds");
    MON_OSD_LAGGY_WEIGHT: f64 = ceph("mon_osd_laggy_weight", "Weight of a new sample in an OSD's laggy estimates");
    MON_OSD_LAGGY_MAX_INTERVAL: i64 = ceph("mon_osd_laggy_max_interval", "Maximum laggy interval of an OSD in seconds");
    MON_OSD_BLOCKLIST_DEFAULT_EXPIRE: f64 = ceph("mon_osd_blocklist_default_expire", "Default lifetime of a blocklist entry in seconds");
    MON_MAX_OSD: i64 = ceph("mon_max_osd", "Maximum number of OSDs");

    [OsdMap]
    OSD_CRUSH_UPDATE_WEIGHT_SET: bool = ceph("osd_crush_update_weight_set",
        "Give new and reweighted OSDs their CRUSH weight in weight-sets too; if off, new OSDs start at 0 there");
    MON_OSD_FULL_RATIO: f64 = ceph("mon_osd_full_ratio", "Full ratio of a new cluster; change it later with `ceph osd set-full-ratio`").local();
    MON_OSD_BACKFILLFULL_RATIO: f64 = ceph("mon_osd_backfillfull_ratio", "Backfillfull ratio of a new cluster").local();
    MON_OSD_NEARFULL_RATIO: f64 = ceph("mon_osd_nearfull_ratio", "Nearfull ratio of a new cluster").local();
    MON_OSD_INITIAL_REQUIRE_MIN_COMPAT_CLIENT: String = ceph("mon_osd_initial_require_min_compat_client", "require_min_compat_client of a new cluster").local();
    OSD_CRUSH_CHOOSELEAF_TYPE: i64 = ceph("osd_crush_chooseleaf_type",
        "Failure domain of a new cluster's default CRUSH rule, as a bucket type ID").local();
    MON_OSD_PRIME_PG_TEMP: bool = ceph("mon_osd_prime_pg_temp", "Prime pg_temp when an OSD map change remaps PGs");
    MON_MIN_OSDMAP_EPOCHS: i64 = ceph("mon_min_osdmap_epochs", "Minimum number of OSD map epochs to keep");
    MON_OSD_FORCE_TRIM_TO: i64 = ceph("mon_osd_force_trim_to", "Trim OSD maps up to this epoch even if PGs are not clean; 0: off");
    MON_DEBUG_BLOCK_OSDMAP_TRIM: bool = ceph("mon_debug_block_osdmap_trim", "Never trim OSD maps");
    PAXOS_SERVICE_TRIM_MIN: i64 = ceph("paxos_service_trim_min", "Minimum OSD map or FSMap epochs to trim at once");
    PAXOS_SERVICE_TRIM_MAX: i64 = ceph("paxos_service_trim_max", "Maximum OSD map epochs to trim at once; 0: no limit");
    MON_OSDMAP_FULL_PRUNE_ENABLED: bool = ceph("mon_osdmap_full_prune_enabled", "Prune full OSD maps while trimming is held back");
    MON_OSDMAP_FULL_PRUNE_MIN: i64 = ceph("mon_osdmap_full_prune_min", "Number of OSD map epochs above which full maps are pruned");
    MON_OSDMAP_FULL_PRUNE_INTERVAL: i64 = ceph("mon_osdmap_full_prune_interval", "Interval in epochs between the full OSD maps that pruning keeps");
    MON_OSDMAP_FULL_PRUNE_TXSIZE: i64 = ceph("mon_osdmap_full_prune_txsize", "Maximum full OSD maps to prune at once");

    [Pools]
    MON_ALLOW_POOL_DELETE: bool = ceph("mon_allow_pool_delete", "Allow pools to be deleted");
    MON_FAKE_POOL_DELETE: bool = ceph("mon_fake_pool_delete", "Rename a deleted pool to NAME.ID.DELETED and keep its data");
    MON_ALLOW_POOL_SIZE_ONE: bool = ceph("mon_allow_pool_size_one", "Allow pools of size 1");
    MON_MAX_PG_PER_OSD: i64 = ceph("mon_max_pg_per_osd", "PGs per OSD above which creating or growing a pool is rejected");
    MON_MAX_POOL_PG_NUM: i64 = ceph("mon_max_pool_pg_num", "Maximum pg_num of a pool");
    MON_OSD_MAX_INITIAL_PGS: i64 = ceph("mon_osd_max_initial_pgs", "Maximum PGs that a pool is created with; the manager splits PGs for the rest");
    OSD_POOL_DEFAULT_TYPE: String = ceph("osd_pool_default_type", "Type of new pools: replicated or erasure");
    OSD_POOL_DEFAULT_SIZE: i64 = ceph("osd_pool_default_size", "Number of replicas of new replicated pools");
    OSD_POOL_DEFAULT_MIN_SIZE: i64 = ceph("osd_pool_default_min_size", "min_size of new replicated pools; 0: size - size/2");
    OSD_POOL_DEFAULT_PG_NUM: i64 = ceph("osd_pool_default_pg_num", "pg_num of new pools");
    OSD_POOL_DEFAULT_PGP_NUM: i64 = ceph("osd_pool_default_pgp_num", "pgp_num of new pools; 0: same as pg_num");
    OSD_POOL_DEFAULT_PG_AUTOSCALE_MODE: String = ceph("osd_pool_default_pg_autoscale_mode", "PG autoscale mode of new pools: on, warn or off");
    OSD_POOL_DEFAULT_CRUSH_RULE: i64 = ceph("osd_pool_default_crush_rule", "CRUSH rule ID of new replicated pools; -1: the first replicated rule");
    OSD_POOL_DEFAULT_ERASURE_CODE_PROFILE: String = ceph("osd_pool_default_erasure_code_profile", "Contents of the default erasure code profile");
    OSD_POOL_ERASURE_CODE_STRIPE_UNIT: i64 = ceph("osd_pool_erasure_code_stripe_unit",
        "Stripe unit of erasure-coded pools whose profile sets none").of(Size);
    OSD_POOL_DEFAULT_EC_FAST_READ: bool = ceph("osd_pool_default_ec_fast_read", "Set fast_read on new erasure-coded pools");
    OSD_POOL_DEFAULT_FLAGS: i64 = ceph("osd_pool_default_flags", "Flags of new pools, as a bit mask");
    OSD_POOL_DEFAULT_FLAG_HASHPSPOOL: bool = ceph("osd_pool_default_flag_hashpspool", "Set hashpspool on new pools");
    OSD_POOL_DEFAULT_FLAG_NODELETE: bool = ceph("osd_pool_default_flag_nodelete", "Set nodelete on new pools");
    OSD_POOL_DEFAULT_FLAG_NOPGCHANGE: bool = ceph("osd_pool_default_flag_nopgchange", "Set nopgchange on new pools");
    OSD_POOL_DEFAULT_FLAG_NOSIZECHANGE: bool = ceph("osd_pool_default_flag_nosizechange", "Set nosizechange on new pools");
    OSD_POOL_DEFAULT_FLAG_BULK: bool = ceph("osd_pool_default_flag_bulk", "Set bulk on new pools");
    OSD_POOL_DEFAULT_FLAG_EC_OPTIMIZATIONS: bool = ceph("osd_pool_default_flag_ec_optimizations",
        "Set allow_ec_optimizations on new erasure-coded pools");
    OSD_POOL_DEFAULT_CRIMSON: bool = ceph("osd_pool_default_crimson", "Set crimson on new pools");
    DEBUG_ALLOW_ANY_POOL_PRIORITY: bool = ceph("debug_allow_any_pool_priority", "Allow a pool's recovery_priority outside of -10 to 10");
    MON_DEBUG_NO_REQUIRE_BLUESTORE_FOR_EC_OVERWRITES: bool = ceph("mon_debug_no_require_bluestore_for_ec_overwrites",
        "Allow allow_ec_overwrites on OSDs without BlueStore");

    [CacheTier]
    OSD_POOL_USE_GMT_HITSET: bool = ceph("osd_pool_use_gmt_hitset", "Use UTC in the hit set names of new pools");
    OSD_POOL_DEFAULT_HIT_SET_BLOOM_FPP: f64 = ceph("osd_pool_default_hit_set_bloom_fpp", "False positive probability of new bloom hit sets");
    OSD_POOL_DEFAULT_CACHE_TARGET_DIRTY_RATIO: f64 = ceph("osd_pool_default_cache_target_dirty_ratio", "cache_target_dirty_ratio of new pools");
    OSD_POOL_DEFAULT_CACHE_TARGET_DIRTY_HIGH_RATIO: f64 = ceph("osd_pool_default_cache_target_dirty_high_ratio",
        "cache_target_dirty_high_ratio of new pools");
    OSD_POOL_DEFAULT_CACHE_TARGET_FULL_RATIO: f64 = ceph("osd_pool_default_cache_target_full_ratio", "cache_target_full_ratio of new pools");
    OSD_POOL_DEFAULT_CACHE_MIN_FLUSH_AGE: i64 = ceph("osd_pool_default_cache_min_flush_age", "cache_min_flush_age of new pools in seconds");
    OSD_POOL_DEFAULT_CACHE_MIN_EVICT_AGE: i64 = ceph("osd_pool_default_cache_min_evict_age", "cache_min_evict_age of new pools in seconds");
    OSD_TIER_DEFAULT_CACHE_MODE: String = ceph("osd_tier_default_cache_mode", "Cache mode that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_HIT_SET_TYPE: String = ceph("osd_tier_default_cache_hit_set_type", "hit_set_type that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_HIT_SET_COUNT: i64 = ceph("osd_tier_default_cache_hit_set_count", "hit_set_count that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_HIT_SET_PERIOD: i64 = ceph("osd_tier_default_cache_hit_set_period", "hit_set_period that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_HIT_SET_GRADE_DECAY_RATE: i64 = ceph("osd_tier_default_cache_hit_set_grade_decay_rate",
        "hit_set_grade_decay_rate that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_HIT_SET_SEARCH_LAST_N: i64 = ceph("osd_tier_default_cache_hit_set_search_last_n",
        "hit_set_search_last_n that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_MIN_READ_RECENCY_FOR_PROMOTE: i64 = ceph("osd_tier_default_cache_min_read_recency_for_promote",
        "min_read_recency_for_promote that `ceph osd tier add-cache` sets");
    OSD_TIER_DEFAULT_CACHE_MIN_WRITE_RECENCY_FOR_PROMOTE: i64 = ceph("osd_tier_default_cache_min_write_recency_for_promote",
        "min_write_recency_for_promote that `ceph osd tier add-cache` sets");
    MON_DEBUG_UNSAFE_ALLOW_TIER_WITH_NONEMPTY_SNAPS: bool = ceph("mon_debug_unsafe_allow_tier_with_nonempty_snaps",
        "Allow --force-nonempty to add a pool with snapshots as a tier");

    [Stretch]
    MON_STRETCH_POOL_SIZE: i64 = ceph("mon_stretch_pool_size", "Size of pools in stretch mode");
    MON_STRETCH_POOL_MIN_SIZE: i64 = ceph("mon_stretch_pool_min_size", "min_size of pools in stretch mode");
    MON_STRETCH_CLUSTER_RECOVERY_RATIO: f64 = ceph("mon_stretch_cluster_recovery_ratio",
        "Fraction of up OSDs above which degraded stretch mode starts to recover");
    MON_STRETCH_RECOVERY_MIN_WAIT: Duration = ceph("mon_stretch_recovery_min_wait",
        "Minimum seconds in recovering stretch mode before it becomes healthy");
    MON_STRETCH_MAX_BUCKET_WEIGHT_DELTA: f64 = ceph("mon_stretch_max_bucket_weight_delta",
        "Allowed relative difference between the weights of the two sites");
}

//! Options of health checks, managers and the MDS.

use std::time::Duration;

use crate::row::Kind::Size;
use crate::row::{Group, Key, Row, ceph, own};

options! {
    SERVICES_ROWS;

    [Health]
    MON_HEALTH_TO_CLOG: bool = ceph("mon_health_to_clog", "Log health changes and summaries to the cluster log");
    MON_HEALTH_TO_CLOG_INTERVAL: i64 = ceph("mon_health_to_clog_interval",
        "Seconds between health summaries in the cluster log; 0 disables them");
    MON_HEALTH_DETAIL_TO_CLOG: bool = ceph("mon_health_detail_to_clog", "Include health detail in the summaries in the cluster log");
    MON_HEALTH_LOG_UPDATE_PERIOD: Duration = ceph("mon_health_log_update_period",
        "Minimum seconds between cluster log entries about one health check");
    MON_WARN_ON_AUTH_NOT_REQUIRED: bool = own("mon_warn_on_auth_not_required", "true",
        "Raise AUTH_NOT_REQUIRED if a monitor runs without cephx; ceph-mon has no such health check");
    AUTH_EXPOSE_INSECURE_GLOBAL_ID_RECLAIM: bool = ceph("auth_expose_insecure_global_id_reclaim",
        "Make clients without the fix for CVE-2021-20288 reconnect after login, so that they are reported or rejected at once");
    MON_HEALTH_MAX_DETAIL: i64 = ceph("mon_health_max_detail", "Maximum clients that AUTH_INSECURE_GLOBAL_ID_RECLAIM lists");
    MON_DATA_SIZE_WARN: i64 = ceph("mon_data_size_warn", "Store size above which MON_DISK_BIG is raised").of(Size);
    MON_DOWN_MKFS_GRACE: Duration = ceph("mon_down_mkfs_grace", "Seconds after cluster creation during which MON_DOWN is not raised");
    MON_NETSPLIT_GRACE_PERIOD: Duration = ceph("mon_netsplit_grace_period", "Seconds that a netsplit must last before MON_NETSPLIT is raised");
    MON_WARN_ON_DEGRADED_STRETCH_MODE: bool = ceph("mon_warn_on_degraded_stretch_mode", "Raise DEGRADED_STRETCH_MODE and RECOVERING_STRETCH_MODE");
    MON_WARN_ON_FILESTORE_OSDS: bool = ceph("mon_warn_on_filestore_osds", "Raise OSD_FILESTORE at releases 17 and 18");
    MON_WARN_ON_OLDER_VERSION: bool = ceph("mon_warn_on_older_version", "Raise DAEMON_OLD_VERSION when daemons run different versions");
    MON_WARN_OLDER_VERSION_DELAY: Duration = ceph("mon_warn_older_version_delay",
        "Seconds that versions must differ before DAEMON_OLD_VERSION is raised");
    MON_WARN_ON_INSECURE_GLOBAL_ID_RECLAIM: bool = ceph("mon_warn_on_insecure_global_id_reclaim",
        "Raise AUTH_INSECURE_GLOBAL_ID_RECLAIM while such clients are connected");
    MON_WARN_ON_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED: bool = ceph("mon_warn_on_insecure_global_id_reclaim_allowed",
        "Raise AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED while insecure reclaim is allowed");
    MON_WARN_ON_MSGR2_NOT_ENABLED: bool = ceph("mon_warn_on_msgr2_not_enabled", "Raise MON_MSGR2_NOT_ENABLED for monitors without a msgr2 address");
    MON_WARN_ON_OSD_DOWN_OUT_INTERVAL_ZERO: bool = ceph("mon_warn_on_osd_down_out_interval_zero",
        "Raise OSD_NO_DOWN_OUT_INTERVAL when mon_osd_down_out_interval is 0");
    MON_WARN_ON_LEGACY_CRUSH_TUNABLES: bool = ceph("mon_warn_on_legacy_crush_tunables",
        "Raise OLD_CRUSH_TUNABLES for tunables older than mon_crush_min_required_version");
    MON_CRUSH_MIN_REQUIRED_VERSION: String = ceph("mon_crush_min_required_version",
        "Oldest CRUSH tunables profile that does not raise OLD_CRUSH_TUNABLES");
    MON_WARN_ON_CRUSH_STRAW_CALC_VERSION_ZERO: bool = ceph("mon_warn_on_crush_straw_calc_version_zero",
        "Raise OLD_CRUSH_STRAW_CALC_VERSION when straw_calc_version is 0");
    MON_WARN_ON_CACHE_POOLS_WITHOUT_HIT_SETS: bool = ceph("mon_warn_on_cache_pools_without_hit_sets",
        "Raise CACHE_POOL_NO_HIT_SET for cache pools without a hit set");
    MON_WARN_ON_POOL_NO_REDUNDANCY: bool = ceph("mon_warn_on_pool_no_redundancy", "Raise POOL_NO_REDUNDANCY for pools of size 1");
    MON_WARN_ON_POOL_PG_NUM_NOT_POWER_OF_TWO: bool = ceph("mon_warn_on_pool_pg_num_not_power_of_two", "Raise POOL_PG_NUM_NOT_POWER_OF_TWO");
    OSD_FAILSAFE_FULL_RATIO: f64 = ceph("osd_failsafe_full_ratio",
        "Failsafe full ratio of OSDs, which OSD_OUT_OF_ORDER_FULL compares with the full ratio");
    ENABLE_AVAILABILITY_TRACKING: bool = ceph("enable_availability_tracking", "Track pool availability for `ceph osd pool availability-status`");

    [Manager]
    MON_FAST_FAILOVER: bool = own("mon_fast_failover", "true",
        "Replace a manager or MDS without the beacon grace when its death is proven or reported");
    MGR_INITIAL_MODULES: String = ceph("mgr_initial_modules", "Manager modules that a new cluster enables").local();
    MON_MAX_MGRMAP_EPOCHS: i64 = ceph("mon_max_mgrmap_epochs", "Manager map epochs to keep").min("1");
    MGR_TICK_PERIOD: Duration = ceph("mgr_tick_period", "Seconds between manager beacons");
    MON_MGR_BEACON_GRACE: Duration = ceph("mon_mgr_beacon_grace", "Seconds without a beacon after which a manager is failed").min("3");
    MON_MGR_INACTIVE_GRACE: Duration = ceph("mon_mgr_inactive_grace",
        "Seconds without an active manager after which a change of the manager map makes MGR_DOWN an error");
    MON_MGR_MKFS_GRACE: Duration = ceph("mon_mgr_mkfs_grace", "Seconds that a new cluster may run without a manager before MGR_DOWN is raised");
    MGR_CONNECT_RETRY_INTERVAL: Duration = ceph("mgr_connect_retry_interval", "Seconds between attempts to connect to the active manager");
    MON_MGR_PROXY_CLIENT_BYTES_RATIO: f64 = ceph("mon_mgr_proxy_client_bytes_ratio", "Fraction of mon_client_bytes_max that commands waiting for the manager may hold");
    MON_MGR_BLOCKLIST_INTERVAL: Duration = ceph("mon_mgr_blocklist_interval", "Seconds that a failed manager stays blocklisted").min("0");

    [Mds]
    MDS_BEACON_GRACE: Duration = ceph("mds_beacon_grace", "Seconds without a beacon after which an MDS is laggy and may be replaced");
    MDS_BEACON_INTERVAL: Duration = ceph("mds_beacon_interval", "Seconds between MDS beacons");
    MDS_BEACON_MON_DOWN_GRACE: Duration = ceph("mds_beacon_mon_down_grace",
        "Minimum MDS beacon grace in seconds while a monitor is down, and for as long after an election");
    MDS_ENFORCE_UNIQUE_NAME: bool = ceph("mds_enforce_unique_name", "Fail an MDS when another MDS boots with the same name");
    MON_FSMAP_PRUNE_THRESHOLD: Duration = ceph("mon_fsmap_prune_threshold", "Seconds for which mds last-seen finds an MDS that has left the FSMap");
    MON_MAX_MDSMAP_EPOCHS: i64 = ceph("mon_max_mdsmap_epochs", "FSMap epochs to keep").min("1");
    MON_MDS_BLOCKLIST_INTERVAL: Duration = ceph("mon_mds_blocklist_interval", "Seconds that a failed MDS stays blocklisted");
    MON_MDS_FORCE_TRIM_TO: i64 = ceph("mon_mds_force_trim_to", "Trim FSMaps up to this epoch even if fewer than mon_max_mdsmap_epochs remain; 0: off");

    [Nvmeof]
    MON_NVMEOFGW_BEACON_GRACE: Duration = ceph("mon_nvmeofgw_beacon_grace", "Seconds without a beacon after which a gateway is failed");
    MON_NVMEOFGW_BEACONS_TILL_ACK: i64 = ceph("mon_nvmeofgw_beacons_till_ack", "Beacons of an available gateway for each reply").min("1");
    MON_NVMEOFGW_SKIP_FAILOVERS_INTERVAL: Duration = ceph("mon_nvmeofgw_skip_failovers_interval",
        "Seconds for which a group's failovers pause after one of its gateways has restarted quickly");
    MON_NVMEOFGW_FAILBACK_DELAY: Duration = ceph("mon_nvmeofgw_failback_delay", "Seconds until a returned gateway gets its ANA group back");
    MON_NVMEOFGW_DELETE_GRACE: Duration = ceph("mon_nvmeofgw_delete_grace", "Seconds after which a deleted gateway that remains raises NVMEOF_GATEWAY_DELETING");
    MON_MAX_NVMEOF_EPOCHS: i64 = ceph("mon_max_nvmeof_epochs", "Gateway map epochs to keep").min("1");
}

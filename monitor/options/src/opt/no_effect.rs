//! Options that ceph-mon acts on and this monitor does not. An option with a row is never looked up here.

/// Reasons, each with the names that it applies to. A name that ends in `*` is a prefix. The first match counts.
pub(crate) const NO_EFFECT: &[(&str, &[&str])] = &[
    (
        "RocksDB and the map caches have fixed sizes and settings",
        &[
            "mon_memory_target",
            "mon_memory_autotune",
            "mon_osd_cache_size",
            "mon_osd_cache_size_min",
            "mon_rocksdb_options",
            "mon_keyvaluedb",
            "rocksdb_cache_size",
            "thp",
        ],
    ),
    (
        "RocksDB compacts in the background; run `ceph tell mon.ID compact` to force a compaction",
        &["mon_compact_on_bootstrap", "mon_compact_on_trim"],
    ),
    (
        "mon_client_bytes_max and mon_queue_bytes_max limit message memory",
        &[
            "mon_client_bytes",
            "mon_daemon_bytes",
            "ms_dispatch_throttle_bytes",
            "mon_max_log_entries_per_event",
        ],
    ),
    (
        "mon_threads sizes the thread pool, and work is not split into chunks",
        &[
            "mon_cpu_threads",
            "ms_async_op_threads",
            "mon_osd_mapping_pgs_per_chunk",
            "mon_clean_pg_upmaps_per_chunk",
        ],
    ),
    (
        "pg_temp is primed for at most 4096 PGs per epoch",
        &["mon_osd_prime_pg_temp_max_time", "mon_osd_prime_pg_temp_max_estimate"],
    ),
    (
        "msgr1 clients always need cephx version 2, and monitors connect to each other over msgr2",
        &["cephx_require_version", "cephx_cluster_require_version", "cephx_service_require_version"],
    ),
    (
        "msgr1 messages are never signed (as if false); use msgr2 in secure mode to protect messages",
        &[
            "cephx_sign_messages",
            "cephx_require_signatures",
            "cephx_cluster_require_signatures",
            "cephx_service_require_signatures",
        ],
    ),
    ("a monitor's own entries always go to the cluster log (as if true)", &["clog_to_monitors"]),
    (
        "operations are always tracked (as if true); mon_op_history_size limits the history",
        &["mon_enable_op_tracker"],
    ),
    ("global IDs are always reserved in blocks of 10000, Ceph's default", &["mon_globalid_prealloc"]),
    (
        "the cluster log summary is stored every 50 versions, or mon_max_log_epochs if that is less",
        &["mon_log_full_interval"],
    ),
    ("the cluster log summary always keeps 50 entries, Ceph's default", &["mon_log_max_summary"]),
    (
        "all snapshots that the manager reports as purged leave the OSD map in one epoch, without a limit",
        &["mon_max_snap_prune_per_epoch"],
    ),
    ("the monitor runs no FSMap sanity check that could be skipped (as if true)", &["mon_mds_skip_sanity"]),
    (
        "managers get the digest every mon_tick_interval, and immediately when health changes",
        &["mon_mgr_digest_period"],
    ),
    (
        "a new CRUSH map is checked for suitable pool rules and excessive tries, without test mappings",
        &["mon_osd_crush_smoke_test"],
    ),
    (
        "about 4096 PGs, or two per OSD if that is more, are created at a time; the rest are queued",
        &["mon_osd_max_creating_pgs"],
    ),
    (
        "a scrub waits 5 seconds for each chunk's checksums, and is aborted after 12 attempts at one chunk",
        &["mon_scrub_timeout"],
    ),
    (
        "only legacy clients renew subscriptions, always after 86400 seconds, Ceph's default",
        &["mon_subscribe_interval"],
    ),
    (
        "an OSD map message always holds at most 40 maps and about 10 MiB, Ceph's defaults",
        &["osd_map_message_max", "osd_map_message_max_bytes"],
    ),
    (
        "paxos_service_trim_max alone limits an OSD map trim; the limit does not grow with the backlog",
        &["paxos_service_trim_max_multiplier"],
    ),
    (
        "the full auth database is stored every 25 versions, or twice paxos_max_join_drift if that is less",
        &["paxos_stash_full_interval"],
    ),
    ("pool availability is updated on every report from the manager", &["pool_availability_update_interval"]),
    (
        "mon_health_to_clog_interval alone schedules health summaries, as in ceph-mon",
        &["mon_health_to_clog_tick_interval"],
    ),
    ("only mon_down_mkfs_grace delays MON_DOWN", &["mon_down_added_grace", "mon_down_uptime_grace"]),
    (
        "slow operations are reported by SLOW_OPS and dump_historic_slow_ops, not in the daemon log",
        &["mon_op_log_threshold"],
    ),
    (
        "clock skew is reported as a health check, without repeated log warnings",
        &["mon_clock_drift_warn_backoff"],
    ),
    ("a monitor that was removed from the monmap must be recreated to rejoin", &["mon_force_quorum_join"]),
    ("pass --monmap and --keyring to mkfs instead", &["monmap", "keyfile"]),
    ("pass --foreground, or `mon run --background`, instead", &["daemonize"]),
    ("only gateways read it", &["mon_nvmeofgw_set_group_id_retry", "mon_nvmeofgw_wrong_map_ignore_sec"]),
    ("the monitor does not run smartctl", &["mon_smart_report_timeout"]),
    ("only cephx and none are supported", &["gss_*"]),
    (
        "erasure code profiles are validated without loading plugins",
        &["erasure_code_dir", "osd_erasure_code_plugins", "plugin_dir"],
    ),
    (
        "Graylog is not supported",
        &[
            "mon_cluster_log_to_graylog*",
            "clog_to_graylog*",
            "log_to_graylog",
            "log_graylog_*",
            "err_to_graylog",
        ],
    ),
    ("use mon_cluster_log_to_syslog, which includes the monitors' entries", &["clog_to_syslog*"]),
    (
        "the daemon log goes to log_file, stderr or journald",
        &["log_to_syslog", "err_to_stderr", "err_to_syslog", "err_to_journald", "log_stderr_prefix"],
    ),
    (
        "log lines wait in a queue of fixed size, without an in-memory log",
        &[
            "log_max_new",
            "log_max_recent",
            "log_flush_on_exit",
            "log_coarse_timestamps",
            "log_stop_at_utilization",
        ],
    ),
    (
        "debug_mon, debug_paxos and debug_ms set the log levels",
        &[
            "debug_auth",
            "debug_asok",
            "debug_context",
            "debug_crush",
            "debug_crypto",
            "debug_finisher",
            "debug_heartbeatmap",
            "debug_leveldb",
            "debug_mgrc",
            "debug_monc",
            "debug_optracker",
            "debug_perfcounter",
            "debug_rocksdb",
            "debug_throttle",
            "debug_timer",
            "debug_tp",
        ],
    ),
    (
        "ceph-mon's developer and fault injection options are not implemented",
        &[
            "mon_debug_*",
            "mon_inject_*",
            "mon_scrub_inject_*",
            "mon_sync_debug",
            "mon_sync_provider_kill_at",
            "mon_sync_requester_kill_at",
            "paxos_kill_at",
            "auth_debug",
            "auth_exit_on_failure",
            "inject_early_sigterm",
            "ms_inject_*",
            "ms_blackhole_*",
            "ms_die_on_*",
            "ms_dump_*",
            "heartbeat_inject_failure",
            "lockdep*",
            "mempool_debug",
        ],
    ),
    (
        "the monitor listens on its addresses in the monmap, of any family, and always on msgr2",
        &["ms_bind_msgr2", "ms_bind_ipv4", "ms_bind_ipv6", "ms_bind_prefer_ipv4"],
    ),
    (
        "the messenger uses TCP with fixed settings",
        &[
            "ms_type",
            "ms_public_type",
            "ms_async_*",
            "ms_dpdk_*",
            "ms_tcp_*",
            "ms_crc_*",
            "ms_bind_before_connect",
            "ms_connection_*",
            "ms_initial_backoff",
            "ms_max_*",
            "ms_pq_*",
            "ms_learn_addr_from_peer",
            "ms_shutdown_timeout",
            "ms_client_throttle_retry_time_interval",
            "ms_time_events_min_wait_interval",
            "mon_use_min_delay_socket",
        ],
    ),
    (
        "leave the working directory, capabilities and the watchdog to the service manager",
        &["chdir", "set_keepcaps", "fatal_signal_handlers", "heartbeat_file", "heartbeat_interval"],
    ),
];

/// Returns why an option without a row has no effect; `None` if ceph-mon does not act on it either.
pub(crate) fn reason(name: &str) -> Option<&'static str> {
    let is_match = |pattern: &&str| matches(pattern, name);
    NO_EFFECT.iter().find(|(_, patterns)| patterns.iter().any(is_match)).map(|(reason, _)| *reason)
}

pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}

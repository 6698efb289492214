//! Settings and limits of the services, with Ceph's option names where there are any.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_cephx::server::TicketTtl;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKind;
use mon_types::monmap::CipherPolicy;

/// The settings of the services. Members of a cluster need not agree on any of them.
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    /// The key that all monitors share, from the keyring in the data directory, with its caps.
    pub mon_key: EntityAuth,
    /// The cipher policy that a new cluster starts with. Default: both types allowed, so that every unmodified Ceph
    /// client can log in.
    pub ciphers: CipherPolicy,
    /// Key types that may log in to this monitor regardless of the monmap, for recovery from a lockout. Default:
    /// empty (`mon_auth_emergency_allowed_ciphers`).
    pub emergency_allowed_ciphers: Vec<CryptoKind>,
    /// Whether old clients may reclaim a global ID without its ticket. Default false; Ceph's is true
    /// (`auth_allow_insecure_global_id_reclaim`).
    pub allow_insecure_reclaim: bool,
    /// Whether clients may connect without authentication. The handshake applies this, and a health check reports it.
    /// Default false (`auth_service_required`).
    pub allow_none: bool,
    /// Whether monitors and other daemons may connect without authentication. The handshake applies this, and a
    /// health check reports it. Default false (`auth_cluster_required`).
    pub allow_keyless_daemons: bool,
    /// Ticket lifetimes.
    pub ticket_ttl: TicketTtl,
    /// Number of global IDs reserved at a time. Default 10000 (`mon_globalid_prealloc`).
    pub global_id_block: u64,

    /// Maximum number of client sessions; further ones are closed immediately. Default 131072 (`mon_sessions_max`).
    pub sessions_max: usize,
    /// Idle time after which a session is closed. Default 300 s (`mon_session_timeout`).
    pub session_timeout: Duration,
    /// Maximum number of pending operations per session; exceeding it closes the session. Default 16000.
    pub session_operations_max: usize,
    /// Number of pending operations in total at which a client with a backlog is closed. Default 37500.
    pub backlog_operations_max: usize,
    /// Maximum input bytes of all pending operations; beyond it, a client's next operation closes its session.
    /// Also the maximum size of a command's reply. Default 256 MiB.
    pub operations_bytes_max: usize,
    /// Time that an operation waits for a quorum before its session is closed, so that the client tries another
    /// monitor. Default 5 s (`mon_lease`).
    pub quorum_timeout: Duration,

    /// Maximum number of operations in one Paxos value. Default 1024.
    pub value_operations_max: usize,
    /// Number of OSDs and placement exceptions above which a background job builds the next OSD map epoch. Default
    /// 100.
    pub osdmap_inline_entries_max: usize,
    /// Number of consecutive OSD map epochs before changes are paced. Default 12.
    pub osdmap_burst: u32,
    /// Whether a command that changes nothing creates an OSD map epoch, as with ceph-mon. Default false.
    pub osdmap_keeps_empty_epochs: bool,
    /// Time for each OSD that is up by which the first epoch for peering PGs waits for more requests; 0 turns that
    /// pacing off. Default 3 ms.
    pub peering_wait: Duration,
    /// Time for each OSD in the map by which boots and stops that follow each other closely wait for more; 0 turns that
    /// pacing off. Default 25 ms.
    pub restart_wait: Duration,
    /// Minimum bytes of recent write results to keep, so that a resent write is not executed again; up to twice as
    /// many are kept. Clients resend within seconds, and a result takes about 80 bytes. Default 16 MiB.
    pub results_kept_bytes: u64,
    /// Minimum number of results in one Paxos value for them to be packed under one key. Fewer results get
    /// individual keys, which are faster to look up. Default 8.
    pub results_packed_min: usize,
    /// Work after which a Paxos value takes no further operation: bytes of input, and more for what takes long to
    /// prepare (`budget.rs`). Default 4 MiB.
    pub value_bytes_max: usize,
    /// Maximum size of a config-key value in bytes. Default 65536 (`mon_config_key_max_entry_size`).
    pub kv_value_bytes_max: usize,
    /// Cluster log entries kept per channel. Default 10000 (`mon_log_max`).
    pub log_entries_max: u64,

    /// Whether each command is traced at debug level, which is wasted work if no log records that level. Default
    /// false.
    pub trace_commands: bool,
    /// Limits of the history for `dump_historic_ops` and related commands.
    pub history: HistoryLimits,

    /// Timeouts for managers.
    pub manager: ManagerTimeouts,

    /// Percentage of free disk below which the monitor warns. Default 30 (`mon_data_avail_warn`).
    pub disk_warn_percent: u64,
    /// Percentage of free disk below which the monitor reports an error. Default 5 (`mon_data_avail_crit`).
    pub disk_error_percent: u64,
    /// Interval of housekeeping: secret rotation, session timeouts and trimming. Default 5 s (`mon_tick_interval`).
    pub tick_interval: Duration,

    /// The options that are set, by name and normalized. The daemon passes only those that override the config
    /// database.
    pub options: BTreeMap<String, String>,
    /// Options that the config database overrides: those of `--default-NAME`.
    pub option_defaults: BTreeMap<String, String>,
}

/// Limits of the history of completed operations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryLimits {
    /// Number of operations to keep, preferring the longest. Default 20 (`mon_op_history_size`).
    pub size: usize,
    /// Time that an operation stays in the history. Default 600 s (`mon_op_history_duration`).
    pub duration: Duration,
    /// Number of the most recent slow operations to keep in addition. Default 20 (`mon_op_history_slow_op_size`).
    pub slow_size: usize,
    /// Duration at which an operation counts as slow. Default 10 s (`mon_op_history_slow_op_threshold`).
    pub slow_threshold: Duration,
}

/// Grace periods for managers, and the blocklist duration for a replaced manager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManagerTimeouts {
    /// A manager without a beacon for this long is replaced. Default 30 s (`mon_mgr_beacon_grace`).
    pub beacon_grace: Duration,
    /// Time without an active manager after which the health warning becomes an error. Default 60 s
    /// (`mon_mgr_inactive_grace`).
    pub inactive_grace: Duration,
    /// A new cluster may be without a manager for this long. Default 120 s (`mon_mgr_mkfs_grace`).
    pub mkfs_grace: Duration,
    /// Time for which a replaced manager is blocklisted. Default one day (`mon_mgr_blocklist_interval`).
    pub blocklist_interval: Duration,
}

impl Default for ManagerTimeouts {
    fn default() -> Self {
        Self {
            beacon_grace: Duration::from_secs(30),
            inactive_grace: Duration::from_secs(60),
            mkfs_grace: Duration::from_secs(120),
            blocklist_interval: Duration::from_secs(86_400),
        }
    }
}

impl Default for HistoryLimits {
    fn default() -> Self {
        Self {
            size: 20,
            duration: Duration::from_secs(600),
            slow_size: 20,
            slow_threshold: Duration::from_secs(10),
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            mon_key: EntityAuth::default(),
            ciphers: CipherPolicy::compatible(),
            emergency_allowed_ciphers: Vec::new(),
            allow_insecure_reclaim: false,
            allow_none: false,
            allow_keyless_daemons: false,
            ticket_ttl: TicketTtl::default(),
            global_id_block: 10_000,
            sessions_max: 128 << 10,
            session_timeout: Duration::from_secs(300),
            session_operations_max: 16_000,
            backlog_operations_max: 37_500,
            operations_bytes_max: 256 << 20,
            quorum_timeout: Duration::from_secs(5),
            value_operations_max: 1024,
            osdmap_inline_entries_max: 100,
            osdmap_burst: 12,
            osdmap_keeps_empty_epochs: false,
            peering_wait: Duration::from_millis(3),
            restart_wait: Duration::from_millis(25),
            results_kept_bytes: 16 << 20,
            results_packed_min: 8,
            value_bytes_max: 4 << 20,
            kv_value_bytes_max: 64 << 10,
            log_entries_max: 10_000,
            trace_commands: false,
            history: HistoryLimits::default(),
            manager: ManagerTimeouts::default(),
            disk_warn_percent: 30,
            disk_error_percent: 5,
            tick_interval: Duration::from_secs(5),
            options: BTreeMap::new(),
            option_defaults: BTreeMap::new(),
        }
    }
}

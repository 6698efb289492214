//! What the daemon is told: options from all sources, read into [`Settings`].

pub mod address;
mod auth;
mod cluster_log;
#[cfg(test)]
mod config_test;
mod network;
pub mod options;
pub mod spec;
pub mod table;
mod values;
mod whereabouts;
mod words;
pub mod yaml;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// The file format is the clients', too.
pub use mon_client::ceph_conf;
use mon_core::config::Config as CoreConfig;
use mon_core::config::{HistoryLimits, ManagerTimes};
use mon_store::DiskLimits;
use mon_types::crypto_key::CryptoKey;
use mon_types::id::Fsid;
use mon_types::monmap::CipherPolicy;
use mon_types::release::Release;
use mon_wire::auth::Mode;
use mon_wire::limits::Limits;

pub use crate::config::auth::AuthSettings;
pub use crate::config::cluster_log::{ChannelSettings, ClusterLogSettings, Severity};
use crate::config::options::{BadValue, Options};
pub use crate::config::whereabouts::Whereabouts;
use crate::config::words::{list, parse_cipher_policy, parse_debug_level, parse_modes, parse_pairs};

/// Everything that the run loop needs to know, checked.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The monitor's name without `mon.`.
    pub name: String,
    /// The cluster that it must be; none: the one of the store.
    pub fsid: Option<Fsid>,
    /// The data directory.
    pub data: PathBuf,
    /// The keyring with the key of `mon.`.
    pub keyring: PathBuf,
    /// That key itself, for mkfs where there is no keyring.
    pub key: Option<CryptoKey>,
    pub whereabouts: Whereabouts,
    /// Names of the first quorum.
    pub mon_initial_members: Vec<String>,
    /// Whether a start makes the data directory where there is none.
    pub mkfs_if_empty: bool,
    /// `key=value` pairs.
    pub crush_location: Vec<(String, String)>,
    /// The release to present. If `mon_release` is unset this is the newest, until [`crate::startup::release::resolve`] has read the store.
    pub release: Release,
    /// What is set of Ceph's options that services read.
    pub of_services: BTreeMap<String, String>,
    /// The cipher policy of a new cluster.
    pub ciphers: CipherPolicy,
    /// Timeouts and limits of the core.
    pub core: CoreConfig,
    pub auth: AuthSettings,
    pub modes: ModeSettings,
    pub limits: LimitSettings,
    pub disk: DiskLimits,
    pub http: HttpSettings,
    pub log: LogSettings,
    pub process: ProcessSettings,
    /// The options that all this was read from.
    pub options: Options,
    /// What the operator should know about the configuration.
    pub warnings: Vec<String>,
}

/// Connection modes, best first.
#[derive(Debug, Clone)]
pub struct ModeSettings {
    /// Among monitors, when they connect to us.
    pub cluster: Vec<Mode>,
    /// Clients, when they connect to us.
    pub service: Vec<Mode>,
}

/// What others may take of us.
#[derive(Debug, Clone)]
pub struct LimitSettings {
    /// Sessions of clients.
    pub client: Limits,
    /// Sessions of monitors.
    pub peer: Limits,
    /// A client that is silent for this long is forgotten.
    pub session_timeout: Duration,
    /// Largest value of a config-key in bytes.
    pub config_key_bytes_max: usize,
    /// Most bytes that all clients together may make us keep.
    pub client_bytes_max: usize,
    /// What is remembered of operations that ended.
    pub history: HistoryLimits,
    /// When managers count as failed.
    pub manager: ManagerTimes,
}

/// The HTTP endpoint.
#[derive(Debug, Clone)]
pub struct HttpSettings {
    /// None: no endpoint.
    pub listen: Option<SocketAddr>,
    /// Certificate chain and key.
    pub tls: Option<(PathBuf, PathBuf)>,
    pub token_file: Option<PathBuf>,
    /// Where to write its address.
    pub address_file: Option<PathBuf>,
    pub connections_max: usize,
    /// How long a client may take.
    pub patience: Duration,
}

/// What is logged, and where.
#[derive(Debug, Clone)]
pub struct LogSettings {
    pub file: Option<PathBuf>,
    pub to_stderr: bool,
    /// A filter of tracing-subscriber.
    pub filter: String,
    pub json: bool,
    pub cluster: ClusterLogSettings,
}

#[derive(Debug, Clone)]
pub struct ProcessSettings {
    /// Stay in the foreground.
    pub foreground: bool,
    pub user: Option<String>,
    pub group: Option<String>,
    pub user_match_path: Option<PathBuf>,
    pub pid_file: Option<PathBuf>,
    pub admin_socket: Option<PathBuf>,
    /// For the core and the connections; 0: as suits the machine.
    pub threads: u8,
    /// See [`crate::engine::polling`].
    pub poll_time: Duration,
}

impl Settings {
    /// Reads the options. What Ceph's daemons would ignore, because its value is none, gives a warning and keeps its
    /// default: all members of a cluster may have the same file.
    ///
    /// # Errors
    /// The first value that is not what its option needs.
    pub fn from_options(options: &Options, foreground: bool) -> Result<Self, BadValue> {
        let mut options = options.clone();
        let mut ignored = Vec::new();
        loop {
            match Self::read(&options, foreground) {
                Ok(mut settings) => {
                    settings.warnings.append(&mut ignored);
                    return Ok(settings);
                }
                Err(bad) if options.ignore(&bad.option) => {
                    ignored.push(format!("{bad}; it is ignored, as Ceph does"));
                }
                Err(bad) => return Err(bad),
            }
        }
    }

    fn read(options: &Options, foreground: bool) -> Result<Self, BadValue> {
        let who = options.who();
        check_name(&who.id)?;
        let mut warnings = Vec::new();
        let unknown: Vec<&str> = options.unknown().collect();
        if !unknown.is_empty() {
            warnings.push(format!("these options have no effect here: {}", unknown.join(", ")));
        }
        let release = options.parse_optional("mon_release", str::parse)?.unwrap_or(Release::Tentacle);
        let of_services = options.of_services(release, &mut warnings);
        let whereabouts = Whereabouts::from_options(options, &mut warnings)?;
        let auth = AuthSettings::from_options(options, &mut warnings)?;
        Ok(Self {
            name: who.id.clone(),
            fsid: options.parse_optional("fsid", |text| {
                text.parse().map_err(
                    |_| "not a UUID: use that of the cluster (`ceph fsid`), or a new one (`uuidgen`)",
                )
            })?,
            data: options.path("mon_data").ok_or_else(|| options.bad("mon_data", "must not be empty"))?,
            keyring: keyring(options).ok_or_else(|| options.bad("keyring", "must not be empty"))?,
            key: options.parse_optional("key", str::parse)?,
            whereabouts,
            mon_initial_members: list(options.text("mon_initial_members")),
            mkfs_if_empty: options.boolean("mon_mkfs_if_empty")?,
            crush_location: options.parse_optional("crush_location", parse_pairs)?.unwrap_or_default(),
            release,
            of_services,
            ciphers: options.parse("mon_ciphers", parse_cipher_policy)?,
            core: core_config(options)?,
            auth,
            modes: ModeSettings {
                cluster: options.parse("ms_mon_cluster_mode", parse_modes)?,
                service: options.parse("ms_mon_service_mode", parse_modes)?,
            },
            limits: limits(options)?,
            disk: DiskLimits {
                warn_percent: percent(options, "mon_data_avail_warn")?,
                stop_percent: percent(options, "mon_data_avail_crit")?,
            },
            http: http(options)?,
            log: log(options, foreground, release)?,
            process: ProcessSettings {
                foreground,
                user: options.text("setuser"),
                group: options.text("setgroup"),
                user_match_path: options.path("setuser_match_path"),
                pid_file: options.path("pid_file"),
                admin_socket: options.path("admin_socket"),
                threads: options.integer("mon_threads")?,
                poll_time: options.duration("mon_poll_time")?,
            },
            options: options.clone(),
            warnings,
        })
    }
}

/// The name is part of paths, which it must not lead elsewhere.
fn check_name(name: &str) -> Result<(), BadValue> {
    if !name.contains(['/', '\0']) && !matches!(name, "" | "." | "..") {
        return Ok(());
    }
    Err(BadValue {
        option: "name".into(),
        value: name.escape_default().to_string(),
        origin: "of this monitor".into(),
        why: "it goes into paths: choose one without '/' that is not '.' or '..'".into(),
    })
}

/// Ceph takes a list and goes by the first file that is there.
fn keyring(options: &Options) -> Option<PathBuf> {
    let text = options.text("keyring")?;
    let paths = || text.split([',', ';']).map(str::trim).filter(|path| !path.is_empty()).map(PathBuf::from);
    paths().find(|path| path.exists()).or_else(|| paths().next())
}

fn core_config(options: &Options) -> Result<CoreConfig, BadValue> {
    let lease = options.duration("mon_lease")?;
    let of_lease = |name| Ok(lease.mul_f64(options.number(name)?.min(1e6)));
    let ping_silence_max = options.duration("mon_elector_ping_timeout")?;
    Ok(CoreConfig {
        probe_interval: options.duration("mon_probe_timeout")?,
        election_timeout: options.duration("mon_candidate_timeout")?,
        election_timeout_stock: options.duration("mon_election_timeout")?,
        heartbeat_interval: options.duration("mon_heartbeat_interval")?,
        leader_silence_max: options.duration("mon_leader_silence_max")?,
        peon_silence_max: options.duration("mon_peon_silence_max")?,
        ping_interval: ping_silence_max / 2,
        ping_silence_max,
        lease,
        lease_renew_interval: of_lease("mon_lease_renew_interval_factor")?,
        lease_ack_timeout: of_lease("mon_lease_ack_timeout_factor")?,
        accept_timeout: of_lease("mon_accept_timeout_factor")?,
        paxos_min: options.integer("paxos_min")?,
        paxos_trim_min: options.integer("paxos_trim_min")?,
        paxos_trim_max: options.integer("paxos_trim_max")?,
        paxos_max_join_drift: options.integer("paxos_max_join_drift")?,
        sync_timeout: options.duration("mon_sync_timeout")?,
        sync_payload_bytes_max: options.size("mon_sync_max_payload_size")?,
        sync_payload_keys_max: options.integer("mon_sync_max_payload_keys")?,
        timecheck_interval: options.duration("mon_timecheck_interval")?,
        timecheck_skew_interval: options.duration("mon_timecheck_skew_interval")?,
        scrub_interval: options.duration("mon_scrub_interval")?,
        scrub_keys_max: options.integer("mon_scrub_max_keys")?,
        clock_drift_allowed: options.duration("mon_clock_drift_allowed")?,
        connection_score_halflife: options.duration("mon_con_tracker_score_halflife")?.as_secs_f64(),
        elector_ignore_propose_margin: options.number("mon_elector_ignore_propose_margin")?,
        connection_score_persist_interval: options.integer("mon_con_tracker_persist_interval")?,
        learner: options.boolean("mon_learner")?,
        follows_release: !options.is_configured("mon_release"),
        ..CoreConfig::default()
    })
}

fn limits(options: &Options) -> Result<LimitSettings, BadValue> {
    let from = |base: Limits| {
        Ok(Limits {
            queue_bytes_max: options.size("mon_queue_bytes_max")?,
            queue_messages_max: options.integer("mon_queue_messages_max")?,
            handshake_age_max: options.duration("mon_unauthenticated_age_max")?,
            unauthenticated_max: options.integer("mon_unauthenticated_max")?,
            sessions_max: options.integer("mon_sessions_max")?,
            ..base
        })
    };
    let session_timeout = options.duration("mon_session_timeout")?;
    let message_bytes_max = options.size("mon_message_bytes_max")?;
    let client = Limits { silence_max: Some(session_timeout), message_bytes_max, ..Limits::client() };
    // What a client may send must fit when a peon forwards it.
    let peer = Limits {
        message_bytes_max: Limits::peer().message_bytes_max.max(message_bytes_max),
        ..Limits::peer()
    };
    Ok(LimitSettings {
        client: from(client)?,
        peer: from(peer)?,
        session_timeout,
        config_key_bytes_max: options.size("mon_config_key_max_entry_size")?,
        client_bytes_max: options.size("mon_client_bytes_max")?,
        history: HistoryLimits {
            size: options.integer("mon_op_history_size")?,
            duration: options.duration("mon_op_history_duration")?,
            slow_size: options.integer("mon_op_history_slow_op_size")?,
            slow_threshold: options.duration("mon_op_history_slow_op_threshold")?,
        },
        manager: ManagerTimes {
            beacon_grace: options.duration("mon_mgr_beacon_grace")?,
            inactive_grace: options.duration("mon_mgr_inactive_grace")?,
            mkfs_grace: options.duration("mon_mgr_mkfs_grace")?,
            blocklist_interval: options.duration("mon_mgr_blocklist_interval")?,
        },
    })
}

fn http(options: &Options) -> Result<HttpSettings, BadValue> {
    let listen: Option<SocketAddr> = options.parse_optional("mon_http_listen", str::parse)?;
    let tls = match (options.path("mon_http_tls_cert"), options.path("mon_http_tls_key")) {
        (Some(cert), Some(key)) => Some((cert, key)),
        (None, None) => None,
        (Some(_), None) => return Err(options.bad("mon_http_tls_key", "needed with mon_http_tls_cert")),
        (None, Some(_)) => return Err(options.bad("mon_http_tls_cert", "needed with mon_http_tls_key")),
    };
    let token_file = options.path("mon_http_token_file");
    let exposed = listen.is_some_and(|addr| !addr.ip().is_loopback());
    if exposed && (tls.is_none() || token_file.is_none()) {
        let why = "beyond loopback the endpoint needs both mon_http_tls_cert and mon_http_token_file";
        return Err(options.bad("mon_http_listen", why));
    }
    Ok(HttpSettings {
        listen,
        tls,
        token_file,
        address_file: options.path("mon_http_address_file"),
        connections_max: options.integer("mon_http_connections_max")?,
        patience: options.duration("mon_http_patience")?,
    })
}

fn log(options: &Options, foreground: bool, release: Release) -> Result<LogSettings, BadValue> {
    let file = if options.boolean("log_to_file")? { options.path("log_file") } else { None };
    let filter = match options.text("mon_log_level") {
        Some(filter) => filter,
        None => options.parse("debug_mon", parse_debug_level)?.into(),
    };
    Ok(LogSettings {
        to_stderr: options.boolean("log_to_stderr")? || (foreground && file.is_none()),
        file,
        filter,
        json: options.parse("mon_log_format", |text| match text {
            "text" => Ok(false),
            "json" => Ok(true),
            _ => Err("use text or json"),
        })?,
        cluster: ClusterLogSettings::from_options(options, release)?,
    })
}

fn percent(options: &Options, name: &str) -> Result<u8, BadValue> {
    options.parse(name, |text| match text.trim_end_matches(['%', ' ']).parse() {
        Ok(percent) if percent <= 100 => Ok(percent),
        Ok(_) | Err(_) => Err("not a percentage"),
    })
}

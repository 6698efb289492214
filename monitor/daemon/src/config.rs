//! Daemon configuration: options from all sources, parsed into [`Settings`].

pub mod address;
mod address_settings;
mod auth;
pub mod backup;
mod cluster_log;
#[cfg(test)]
mod config_test;
mod network;
mod parse;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The file format is shared with the clients.
pub use mon_client::ceph_conf;
use mon_core::config::Config as CoreConfig;
use mon_options::{Group, InvalidOption, Options, Source, opt};
use mon_rocksdb::WalWriter;
use mon_types::crypto_key::CryptoKey;
use mon_types::id::Fsid;
use mon_types::monmap::CipherPolicy;
use mon_types::release::Release;
use mon_wire::auth::Mode;
use mon_wire::limits::Limits;
use tracing_subscriber::EnvFilter;

pub use crate::config::address_settings::AddressSettings;
pub use crate::config::auth::AuthSettings;
pub use crate::config::cluster_log::{ChannelSettings, ClusterLogSettings, Severity};
use crate::config::parse::{parse_cipher_policy, parse_modes, parse_pairs, split_list};

/// The validated settings of the daemon.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The monitor's name without `mon.`.
    pub name: String,
    /// The expected fsid. If `None`, the store's fsid is used.
    pub fsid: Option<Fsid>,
    /// The data directory.
    pub data: PathBuf,
    /// Who writes the store's WAL.
    pub wal: WalWriter,
    /// The keyring with the key of `mon.`.
    pub keyring: PathBuf,
    /// The key of `mon.` itself, for mkfs without a keyring.
    pub key: Option<CryptoKey>,
    /// An ignored value of an option that a new store would keep for good. An existing store needs none of them.
    pub invalid_identity: Option<InvalidOption>,
    /// Names of the monitors in the initial quorum.
    pub mon_initial_members: Vec<String>,
    /// Whether startup runs mkfs if there is no data directory.
    pub mkfs_if_empty: bool,
    /// The CRUSH location, as `key=value` pairs.
    pub crush_location: Vec<(String, String)>,
    /// The release to present. If `mon_release` is unset this is the newest, until [`crate::startup::release::resolve`] has read the store.
    pub release: Release,
    /// The cipher policy of a new cluster.
    pub ciphers: CipherPolicy,
    /// Timeouts and limits of the core.
    pub core: CoreConfig,
    pub auth: AuthSettings,
    pub modes: ModeSettings,
    pub limits: LimitSettings,
    pub http: HttpSettings,
    pub backup: backup::BackupSettings,
    pub log: LogSettings,
    pub process: ProcessSettings,
    /// The options that these settings were parsed from.
    pub options: Options,
    /// Configuration warnings for the administrator.
    pub warnings: Vec<String>,
}

/// Connection modes, in order of preference.
#[derive(Debug, Clone)]
pub struct ModeSettings {
    /// Modes for incoming connections from monitors.
    pub cluster: Vec<Mode>,
    /// Modes for incoming connections from clients.
    pub service: Vec<Mode>,
}

/// Resource limits for clients and peers.
#[derive(Debug, Clone)]
pub struct LimitSettings {
    /// Limits of client sessions.
    pub client: Limits,
    /// Limits of monitor sessions.
    pub peer: Limits,
    /// Idle time after which a client session is closed.
    pub session_timeout: Duration,
    /// Maximum bytes buffered for all clients together.
    pub client_bytes_max: usize,
}

/// The HTTP endpoint.
#[derive(Debug, Clone)]
pub struct HttpSettings {
    /// A value that keeps the endpoint closed. The quorum does not need the endpoint, so the monitor still starts.
    pub invalid: Option<InvalidOption>,
    /// Listen address. `None` disables the endpoint.
    pub listen: Option<SocketAddr>,
    /// Certificate chain and key.
    pub tls: Option<(PathBuf, PathBuf)>,
    pub token_file: Option<PathBuf>,
    /// Whether a token is generated if there is no `token_file`. With `None` the data directory decides.
    pub generates_token: Option<bool>,
    pub read_token_file: Option<PathBuf>,
    /// File to which the endpoint's address is written.
    pub address_file: Option<PathBuf>,
    pub connections_max: usize,
    /// `mon_http_timeout`.
    pub timeout: Duration,
}

/// Log levels and destinations.
#[derive(Debug, Clone)]
pub struct LogSettings {
    pub file: Option<PathBuf>,
    pub to_stderr: bool,
    pub to_journald: bool,
    /// A tracing-subscriber filter.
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
    /// Threads for the core and the connections; 0 chooses a number that suits the machine.
    pub threads: u8,
    /// See `engine::polling`.
    pub poll_time: Duration,
}

impl Settings {
    /// Parses the options. An invalid value that Ceph's daemons would ignore causes a warning and keeps its
    /// default, because all members of a cluster may share one file.
    ///
    /// # Errors
    /// The first invalid value.
    pub fn from_options(options: &Options, foreground: bool) -> Result<Self, InvalidOption> {
        Self::read_leniently(options, foreground)
    }

    /// Parses the settings after options have changed.
    ///
    /// # Errors
    /// As [`Settings::from_options`].
    pub fn reload(&self, options: &Options) -> Result<Self, InvalidOption> {
        let mut settings = Self::read_leniently(options, self.process.foreground)?;
        settings.core.release_floor = self.core.release_floor;
        settings.http.invalid.clone_from(&self.http.invalid);
        settings.backup.invalid.clone_from(&self.backup.invalid);
        settings.invalid_identity.clone_from(&self.invalid_identity);
        Ok(settings)
    }

    /// Returns the warnings about invalid values in the config database.
    pub fn database_warnings(&self) -> impl Iterator<Item = &String> {
        let origin = format!("({})", Source::Database);
        self.warnings.iter().filter(move |warning| warning.contains(&origin))
    }

    fn read_leniently(options: &Options, foreground: bool) -> Result<Self, InvalidOption> {
        let mut options = options.clone();
        let (mut ignored, mut of_identity, mut of_http, mut of_backup) = (Vec::new(), None, None, None);
        let is_in = |bad: &InvalidOption, group| opt::row(&bad.option).is_some_and(|row| row.group == group);
        loop {
            match Self::read(&options, foreground) {
                Ok(mut settings) => {
                    settings.warnings.append(&mut ignored);
                    settings.invalid_identity = of_identity;
                    settings.http.invalid = of_http.or(settings.http.invalid);
                    settings.backup.invalid = of_backup;
                    return Ok(settings);
                }
                Err(bad) if options.ignore(&bad.option) => {
                    ignored.push(format!("{bad}; it is ignored, as Ceph does"));
                    if bad.option == opt::MON_RELEASE.name() {
                        unset_release(&mut options);
                    }
                    if [opt::FSID, opt::KEY, opt::MON_RELEASE, opt::MON_CIPHERS]
                        .iter()
                        .any(|key| key.name() == bad.option)
                    {
                        of_identity = Some(bad);
                    }
                }
                Err(bad) if is_in(&bad, Group::Http) && options.unset_highest(&bad.option) => {
                    of_http = Some(bad)
                }
                Err(bad) if is_in(&bad, Group::Backup) && options.unset_highest(&bad.option) => {
                    ignored.push(format!("{bad}; the monitor stores no backups"));
                    of_backup = Some(bad)
                }
                Err(bad) => return Err(bad),
            }
        }
    }

    fn read(options: &Options, foreground: bool) -> Result<Self, InvalidOption> {
        let who = options.who();
        check_name(&who.id)?;
        options.check()?;
        let mut warnings = Vec::new();
        let unknown: Vec<&str> = options.unknown().collect();
        if !unknown.is_empty() {
            warnings.push(format!("these options are unknown and have no effect: {}", unknown.join(", ")));
        }
        let release =
            options.parse_optional(opt::MON_RELEASE, str::parse)?.unwrap_or_else(|| options.release());
        let auth = AuthSettings::from_options(options, &mut warnings)?;
        let fsid = options.parse_optional(opt::FSID, |text| {
            text.parse()
                .map_err(|_| "not a UUID: use that of the cluster (`ceph fsid`), or a new one (`uuidgen`)")
        })?;
        Ok(Self {
            name: who.id.clone(),
            // All zeros is Ceph's default, and means unset.
            fsid: fsid.filter(|fsid| *fsid != Fsid::default()),
            data: options
                .path(opt::MON_DATA)
                .ok_or_else(|| options.invalid(opt::MON_DATA, "must not be empty"))?,
            keyring: keyring(options)
                .unwrap_or_else(|| Path::new(&options.get(opt::MON_DATA)).join("keyring")),
            key: options.parse_optional(opt::KEY, str::parse)?,
            invalid_identity: None,
            mon_initial_members: split_list(options.text(opt::MON_INITIAL_MEMBERS)),
            mkfs_if_empty: options.get(opt::MON_MKFS_IF_EMPTY),
            wal: match options.get(opt::MON_STORE_ROCKSDB_WAL) {
                true => WalWriter::RocksDb,
                false => WalWriter::Moncluster { park_time: options.get(opt::MON_STORE_PARK_TIME) },
            },
            crush_location: options.parse_optional(opt::CRUSH_LOCATION, parse_pairs)?.unwrap_or_default(),
            release,
            ciphers: options.parse(opt::MON_CIPHERS, parse_cipher_policy)?,
            core: core_config(options)?,
            auth,
            modes: ModeSettings {
                cluster: options.parse(opt::MS_MON_CLUSTER_MODE, parse_modes)?,
                service: options.parse(opt::MS_MON_SERVICE_MODE, parse_modes)?,
            },
            limits: limits(options)?,
            http: http(options)?,
            backup: backup::BackupSettings::from_options(options)?,
            log: log(options, foreground, release)?,
            process: ProcessSettings {
                foreground,
                user: options.text(opt::SETUSER),
                group: options.text(opt::SETGROUP),
                user_match_path: options.path(opt::SETUSER_MATCH_PATH),
                pid_file: options.path(opt::PID_FILE),
                admin_socket: options.path(opt::ADMIN_SOCKET),
                threads: options.integer(opt::MON_THREADS)?,
                poll_time: match options.is_set(opt::MON_POLL_TIME)
                    || !crate::engine::polling::has_cpu_quota()
                {
                    true => options.get(opt::MON_POLL_TIME),
                    false => Duration::ZERO,
                },
            },
            options: options.clone(),
            warnings,
        })
    }
}

/// Makes the monitor follow the cluster's release. The next source, such as an image's default, could upgrade the cluster.
pub(crate) fn unset_release(options: &mut Options) {
    while options.unset_highest(opt::MON_RELEASE.name()) {}
}

/// Validates the monitor's name. It is used in paths, so it must not escape its directory.
fn check_name(name: &str) -> Result<(), InvalidOption> {
    if !name.contains(['/', '\0']) && !matches!(name, "" | "." | "..") {
        return Ok(());
    }
    Err(InvalidOption {
        option: "name".into(),
        value: name.escape_default().to_string(),
        origin: "of this monitor".into(),
        why: "the name is used in paths: choose one without '/' that is not '.' or '..'".into(),
    })
}

/// Returns the keyring path. As in Ceph, the option is a list, and the first existing file is used.
fn keyring(options: &Options) -> Option<PathBuf> {
    let text = options.text(opt::KEYRING)?;
    let paths = || text.split([',', ';']).map(str::trim).filter(|path| !path.is_empty()).map(PathBuf::from);
    paths().find(|path| path.exists()).or_else(|| paths().next())
}

fn core_config(options: &Options) -> Result<CoreConfig, InvalidOption> {
    let lease = options.get(opt::MON_LEASE);
    let of_lease = |factor| lease.mul_f64(options.get::<f64>(factor).min(1e6));
    let ping_silence_max = options.get(opt::MON_ELECTOR_PING_TIMEOUT);
    Ok(CoreConfig {
        probe_interval: options.get(opt::MON_PROBE_TIMEOUT),
        election_timeout: options.get(opt::MON_CANDIDATE_TIMEOUT),
        election_timeout_ceph_mon: options.get(opt::MON_ELECTION_TIMEOUT),
        heartbeat_interval: options.get(opt::MON_HEARTBEAT_INTERVAL),
        leader_timeout: options.get(opt::MON_LEADER_SILENCE_MAX),
        peon_timeout: options.get(opt::MON_PEON_SILENCE_MAX),
        ping_interval: ping_silence_max
            / u32::from(options.integer::<u8>(opt::MON_ELECTOR_PING_DIVISOR)?.max(1)),
        ping_timeout: ping_silence_max,
        lease,
        lease_renew_interval: of_lease(opt::MON_LEASE_RENEW_INTERVAL_FACTOR),
        lease_ack_timeout: of_lease(opt::MON_LEASE_ACK_TIMEOUT_FACTOR),
        accept_timeout: of_lease(opt::MON_ACCEPT_TIMEOUT_FACTOR),
        paxos_min: options.integer(opt::PAXOS_MIN)?,
        paxos_trim_min: options.integer(opt::PAXOS_TRIM_MIN)?,
        paxos_trim_max: options.integer(opt::PAXOS_TRIM_MAX)?,
        paxos_max_join_drift: options.integer(opt::PAXOS_MAX_JOIN_DRIFT)?,
        sync_timeout: options.get(opt::MON_SYNC_TIMEOUT),
        sync_payload_bytes_max: options.integer(opt::MON_SYNC_MAX_PAYLOAD_SIZE)?,
        sync_payload_keys_max: options.integer(opt::MON_SYNC_MAX_PAYLOAD_KEYS)?,
        timecheck_interval: options.get(opt::MON_TIMECHECK_INTERVAL),
        timecheck_skew_interval: options.get(opt::MON_TIMECHECK_SKEW_INTERVAL),
        scrub_interval: options.get(opt::MON_SCRUB_INTERVAL),
        scrub_keys_max: options.integer(opt::MON_SCRUB_MAX_KEYS)?,
        clock_drift_allowed: options.get(opt::MON_CLOCK_DRIFT_ALLOWED),
        connection_score_halflife: options.get(opt::MON_CON_TRACKER_SCORE_HALFLIFE).as_secs_f64(),
        elector_ignore_propose_margin: options.get(opt::MON_ELECTOR_IGNORE_PROPOSE_MARGIN),
        connection_score_persist_interval: options.integer(opt::MON_CON_TRACKER_PERSIST_INTERVAL)?,
        learner: options.get(opt::MON_LEARNER),
        follows_release: !options.is_set(opt::MON_RELEASE) || options.text(opt::MON_RELEASE).is_none(),
        ..CoreConfig::default()
    })
}

fn limits(options: &Options) -> Result<LimitSettings, InvalidOption> {
    let from = |base: Limits| {
        let is_set = options.is_set(opt::MON_QUEUE_MESSAGES_MAX);
        Ok(Limits {
            queue_bytes_max: options.integer(opt::MON_QUEUE_BYTES_MAX)?,
            queue_messages_max: match is_set {
                true => options.integer(opt::MON_QUEUE_MESSAGES_MAX)?,
                false => base.queue_messages_max,
            },
            handshake_timeout: options.get(opt::MON_UNAUTHENTICATED_AGE_MAX),
            unauthenticated_max: options.integer(opt::MON_UNAUTHENTICATED_MAX)?,
            sessions_max: options.integer(opt::MON_SESSIONS_MAX)?,
            ..base
        })
    };
    let session_timeout = options.get(opt::MON_SESSION_TIMEOUT);
    let message_bytes_max = options.integer(opt::MON_MESSAGE_BYTES_MAX)?;
    let client = Limits { idle_timeout: Some(session_timeout), message_bytes_max, ..Limits::client() };
    // The largest client message must still fit when a peon forwards it.
    let peer = Limits {
        message_bytes_max: Limits::peer().message_bytes_max.max(message_bytes_max),
        ..Limits::peer()
    };
    Ok(LimitSettings {
        client: from(client)?,
        peer: from(peer)?,
        session_timeout,
        client_bytes_max: options.integer(opt::MON_CLIENT_BYTES_MAX)?,
    })
}

fn http(options: &Options) -> Result<HttpSettings, InvalidOption> {
    let listen: Option<SocketAddr> = options.parse_optional(opt::MON_HTTP_LISTEN, str::parse)?;
    let (cert, key) = (options.path(opt::MON_HTTP_TLS_CERT), options.path(opt::MON_HTTP_TLS_KEY));
    let token_file = options.path(opt::MON_HTTP_TOKEN_FILE);
    let exposed = listen.is_some_and(|addr| !addr.ip().is_loopback());
    let invalid = match (&cert, &key) {
        (Some(_), None) => Some(options.invalid(opt::MON_HTTP_TLS_KEY, "needed with mon_http_tls_cert")),
        (None, Some(_)) => Some(options.invalid(opt::MON_HTTP_TLS_CERT, "needed with mon_http_tls_key")),
        _ if exposed && (cert.is_none() || token_file.is_none()) => {
            let why = "a non-loopback endpoint needs both mon_http_tls_cert and mon_http_token_file";
            Some(options.invalid(opt::MON_HTTP_LISTEN, why))
        }
        _ => None,
    };
    let tls = cert.zip(key);
    Ok(HttpSettings {
        invalid,
        listen,
        tls,
        token_file,
        generates_token: options.parse(opt::MON_HTTP_AUTH, |text| match text {
            "auto" => Ok(None),
            "token" => Ok(Some(true)),
            "uid" => Ok(Some(false)),
            _ => Err("use auto, token or uid"),
        })?,
        read_token_file: options.path(opt::MON_HTTP_READ_TOKEN_FILE),
        address_file: options.path(opt::MON_HTTP_ADDRESS_FILE),
        connections_max: options.integer(opt::MON_HTTP_CONNECTIONS_MAX)?,
        timeout: options.get(opt::MON_HTTP_TIMEOUT),
    })
}

fn log(options: &Options, foreground: bool, release: Release) -> Result<LogSettings, InvalidOption> {
    let file = if options.get(opt::LOG_TO_FILE) { options.path(opt::LOG_FILE) } else { None };
    let checked = |text: &str| EnvFilter::try_new(text).map(|_| text.to_owned());
    let filter =
        options.parse_optional(opt::MON_LOG_LEVEL, checked)?.unwrap_or_else(|| debug_filter(options));
    let cluster = ClusterLogSettings::from_options(options, release)?;
    // A container may lack the socket.
    let to_journald = options.get(opt::LOG_TO_JOURNALD) && cluster.journald_socket.exists();
    Ok(LogSettings {
        to_stderr: options.get(opt::LOG_TO_STDERR) || (foreground && file.is_none() && !to_journald),
        to_journald,
        file,
        filter,
        json: options.parse(opt::MON_LOG_FORMAT, |text| match text {
            "text" => Ok(false),
            "json" => Ok(true),
            _ => Err("use text or json"),
        })?,
        cluster,
    })
}

/// Builds the log filter from Ceph's debug levels. Of `N/M` only `N` counts: there is no in-memory log.
fn debug_filter(options: &Options) -> String {
    let level = |key| {
        options.get::<String>(key).split('/').next().and_then(|level| level.parse::<u8>().ok()).unwrap_or(0)
    };
    match level(opt::DEBUG_MON) {
        10.. => "trace".into(),
        5.. => "debug".into(),
        _ => {
            let modules = [("engine", level(opt::DEBUG_PAXOS) >= 5), ("net", level(opt::DEBUG_MS) >= 1)];
            let verbose = modules.into_iter().filter(|(_, is_verbose)| *is_verbose);
            verbose.fold("info".into(), |filter, (module, _)| {
                format!("{filter},{}::{module}=debug", env!("CARGO_CRATE_NAME"))
            })
        }
    }
}

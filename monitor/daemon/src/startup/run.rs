//! Runs a monitor: wires up the components, starts them, and waits for shutdown.
//!
//! ```text
//!  main thread:     Engine (owns the core)
//!  store-writer:    writes and syncs the WAL
//!  store-flusher:   flushes written data into RocksDB
//!  mon-job:         CPU-heavy work on whole maps
//!  mon-log:         one for each log file, stderr, syslog and journald
//!  mon-watchdog:    detects hung reads
//!  worker threads:  network, HTTP, admin socket, measurements; on few CPUs the main thread does these, too
//! ```

use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use mon_cephx::methods::RequiredMethods;
use mon_cephx::view::AuthView;
use mon_core::config::{Config as CoreConfig, Identity, Settings as ServiceSettings};
use mon_core::driver::DurabilityQueue;
use mon_core::effect::Halt;
use mon_core::event::Event;
use mon_core::monitor::{self, Monitor};
use mon_core::status::Status;
use mon_options::opt;
use mon_store::KvStore;
use mon_types::addr::AddrVec;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::{Features, MonFeatures};
use mon_types::id::Fsid;
use mon_types::release::Release;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tracing::{error, info, warn};

use crate::admin::endpoints;
use crate::admin::option_commands::OptionCommands;
use crate::admin::process::Process;
use crate::backup::Backups;
use crate::config::Settings;
use crate::doctor::Doctor;
use crate::engine::clock::Clock;
use crate::engine::cluster_log::ClusterLogQueue;
use crate::engine::damage;
use crate::engine::feed::Feed;
use crate::engine::handle::{CoreHandle, Published};
use crate::engine::jobs::Jobs;
use crate::engine::latency::Latencies;
use crate::engine::polling::Polling;
use crate::engine::queue::{self, EventSender};
use crate::engine::requests::Requests;
use crate::engine::storage::Storage;
use crate::engine::watchdog::Watchdog;
use crate::engine::{Engine, Publishers};
use crate::exit::{Exit, Failed};
use crate::http::AppState;
use crate::http::metrics::Metrics;
use crate::logging::{self, Logs};
use crate::net::{self, NetConfig};
use crate::startup::crash;
use crate::startup::detach;
use crate::startup::disk_usage::{self, StoreDirectory};
use crate::startup::host;
use crate::startup::panics;
use crate::startup::release;
use crate::startup::replaced;
use crate::startup::start::{self, PidFile, Prepared};
use crate::startup::user;

/// Maximum number of queued events of monitors and of clients.
const PEER_EVENTS_MAX: u32 = 4096;
const CLIENT_EVENTS_MAX: u32 = 4096;
/// Maximum number of worker threads by default.
const THREADS_MAX: usize = 8;
/// How long replies may still be sent after the core has halted.
const FLUSH_TIME: Duration = Duration::from_millis(100);
/// Timeout for tasks to finish at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);
/// Limits on the recent key changes and log entries that are retained for watchers.
const FEED_ENTRIES_MAX: usize = 100_000;
const FEED_BYTES_MAX: usize = 16 << 20;

/// Runs the monitor until it exits. With `force_sync` it first copies the store of another monitor.
pub fn run(settings: &Settings, force_sync: bool) -> Result<Exit, Failed> {
    if !settings.process.foreground && !detach::is_detached() {
        return detach::detach();
    }
    if detach::is_detached() {
        detach::leave_session();
    }
    host::raise_open_file_limit();
    // This may change the user, which must happen before any thread starts.
    user::become_user(&settings.process, &endpoints::folders(settings))?;
    let prepared = start::prepare(settings)?;
    let _pid_file = settings.process.pid_file.as_deref().map(PidFile::write).transpose()?;
    let logs = logging::start(&prepared.settings.log)?;
    panics::install_hook();
    crash::enable(&prepared.settings);
    let exit = run_until_exit(settings, prepared, &logs, force_sync);
    logs.flush();
    exit
}

fn run_until_exit(
    settings: &Settings,
    mut prepared: Prepared,
    logs: &Logs,
    force_sync: bool,
) -> Result<Exit, Failed> {
    if force_sync {
        prepared.store.apply(&[mon_core::force_sync()], true)?;
    }
    loop {
        let presented = prepared.settings.release;
        let halt = run_once(prepared, logs).inspect_err(|failed| error!("{failed}"))?;
        if halt == Halt::Terminated {
            info!("{halt}");
            return Ok(Exit::Success);
        }
        prepared = prepare_restart(settings, presented, &halt).inspect_err(|failed| error!("{failed}"))?;
    }
}

fn run_once(prepared: Prepared, logs: &Logs) -> Result<Halt, Failed> {
    for note in &prepared.warnings {
        warn!("{note}");
    }
    for notice in prepared.settings.options.without_effect() {
        info!("{notice}");
    }
    let settings = prepared.settings.clone();
    let runtime = start_runtime(settings.process.threads)
        .map_err(|error| Failed::new(Exit::Failure, format!("cannot start threads: {error}")))?;
    let halt = runtime.block_on(serve(&settings, prepared, logs.clone()));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    halt
}

/// Prepares a restart after the monitor has learned its cluster's release, because features, commands and options
/// all depend on the release. Every other halt is a failure.
fn prepare_restart(settings: &Settings, presented: Release, halt: &Halt) -> Result<Prepared, Failed> {
    if !matches!(halt, Halt::ReleaseMismatch(_)) {
        return Err(halt_failure(halt));
    }
    let prepared = start::prepare(settings)?;
    if prepared.settings.release == presented {
        return Err(halt_failure(halt));
    }
    info!("restarting as {}, the release of the cluster", prepared.settings.release);
    Ok(prepared)
}

/// Starts the tokio runtime. With few CPUs, waking another thread costs more than it gains. On two CPUs, a single
/// thread cuts one client's write latency by a quarter, with the same throughput for many clients.
fn start_runtime(wanted: u8) -> std::io::Result<Runtime> {
    let cpus = cpus();
    let threads = match usize::from(wanted) {
        0 if cpus <= 2 => 1,
        0 => cpus.min(THREADS_MAX),
        given => given,
    };
    let mut builder = match threads {
        1 => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    builder.worker_threads(threads).thread_name("mon-worker").enable_all().build()
}

/// Returns the number of CPUs that this process may use, respecting container limits.
fn cpus() -> usize {
    std::thread::available_parallelism().map_or(1, NonZero::get)
}

async fn serve(settings: &Settings, prepared: Prepared, logs: Logs) -> Result<Halt, Failed> {
    let identity = Identity {
        extra_probe_peers: prepared.seeds.clone(),
        ..identity(settings, prepared.fsid, &prepared.addrs)
    };
    let Identity { name, fsid, addrs, .. } = &identity;
    info!(%name, %fsid, %addrs, release = settings.release.name(), version = env!("CARGO_PKG_VERSION"), "starting");

    let directory = StoreDirectory::of(&settings.data).map_err(|error| {
        Failed::new(Exit::Failure, format!("cannot read the store in {}: {error}", settings.data.display()))
    })?;
    let clock = Clock::new();
    let core = core_config(settings, &prepared.mon_key);
    let auth = Arc::new(ArcSwap::from_pointee(not_ready_auth(&core.services)));
    let (events, inbox) = queue::channel(PEER_EVENTS_MAX, CLIENT_EVENTS_MAX);
    let requests = Requests::new(events.clone());
    let config = net_config(settings, &prepared, &identity);
    let metrics = Arc::new(Metrics::default());
    let storage = Storage::start(prepared.store.clone(), events.clone(), metrics.clone())?;
    if settings.options.get(opt::MON_COMPACT_ON_START) {
        storage.compact(Box::new(|compacted| match compacted {
            Ok(()) => info!("compacted the store (mon_compact_on_start)"),
            Err(error) => warn!("cannot compact the store: {error}"),
        }));
    }
    let monitor =
        Monitor::new(identity, core, rand::random(), storage.view()).map_err(|halt| halt_failure(&halt))?;
    let (net, peer_tasks) = net::start(config, auth.clone(), events.clone(), requests.clone(), clock)
        .await
        .map_err(|error| Failed::new(Exit::of_bind(&error), error))?;

    let (status, status_reader) = watch::channel(Arc::new(Status::default()));
    tokio::spawn(release::keep_file_current(
        settings.data.clone(),
        settings.core.release_floor,
        status_reader.clone(),
    ));
    let kv = Arc::new(Feed::new(FEED_ENTRIES_MAX, FEED_BYTES_MAX));
    let log = Arc::new(Feed::new(FEED_ENTRIES_MAX, FEED_BYTES_MAX));
    let published = Published { status: status_reader, kv: kv.clone(), log: log.clone() };
    let handle = CoreHandle::new(requests.clone(), published);
    watch_signals(&events, logs.clone())?;
    tokio::spawn(disk_usage::report(directory, events.clone()));
    tokio::spawn(damage::watch(Arc::downgrade(&prepared.store), handle.clone()));
    let backups = Backups::start(settings, &prepared.store, &prepared.mon_key, &handle);
    let state = AppState {
        backups: Some(backups.0.clone()),
        doctor: Some(Doctor::new(net.clone(), &prepared.store).into()),
        ..AppState::new(handle.clone(), metrics.clone())
    };
    let history = state.history.clone();
    tokio::spawn(history.clone().record(handle.published().status.clone(), metrics.clone()));
    let _endpoints = endpoints::open(settings, state).await;
    if detach::is_detached() {
        // The caller's stderr is about to be closed.
        logs.flush();
    }
    detach::report_ready();

    let latencies = Latencies::new(metrics);
    let (mon_key, core_inbox, network) = (prepared.mon_key.clone(), events.clone(), net.clone());
    let apply = move |settings: &Settings| {
        network.set_modes(settings.modes.clone());
        let changed = Event::Settings(Box::new(core_config(settings, &mon_key)));
        // This only fails if the engine has stopped, and then the settings no longer matter.
        let _ended = core_inbox.internal(changed);
    };
    let options = OptionCommands::new(settings.clone(), logs.clone(), Box::new(apply));
    let process = Process::new(options, logs.clone());
    let outlets = Publishers { auth, status, kv, log, history, log_file: ClusterLogQueue::new(logs) };
    let progress = handle.progress();
    let _watchdog =
        Watchdog::start(progress.clone(), settings.core.sync_time_max, events.clone(), net.clone())?;
    let engine = Engine {
        monitor,
        storage,
        jobs: Jobs::start(events, prepared.store.clone(), progress.clone())?,
        net: net.clone(),
        requests,
        clock,
        publishers: outlets,
        latencies,
        process,
        durability: DurabilityQueue::default(),
        progress,
        halt: None,
        fairness: Default::default(),
        polling: Polling::new(if cpus() > 1 { settings.process.poll_time } else { Duration::ZERO }),
    };
    let run_and_stop = async {
        let halt = engine.run(inbox).await;
        if matches!(halt_failure(&halt).exit, Exit::StoreDamaged | Exit::Invariant | Exit::Failure) {
            crash::report(&halt.to_string());
        }
        net.stop_listening().await;
        tokio::time::sleep(FLUSH_TIME).await;
        net.stop().await;
        halt
    };
    Ok(peer_tasks.run_beside(run_and_stop).await)
}

pub(crate) fn identity(settings: &Settings, fsid: Fsid, addrs: &AddrVec) -> Identity {
    let release = settings.release;
    let mut metadata = host::metadata(addrs, release, |name| std::env::var(name).ok());
    metadata.extend(settings.crush_location.iter().cloned());
    metadata.extend(host::read_creation_info(&settings.data));
    Identity {
        name: settings.name.clone(),
        crush_location: settings.crush_location.iter().cloned().collect(),
        addrs: addrs.clone(),
        fsid,
        release,
        features: Features::all(release),
        mon_features: MonFeatures::all(release),
        enables_point_release_features: replaced::of_release(release)
            .is_some_and(|replaced| replaced.has_aes256k),
        metadata,
        command_table: monitor::command_table(release),
        extra_probe_peers: Vec::new(),
    }
}

pub(crate) fn core_config(settings: &Settings, mon_key: &CryptoKey) -> CoreConfig {
    CoreConfig { services: service_settings(settings, mon_key), ..settings.core.clone() }
}

fn service_settings(settings: &Settings, mon_key: &CryptoKey) -> ServiceSettings {
    ServiceSettings {
        mon_key: EntityAuth { key: mon_key.clone(), ..EntityAuth::default() },
        ciphers: settings.ciphers.clone(),
        options: settings.options.above_database(),
        option_defaults: settings.options.below_database(),
        emergency_allowed_ciphers: settings.auth.emergency_allowed_ciphers.clone(),
        allow_none: settings.auth.service.none,
        allow_keyless_daemons: settings.auth.cluster.none,
        sessions_max: settings.limits.client.sessions_max,
        operations_bytes_max: settings.limits.client_bytes_max,
        session_timeout: settings.limits.session_timeout,
        trace_commands: logging::is_debug_enabled(&settings.log),
        ..ServiceSettings::default()
    }
}

/// Returns the auth state for handshakes until the core has loaded its store. Monitors must wait too: the keyring
/// file may hold a revoked key.
fn not_ready_auth(services: &ServiceSettings) -> AuthView {
    AuthView {
        ready: false,
        entities: Default::default(),
        rotating: Arc::default(),
        mon: Default::default(),
        mon_fallback: None,
        allowed_ciphers: services.ciphers.allowed.iter().map(|cipher| cipher.0).collect(),
        service_cipher: services.ciphers.service.0,
        allow_insecure_reclaim: services.allow_insecure_reclaim,
        ttl: services.ticket_ttl,
    }
}

fn net_config(settings: &Settings, prepared: &Prepared, identity: &Identity) -> NetConfig {
    let mut config = NetConfig::new(prepared.addrs.clone(), prepared.bind.clone(), identity.features);
    config.cluster_modes.clone_from(&settings.modes.cluster);
    config.client_modes.clone_from(&settings.modes.service);
    config.client_limits = Arc::new(settings.limits.client.clone());
    config.client_bytes_max = settings.limits.client_bytes_max;
    config.peer_limits = Arc::new(settings.limits.peer.clone());
    config.release = identity.release;
    config.legacy.clone_from(&prepared.legacy);
    let retries =
        u32::try_from(settings.options.get(opt::MS_BIND_RETRY_COUNT).saturating_sub(1)).unwrap_or(0);
    config.bind_timeout = settings.options.get(opt::MS_BIND_RETRY_DELAY).saturating_mul(retries);
    let name = || EntityName::new(EntityType::Mon, identity.name.as_str());
    config.auth_none_name = (!settings.auth.cluster.cephx).then(name);
    config.methods = RequiredMethods { cluster: settings.auth.cluster, service: settings.auth.service };
    config
}

fn watch_signals(events: &EventSender, logs: Logs) -> Result<(), Failed> {
    let failed = |error: std::io::Error| Failed::new(Exit::Failure, format!("cannot watch signals: {error}"));
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
    let mut hangup = signal(SignalKind::hangup()).map_err(failed)?;
    let events = events.clone();
    tokio::spawn(async move {
        loop {
            tokio::select! {
                Some(()) = terminate.recv() => info!("received SIGTERM, shutting down"),
                Some(()) = interrupt.recv() => info!("received SIGINT, shutting down"),
                Some(()) = hangup.recv() => {
                    logs.reopen();
                    continue;
                }
            }
            if events.internal(Event::Terminate).is_err() {
                return;
            }
        }
    });
    Ok(())
}

fn halt_failure(halt: &Halt) -> Failed {
    let exit = match halt {
        Halt::Terminated => Exit::Success,
        Halt::Removed => Exit::Removed,
        Halt::StoreDamaged(error) => Exit::of_store(error),
        Halt::FeaturesMissing(_) | Halt::ReleaseMismatch(_) => Exit::FeaturesMissing,
        Halt::AddressOfAnother { .. } => Exit::Address,
        Halt::Invariant(_) => Exit::Invariant,
    };
    Failed::new(exit, halt)
}

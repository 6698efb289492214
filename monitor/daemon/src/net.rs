//! The network: accepts connections, authenticates, keeps sessions, and moves messages between them and the core.
//!
//! ```text
//!   listener --> handshake (one task each) --+--> client task: one per client session
//!                                            +--> peer task:   one per monitor, outlives its connections,
//!                                                              reconnects by itself
//!   msgr1 listener --> login (one task each) --> client task
//!   mgr task: one per connection to the active manager
//!   host task: one per probed host
//!   connection tasks --- events (decoded) ---> the core's inbox (peers and clients have queues of their own)
//!   NetHandle <--- sends, replies --- the engine; never waits
//! ```
//! An error in one connection affects only its own task.

mod budget;
mod bulk;
mod client;
mod config;
mod diagnose;
mod dial;
mod dial_msgr1;
mod handshake;
mod hosts;
mod lease_probe;
mod listener;
mod mgr;
mod msgr1;
mod ops_in_flight;
mod osd;
mod peer;
mod peer_tasks;
mod probe;
mod registry;
mod socket;
mod throttled_log;
mod transport;
mod window;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use mon_cephx::server::AuthView;
use mon_core::event::SessionId;
use mon_core::host_probe::{DaemonWatch, HostWatch, LeaseProbe};
use mon_core::mgr_client::ConnectionId;
use mon_core::status::Status;
use mon_types::addr::AddrVec;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::id::Rank;
use mon_types::message::Envelope;
use mon_types::time::UTime;
use mon_wire::{GlobalSeq, Identity};
use rustix::process::{Resource, getrlimit};
use tokio::task::JoinHandle;

use crate::config::ModeSettings;
use crate::engine::clock::Clock;
use crate::engine::queue::EventSender;
use crate::engine::requests::Requests;
use budget::Budget;
pub(crate) use config::NetConfig;
pub(crate) use diagnose::{Answer, Contact};
use peer_tasks::PeerTasks;
pub(crate) use registry::Counts;
use registry::Registry;
use throttled_log::ThrottledLog;

/// Timeout for the handshakes that are running when the monitor stops.
const LAST_HANDSHAKES_TIMEOUT: Duration = Duration::from_millis(500);

/// File descriptors that sessions leave to the store, handshakes, monitors and HTTP; at most a quarter of all.
const RESERVED_FILES: usize = 4096;

/// State shared by all network tasks.
pub(crate) struct Shared {
    config: NetConfig,
    /// The modes of new connections. `config` has those at startup.
    modes: ArcSwap<ModeSettings>,
    auth: Arc<ArcSwap<AuthView>>,
    events: EventSender,
    requests: Requests,
    clock: Clock,
    global_seq: GlobalSeq,
    /// This monitor's messenger identity, which changes with its rank.
    identity: ArcSwap<Identity>,
    /// The features that the OSD map requires of clients.
    map_features: AtomicU64,
    /// The status that the core has published.
    status: ArcSwap<Status>,
    is_loop_blocked: AtomicBool,
    registry: Registry,
    peer_tasks: tokio::sync::mpsc::UnboundedSender<BoxFuture<'static, ()>>,
    /// The maximum of client sessions: `mon_sessions_max`, or what the open file limit allows.
    sessions_max: usize,
    /// Whether `MON_SESSIONS_FULL` is raised.
    is_full: Mutex<bool>,
    budget: Arc<Budget>,
    client_maps: Arc<bulk::Throttle>,
    daemon_maps: Arc<bulk::Throttle>,
    daemon_watch: tokio::sync::watch::Sender<Arc<DaemonWatch>>,
    host_watch: tokio::sync::watch::Sender<Arc<HostWatch>>,
    throttled_log: ThrottledLog,
    /// The addresses that cannot be bound yet, each with its line of the health check.
    unbound: Mutex<BTreeMap<SocketAddr, String>>,
}

/// The event loop's access to the network. No call blocks or fails: an undeliverable message is lost with its
/// session, and the core is notified by an event.
#[derive(Clone)]
pub struct NetHandle {
    shared: Arc<Shared>,
    /// The listeners, and other tasks that stop with them.
    tasks: Arc<Mutex<Vec<JoinHandle<()>>>>,
    mgr: Arc<Mutex<Option<mgr::Outbox>>>,
}

/// Limits the sockets that handshakes, probes or HTTP want, so that a low open file limit leaves some for the store.
pub(crate) fn reserved_share(wanted: usize) -> usize {
    let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
    wanted.min(limit.unwrap_or(usize::MAX) / 16)
}

/// Binds the configured addresses and starts to serve.
///
/// # Errors
/// When the first address cannot be bound. The message names the address.
pub(crate) async fn start(
    config: NetConfig,
    auth: Arc<ArcSwap<AuthView>>,
    events: EventSender,
    requests: Requests,
    clock: Clock,
) -> io::Result<(NetHandle, PeerTasks)> {
    let first = match config.bind.first() {
        Some(address) => Some(listener::bind_within(*address, config.bind_timeout).await?),
        None => None,
    };
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let files = getrlimit(Resource::Nofile).current;
    let sessions_max = config.client_limits.sessions_max.min(sessions_within(files));
    let sockets_max = sessions_within(files) + reserved_share(RESERVED_FILES / 4);
    let bytes_max = config.client_bytes_max;
    let budget = Arc::new(Budget::new(bytes_max, sessions_max));
    let (peer_tasks, started) = tokio::sync::mpsc::unbounded_channel();
    let shared = Arc::new(Shared {
        identity: ArcSwap::from_pointee(identity(&config, None)),
        modes: ArcSwap::from_pointee(ModeSettings {
            cluster: config.cluster_modes.clone(),
            service: config.client_modes.clone(),
        }),
        registry: Registry::new(config.client_limits.unauthenticated_max, sockets_max),
        peer_tasks,
        is_full: Mutex::default(),
        sessions_max,
        // Above half of the budget, sessions that do not read are closed, which ends these waits.
        client_maps: bulk::Throttle::new(bytes_max / 4, budget.clone(), bytes_max / 8 * 5),
        daemon_maps: bulk::Throttle::new(bytes_max / 8, budget.clone(), bytes_max / 4 * 3),
        budget,
        daemon_watch: tokio::sync::watch::Sender::default(),
        host_watch: tokio::sync::watch::Sender::default(),
        map_features: AtomicU64::new(0),
        status: ArcSwap::default(),
        is_loop_blocked: false.into(),
        throttled_log: ThrottledLog::default(),
        unbound: Mutex::default(),
        global_seq: GlobalSeq::starting_at(wall.as_secs() * 1000 + u64::from(wall.subsec_millis())),
        config,
        auth,
        events,
        requests,
        clock,
    });
    let mut tasks = Vec::from_iter(
        first.map(|first| tokio::spawn(listener::run(first, shared.clone(), listener::serve))),
    );
    tasks.push(tokio::spawn(probe::run(shared.daemon_watch.subscribe(), shared.events.clone())));
    tasks.push(tokio::spawn(hosts::run(
        shared.host_watch.subscribe(),
        shared.events.clone(),
        reserved_share(RESERVED_FILES * 5 / 8),
    )));
    for address in shared.config.bind.iter().skip(1) {
        tasks.push(listener::spawn(*address, shared.clone(), listener::serve));
    }
    for address in &shared.config.legacy {
        if shared.config.addrs.legacy().is_some() {
            tasks.push(listener::spawn(*address, shared.clone(), msgr1::serve));
            continue;
        }
        match listener::bind(*address) {
            Ok(listener) => tasks.push(tokio::spawn(listener::run(listener, shared.clone(), msgr1::serve))),
            // Another monitor on this host may have the port. Clients with valid credentials do not need it.
            Err(error) => tracing::info!(
                "cannot listen on {address}, the msgr1 port: {error}; clients with plain addresses in mon_host that may not \
                 log in will wait for minutes instead of being refused"
            ),
        }
    }
    let logging = shared.clone();
    tasks.push(tokio::spawn(async move { logging.throttled_log.run().await }));
    Ok((NetHandle { shared, tasks: Arc::new(Mutex::new(tasks)), mgr: Arc::default() }, PeerTasks(started)))
}

/// Returns how many client sessions fit into an open file limit. Each takes a descriptor, and the store cannot
/// write without new ones.
fn sessions_within(open_files_max: Option<u64>) -> usize {
    let files = open_files_max.and_then(|max| usize::try_from(max).ok()).unwrap_or(usize::MAX);
    files - RESERVED_FILES.min(files / 4)
}

fn identity(config: &NetConfig, rank: Option<Rank>) -> Identity {
    Identity {
        kind: EntityType::Mon,
        addrs: config.addrs.clone(),
        number: Some(rank.map_or(-1, |rank| i64::from(rank.0))),
        features_supported: config.features.0,
        features_required: 0,
    }
}

impl Shared {
    /// Fails if this monitor cannot serve clients. A client uses the first monitor that authenticates it, so it must
    /// be refused before that.
    fn admit_client(&self) -> Result<(), handshake::HandshakeError> {
        if self.is_disk_hung() { Err(handshake::HandshakeError::DiskHung) } else { Ok(()) }
    }

    fn is_disk_hung(&self) -> bool {
        self.status.load().is_disk_hung || self.is_loop_blocked.load(Ordering::Relaxed)
    }

    /// Returns the wall-clock time that the core trusts, for tickets.
    fn wall(&self) -> UTime {
        let now = self.clock.now();
        self.status.load().wall_offset_ms.map_or(now, |offset_ms| now.with_wall_offset(offset_ms)).wall
    }

    /// Returns this monitor's identity towards a client whose protocol requires the features `least`.
    fn identity_for_client(&self, least: Features) -> Identity {
        let features_required = least.0 | self.map_features.load(Ordering::Relaxed);
        Identity { features_required, ..Identity::clone(&self.identity.load()) }
    }
}

impl NetHandle {
    /// Sends a message to a monitor. It may be delayed by up to `linger`, to be batched with the next one.
    pub fn send(&self, to: &AddrVec, message: impl Into<Box<Envelope>>, linger: Duration) {
        peer::send(&self.shared, to, message.into(), linger);
    }

    pub fn reply(&self, session: SessionId, message: impl Into<Box<Envelope>>) {
        self.shared.registry.reply(session, message.into());
    }

    pub fn close(&self, session: SessionId) {
        self.shared.registry.close_client(session);
    }

    /// Sets this monitor's rank, and keeps sessions with exactly these monitors.
    pub fn set_peers(&self, rank: Option<Rank>, peers: &[AddrVec]) {
        self.shared.identity.store(Arc::new(identity(&self.shared.config, rank)));
        peer::set(&self.shared, peers);
    }

    /// Sets the features required of clients. This applies to new sessions only, as in Ceph.
    pub fn require_features(&self, features: Features) {
        self.shared.map_features.store(features.0, Ordering::Relaxed);
    }

    /// Sets the allowed connection modes. This applies to new connections only, as in Ceph.
    pub fn set_modes(&self, modes: ModeSettings) {
        self.shared.modes.store(modes.into());
    }

    /// Sets the core's status. With a hung disk, clients are refused.
    pub fn set_status(&self, status: Arc<Status>) {
        self.shared.status.store(status);
    }

    /// Tries to reach another monitor, and asks for its state.
    pub(crate) async fn examine(&self, peer: &AddrVec) -> Contact {
        diagnose::examine(&self.shared, peer).await
    }

    /// Asks an OSD for its operations in flight.
    pub(crate) async fn sample_osd(&self, addrs: &AddrVec) -> mon_core::stall::Sample {
        ops_in_flight::sample(&self.shared, addrs).await
    }

    /// Sets whether clients are refused because the event loop is blocked. That also shuts their sockets down, because
    /// their tasks may share the blocked thread.
    pub fn set_loop_blocked(&self, is_blocked: bool) {
        self.shared.is_loop_blocked.store(is_blocked, Ordering::Relaxed);
        if is_blocked {
            self.shared.registry.shut_down_clients();
        }
    }

    /// Replaces the session with a monitor, and drops its queued messages.
    pub fn renew_peer(&self, peer: &AddrVec) {
        peer::renew(&self.shared, peer);
    }

    /// Closes the current mgr connection, and opens one to `to`.
    pub fn set_mgr(&self, to: Option<(ConnectionId, AddrVec)>) {
        let outbox = to.map(|(connection, addrs)| mgr::connect(self.shared.clone(), connection, addrs));
        *self.mgr.lock().unwrap_or_else(PoisonError::into_inner) = outbox;
    }

    pub fn send_mgr(&self, message: impl Into<Box<Envelope>>) {
        if let Some(outbox) = &*self.mgr.lock().unwrap_or_else(PoisonError::into_inner) {
            let _closed = outbox.send(message.into());
        }
    }

    /// Holds a connection to exactly these managers and MDS daemons from now on, and reports their state as events.
    pub fn watch_daemons(&self, watch: Arc<DaemonWatch>) {
        self.shared.daemon_watch.send_replace(watch);
    }

    /// Asks OSDs for the state of read leases, and reports `Event::LeasesProbed`.
    pub fn probe_leases(&self, probes: Vec<LeaseProbe>) {
        tokio::spawn(lease_probe::run(self.shared.clone(), probes));
    }

    /// Makes a client reconnect after this time without a keepalive ack.
    pub fn set_client_timeout(&self, session: SessionId, timeout: Option<Duration>) {
        self.shared.registry.set_client_timeout(session, timeout);
    }

    /// Probes exactly these hosts from now on, and reports the results as events.
    pub fn watch_hosts(&self, watch: Arc<HostWatch>) {
        self.shared.host_watch.send_replace(watch);
    }

    /// Stops listening. The addresses are free again when this returns.
    pub async fn stop_listening(&self) {
        let tasks = std::mem::take(&mut *self.tasks.lock().unwrap_or_else(PoisonError::into_inner));
        for task in tasks {
            task.abort();
            let _aborted = task.await;
        }
    }

    /// Stops listening, closes all sessions, and lets running handshakes finish. Ceph's MonClient chooses a monitor
    /// at AUTH_DONE. If the connection then closes before SERVER_IDENT, it redials only that monitor, without a timeout.
    pub async fn stop(&self) {
        self.stop_listening().await;
        self.set_mgr(None);
        self.shared.registry.close_sessions();
        let _timed_out =
            tokio::time::timeout(LAST_HANDSHAKES_TIMEOUT, self.shared.registry.wait_for_handshakes()).await;
        self.shared.registry.close_sessions();
    }

    pub fn counts(&self) -> Counts {
        self.shared.registry.counts()
    }
}

#[cfg(test)]
mod tests;

//! Events: the inputs of [`Monitor::handle`](crate::monitor::Monitor::handle).

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

pub use mon_cephx::server::IdOrigin;
use mon_types::addr::AddrVec;
use mon_types::caps::MonCap;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::{EntityName, EntityType};
use mon_types::health::Severity;
use mon_types::id::GlobalId;
use mon_types::message::Envelope;
use mon_types::release::Release;

use crate::command::parsed::Parsed;
use crate::config::Config;
use crate::host_probe::{LeaseReplies, Silence};
use crate::ids::WriteId;
pub use crate::ids::{RequestId, SessionId};
use crate::job::Computed;
use crate::mgr_client::{ConnectionId, MgrEvent};
pub use crate::status::DiskUse;

#[derive(Debug, Clone)]
pub enum Event {
    /// The daemon is listening. This is the first event, and occurs once.
    Started,
    /// The time returned by `Monitor::next_deadline` has been reached. Early or late delivery is harmless.
    Deadline,
    /// This write and all earlier ones are in the store, and on disk if they requested a sync.
    Persisted(WriteId),
    /// The job of an `Effect::Compute` is done.
    Computed(Computed),

    /// A session with another monitor begins. Messages that were sent in an earlier one may be lost.
    PeerConnected {
        peer: AddrVec,
        /// The msgr2 features that both sides have.
        features: u64,
    },
    /// Another monitor has exited or is unreachable: its connection closed, or a new one failed. `PeerConnected`
    /// follows if it comes back.
    PeerDown {
        peer: AddrVec,
        /// Whether its host refused a new connection because no process listens there. Only this distinguishes an
        /// exited process from a network failure.
        refused: bool,
    },
    /// A message from another monitor.
    PeerMessage { peer: AddrVec, message: Box<Envelope> },
    /// A command from another monitor, parsed by [`Event::from_peer`].
    PeerCommand { peer: AddrVec, message: Box<Envelope>, parsed: Box<Parsed> },

    /// A client, OSD, MDS or mgr finished its handshake.
    ClientOpened { session: SessionId, client: Box<ClientInfo> },
    /// A message from a client session.
    ClientMessage { session: SessionId, message: Box<Envelope> },
    /// A command from a client session, parsed by [`Event::from_client`].
    ClientCommand { session: SessionId, message: Box<Envelope>, parsed: Box<Parsed> },
    /// A keepalive. Sessions that are idle for too long are closed.
    ClientAlive { session: SessionId },
    /// A client session was closed.
    ClientClosed { session: SessionId },

    /// An event on a connection to the manager.
    Mgr { connection: ConnectionId, event: MgrEvent },

    /// The state of a daemon of `Effect::WatchDaemons`. `Alive` holds until the next report, and the others are repeated
    /// at least once a second.
    DaemonProbed { gid: GlobalId, addrs: AddrVec, result: ProbeResult },
    /// A host of `Effect::WatchHosts` has answered (`None`), or is silent. Silence is reported from 1 s on, at least
    /// twice a second.
    HostProbed { ip: IpAddr, silence: Option<Silence> },
    /// The replies to each probe of an `Effect::ProbeLeases`.
    LeasesProbed(Vec<LeaseReplies>),

    /// A handshake needs a new global ID. The reply is `Effect::GlobalId`.
    GlobalIdRequested { request: RequestId },
    /// A request from the admin socket or the HTTP endpoint. The reply is `Effect::AdminReply`.
    Admin { request: RequestId, command: AdminCommand },
    /// A new measurement of the usage of the store's disk.
    Disk(DiskUse),
    /// The daemon raises or updates a health check of this monitor, or clears it with `None`.
    LocalCheck { code: &'static str, check: Option<LocalCheck> },
    /// Whether a job's read of the store is overdue. It is sent when that changes.
    ReadsHung(bool),
    /// The settings have changed.
    Settings(Box<Config>),
    /// Shutdown was requested. The monitor hands over its leadership and halts.
    Terminate,
}

impl Event {
    /// Creates the event for a client's message to a monitor of `release`. Stateless parsing runs on the caller's
    /// thread.
    #[must_use]
    pub fn from_client(session: SessionId, message: Box<Envelope>, release: Release) -> Self {
        match Parsed::parse_ahead(release, &message.message) {
            Some(parsed) => Self::ClientCommand { session, message, parsed },
            None => Self::ClientMessage { session, message },
        }
    }

    /// Creates the event for a message from another monitor, like [`Event::from_client`].
    #[must_use]
    pub fn from_peer(peer: AddrVec, message: Box<Envelope>, release: Release) -> Self {
        match Parsed::parse_ahead(release, &message.message) {
            Some(parsed) => Self::PeerCommand { peer, message, parsed },
            None => Self::PeerMessage { peer, message },
        }
    }
}

/// A health check for a condition that only the daemon sees, such as a failed backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalCheck {
    pub severity: Severity,
    /// The same text on every monitor, with Ceph's placeholders: `mon%plurals% %names% %hasorhave% a slow disk`.
    pub summary: &'static str,
    /// The text after `mon.NAME: `. Every change of it is a commit, so it must not contain a time or a counter.
    pub detail: String,
}

/// The result of a connection to the address of a manager or MDS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeResult {
    /// A Ceph daemon responds, and nothing indicates that it is a different one.
    Alive,
    /// The connection is refused, or another process responds.
    Gone,
    /// The connection has ended, timed out, or failed in another way.
    Unknown,
}

/// The properties of a client after its handshake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientInfo {
    pub entity: EntityName,
    /// The type that the peer claims for its connection: `client` for librados with any key. It grants nothing.
    pub con_type: EntityType,
    pub global_id: GlobalId,
    /// Whether the global ID is new, or was reclaimed and how.
    pub id_origin: IdOrigin,
    pub caps: MonCap,
    /// The addresses that the client claims to have.
    pub addrs: AddrVec,
    /// The actual source address of the connection. Network clauses of caps are checked against it.
    pub socket: Option<SocketAddr>,
    /// The msgr2 features that both sides have.
    pub features: u64,
    /// The entity's pending key (`auth get-or-create-pending`), if the client logged in with it.
    pub used_pending_key: Option<CryptoKey>,
    /// The server's challenge in the handshake, which the client also uses to renew its ticket; 0 without cephx.
    pub challenge: u64,
}

/// A command from inside the process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminCommand {
    /// A command as the Ceph CLI sends it (JSON with a `prefix`). It runs with full caps.
    Monitor {
        command: String,
        /// The content of `-i FILE`.
        input: bytes::Bytes,
        /// `None` for the process itself.
        caller: Option<Caller>,
    },
    /// Records in the audit log that an HTTP client starts to watch the config keys with this prefix.
    AuditWatch { key_prefix: String, caller: Option<Caller> },
    /// A command of the admin socket (`mon_status`, `quorum enter`, `sync_force`, `sessions`, `ops` ...).
    Socket { prefix: String, arguments: BTreeMap<String, serde_json::Value> },
}

/// A client of the HTTP endpoint, as the audit log names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The entity's name without `client.`.
    pub name: String,
    pub ip: IpAddr,
}

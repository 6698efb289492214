//! What can happen to a monitor: the inputs of [`Monitor::handle`](crate::monitor::Monitor::handle).

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

pub use mon_cephx::server::IdOrigin;
use mon_types::addr::AddrVec;
use mon_types::caps::MonCap;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::id::GlobalId;
use mon_types::message::{DaemonProbe, Envelope};
use mon_types::release::Release;

use crate::command::parsed::Parsed;
use crate::config::Config;
use crate::ids::WriteId;
pub use crate::ids::{RequestId, SessionId};
use crate::job::Computed;
use crate::mgr_client::{ConnectionId, MgrEvent};
pub use crate::status::DiskUse;

#[derive(Debug, Clone)]
pub enum Event {
    /// The daemon is listening. This is the first event, and comes once.
    Started,
    /// The time that `Monitor::next_deadline` gave has come. Being early or late does no harm.
    Deadline,
    /// This write and all before it are in the store, and on the disk if they asked for a sync.
    Persisted(WriteId),
    /// The job of an `Effect::Compute` is done.
    Computed(Computed),

    /// A session with another monitor begins. Messages that were sent in an earlier one may be lost.
    PeerConnected {
        peer: AddrVec,
        /// The msgr2 features that both sides have.
        features: u64,
    },
    /// Another monitor has ended or cannot be reached: its connection closed, or a new one failed. `PeerConnected`
    /// follows if it comes back.
    PeerDown {
        peer: AddrVec,
        /// Its host refused a new connection, as no process listens there. Only this tells a process that has ended
        /// from a network that fails.
        refused: bool,
    },
    /// A message from another monitor.
    PeerMessage { peer: AddrVec, message: Box<Envelope> },
    /// The same for a command that [`Event::from_peer`] has parsed.
    PeerCommand { peer: AddrVec, message: Box<Envelope>, parsed: Box<Parsed> },

    /// A client, OSD, MDS or mgr finished its handshake.
    ClientOpened { session: SessionId, client: Box<ClientInfo> },
    /// A message from a client session.
    ClientMessage { session: SessionId, message: Box<Envelope> },
    /// The same for a command that [`Event::from_client`] has parsed.
    ClientCommand { session: SessionId, message: Box<Envelope>, parsed: Box<Parsed> },
    /// A keepalive. Sessions that are silent for too long are closed.
    ClientAlive { session: SessionId },
    /// A client session ended.
    ClientClosed { session: SessionId },

    /// Something happened on a connection to the manager.
    Mgr { connection: ConnectionId, event: MgrEvent },

    /// The result of an `Effect::ProbeDaemon`.
    DaemonProbed { probe: DaemonProbe, result: ProbeResult },

    /// A handshake needs a new global id. `Effect::GlobalId` is the answer.
    GlobalIdWanted { request: RequestId },
    /// A request from the admin socket or the HTTP endpoint. `Effect::AdminReply` is the answer.
    Admin { request: RequestId, command: AdminCommand },
    /// The disk under the store was measured.
    Disk(DiskUse),
    /// The settings have changed.
    Settings(Box<Config>),
    /// The process was asked to end. The monitor hands over its leadership and halts.
    Terminate,
}

impl Event {
    /// The event for a client's message to a monitor of this release. The caller's thread does what needs no state.
    #[must_use]
    pub fn from_client(session: SessionId, message: Box<Envelope>, release: Release) -> Self {
        match Parsed::ahead(release, &message.message) {
            Some(parsed) => Self::ClientCommand { session, message, parsed },
            None => Self::ClientMessage { session, message },
        }
    }

    /// The same for a message of another monitor.
    #[must_use]
    pub fn from_peer(peer: AddrVec, message: Box<Envelope>, release: Release) -> Self {
        match Parsed::ahead(release, &message.message) {
            Some(parsed) => Self::PeerCommand { peer, message, parsed },
            None => Self::PeerMessage { peer, message },
        }
    }
}

/// What a connection to the address of a manager or MDS shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeResult {
    /// A Ceph daemon answers, and nothing says that it is another one.
    Alive,
    /// The connection is refused, or another process answers.
    Gone,
    /// A timeout, or any other error.
    Unknown,
}

/// What is known about a client after its handshake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientInfo {
    pub entity: EntityName,
    pub global_id: GlobalId,
    /// Whether the global id is new, or was reclaimed and how.
    pub id_origin: IdOrigin,
    pub caps: MonCap,
    /// The addresses that the client claims to have.
    pub addrs: AddrVec,
    /// Where the connection really comes from. Network clauses of caps are checked against this.
    pub socket: Option<SocketAddr>,
    /// The msgr2 features that both sides have.
    pub features: u64,
    /// The key, if the client logged in with the one that is to replace its present one (`auth get-or-create-pending`).
    pub used_pending_key: Option<CryptoKey>,
    /// The release that its features belong to, for `ceph features`; 0 if unknown.
    pub release: u8,
}

/// A command from inside the process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminCommand {
    /// A command as the Ceph CLI sends it (JSON with a `prefix`). It runs with full rights.
    Monitor {
        command: String,
        /// The content of `-i FILE`.
        input: bytes::Bytes,
        /// None for the process itself.
        caller: Option<Caller>,
    },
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

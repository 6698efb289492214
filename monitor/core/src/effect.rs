//! Effects: the outputs of [`Monitor::handle`](crate::monitor::Monitor::handle).
//!
//! The daemon executes them in order, and writes reach the store in the order of their IDs, synced or not. A
//! message with `after: Some(id)` must not leave the process before write `id` was reported persisted;
//! [`crate::driver`] holds it back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::id::{GlobalId, Rank};
use mon_types::kv::Transaction;
use mon_types::kv_delta::StoredKvDelta;
use mon_types::log::StoredLog;
use mon_types::message::Envelope;

use crate::budget::Budget;
pub use crate::command::reply::CommandReply;
pub use crate::halt::Halt;
use crate::host_probe::{DaemonWatch, HostWatch, LeaseProbe};
pub use crate::ids::WriteId;
use crate::ids::{RequestId, SessionId};
use crate::job::Job;
use crate::mgr_client::MgrEffect;
use crate::status::Status;

// Messages are boxed: they are large, and an effect is moved several times.
#[derive(Debug, Clone)]
pub enum Effect {
    /// Apply a transaction to the store, then report `Event::Persisted`.
    Persist {
        id: WriteId,
        transaction: Transaction,
        /// Whether to report the write only once it is on disk. Otherwise it is reported as soon as it is readable;
        /// a crash may then undo it, together with all later writes.
        sync: bool,
    },
    /// Save a copy of the store next to it, because the next write discards its content. If that fails, the process
    /// must exit instead.
    KeepCopy,
    /// Run a job outside of the event loop, then report `Event::Computed`.
    Compute(Job),
    /// Send to another monitor, and connect if necessary. The session resends messages that were lost with a
    /// connection.
    Send {
        to: AddrVec,
        message: Box<Envelope>,
        /// This write must be persisted first.
        after: Option<WriteId>,
        /// Time that the message may wait for the next one to the same monitor, to share a packet with it.
        linger: Duration,
    },
    /// Send to a client, if its session still exists.
    Reply {
        session: SessionId,
        message: Box<Envelope>,
        /// This write must be persisted first.
        after: Option<WriteId>,
    },
    /// Close the session of a client.
    CloseSession { session: SessionId },
    /// Make a client reconnect after this time without a keepalive ack. `None` leaves it its own timeout.
    ClientTimeout { session: SessionId, timeout: Option<Duration> },
    /// The monmap has changed. Keep sessions with exactly these monitors, and close all others.
    Peers {
        /// This monitor's rank; `None` if it is not in the monmap.
        rank: Option<Rank>,
        peers: Vec<AddrVec>,
    },
    /// Replace the session with a peer and drop its queued messages, because the peer knows this monitor by an
    /// earlier rank, or cannot decode one of them.
    RenewPeer { peer: AddrVec },
    /// Use the connection to the active manager.
    Mgr(Box<MgrEffect>),
    /// From now on, hold a connection to exactly these daemons, and report `Event::DaemonProbed`.
    WatchDaemons(Arc<DaemonWatch>),
    /// From now on, probe exactly these hosts, and report `Event::HostProbed`.
    WatchHosts(Arc<HostWatch>),
    /// Ask these OSDs, then report one `Event::LeasesProbed`.
    ProbeLeases(Vec<LeaseProbe>),
    /// The reply to `Event::GlobalIdRequested`.
    GlobalId {
        request: RequestId,
        /// `None` without a quorum: the client must retry later.
        id: Option<GlobalId>,
    },
    /// The reply to `Event::Admin`.
    AdminReply { request: RequestId, reply: CommandReply },
    /// Run a command about the process itself, such as `log reopen`. The requester's caps were checked.
    ProcessCommand {
        reply_target: ReplyTarget,
        /// One of [`crate::command::socket`].
        command: &'static str,
        arguments: BTreeMap<String, serde_json::Value>,
    },
    /// Keys, caps or settings that handshakes depend on have changed.
    PublishAuth(Arc<mon_cephx::server::AuthView>),
    /// From now on, reject the handshake of clients and daemons without these features, which the OSD map needs.
    RequireFeatures(Features),
    /// The state that the HTTP endpoint shows has changed.
    PublishStatus(Arc<Status>),
    /// This monitor's options in the config database, at startup and after each change.
    PublishOptions(mon_options::Stored),
    /// The entries of a newly committed version of the cluster log.
    ClusterLog(StoredLog),
    /// New committed changes of config keys, for watchers over HTTP.
    KvChanged(Vec<KvVersion>),
    /// A line for the monitor's log.
    Log(Level, String),
    /// Stop the process. No effect follows.
    Halt(Halt),
}

/// The receiver of the reply to an [`Effect::ProcessCommand`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplyTarget {
    /// The admin socket or the HTTP endpoint.
    Request(RequestId),
    /// A client that used `ceph tell`.
    Client {
        session: SessionId,
        /// The client's transaction ID for the command.
        tid: u64,
    },
}

/// The changes in one version of the key/value service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KvVersion {
    pub version: mon_types::id::Version,
    pub delta: StoredKvDelta,
}

impl KvVersion {
    /// Returns the changes of keys that begin with `prefix`.
    pub fn changes(&self, prefix: &str) -> impl Iterator<Item = KvChange> {
        self.delta.iter_prefix(prefix).map(|(key, value)| KvChange {
            version: self.version,
            key: key.into(),
            value: value.map(Bytes::copy_from_slice),
        })
    }
}

/// A committed change of a config key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KvChange {
    /// The version of the key/value service that made the change.
    pub version: mon_types::id::Version,
    pub key: String,
    /// `None` if the key was removed.
    pub value: Option<Bytes>,
}

/// Level of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Debug,
    Info,
    /// May need attention.
    Warn,
    /// Needs attention.
    Error,
}

/// Collects effects, and assigns write IDs.
#[derive(Debug, Clone, Default)]
pub struct Effects {
    list: Vec<Effect>,
    last_write: WriteId,
    last_sync: WriteId,
    /// The work since the effects were last drained, which ends a turn.
    pub(crate) budget: Budget,
}

impl Effects {
    pub fn push(&mut self, effect: Effect) {
        self.list.push(effect);
    }

    pub fn persist(&mut self, transaction: Transaction, sync: bool) -> WriteId {
        self.last_write.0 += 1;
        let id = self.last_write;
        if sync {
            self.last_sync = id;
        }
        self.list.push(Effect::Persist { id, transaction, sync });
        id
    }

    /// Returns the newest write.
    #[must_use]
    pub fn last_write(&self) -> WriteId {
        self.last_write
    }

    /// Returns the newest write that requested a sync.
    #[must_use]
    pub fn last_sync(&self) -> WriteId {
        self.last_sync
    }

    pub fn send(&mut self, to: &AddrVec, message: impl Into<Box<Envelope>>, after: Option<WriteId>) {
        self.list.push(Effect::Send {
            to: to.clone(),
            message: message.into(),
            after,
            linger: Duration::ZERO,
        });
    }

    /// Sends a message that is not urgent, delaying it by at most `linger`.
    pub fn send_within(&mut self, to: &AddrVec, message: impl Into<Box<Envelope>>, linger: Duration) {
        self.list.push(Effect::Send { to: to.clone(), message: message.into(), after: None, linger });
    }

    pub fn reply(&mut self, session: SessionId, message: impl Into<Box<Envelope>>, after: Option<WriteId>) {
        self.list.push(Effect::Reply { session, message: message.into(), after });
    }

    pub fn log(&mut self, level: Level, text: impl Into<String>) {
        self.list.push(Effect::Log(level, text.into()));
    }

    /// Returns the effects of this turn so far.
    pub(crate) fn pending(&self) -> &[Effect] {
        &self.list
    }

    pub fn drain(&mut self) -> std::vec::Drain<'_, Effect> {
        self.budget = Budget::default();
        self.list.drain(..)
    }
}

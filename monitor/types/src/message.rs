//! Messages: what a monitor says and hears, apart from how it travels.
//!
//! [`RawMessage`] is a message as the messenger carries it, its segments opaque. [`Envelope`] is one
//! understood: a transaction id and a [`Message`]. [`Envelope::decode`] and [`Envelope::to_raw`] go between.
//! Types that a monitor passes on or does not know stay [`Message::Unknown`] and keep their bytes.
//!
//! Numbers and versions are those of Ceph 16 to 20, which agree on them. What comes from an older peer (Linux, librados
//! from 14 on) is read as its version says ([`Payload::decode_version`]); bytes after the fields that we know (of a newer
//! peer) are skipped.

pub mod auth;
pub mod command;
pub mod config;
pub mod election;
pub mod embedded;
pub mod entity_inst;
pub mod forward;
pub mod fsmap;
pub mod global_id;
pub mod health_checks;
pub mod join;
pub mod kv_data;
pub mod log;
pub mod mds;
pub mod mgr_beacon;
pub mod mgr_client;
pub mod mgr_report;
pub mod mgrmap;
pub mod mon_ping;
pub mod monmap;
mod numbers;
mod op;
pub mod opaque;
pub mod osd;
pub mod osdmap;
pub mod own;
pub mod paxos;
pub mod paxos_service;
pub mod ping;
pub mod pool;
pub mod probe;
pub mod scrub;
pub mod statfs;
pub mod subscribe;
pub mod sync;
pub mod timecheck;
pub mod used_pending_keys;
pub mod version;

use bytes::Bytes;

pub use auth::{MAuth, MAuthReply};
pub use command::{MCommand, MCommandReply, MMonCommand, MMonCommandAck};
pub use config::{MConfig, MGetConfig};
pub use election::{ElectionOp, MMonElection};
pub use embedded::EmbeddedMessage;
pub use entity_inst::EntityInst;
pub use forward::{MForward, MRoute};
pub use fsmap::{MFSMap, MFSMapUser, MMDSMap};
pub use global_id::MMonGlobalID;
pub use health_checks::MMonHealthChecks;
pub use join::MMonJoin;
pub use kv_data::MKVData;
pub use log::{MLog, MLogAck};
pub use mds::{MMDSBeacon, MMDSLoadTargets};
pub use mgr_beacon::MMgrBeacon;
pub use mgr_client::{MMgrCommand, MMgrCommandReply, MMgrConfigure, MMgrOpen, MMgrReport, MMgrUpdate};
pub use mgr_report::{MMgrDigest, MMonMgrReport};
pub use mgrmap::{MMgrMap, MServiceMap};
pub use mon_ping::{MMonPing, MonPingOp};
pub use monmap::{MMonGetMap, MMonMap};
pub use osd::{
    MMonGetPurgedSnaps, MMonGetPurgedSnapsReply, MOSDAlive, MOSDBeacon, MOSDBoot, MOSDFailure, MOSDFull,
    MOSDMarkMeDead, MOSDMarkMeDown, MOSDPGCreate2, MOSDPGCreated, MOSDPGReadyToMerge, MOSDPGTemp,
};
pub use osdmap::{MMonGetOSDMap, MOSDMap};
pub use own::{
    Bundle, Bundled, DaemonProbe, DaemonProbeOp, DiskStatus, Follow, Heartbeat, HeartbeatAck, ReadIndex,
    ReadIndexOp, SessionFeatures, StepDown,
};
pub use paxos::{MMonPaxos, PaxosOp};
pub use paxos_service::PaxosServiceMessage;
pub use ping::MPing;
pub use pool::{MGetPoolStats, MGetPoolStatsReply, MPoolOp, MPoolOpReply, MRemoveSnaps};
pub use probe::{MMonProbe, ProbeOp};
pub use scrub::{MMonScrub, ScrubOp, ScrubResult};
pub use statfs::{MStatfs, MStatfsReply};
pub use subscribe::{MMonSubscribe, MMonSubscribeAck, SubscribeItem};
pub use sync::{MMonSync, SyncOp};
pub use timecheck::{MTimeCheck2, TimeCheckOp};
pub use used_pending_keys::MMonUsedPendingKeys;
pub use version::{MMonGetVersion, MMonGetVersionReply};

use crate::encode::{Decode, DecodeError, Encode, Reader};

/// A message as msgr2 frames carry it. Sequence numbers and acknowledgements belong to the session.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RawMessage {
    /// The sender's id for matching replies; 0 when nobody waits for one.
    pub tid: u64,
    /// The message type number (`CEPH_MSG_*`, `MSG_MON_*`).
    pub kind: u16,
    /// Priority; 127 is the default, 196 what monitors use.
    pub priority: u16,
    /// Version of the payload's encoding.
    pub version: u16,
    /// Oldest version whose reader understands it.
    pub compat: u16,
    /// First payload segment.
    pub front: Bytes,
    /// Second, rarely used.
    pub middle: Bytes,
    /// Third: bulk data such as a command's input or output.
    pub data: Bytes,
}

impl RawMessage {
    /// Payload bytes of all three segments.
    #[must_use]
    pub fn payload_len(&self) -> usize {
        self.front.len() + self.middle.len() + self.data.len()
    }
}

/// A message with the number by which its answer is matched.
#[derive(Debug, Clone, PartialEq)]
pub struct Envelope {
    /// The sender's id for matching replies; 0 when nobody waits for one.
    pub tid: u64,
    /// What it says.
    pub message: Message,
}

/// How a message type travels. The front segment is the type's encoding.
pub trait Payload: Encode + Decode {
    /// The type number.
    const KIND: u16;
    /// Version of the encoding.
    const VERSION: u16 = 1;
    /// Oldest version whose reader understands it.
    const COMPAT: u16 = 1;

    /// Reads the front segment as a sender wrote it whose message is of this version: what later versions brought is not
    /// there. Linux gives most of its messages version 0.
    ///
    /// # Errors
    /// When the segment is not what its version says.
    fn decode_version(_version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode(input)
    }

    /// The priority, where it is not the same for every message of the type.
    fn priority(&self) -> Option<u16> {
        None
    }

    /// What goes into the data segment.
    fn data(&self) -> Bytes {
        Bytes::new()
    }

    /// Takes what came in the data segment.
    fn attach(&mut self, _data: &Bytes) {}
}

/// What monitors give everything that they send (`CEPH_MSG_PRIO_HIGH`).
const PRIORITY_MON: u16 = 196;
/// What everybody else uses (`CEPH_MSG_PRIO_DEFAULT`).
const PRIORITY_DEFAULT: u16 = 127;

macro_rules! messages {
    ($($(#[$doc:meta])* $variant:ident($body:ty), $priority:expr;)*) => {
        /// Everything that a monitor understands.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Message {
            $($(#[$doc])* $variant($body),)*
            /// A type that is not in this list.
            Unknown(RawMessage),
        }

        impl Message {
            /// All known types: the variant, Ceph's name and the type number.
            pub const TYPES: &[(&str, &str, u16)] = &[$((stringify!($variant), stringify!($body), <$body>::KIND),)*];

            /// The type number.
            #[must_use]
            pub fn kind(&self) -> u16 {
                match self {
                    $(Self::$variant(_) => <$body>::KIND,)*
                    Self::Unknown(raw) => raw.kind,
                }
            }

            /// The variant's name, for logs and metrics.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => stringify!($variant),)*
                    Self::Unknown(_) => "Unknown",
                }
            }

            fn from_raw(raw: &RawMessage) -> Result<Self, DecodeError> {
                match raw.kind {
                    $(<$body>::KIND => decode_body(stringify!($variant), raw).map(Self::$variant),)*
                    _ => Ok(Self::Unknown(raw.clone())),
                }
            }

            /// As [`Envelope::to_raw`], without an id.
            #[must_use]
            pub fn to_raw(&self) -> RawMessage {
                match self {
                    $(Self::$variant(body) => encode_body(body, $priority),)*
                    Self::Unknown(raw) => raw.clone(),
                }
            }
        }

        $(
            impl From<$body> for Message {
                fn from(body: $body) -> Self {
                    Self::$variant(body)
                }
            }

            impl From<$body> for Envelope {
                fn from(body: $body) -> Self {
                    Message::from(body).into()
                }
            }

            impl From<$body> for Box<Envelope> {
                fn from(body: $body) -> Self {
                    Self::new(body.into())
                }
            }
        )*
    };
}

messages! {
    /// Is anybody there, from whoever, even unauthenticated.
    Ping(MPing), PRIORITY_DEFAULT;
    /// The monmap.
    MonMap(MMonMap), PRIORITY_MON;
    /// Asks for the monmap.
    MonGetMap(MMonGetMap), PRIORITY_DEFAULT;
    /// Asks for OSD maps.
    MonGetOsdMap(MMonGetOSDMap), PRIORITY_DEFAULT;
    /// Asks for usage.
    Statfs(MStatfs), PRIORITY_DEFAULT;
    /// Usage.
    StatfsReply(MStatfsReply), PRIORITY_MON;
    /// Subscribes.
    Subscribe(MMonSubscribe), PRIORITY_DEFAULT;
    /// A subscription's term.
    SubscribeAck(MMonSubscribeAck), PRIORITY_MON;
    /// Asks the authentication service.
    Auth(MAuth), PRIORITY_DEFAULT;
    /// Its answer.
    AuthReply(MAuthReply), PRIORITY_MON;
    /// Asks for a map's versions.
    MonGetVersion(MMonGetVersion), PRIORITY_DEFAULT;
    /// A map's versions.
    MonGetVersionReply(MMonGetVersionReply), PRIORITY_MON;
    /// A file system's map.
    MdsMap(MMDSMap), PRIORITY_MON;
    /// OSD maps.
    OsdMap(MOSDMap), PRIORITY_MON;
    /// An OSD has started.
    OsdBoot(MOSDBoot), PRIORITY_DEFAULT;
    /// An OSD does not answer another one.
    OsdFailure(MOSDFailure), PRIORITY_DEFAULT;
    /// An OSD has to be known to have been up.
    OsdAlive(MOSDAlive), PRIORITY_DEFAULT;
    /// An OSD stops.
    OsdMarkMeDown(MOSDMarkMeDown), PRIORITY_DEFAULT;
    /// An OSD knows that it is dead.
    OsdMarkMeDead(MOSDMarkMeDead), PRIORITY_DEFAULT;
    /// How full an OSD is.
    OsdFull(MOSDFull), PRIORITY_DEFAULT;
    /// An OSD's sign of life.
    OsdBeacon(MOSDBeacon), PRIORITY_DEFAULT;
    /// Others are to serve groups for the time being.
    OsdPgTemp(MOSDPGTemp), PRIORITY_DEFAULT;
    /// A placement group is made.
    OsdPgCreated(MOSDPGCreated), PRIORITY_DEFAULT;
    /// Placement groups are to be made.
    OsdPgCreate2(MOSDPGCreate2), PRIORITY_MON;
    /// A placement group can be merged.
    OsdPgReadyToMerge(MOSDPGReadyToMerge), PRIORITY_DEFAULT;
    /// Asks for purged snapshots.
    GetPurgedSnaps(MMonGetPurgedSnaps), PRIORITY_DEFAULT;
    /// Purged snapshots.
    GetPurgedSnapsReply(MMonGetPurgedSnapsReply), PRIORITY_MON;
    /// All file systems' map.
    FsMap(MFSMap), PRIORITY_MON;
    /// All file systems' map, for clients.
    FsMapUser(MFSMapUser), PRIORITY_MON;
    /// A metadata server's sign of life.
    MdsBeacon(MMDSBeacon), PRIORITY_MON;
    /// The ranks that a metadata server hands directories over to.
    MdsLoadTargets(MMDSLoadTargets), PRIORITY_DEFAULT;
    /// A client's request, from a peon to the leader.
    Forward(MForward), PRIORITY_MON;
    /// An answer to a client, from the leader to a peon.
    Route(MRoute), PRIORITY_MON;
    /// The result of a pool operation.
    PoolOpReply(MPoolOpReply), PRIORITY_MON;
    /// A pool operation.
    PoolOp(MPoolOp), PRIORITY_DEFAULT;
    /// CephFS snapshots that an MDS has deleted, and the acknowledgement.
    RemoveSnaps(MRemoveSnaps), PRIORITY_DEFAULT;
    /// A command to the quorum.
    MonCommand(MMonCommand), PRIORITY_DEFAULT;
    /// Its result.
    MonCommandAck(MMonCommandAck), PRIORITY_MON;
    /// Cluster log entries.
    Log(MLog), PRIORITY_MON;
    /// They are committed.
    LogAck(MLogAck), PRIORITY_MON;
    /// Keys below a prefix.
    KvData(MKVData), PRIORITY_MON;
    /// Asks for pool statistics.
    GetPoolStats(MGetPoolStats), PRIORITY_DEFAULT;
    /// Pool statistics.
    GetPoolStatsReply(MGetPoolStatsReply), PRIORITY_MON;
    /// A peon needs more global ids.
    MonGlobalId(MMonGlobalID), PRIORITY_MON;
    /// A peon saw pending keys in use.
    UsedPendingKeys(MMonUsedPendingKeys), PRIORITY_MON;
    /// Options that apply to the receiver.
    Config(MConfig), PRIORITY_MON;
    /// Asks for them.
    GetConfig(MGetConfig), PRIORITY_DEFAULT;
    /// Compares stores.
    Scrub(MMonScrub), PRIORITY_MON;
    /// Chooses a leader.
    Election(MMonElection), PRIORITY_MON;
    /// Agrees on a value.
    Paxos(MMonPaxos), PRIORITY_MON;
    /// Finds out who is there.
    Probe(MMonProbe), PRIORITY_MON;
    /// Asks to be put into the monmap.
    Join(MMonJoin), PRIORITY_MON;
    /// Copies the store.
    Sync(MMonSync), PRIORITY_MON;
    /// A command to this daemon.
    Command(MCommand), PRIORITY_DEFAULT;
    /// Its result.
    CommandReply(MCommandReply), PRIORITY_MON;
    /// Measures a connection between monitors.
    MonPing(MMonPing), PRIORITY_MON;
    /// A peon's own health.
    HealthChecks(MMonHealthChecks), PRIORITY_MON;
    /// Compares clocks.
    TimeCheck(MTimeCheck2), PRIORITY_MON;
    /// A manager's sign of life.
    MgrBeacon(MMgrBeacon), PRIORITY_DEFAULT;
    /// The mgr's map.
    MgrMap(MMgrMap), PRIORITY_MON;
    /// What the monitors tell the active manager of themselves.
    MgrDigest(MMgrDigest), PRIORITY_MON;
    /// What the active manager tells of the cluster.
    MonMgrReport(MMonMgrReport), PRIORITY_DEFAULT;
    /// Services that registered with the mgr.
    ServiceMap(MServiceMap), PRIORITY_MON;
    /// A daemon starts to report to the manager.
    MgrOpen(MMgrOpen), PRIORITY_DEFAULT;
    /// A daemon's new metadata.
    MgrUpdate(MMgrUpdate), PRIORITY_DEFAULT;
    /// What the manager wants to have reported.
    MgrConfigure(MMgrConfigure), PRIORITY_DEFAULT;
    /// A daemon's perf counters, options and slow ops.
    MgrReport(MMgrReport), PRIORITY_DEFAULT;
    /// A command to the manager.
    MgrCommand(MMgrCommand), PRIORITY_DEFAULT;
    /// Its result.
    MgrCommandReply(MMgrCommandReply), PRIORITY_DEFAULT;
    /// Our own: reads without leases.
    ReadIndex(ReadIndex), PRIORITY_MON;
    /// Our own: the leader gives up its place.
    StepDown(StepDown), PRIORITY_MON;
    /// Our own: the features of a peon's sessions.
    SessionFeatures(SessionFeatures), PRIORITY_MON;
    /// Our own: whether a manager or MDS still runs.
    DaemonProbe(DaemonProbe), PRIORITY_MON;
    /// Our own: the sender's disk is slow or full.
    DiskStatus(DiskStatus), PRIORITY_MON;
    /// Our own: a learner follows.
    Follow(Follow), PRIORITY_MON;
    /// Our own: the leader's sign of life.
    Heartbeat(Heartbeat), PRIORITY_MON;
    /// Our own: the answer to it.
    HeartbeatAck(HeartbeatAck), PRIORITY_MON;
    /// Our own: answers to forwarded commands.
    Bundle(Bundle), PRIORITY_MON;
}

impl Envelope {
    /// Understands a message. Types that are not known give [`Message::Unknown`].
    ///
    /// # Errors
    /// When the payload is not what its type says, or needs a newer reader.
    pub fn decode(raw: &RawMessage) -> Result<Self, DecodeError> {
        Ok(Self { tid: raw.tid, message: Message::from_raw(raw)? })
    }

    /// The message as the messenger carries it.
    #[must_use]
    pub fn to_raw(&self) -> RawMessage {
        RawMessage { tid: self.tid, ..self.message.to_raw() }
    }
}

impl From<Message> for Envelope {
    /// A message that nobody waits for.
    fn from(message: Message) -> Self {
        Self { tid: 0, message }
    }
}

impl Message {
    /// Puts the message into an envelope with this id.
    #[must_use]
    pub fn with_tid(self, tid: u64) -> Envelope {
        Envelope { tid, message: self }
    }
}

fn decode_body<B: Payload>(what: &'static str, raw: &RawMessage) -> Result<B, DecodeError> {
    if raw.compat > B::VERSION {
        // Ceph's versions are small; where they are not, saturated ones tell as much.
        let (compat, known) = (u8::try_from(raw.compat).unwrap_or(u8::MAX), B::VERSION as u8);
        return Err(DecodeError::Incompatible { what, compat, known });
    }
    let mut body = B::decode_version(raw.version, &mut Reader::new(&raw.front))?;
    body.attach(&raw.data);
    Ok(body)
}

fn encode_body<B: Payload>(body: &B, priority: u16) -> RawMessage {
    // Room for a command, also one that is forwarded.
    let mut front = Vec::with_capacity(448);
    body.encode(&mut front);
    RawMessage {
        tid: 0,
        kind: B::KIND,
        priority: body.priority().unwrap_or(priority),
        version: B::VERSION,
        compat: B::COMPAT,
        front: front.into(),
        middle: Bytes::new(),
        data: body.data(),
    }
}

//! The messages that a monitor sends and receives, independent of the transport.
//!
//! [`RawMessage`] is a message as the messenger carries it, with opaque segments. [`Envelope`] is a decoded one: a
//! transaction ID and a [`Message`]. [`Envelope::decode`] and [`Envelope::to_raw`] convert between them. Types that
//! a monitor only forwards or does not know stay [`Message::Unknown`] and keep their bytes.
//!
//! Type numbers and versions are those of Ceph 16 to 20, which agree on them. A message from an older peer (Linux,
//! librados 14 and later) is decoded according to its version ([`Payload::decode_version`]). Unknown trailing
//! fields from a newer peer are skipped.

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
pub mod nvmeof;
pub(crate) mod op;
pub mod opaque;
pub mod osd;
pub mod osd_op;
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
pub use nvmeof::{MNVMeofGwBeacon, MNVMeofGwMap};
pub use osd::{
    MMonGetPurgedSnaps, MMonGetPurgedSnapsReply, MOSDAlive, MOSDBeacon, MOSDBoot, MOSDFailure, MOSDFull,
    MOSDMarkMeDead, MOSDMarkMeDown, MOSDPGCreate2, MOSDPGCreated, MOSDPGReadyToMerge, MOSDPGTemp,
};
pub use osdmap::{MMonGetOSDMap, MOSDMap};
pub use own::{
    Appended, DaemonProbe, DaemonProbeOp, DiskStatus, Follow, Heartbeat, HeartbeatAck, HostReport,
    HostSilence, ReadIndex, ReadIndexOp, SessionFeatures, StepDown,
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
    /// The sender's ID for matching replies, or 0 if no reply is expected.
    pub tid: u64,
    /// The message type number (`CEPH_MSG_*`, `MSG_MON_*`).
    pub kind: u16,
    /// Priority; 127 is the default, 196 what monitors use.
    pub priority: u16,
    /// Version of the payload's encoding.
    pub version: u16,
    /// The oldest decoder version that can read the payload.
    pub compat: u16,
    /// First payload segment.
    pub front: Bytes,
    /// Second payload segment, rarely used.
    pub middle: Bytes,
    /// Third payload segment: bulk data such as a command's input or output.
    pub data: Bytes,
}

impl RawMessage {
    /// Returns the total length of the three segments in bytes.
    #[must_use]
    pub fn payload_len(&self) -> usize {
        self.front.len() + self.middle.len() + self.data.len()
    }
}

/// A decoded message with its transaction ID.
#[derive(Debug, Clone, PartialEq)]
pub struct Envelope {
    /// The sender's ID for matching replies, or 0 if no reply is expected.
    pub tid: u64,
    /// The decoded message.
    pub message: Message,
}

/// The wire format of a message type. The front segment is the type's encoding.
pub trait Payload: Encode + Decode {
    /// The type number.
    const KIND: u16;
    /// Version of the encoding.
    const VERSION: u16 = 1;
    /// The oldest decoder version that can read the encoding.
    const COMPAT: u16 = 1;

    /// Decodes the front segment of a message with this header version, which lacks the fields of later versions.
    /// Linux sends most of its messages with version 0.
    ///
    /// # Errors
    /// Fails if the segment is invalid for its version.
    fn decode_version(_version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode(input)
    }

    /// Returns the header's version and compat version, which few types vary between messages.
    fn versions(&self) -> (u16, u16) {
        (Self::VERSION, Self::COMPAT)
    }

    /// Returns the priority, if it varies between messages of this type.
    fn priority(&self) -> Option<u16> {
        None
    }

    /// Returns the data segment to send.
    fn data(&self) -> Bytes {
        Bytes::new()
    }

    /// Stores the received data segment.
    fn attach(&mut self, _data: &Bytes) {}
}

/// The priority of messages that monitors send (`CEPH_MSG_PRIO_HIGH`).
const PRIORITY_MON: u16 = 196;
/// The priority that all other senders use (`CEPH_MSG_PRIO_DEFAULT`).
const PRIORITY_DEFAULT: u16 = 127;

macro_rules! messages {
    ($($(#[$doc:meta])* $variant:ident($body:ty), $priority:expr;)*) => {
        /// A message of any type that a monitor decodes.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Message {
            $($(#[$doc])* $variant($body),)*
            /// A type that is not in this list.
            Unknown(RawMessage),
        }

        impl Message {
            /// All known types: the variant, Ceph's name and the type number.
            pub const TYPES: &[(&str, &str, u16)] = &[$((stringify!($variant), stringify!($body), <$body>::KIND),)*];

            /// Returns the type number.
            #[must_use]
            pub fn kind(&self) -> u16 {
                match self {
                    $(Self::$variant(_) => <$body>::KIND,)*
                    Self::Unknown(raw) => raw.kind,
                }
            }

            /// Returns the variant's name, for logs and metrics.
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

            /// Encodes the message like [`Envelope::to_raw`], without a tid.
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
    /// A liveness check, accepted from any peer, even an unauthenticated one.
    Ping(MPing), PRIORITY_DEFAULT;
    /// The monmap.
    MonMap(MMonMap), PRIORITY_MON;
    /// A request for the monmap.
    MonGetMap(MMonGetMap), PRIORITY_DEFAULT;
    /// A request for OSD maps.
    MonGetOsdMap(MMonGetOSDMap), PRIORITY_DEFAULT;
    /// A request for usage statistics.
    Statfs(MStatfs), PRIORITY_DEFAULT;
    /// Usage statistics.
    StatfsReply(MStatfsReply), PRIORITY_MON;
    /// A subscription request.
    Subscribe(MMonSubscribe), PRIORITY_DEFAULT;
    /// The renewal interval of subscriptions.
    SubscribeAck(MMonSubscribeAck), PRIORITY_MON;
    /// A request to the auth service.
    Auth(MAuth), PRIORITY_DEFAULT;
    /// The auth service's reply.
    AuthReply(MAuthReply), PRIORITY_MON;
    /// A request for a map's oldest and newest versions.
    MonGetVersion(MMonGetVersion), PRIORITY_DEFAULT;
    /// A map's oldest and newest versions.
    MonGetVersionReply(MMonGetVersionReply), PRIORITY_MON;
    /// A file system's map.
    MdsMap(MMDSMap), PRIORITY_MON;
    /// OSD maps.
    OsdMap(MOSDMap), PRIORITY_MON;
    /// An OSD has started.
    OsdBoot(MOSDBoot), PRIORITY_DEFAULT;
    /// A failure report about an OSD.
    OsdFailure(MOSDFailure), PRIORITY_DEFAULT;
    /// An OSD's request to raise its `up_thru`.
    OsdAlive(MOSDAlive), PRIORITY_DEFAULT;
    /// An OSD's request to be marked down.
    OsdMarkMeDown(MOSDMarkMeDown), PRIORITY_DEFAULT;
    /// An OSD's request to be marked dead.
    OsdMarkMeDead(MOSDMarkMeDead), PRIORITY_DEFAULT;
    /// An OSD's fullness state.
    OsdFull(MOSDFull), PRIORITY_DEFAULT;
    /// An OSD's beacon.
    OsdBeacon(MOSDBeacon), PRIORITY_DEFAULT;
    /// A request to change `pg_temp` mappings.
    OsdPgTemp(MOSDPGTemp), PRIORITY_DEFAULT;
    /// A notification that a PG was created.
    OsdPgCreated(MOSDPGCreated), PRIORITY_DEFAULT;
    /// An instruction to create PGs.
    OsdPgCreate2(MOSDPGCreate2), PRIORITY_MON;
    /// A notification that a PG is ready to merge.
    OsdPgReadyToMerge(MOSDPGReadyToMerge), PRIORITY_DEFAULT;
    /// A request for purged snapshots.
    GetPurgedSnaps(MMonGetPurgedSnaps), PRIORITY_DEFAULT;
    /// Purged snapshots.
    GetPurgedSnapsReply(MMonGetPurgedSnapsReply), PRIORITY_MON;
    /// The FSMap.
    FsMap(MFSMap), PRIORITY_MON;
    /// The FSMap for clients.
    FsMapUser(MFSMapUser), PRIORITY_MON;
    /// An MDS beacon.
    MdsBeacon(MMDSBeacon), PRIORITY_MON;
    /// The ranks that an MDS exports directories to.
    MdsLoadTargets(MMDSLoadTargets), PRIORITY_DEFAULT;
    /// A client's request, from a peon to the leader.
    Forward(MForward), PRIORITY_MON;
    /// A reply to a client, from the leader to a peon.
    Route(MRoute), PRIORITY_MON;
    /// The result of a pool operation.
    PoolOpReply(MPoolOpReply), PRIORITY_MON;
    /// A pool operation.
    PoolOp(MPoolOp), PRIORITY_DEFAULT;
    /// CephFS snapshots that an MDS has deleted, and the acknowledgement.
    RemoveSnaps(MRemoveSnaps), PRIORITY_DEFAULT;
    /// A command to the quorum.
    MonCommand(MMonCommand), PRIORITY_DEFAULT;
    /// The reply to a command to the quorum.
    MonCommandAck(MMonCommandAck), PRIORITY_MON;
    /// Cluster log entries.
    Log(MLog), PRIORITY_MON;
    /// The acknowledgement that log entries are committed.
    LogAck(MLogAck), PRIORITY_MON;
    /// Keys below a prefix.
    KvData(MKVData), PRIORITY_MON;
    /// A request for pool statistics.
    GetPoolStats(MGetPoolStats), PRIORITY_DEFAULT;
    /// Pool statistics.
    GetPoolStatsReply(MGetPoolStatsReply), PRIORITY_MON;
    /// A peon's request for more global IDs.
    MonGlobalId(MMonGlobalID), PRIORITY_MON;
    /// A peon saw pending keys in use.
    UsedPendingKeys(MMonUsedPendingKeys), PRIORITY_MON;
    /// Options that apply to the receiver.
    Config(MConfig), PRIORITY_MON;
    /// A request for the options that apply to an entity.
    GetConfig(MGetConfig), PRIORITY_DEFAULT;
    /// A scrub message, for comparing stores.
    Scrub(MMonScrub), PRIORITY_MON;
    /// An election message.
    Election(MMonElection), PRIORITY_MON;
    /// A Paxos message.
    Paxos(MMonPaxos), PRIORITY_MON;
    /// A probe, for discovering peers.
    Probe(MMonProbe), PRIORITY_MON;
    /// A request to be added to the monmap.
    Join(MMonJoin), PRIORITY_MON;
    /// A store sync message.
    Sync(MMonSync), PRIORITY_MON;
    /// A command to this daemon.
    Command(MCommand), PRIORITY_DEFAULT;
    /// The reply to a command to this daemon.
    CommandReply(MCommandReply), PRIORITY_MON;
    /// A ping that measures a connection between monitors.
    MonPing(MMonPing), PRIORITY_MON;
    /// A peon's own health.
    HealthChecks(MMonHealthChecks), PRIORITY_MON;
    /// A clock skew check.
    TimeCheck(MTimeCheck2), PRIORITY_MON;
    /// A manager's beacon.
    MgrBeacon(MMgrBeacon), PRIORITY_DEFAULT;
    /// The mgr's map.
    MgrMap(MMgrMap), PRIORITY_MON;
    /// The monitors' status and health, for the active manager.
    MgrDigest(MMgrDigest), PRIORITY_MON;
    /// The active manager's report on the cluster.
    MonMgrReport(MMonMgrReport), PRIORITY_DEFAULT;
    /// Services that registered with the mgr.
    ServiceMap(MServiceMap), PRIORITY_MON;
    /// A daemon starts to report to the manager.
    MgrOpen(MMgrOpen), PRIORITY_DEFAULT;
    /// A daemon's new metadata.
    MgrUpdate(MMgrUpdate), PRIORITY_DEFAULT;
    /// The manager's settings for a daemon's reports.
    MgrConfigure(MMgrConfigure), PRIORITY_DEFAULT;
    /// A daemon's perf counters, options and slow ops.
    MgrReport(MMgrReport), PRIORITY_DEFAULT;
    /// A command to the manager.
    MgrCommand(MMgrCommand), PRIORITY_DEFAULT;
    /// The reply to a command to the manager.
    MgrCommandReply(MMgrCommandReply), PRIORITY_DEFAULT;
    /// An NVMe-oF gateway's beacon.
    GatewayBeacon(MNVMeofGwBeacon), PRIORITY_MON;
    /// An NVMe-oF gateway's entry in the gateway map.
    GatewayMap(MNVMeofGwMap), PRIORITY_MON;
    /// moncluster only: reads without leases.
    ReadIndex(ReadIndex), PRIORITY_MON;
    /// moncluster only: the leader steps down.
    StepDown(StepDown), PRIORITY_MON;
    /// moncluster only: the features of a peon's sessions.
    SessionFeatures(SessionFeatures), PRIORITY_MON;
    /// moncluster only: a check whether a manager or MDS is still running.
    DaemonProbe(DaemonProbe), PRIORITY_MON;
    /// moncluster only: the sender's disk is slow or full.
    DiskStatus(DiskStatus), PRIORITY_MON;
    /// moncluster only: a host does not answer the sender.
    HostSilence(HostSilence), PRIORITY_MON;
    /// moncluster only: the sender's knowledge of hosts.
    HostReport(HostReport), PRIORITY_MON;
    /// moncluster only: a learner's request for commits.
    Follow(Follow), PRIORITY_MON;
    /// moncluster only: the leader's heartbeat.
    Heartbeat(Heartbeat), PRIORITY_MON;
    /// moncluster only: the reply to a heartbeat.
    HeartbeatAck(HeartbeatAck), PRIORITY_MON;
}

impl Envelope {
    /// Decodes a message. An unknown type yields [`Message::Unknown`].
    ///
    /// # Errors
    /// Fails if the payload is invalid for its type, or needs a newer decoder.
    pub fn decode(raw: &RawMessage) -> Result<Self, DecodeError> {
        Ok(Self { tid: raw.tid, message: Message::from_raw(raw)? })
    }

    /// Encodes the message for the messenger.
    #[must_use]
    pub fn to_raw(&self) -> RawMessage {
        RawMessage { tid: self.tid, ..self.message.to_raw() }
    }
}

impl From<Message> for Envelope {
    /// Wraps a message with tid 0, for which no reply is expected.
    fn from(message: Message) -> Self {
        Self { tid: 0, message }
    }
}

impl Message {
    /// Wraps the message in an envelope with this tid.
    #[must_use]
    pub fn with_tid(self, tid: u64) -> Envelope {
        Envelope { tid, message: self }
    }
}

fn decode_body<B: Payload>(what: &'static str, raw: &RawMessage) -> Result<B, DecodeError> {
    if raw.compat > B::VERSION {
        // Ceph's versions are small. For a large one, the saturated value is informative enough.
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
    let (version, compat) = body.versions();
    RawMessage {
        tid: 0,
        kind: B::KIND,
        priority: body.priority().unwrap_or(priority),
        version,
        compat,
        front: front.into(),
        middle: Bytes::new(),
        data: body.data(),
    }
}

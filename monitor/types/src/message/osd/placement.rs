//! Messages about PGs.

use std::collections::BTreeMap;

use crate::encode::{Decode, Encode};
use crate::id::MapEpoch;
use crate::message::PaxosServiceMessage;
use crate::message::opaque::Versioned;
use crate::osd::{OsdId, PgId};
use crate::time::UTime;

/// A request for temporary acting sets (`pg_temp`), which serve PGs until their mapped OSDs have the data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGTemp {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The sender's map epoch.
    pub map_epoch: MapEpoch,
    /// The requested OSDs of each PG. An empty list removes the mapping.
    pub pg_temp: BTreeMap<PgId, Vec<OsdId>>,
    /// Whether to apply the request even if the map already has the same mapping.
    pub forced: bool,
}

/// A notification that a PG was created.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGCreated {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The created PG.
    pub pg: PgId,
}

/// A notification that a PG has stopped, so that it can be merged into another.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGReadyToMerge {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The source PG of the merge.
    pub pg: PgId,
    /// The last entry in the source PG's log: version and epoch.
    pub source_version: (u64, MapEpoch),
    /// The last entry in the target PG's log: version and epoch.
    pub target_version: (u64, MapEpoch),
    /// The epoch in which the PG last started.
    pub last_epoch_started: MapEpoch,
    /// The epoch in which the PG was last clean.
    pub last_epoch_clean: MapEpoch,
    /// Whether the PG has stopped and is ready to merge.
    pub is_ready: bool,
}

/// `spg_t`: a PG, or one shard of a PG in an erasure-coded pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ShardPgId {
    /// The PG.
    pub pg: PgId,
    /// The shard, or -1 in replicated pools.
    pub shard: i8,
}

/// An instruction to an OSD to create PGs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGCreate2 {
    /// The map epoch of the instruction.
    pub epoch: MapEpoch,
    /// The PGs, with their creation epoch and time.
    pub pgs: BTreeMap<ShardPgId, (MapEpoch, UTime)>,
    /// The history of each PG since its creation: `pg_history_t` and `PastIntervals`.
    pub pg_extra: BTreeMap<ShardPgId, (Versioned, Versioned)>,
}

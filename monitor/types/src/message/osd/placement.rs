//! Messages about placement groups.

use std::collections::BTreeMap;

use crate::encode::{Decode, Encode};
use crate::id::MapEpoch;
use crate::message::PaxosServiceMessage;
use crate::message::opaque::Versioned;
use crate::osd::{OsdId, PgId};
use crate::time::UTime;

/// Asks for other OSDs to serve groups until those that should have the data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGTemp {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The map that the sender looked at.
    pub map_epoch: MapEpoch,
    /// The OSDs that are to serve each group; an empty list takes the wish back.
    pub pg_temp: BTreeMap<PgId, Vec<OsdId>>,
    /// Whether it holds though the map says the same.
    pub forced: bool,
}

/// A group is made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGCreated {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// Which.
    pub pg: PgId,
}

/// A group has stopped, so that it can be merged with another.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGReadyToMerge {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// Which.
    pub pg: PgId,
    /// The last entry in its log: number and epoch.
    pub source_version: (u64, MapEpoch),
    /// The same of the group that takes it in.
    pub target_version: (u64, MapEpoch),
    /// When the group last started.
    pub last_epoch_started: MapEpoch,
    /// When it was last clean.
    pub last_epoch_clean: MapEpoch,
    /// Whether it did stop.
    pub is_ready: bool,
}

/// `spg_t`: a group, or a shard of one in an erasure-coded pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ShardPgId {
    /// The group.
    pub pg: PgId,
    /// Which shard; -1 in replicated pools.
    pub shard: i8,
}

/// Tells an OSD to make groups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDPGCreate2 {
    /// The map that says so.
    pub epoch: MapEpoch,
    /// The groups, with the epoch and time of their making.
    pub pgs: BTreeMap<ShardPgId, (MapEpoch, UTime)>,
    /// What became of them since: `pg_history_t` and `PastIntervals`.
    pub pg_extra: BTreeMap<ShardPgId, (Versioned, Versioned)>,
}

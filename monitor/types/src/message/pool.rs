//! `MGetPoolStats`, `MPoolOp` and `MRemoveSnaps`: pool statistics, and the pool operations of librados and the MDS.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::opaque::Versioned;
use super::{PaxosServiceMessage, Payload};
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::Fsid;

/// Asks for statistics of pools.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MGetPoolStats {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The pools by name.
    pub pools: Vec<String>,
}

/// The reply to an [`MGetPoolStats`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MGetPoolStatsReply {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// `pool_stat_t` by pool name.
    pub pool_stats: BTreeMap<String, Versioned>,
    /// Whether every OSD reports per pool.
    pub per_pool: bool,
}

/// Creates, deletes or changes a pool, or its snapshots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MPoolOp {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The pool ID.
    pub pool: u32,
    /// The operation (`POOL_OP_*`).
    pub op: u32,
    /// Unused, 0.
    pub auid: u64,
    /// The snapshot, for operations on one.
    pub snapid: u64,
    /// The name, for operations that need one.
    pub name: String,
    /// Unused, 0.
    pub pad: u8,
    /// The CRUSH rule of a new pool, -1 for the default.
    pub crush_rule: i16,
}

impl Payload for MPoolOp {
    const KIND: u16 = 49;
    const VERSION: u16 = 4;
    const COMPAT: u16 = 2;

    /// Version 1 has the name elsewhere, 2 no rule, and 3 a rule of one byte.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        if version >= 4 {
            return Self::decode(input);
        }
        let (paxos, fsid, pool) = (Decode::decode(input)?, Decode::decode(input)?, Decode::decode(input)?);
        let early = if version < 2 { Some(String::decode(input)?) } else { None };
        let (op, auid, snapid) = (Decode::decode(input)?, Decode::decode(input)?, Decode::decode(input)?);
        let name = match early {
            Some(name) => name,
            None => Decode::decode(input)?,
        };
        let crush_rule = if version == 3 { u8::decode(input)?.into() } else { -1 };
        Ok(Self { paxos, fsid, pool, op, auid, snapid, name, pad: 0, crush_rule })
    }
}

/// The reply to an [`MPoolOp`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MPoolOpReply {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// 0, or a negative errno.
    pub code: i32,
    /// The OSD map epoch that shows the result.
    pub epoch: u32,
    /// The operation's result (a snapshot ID).
    pub response: Option<Bytes>,
}

/// The MDS asks that deleted CephFS snapshots be trimmed; the monitor acknowledges with the same message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MRemoveSnaps {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// Snapshot IDs by pool ID.
    pub snaps: BTreeMap<i32, Vec<u64>>,
}

//! `MStatfs`: the space usage of the cluster or of a pool.

use super::{PaxosServiceMessage, Payload};
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::{Fsid, Version};

/// A request for usage statistics.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MStatfs {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The pool to report on, or `None` for the whole cluster.
    pub data_pool: Option<i64>,
}

impl Payload for MStatfs {
    const KIND: u16 = 13;
    const VERSION: u16 = 2;

    /// Version 1 asks for the whole cluster.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        if version >= 2 {
            return Self::decode(input);
        }
        Ok(Self { paxos: Decode::decode(input)?, fsid: Decode::decode(input)?, data_pool: None })
    }
}

/// The reply to an [`MStatfs`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MStatfsReply {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The version of the statistics.
    pub version: Version,
    /// Size in KiB.
    pub kb: u64,
    /// Used KiB.
    pub kb_used: u64,
    /// Free KiB.
    pub kb_avail: u64,
    /// Number of objects.
    pub num_objects: u64,
}

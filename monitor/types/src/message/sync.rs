//! `MMonSync`: copying the store to a monitor that is too far behind.

use bytes::Bytes;

use super::entity_inst::EntityInst;
use super::op::wire_enum;
use crate::encode::{Decode, Encode};
use crate::id::Version;

wire_enum! {
    /// The operation of a sync message.
    SyncOp: u32, "sync op" {
        /// Requests a full sync.
        CookieFull = 1,
        /// Asks for the Paxos values after `last_committed`.
        CookieRecent = 2,
        /// The provider agrees.
        Cookie = 3,
        /// Asks for the next chunk.
        GetChunk = 4,
        /// A chunk; more will come.
        Chunk = 5,
        /// The last chunk.
        LastChunk = 6,
        /// The provider does not (or no longer) serve this sync.
        NoCookie = 8,
    }
}

/// A store sync message.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MMonSync {
    /// The operation.
    pub op: SyncOp,
    /// The provider's ID for this sync.
    pub cookie: u64,
    /// From the requester, its last committed version. From the provider, the version that the chunk leads to.
    pub last_committed: Version,
    /// In a request, moncluster identifies itself here. Otherwise unused.
    pub last_prefix: String,
    /// Unused, empty.
    pub last_key: String,
    /// An encoded store transaction.
    pub chunk: Bytes,
    /// Unused; a blank `entity_inst_t` of another monitor.
    pub reply_to: EntityInst,
}

impl MMonSync {
    /// Creates a message without a chunk.
    #[must_use]
    pub fn new(op: SyncOp, cookie: u64) -> Self {
        Self {
            op,
            cookie,
            last_committed: Version(0),
            last_prefix: String::new(),
            last_key: String::new(),
            chunk: Bytes::new(),
            reply_to: EntityInst::default(),
        }
    }
}

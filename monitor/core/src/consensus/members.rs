//! The monmap and this monitor's rank in it.

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, DecodeError, Encode};
use mon_types::id::Rank;
use mon_types::monmap::{MonInfo, MonMap};

use crate::config::Identity;

/// The known members of the cluster.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Members {
    monmap: MonMap,
    /// The monmap as encoded in messages.
    encoded: Bytes,
    me: Option<Rank>,
}

impl Members {
    pub(crate) fn new(monmap: MonMap, identity: &Identity) -> Self {
        let me = monmap.rank_of_addrs(&identity.addrs).or_else(|| monmap.rank_of(&identity.name));
        Self { encoded: monmap.to_bytes(), monmap, me }
    }

    pub(crate) fn monmap(&self) -> &MonMap {
        &self.monmap
    }

    /// Returns the encoded monmap.
    pub(crate) fn encoded(&self) -> &Bytes {
        &self.encoded
    }

    /// Decodes the monmap in a peer's message, or returns `None` in the common case that it equals the local one.
    ///
    /// # Errors
    /// When the monmap cannot be decoded.
    pub(crate) fn decode_if_different(&self, bytes: &Bytes) -> Result<Option<MonMap>, DecodeError> {
        if *bytes == self.encoded { Ok(None) } else { MonMap::from_bytes(bytes).map(Some) }
    }

    /// Returns this monitor's rank, or `None` if it is not in the monmap.
    pub(crate) fn me(&self) -> Option<Rank> {
        self.me
    }

    pub(crate) fn size(&self) -> usize {
        self.monmap.size()
    }

    pub(crate) fn majority(&self) -> usize {
        self.monmap.majority()
    }

    pub(crate) fn rank_of(&self, addrs: &AddrVec) -> Option<Rank> {
        self.monmap.rank_of_addrs(addrs)
    }

    pub(crate) fn addrs_of(&self, rank: Rank) -> Option<&AddrVec> {
        self.monmap.addrs_of(rank)
    }

    /// Returns all members except this monitor.
    pub(crate) fn others(&self) -> impl Iterator<Item = (Rank, &MonInfo)> {
        self.monmap.by_rank().filter(|(rank, _)| Some(*rank) != self.me)
    }
}

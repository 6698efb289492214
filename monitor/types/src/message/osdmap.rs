//! `MMonGetOSDMap` and `MOSDMap`: OSD maps, incremental and full, as encoded.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::PaxosServiceMessage;
use crate::encode::{Decode, Encode};
use crate::id::Fsid;

/// A request for ranges of OSD map epochs. A last epoch of 0 requests no maps of that kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetOSDMap {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// First full map.
    pub full_first: u32,
    /// Last full map.
    pub full_last: u32,
    /// First incremental.
    pub inc_first: u32,
    /// Last incremental.
    pub inc_last: u32,
}

/// OSD maps by epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Decode)]
pub struct MOSDMap {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// Encoded `OSDMap::Incremental`s.
    pub incremental_maps: BTreeMap<u32, Bytes>,
    /// Encoded full maps.
    pub maps: BTreeMap<u32, Bytes>,
    /// The oldest epoch that the sender has, or 0 if not reported.
    pub cluster_osdmap_trim_lower_bound: u32,
    /// The newest epoch that the sender has.
    pub newest_map: u32,
    /// Snapshots removed in epochs that were skipped, as intervals (start to length) by pool.
    pub gap_removed_snaps: BTreeMap<i64, BTreeMap<u64, u64>>,
}

impl Encode for MOSDMap {
    fn encode(&self, out: &mut Vec<u8>) {
        // This can be megabytes for each of thousands of OSDs, and a growing buffer would copy it repeatedly.
        let maps = self.incremental_maps.values().chain(self.maps.values());
        out.reserve(size_of::<Self>() + maps.map(|map| 8 + map.len()).sum::<usize>());
        self.fsid.encode(out);
        self.incremental_maps.encode(out);
        self.maps.encode(out);
        self.cluster_osdmap_trim_lower_bound.encode(out);
        self.newest_map.encode(out);
        self.gap_removed_snaps.encode(out);
    }
}

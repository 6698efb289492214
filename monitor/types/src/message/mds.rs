//! `MMDSBeacon` and `MMDSLoadTargets`: reports from MDS daemons.
//!
//! ```text
//! MDS_BEACON:   PaxosServiceMessage | fsid | u64 gid | i32 state | u64 seq | string name | i32 -1 | string ""
//!               | CompatSet | MDSHealth | map<string, string> sys_info (boot alone) | u64 features | i32 -1 | u8 0
//!               | string fs
//! LOAD_TARGETS: PaxosServiceMessage | u64 gid | set<i32> ranks
//! ```

use std::collections::BTreeSet;

use super::{PaxosServiceMessage, Payload};
use crate::compat_set::CompatSet;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::fsmap::{FsId, Gid, MdsHealth, MdsRank, MdsState};
use crate::id::Fsid;
use crate::metadata::Metadata;

/// An MDS beacon, and the monitor's reply to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MMDSBeacon {
    /// The Paxos service header, with the daemon's current map epoch.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The daemon's global ID.
    pub gid: Gid,
    /// The daemon's current or requested state.
    pub state: MdsState,
    /// The beacon's sequence number.
    pub seq: u64,
    /// The daemon's name.
    pub name: String,
    /// The compat features that the daemon supports.
    pub compat: CompatSet,
    /// The daemon's health metrics.
    pub health: MdsHealth,
    /// The daemon's host and version metadata, sent at boot.
    pub metadata: Metadata,
    /// The daemon's feature bits.
    pub features: u64,
    /// The name of the file system that the daemon prefers to join (`mds_join_fs`).
    pub join_fs: String,
}

impl Encode for MMDSBeacon {
    fn encode(&self, out: &mut Vec<u8>) {
        self.paxos.encode(out);
        self.fsid.encode(out);
        self.gid.encode(out);
        self.state.encode(out);
        self.seq.encode(out);
        self.name.encode(out);
        // Obsolete: the rank that the daemon was a standby for, before file systems could be joined by name.
        MdsRank::NONE.encode(out);
        "".encode(out);
        self.compat.encode(out);
        self.health.encode(out);
        if self.state == MdsState::BOOT {
            self.metadata.encode(out);
        }
        self.features.encode(out);
        FsId::NONE.encode(out);
        false.encode(out);
        self.join_fs.encode(out);
    }
}

impl Payload for MMDSBeacon {
    const KIND: u16 = 100;
    const VERSION: u16 = 8;
    const COMPAT: u16 = 6;

    /// Version 7, which an MDS of release 14 sends, has no `join_fs`.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let beacon = Self::decode_common(input)?;
        Ok(if version >= 8 { Self { join_fs: Decode::decode(input)?, ..beacon } } else { beacon })
    }
}

impl MMDSBeacon {
    fn decode_common(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (paxos, fsid) = Decode::decode(input)?;
        let (gid, state) = Decode::decode(input)?;
        let (seq, name) = Decode::decode(input)?;
        <(MdsRank, String)>::decode(input)?;
        let (compat, health) = Decode::decode(input)?;
        let metadata = if state == MdsState::BOOT { Decode::decode(input)? } else { Metadata::new() };
        let features = Decode::decode(input)?;
        <(FsId, bool)>::decode(input)?;
        Ok(Self {
            paxos,
            fsid,
            gid,
            state,
            seq,
            name,
            compat,
            health,
            metadata,
            features,
            join_fs: String::new(),
        })
    }
}

impl Decode for MMDSBeacon {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_version(Self::VERSION, input)
    }
}

/// The ranks that a daemon exports directories to, so that they learn of its failure first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MMDSLoadTargets {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The daemon's global ID.
    pub gid: Gid,
    /// The export target ranks.
    pub targets: BTreeSet<i32>,
}

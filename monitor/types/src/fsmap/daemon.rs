//! `MDSMap::mds_info_t`: the map's entry for one MDS.
//!
//! ```text
//! mds_info: ENCODE(10 | 9, 4){ u64 gid | string name | i32 rank | i32 inc | i32 state | u64 state_seq | addrvec
//!           | utime laggy_since | i32 -1 | string "" | set<i32> export_targets | u64 features | i32 join_fscid | u8 0
//!           | u64 flags | v10: CompatSet }
//! for peers without SERVER_NAUTILUS: ENCODE(7,4), one address instead of all, ends before the flags
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::FsId;
use crate::addr::AddrVec;
use crate::compat_set::CompatSet;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::features::Features;
use crate::time::UTime;

/// A daemon's global ID, which is unique to each process.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, serde::Serialize,
)]
#[serde(transparent)]
pub struct Gid(pub u64);

/// An MDS rank, starting at 0, or -1 for no rank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, serde::Serialize)]
#[serde(transparent)]
pub struct MdsRank(pub i32);

/// The state of an MDS. Unknown values are preserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct MdsState(pub i32);

/// One MDS daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MdsInfo {
    /// The daemon's global ID.
    pub gid: Gid,
    /// The daemon's name.
    pub name: String,
    /// The rank that the daemon holds, or follows in standby-replay.
    pub rank: MdsRank,
    /// The map epoch in which the daemon got the rank.
    pub incarnation: i32,
    /// The daemon's state.
    pub state: MdsState,
    /// The sequence number of the beacon that last changed the state.
    pub state_seq: u64,
    /// The daemon's addresses.
    pub addrs: AddrVec,
    /// The time at which the daemon was marked laggy, or zero if it is not laggy.
    pub laggy_since: UTime,
    /// The ranks that the daemon exports directories to.
    pub export_targets: BTreeSet<i32>,
    /// The daemon's feature bits.
    pub features: u64,
    /// The file system that the daemon prefers to join.
    pub join_fs: FsId,
    /// A bitmask of [`MdsInfo::FROZEN`] and any future flags.
    pub flags: u64,
    /// The compat features that the daemon supports.
    pub compat: CompatSet,
}

impl MdsRank {
    /// No rank.
    pub const NONE: Self = Self(-1);
}

impl fmt::Display for Gid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for MdsRank {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl MdsState {
    /// The daemon is going away ("does not exist").
    pub const DNE: Self = Self(0);
    /// The daemon has stopped its rank cleanly.
    pub const STOPPED: Self = Self(-1);
    /// The daemon has just started.
    pub const BOOT: Self = Self(-4);
    /// The daemon is waiting for a rank.
    pub const STANDBY: Self = Self(-5);
    /// The daemon is creating a new rank.
    pub const CREATING: Self = Self(-6);
    /// The daemon is starting a stopped rank.
    pub const STARTING: Self = Self(-7);
    /// The daemon is following a rank's journal.
    pub const STANDBY_REPLAY: Self = Self(-8);
    /// The daemon is replaying the journal of a failed rank.
    pub const REPLAY: Self = Self(8);
    /// The daemon is resolving unfinished operations with other ranks.
    pub const RESOLVE: Self = Self(9);
    /// The daemon is waiting for clients to reconnect.
    pub const RECONNECT: Self = Self(10);
    /// The daemon is rejoining the distributed cache.
    pub const REJOIN: Self = Self(11);
    /// The daemon is replaying client requests.
    pub const CLIENTREPLAY: Self = Self(12);
    /// The daemon is serving clients.
    pub const ACTIVE: Self = Self(13);
    /// The daemon is exporting its metadata to other ranks.
    pub const STOPPING: Self = Self(14);
    /// The daemon found damaged metadata.
    pub const DAMAGED: Self = Self(15);

    /// Returns Ceph's name for the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::DNE => "down:dne",
            Self::STOPPED => "down:stopped",
            Self::DAMAGED => "down:damaged",
            Self::BOOT => "up:boot",
            Self::STANDBY => "up:standby",
            Self::CREATING => "up:creating",
            Self::STARTING => "up:starting",
            Self::STANDBY_REPLAY => "up:standby-replay",
            Self::REPLAY => "up:replay",
            Self::RESOLVE => "up:resolve",
            Self::RECONNECT => "up:reconnect",
            Self::REJOIN => "up:rejoin",
            Self::CLIENTREPLAY => "up:clientreplay",
            Self::ACTIVE => "up:active",
            Self::STOPPING => "up:stopping",
            _ => "???",
        }
    }

    /// Returns whether a daemon in this state holds a rank. Standby and standby-replay daemons do not.
    #[must_use]
    pub fn holds_rank(self) -> bool {
        self != Self::STANDBY && self != Self::STANDBY_REPLAY
    }

    /// Returns whether this is a recovery state, from replay to clientreplay.
    #[must_use]
    pub fn is_recovering(self) -> bool {
        (Self::REPLAY.0..=Self::CLIENTREPLAY.0).contains(&self.0)
    }
}

impl MdsInfo {
    /// The flag for a daemon that neither takes over a rank nor loses its own.
    pub const FROZEN: u64 = 1;

    /// Returns whether the daemon is marked laggy.
    #[must_use]
    pub fn is_laggy(&self) -> bool {
        !self.laggy_since.is_zero()
    }

    /// Returns whether the daemon is frozen.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        self.flags & Self::FROZEN != 0
    }

    fn write(&self, out: &mut Vec<u8>, form: Encoding) {
        let version = match form {
            Encoding::Full => VERSION,
            Encoding::OneAddress(_) => 7,
        };
        envelope(out, version, 4, |out| {
            self.gid.encode(out);
            self.name.encode(out);
            self.rank.encode(out);
            self.incarnation.encode(out);
            self.state.encode(out);
            self.state_seq.encode(out);
            match form {
                Encoding::Full => self.addrs.encode(out),
                Encoding::OneAddress(reader) => self.addrs.encode_single_for(reader, out),
            }
            self.laggy_since.encode(out);
            // Obsolete: the daemon that this one was a standby for, before file systems could be joined by name.
            MdsRank::NONE.encode(out);
            "".encode(out);
            self.export_targets.encode(out);
            self.features.encode(out);
            self.join_fs.encode(out);
            false.encode(out);
            if form == Encoding::Full {
                self.flags.encode(out);
                self.compat.encode(out);
            }
        });
    }
}

/// The encoding of the map that a peer can decode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// The full encoding.
    Full,
    /// For Linux before 5.11: daemons have one address, and no flags or compat set. The features select the address
    /// encoding.
    OneAddress(Features),
}

impl Encoding {
    pub(super) fn for_reader(reader: Features) -> Self {
        if reader.contains(Features::SERVER_NAUTILUS | Features::MSG_ADDR2) {
            Self::Full
        } else {
            Self::OneAddress(reader)
        }
    }
}

/// Encodes a map of daemons by global ID.
pub(super) fn encode_daemons(daemons: &BTreeMap<Gid, MdsInfo>, out: &mut Vec<u8>, form: Encoding) {
    (daemons.len() as u32).encode(out);
    for (gid, info) in daemons {
        gid.encode(out);
        info.write(out, form);
    }
}

const VERSION: u8 = 10;

impl Decode for MdsInfo {
    /// Accepts v4 and newer. The entry of an MDS that stopped under Jewel stays in the map until a standby replaces it.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MDSMap::mds_info_t", VERSION, |version, input| {
            if version < 4 {
                return Err(DecodeError::Invalid { what: "mds_info_t version", value: version.into() });
            }
            let (gid, name) = Decode::decode(input)?;
            let (rank, incarnation) = Decode::decode(input)?;
            let (state, state_seq) = Decode::decode(input)?;
            let addrs = Decode::decode(input)?;
            let laggy_since = Decode::decode(input)?;
            <(MdsRank, String)>::decode(input)?;
            let export_targets = Decode::decode(input)?;
            let features = if version >= 5 { u64::decode(input)? } else { 0 };
            let join_fs = if version >= 6 { FsId::decode(input)? } else { FsId::NONE };
            if version >= 7 {
                bool::decode(input)?;
            }
            Ok(Self {
                gid,
                name,
                rank,
                incarnation,
                state,
                state_seq,
                addrs,
                laggy_since,
                export_targets,
                features,
                join_fs,
                flags: if version >= 9 { Decode::decode(input)? } else { 0 },
                compat: if version >= 10 { Decode::decode(input)? } else { CompatSet::default() },
            })
        })
    }
    const SIZE_MIN: usize = 80;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_that_jewel_stored_decode() {
        let info = MdsInfo {
            gid: Gid(4107),
            name: "a".into(),
            rank: MdsRank(0),
            incarnation: 3,
            state: MdsState::ACTIVE,
            state_seq: 9,
            addrs: "v1:10.0.0.9:6800/77".parse().unwrap(),
            laggy_since: UTime { sec: 5, nsec: 0 },
            export_targets: BTreeSet::new(),
            features: 0,
            join_fs: FsId::NONE,
            flags: 0,
            compat: CompatSet::default(),
        };
        let mut bytes = Vec::new();
        info.write(&mut bytes, Encoding::OneAddress(Features(0)));
        for (version, cut) in [(7, 0), (6, 1), (5, 5), (4, 13)] {
            let mut old = Vec::new();
            envelope(&mut old, version, 4, |out| out.extend_from_slice(&bytes[6..bytes.len() - cut]));
            assert_eq!(MdsInfo::from_bytes(&old).unwrap(), info, "{version}");
        }
    }
}

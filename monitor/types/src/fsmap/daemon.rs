//! `MDSMap::mds_info_t`: what the map says of one metadata server.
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

/// A daemon's global id, which tells its processes apart.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, serde::Serialize,
)]
#[serde(transparent)]
pub struct Gid(pub u64);

/// A part of a file system's metadata service, from 0; -1 for none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, serde::Serialize)]
#[serde(transparent)]
pub struct MdsRank(pub i32);

/// What a daemon does. Numbers that are not known here are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct MdsState(pub i32);

/// One daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MdsInfo {
    /// Its global id.
    pub gid: Gid,
    /// Its name.
    pub name: String,
    /// The rank that it holds or follows.
    pub rank: MdsRank,
    /// The map's epoch in which it got the rank.
    pub incarnation: i32,
    /// What it does.
    pub state: MdsState,
    /// The number of the beacon that changed its state last.
    pub state_seq: u64,
    /// Where it listens.
    pub addrs: AddrVec,
    /// Since when it is silent; zero while it is not.
    pub laggy_since: UTime,
    /// The ranks that it hands directories over to.
    pub export_targets: BTreeSet<i32>,
    /// Its features.
    pub features: u64,
    /// The file system that it rather works for.
    pub join_fs: FsId,
    /// A set of [`MdsInfo::FROZEN`] and what may come.
    pub flags: u64,
    /// What it understands.
    pub compat: CompatSet,
}

impl MdsRank {
    /// None.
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
    /// It is going away.
    pub const DNE: Self = Self(0);
    /// It has left its rank in good order.
    pub const STOPPED: Self = Self(-1);
    /// It has started.
    pub const BOOT: Self = Self(-4);
    /// It waits for something to do.
    pub const STANDBY: Self = Self(-5);
    /// It makes a new rank.
    pub const CREATING: Self = Self(-6);
    /// It starts a rank that was stopped.
    pub const STARTING: Self = Self(-7);
    /// It follows a rank's journal.
    pub const STANDBY_REPLAY: Self = Self(-8);
    /// It reads the journal of a rank that failed.
    pub const REPLAY: Self = Self(8);
    /// It settles with other ranks what was under way.
    pub const RESOLVE: Self = Self(9);
    /// It waits for clients to come back.
    pub const RECONNECT: Self = Self(10);
    /// It joins the other ranks' caches.
    pub const REJOIN: Self = Self(11);
    /// It repeats what clients had asked.
    pub const CLIENTREPLAY: Self = Self(12);
    /// It serves clients.
    pub const ACTIVE: Self = Self(13);
    /// It hands over what it has.
    pub const STOPPING: Self = Self(14);
    /// It found the metadata damaged.
    pub const DAMAGED: Self = Self(15);

    /// Ceph's name for it.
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

    /// Whether a daemon in this state answers for a rank: neither does one that stands by, nor one that follows.
    #[must_use]
    pub fn holds_rank(self) -> bool {
        self != Self::STANDBY && self != Self::STANDBY_REPLAY
    }

    /// Whether a rank is on its way back to clients.
    #[must_use]
    pub fn is_recovering(self) -> bool {
        (Self::REPLAY.0..=Self::CLIENTREPLAY.0).contains(&self.0)
    }
}

impl MdsInfo {
    /// It neither takes over a rank nor loses its own.
    pub const FROZEN: u64 = 1;

    /// Whether it is silent.
    #[must_use]
    pub fn is_laggy(&self) -> bool {
        !self.laggy_since.is_zero()
    }

    /// Whether it was frozen.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        self.flags & Self::FROZEN != 0
    }

    fn write(&self, out: &mut Vec<u8>, form: Form) {
        let version = match form {
            Form::Whole => VERSION,
            Form::OneAddress(_) => 7,
        };
        envelope(out, version, 4, |out| {
            self.gid.encode(out);
            self.name.encode(out);
            self.rank.encode(out);
            self.incarnation.encode(out);
            self.state.encode(out);
            self.state_seq.encode(out);
            match form {
                Form::Whole => self.addrs.encode(out),
                Form::OneAddress(reader) => self.addrs.encode_single_for(reader, out),
            }
            self.laggy_since.encode(out);
            // The daemon that it stood by for, before file systems could be joined by name.
            MdsRank::NONE.encode(out);
            "".encode(out);
            self.export_targets.encode(out);
            self.features.encode(out);
            self.join_fs.encode(out);
            false.encode(out);
            if form == Form::Whole {
                self.flags.encode(out);
                self.compat.encode(out);
            }
        });
    }
}

/// How much of a map a peer can read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// All of it.
    Whole,
    /// Daemons have one address, and neither flags nor features: Linux before 5.11. The features choose the address's encoding.
    OneAddress(Features),
}

impl Form {
    pub(super) fn of(reader: Features) -> Self {
        if reader.contains(Features::SERVER_NAUTILUS | Features::MSG_ADDR2) {
            Self::Whole
        } else {
            Self::OneAddress(reader)
        }
    }
}

/// Writes daemons by global id.
pub(super) fn write_all(daemons: &BTreeMap<Gid, MdsInfo>, out: &mut Vec<u8>, form: Form) {
    (daemons.len() as u32).encode(out);
    for (gid, info) in daemons {
        gid.encode(out);
        info.write(out, form);
    }
}

const VERSION: u8 = 10;

impl Decode for MdsInfo {
    /// Takes v9, which the first monitors of 16 wrote, and newer.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MDSMap::mds_info_t", VERSION, |version, input| {
            if version < 9 {
                return Err(DecodeError::Invalid { what: "mds_info_t version", value: version.into() });
            }
            let (gid, name) = Decode::decode(input)?;
            let (rank, incarnation) = Decode::decode(input)?;
            let (state, state_seq) = Decode::decode(input)?;
            let (addrs, laggy_since) = Decode::decode(input)?;
            <(MdsRank, String)>::decode(input)?;
            let (export_targets, features) = Decode::decode(input)?;
            let join_fs = Decode::decode(input)?;
            bool::decode(input)?;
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
                flags: Decode::decode(input)?,
                compat: if version >= 10 { Decode::decode(input)? } else { CompatSet::default() },
            })
        })
    }
    const SIZE_MIN: usize = 80;
}

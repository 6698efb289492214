//! `FSMap`: all file systems, and the role of each MDS.
//!
//! ```text
//! FSMap:      ENCODE(7 | 8 from 20 on, 6){ u32 epoch | u64 next_filesystem_id | i32 legacy_client_fscid | CompatSet
//!             | u8 enable_multiple | vec<Filesystem> | map<u64 gid, i32 fscid> roles | map<u64 gid, mds_info> standbys
//!             | map<u64 gid, u32 epoch> standby_epochs | u8 ever_enabled_multiple | v8: utime btime }
//! Filesystem: ENCODE(2,1){ i32 fscid | bl MDSMap | mirror_info }
//! ```

mod daemon;
mod feature_bits;
mod flags;
mod health;
mod initial;
mod mdsmap;
mod mirror;
mod user;

use std::collections::BTreeMap;

pub use self::daemon::{Gid, MdsInfo, MdsRank, MdsState};
pub use self::feature_bits::FeatureBits;
pub use self::flags::FsFlags;
pub use self::health::{MdsHealth, MdsMetric, MdsMetricKind};
pub use self::initial::INLINE_DATA;
pub use self::mdsmap::MdsMap;
pub use self::mirror::{MirrorInfo, MirrorPeer, RemoteFs};
pub use self::user::FsMapUser;

use self::daemon::Encoding;
use crate::compat_set::CompatSet;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::features::Features;
use crate::id::MapEpoch;
use crate::tail::Tail;
use crate::time::UTime;

/// A file system ID, Ceph's `fscid`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, serde::Serialize)]
#[serde(transparent)]
pub struct FsId(pub i32);

impl FsId {
    /// No file system.
    pub const NONE: Self = Self(-1);
}

impl Default for FsId {
    fn default() -> Self {
        Self::NONE
    }
}

impl std::fmt::Display for FsId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FsMap {
    /// The map's epoch, starting at 1.
    pub epoch: MapEpoch,
    /// The ID of the next file system to be created.
    pub next_filesystem_id: u64,
    /// The file system that clients mount if they name none.
    pub default_fs: FsId,
    /// The features that an MDS of a new file system must support.
    pub default_compat: CompatSet,
    /// Whether there may be more than one file system.
    pub enable_multiple: bool,
    /// Whether multiple file systems were ever enabled.
    pub ever_enabled_multiple: bool,
    /// The file systems.
    pub filesystems: BTreeMap<FsId, Filesystem>,
    /// The file system of each daemon, or [`FsId::NONE`] for a standby.
    pub roles: BTreeMap<Gid, FsId>,
    /// The standby daemons.
    pub standbys: BTreeMap<Gid, MdsInfo>,
    /// The epoch in which each standby last changed.
    pub standby_epochs: BTreeMap<Gid, MapEpoch>,
    /// The creation time of this map. Since release 20.
    pub btime: Option<UTime>,
    /// The fields that newer releases appended.
    pub tail: Tail,
}

/// One file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Filesystem {
    /// The map that the file system's daemons and clients receive.
    pub mds_map: MdsMap,
    /// The clusters that its snapshots are mirrored to.
    pub mirror: MirrorInfo,
}

impl FsMap {
    /// Returns whether the map has no file system and no daemon.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.filesystems.is_empty() && self.roles.is_empty()
    }

    /// Returns the daemon with this global ID.
    #[must_use]
    pub fn daemon(&self, gid: Gid) -> Option<&MdsInfo> {
        self.standbys.get(&gid).or_else(|| {
            let fs = self.filesystems.get(self.roles.get(&gid)?)?;
            fs.mds_map.daemons.get(&gid)
        })
    }

    /// Returns all daemons: those of file systems first, then the standbys.
    pub fn daemons(&self) -> impl Iterator<Item = &MdsInfo> {
        let assigned = self.filesystems.values().flat_map(|fs| fs.mds_map.daemons.values());
        assigned.chain(self.standbys.values())
    }

    /// Returns the file system with this name.
    #[must_use]
    pub fn find_by_name(&self, name: &str) -> Option<(FsId, &Filesystem)> {
        self.filesystems.iter().find(|(_, fs)| fs.mds_map.fs_name == name).map(|(id, fs)| (*id, fs))
    }

    /// Encodes the map for a peer with these features.
    #[must_use]
    pub fn to_bytes_for(&self, reader: Features) -> bytes::Bytes {
        let mut out = Vec::new();
        self.write(&mut out, Encoding::for_reader(reader));
        out.into()
    }

    fn write(&self, out: &mut Vec<u8>, form: Encoding) {
        let known = if self.btime.is_some() { VERSION } else { VERSION - 1 };
        envelope(out, self.tail.version(known), 6, |out| {
            self.epoch.encode(out);
            self.next_filesystem_id.encode(out);
            self.default_fs.encode(out);
            self.default_compat.encode(out);
            self.enable_multiple.encode(out);
            (self.filesystems.len() as u32).encode(out);
            for (id, fs) in &self.filesystems {
                envelope(out, 2, 1, |out| {
                    id.encode(out);
                    fs.mds_map.to_bytes_as(form).encode(out);
                    fs.mirror.encode(out);
                });
            }
            self.roles.encode(out);
            daemon::encode_daemons(&self.standbys, out, form);
            self.standby_epochs.encode(out);
            self.ever_enabled_multiple.encode(out);
            if let Some(btime) = self.btime {
                btime.encode(out);
            }
            self.tail.append(out);
        });
    }
}

const VERSION: u8 = 8;

impl Encode for FsMap {
    fn encode(&self, out: &mut Vec<u8>) {
        self.write(out, Encoding::Full);
    }
}

impl Decode for FsMap {
    /// Accepts v7 and newer, which Jewel and later write.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("FSMap", VERSION, |version, input| {
            if version < 7 {
                return Err(DecodeError::Invalid { what: "FSMap version", value: version.into() });
            }
            let epoch = Decode::decode(input)?;
            let next_filesystem_id = Decode::decode(input)?;
            let default_fs = Decode::decode(input)?;
            let default_compat = Decode::decode(input)?;
            let enable_multiple = Decode::decode(input)?;
            let filesystems: Vec<Entry> = Decode::decode(input)?;
            Ok(Self {
                epoch,
                next_filesystem_id,
                default_fs,
                default_compat,
                enable_multiple,
                filesystems: filesystems.into_iter().map(|Entry(id, fs)| (id, fs)).collect(),
                roles: Decode::decode(input)?,
                standbys: Decode::decode(input)?,
                standby_epochs: Decode::decode(input)?,
                ever_enabled_multiple: Decode::decode(input)?,
                btime: (version >= 8).then(|| Decode::decode(input)).transpose()?,
                tail: Tail::take(version, VERSION, input),
            })
        })
    }
    const SIZE_MIN: usize = 60;
}

/// An entry of the encoded list: a file system with its ID.
struct Entry(FsId, Filesystem);

impl Decode for Entry {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("Filesystem", 2, |version, input| {
            let id = Decode::decode(input)?;
            let mds_map = input.contained()?;
            let mirror = if version >= 2 { Decode::decode(input)? } else { MirrorInfo::default() };
            Ok(Self(id, Filesystem { mds_map, mirror }))
        })
    }
    const SIZE_MIN: usize = 14;
}

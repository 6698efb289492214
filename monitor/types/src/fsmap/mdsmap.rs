//! `MDSMap`: one file system as its daemons and clients see it.
//!
//! ```text
//! MDSMap: ENCODE(5,4){ u32 epoch, flags, last_failure | i32 root | u32 session_timeout, session_autoclose
//!         | u64 max_file_size | i32 max_mds | map<u64 gid, mds_info> | vec<i64> data_pools | i64 cas_pool | u16 ev
//!         | CompatSet | i64 metadata_pool | utime created, modified | i32 tableserver | set<i32> in | map<i32, i32> inc
//!         | map<i32 rank, u64 gid> up | set<i32> failed, stopped | u32 last_failure_osd_epoch | u8 ever_allowed,
//!         explicitly_allowed, inline_data, enabled | string fs_name | set<i32> damaged | string balancer
//!         | i32 standby_count_wanted, old_max_mds | u8 min_compat_client | feature_bitset required_client_features
//!         | ev17: string bal_rank_mask | ev18: u64 max_xattr_size | ev19: u64 qdb_leader, vec<u64> qdb_members }
//! ```
//! Release 16 writes ev 16, 18 writes 18, and 20 writes 19. Jewel's ev 10 ends before `balancer`, and each later
//! version adds a field; ev 15 only changes the type of `min_compat_client`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::daemon::{Encoding, encode_daemons};
use super::{FeatureBits, FsFlags, Gid, MdsInfo, MdsRank, MdsState};
use crate::compat_set::CompatSet;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::features::Features;
use crate::id::MapEpoch;
use crate::osd::PoolId;
use crate::release::Release;
use crate::time::UTime;

/// The map of one file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MdsMap {
    /// The encoding version `ev`, which determines the fields that are written.
    pub version: u16,
    /// The FSMap epoch in which this map last changed.
    pub epoch: MapEpoch,
    /// The file system's flags.
    pub flags: FsFlags,
    /// The epoch of the last failure; no release writes it any more.
    pub last_failure: u32,
    /// The rank of the root directory.
    pub root: MdsRank,
    /// Seconds after which a silent client loses its caps.
    pub session_timeout: u32,
    /// Seconds after which a silent client loses its session.
    pub session_autoclose: u32,
    /// The maximum file size in bytes.
    pub max_file_size: u64,
    /// The desired number of ranks.
    pub max_mds: i32,
    /// The file system's daemons.
    pub daemons: BTreeMap<Gid, MdsInfo>,
    /// The data pools. The first is the default.
    pub data_pools: Vec<PoolId>,
    /// The pool for content-addressed storage, which is never used.
    pub cas_pool: i64,
    /// The compat features that daemons must support.
    pub compat: CompatSet,
    /// The metadata pool.
    pub metadata_pool: PoolId,
    /// The creation time.
    pub created: UTime,
    /// The time of the last change.
    pub modified: UTime,
    /// The rank that serves the shared tables.
    pub tableserver: MdsRank,
    /// The ranks that are `in`, whether or not a daemon holds them.
    pub in_ranks: BTreeSet<MdsRank>,
    /// Ranks with their daemons.
    pub up: BTreeMap<MdsRank, Gid>,
    /// Ranks that wait for a daemon.
    pub failed: BTreeSet<MdsRank>,
    /// Ranks that were stopped cleanly.
    pub stopped: BTreeSet<MdsRank>,
    /// Ranks whose metadata are damaged.
    pub damaged: BTreeSet<MdsRank>,
    /// The OSD map epoch in which the last failed daemon was blocklisted.
    pub last_failure_osd_epoch: u32,
    /// Features that were ever enabled.
    pub ever_allowed: u8,
    /// Features that an administrator enabled.
    pub explicitly_allowed: u8,
    /// Whether small files are stored in their inodes.
    pub inline_data: bool,
    /// Always true for a file system.
    pub enabled: bool,
    /// The file system's name.
    pub fs_name: String,
    /// The object with the balancer's program.
    pub balancer: String,
    /// The desired number of standbys, or -1 if it was never set.
    pub standby_count_wanted: i32,
    /// The value of `max_mds` before the file system was taken down.
    pub old_max_mds: i32,
    /// The features that clients must support.
    pub required_client_features: FeatureBits,
    /// The mask of ranks that the balancer uses, in hexadecimal. Since release 18.
    pub balancer_ranks: String,
    /// The maximum size of a file's extended attributes, in bytes. Since release 18.
    pub max_xattr_size: u64,
    /// The leader of the quiesce database. Since release 20.
    pub quiesce_leader: Gid,
    /// The members of the quiesce database. Since release 20.
    pub quiesce_members: Vec<Gid>,
    /// The fields that newer releases appended.
    pub tail: Bytes,
}

/// The oldest version that is decoded: the first inside an FSMap.
const VERSION_JEWEL: u16 = 10;
/// The oldest version that is encoded.
const VERSION_MIN: u16 = 16;
const VERSION: u16 = 19;

impl Default for MdsMap {
    fn default() -> Self {
        Self {
            version: VERSION_MIN,
            epoch: MapEpoch(0),
            flags: FsFlags::INITIAL,
            last_failure: 0,
            root: MdsRank(0),
            session_timeout: 60,
            session_autoclose: 300,
            max_file_size: 1 << 40,
            max_mds: 1,
            daemons: BTreeMap::new(),
            data_pools: Vec::new(),
            cas_pool: -1,
            compat: CompatSet::default(),
            metadata_pool: PoolId(-1),
            created: UTime::default(),
            modified: UTime::default(),
            tableserver: MdsRank(0),
            in_ranks: BTreeSet::new(),
            up: BTreeMap::new(),
            failed: BTreeSet::new(),
            stopped: BTreeSet::new(),
            damaged: BTreeSet::new(),
            last_failure_osd_epoch: 0,
            ever_allowed: 0,
            explicitly_allowed: 0,
            inline_data: false,
            enabled: false,
            // Ceph daemons ignore this name, but an empty map has it.
            fs_name: "cephfs".into(),
            balancer: String::new(),
            standby_count_wanted: -1,
            old_max_mds: 0,
            required_client_features: FeatureBits::default(),
            balancer_ranks: "-1".into(),
            max_xattr_size: 1 << 16,
            quiesce_leader: Gid(0),
            quiesce_members: Vec::new(),
            tail: Bytes::new(),
        }
    }
}

impl MdsMap {
    /// Returns the encoding version `ev` that a release writes.
    #[must_use]
    pub fn version_of(release: Release) -> u16 {
        match release {
            Release::Pacific | Release::Quincy => 16,
            Release::Reef => 18,
            Release::Squid | Release::Tentacle => 19,
        }
    }

    /// Returns the daemon that holds a rank.
    #[must_use]
    pub fn holder(&self, rank: MdsRank) -> Option<&MdsInfo> {
        self.daemons.get(self.up.get(&rank)?)
    }

    /// Returns the standby-replay daemon of a rank.
    #[must_use]
    pub fn follower(&self, rank: MdsRank) -> Option<&MdsInfo> {
        self.daemons.values().find(|info| info.rank == rank && info.state == MdsState::STANDBY_REPLAY)
    }

    /// Returns the daemons that hold ranks, in rank order.
    pub fn holders(&self) -> impl Iterator<Item = &MdsInfo> {
        self.up.values().filter_map(|gid| self.daemons.get(gid))
    }

    /// Returns whether a rank is failed, damaged or recovering.
    #[must_use]
    pub fn is_degraded(&self) -> bool {
        !self.failed.is_empty()
            || !self.damaged.is_empty()
            || self.holders().any(|info| info.state.is_recovering())
    }

    /// Returns whether daemons may take over ranks.
    #[must_use]
    pub fn is_joinable(&self) -> bool {
        !self.flags.contains(FsFlags::NOT_JOINABLE)
    }

    /// Encodes the map for a peer with these features.
    #[must_use]
    pub fn to_bytes_for(&self, reader: Features) -> Bytes {
        self.to_bytes_as(Encoding::for_reader(reader))
    }

    pub(super) fn to_bytes_as(&self, form: Encoding) -> Bytes {
        let mut out = Vec::new();
        envelope(&mut out, 5, 4, |out| self.write(out, form));
        out.into()
    }

    fn write(&self, out: &mut Vec<u8>, form: Encoding) {
        self.epoch.encode(out);
        self.flags.encode(out);
        self.last_failure.encode(out);
        self.root.encode(out);
        self.session_timeout.encode(out);
        self.session_autoclose.encode(out);
        self.max_file_size.encode(out);
        self.max_mds.encode(out);
        encode_daemons(&self.daemons, out, form);
        self.data_pools.encode(out);
        self.cas_pool.encode(out);
        self.version.encode(out);
        self.compat.encode(out);
        self.metadata_pool.encode(out);
        self.created.encode(out);
        self.modified.encode(out);
        self.tableserver.encode(out);
        self.in_ranks.encode(out);
        // Obsolete per-rank incarnations. Old decoders accept any increasing values.
        self.in_ranks.iter().map(|rank| (*rank, self.epoch)).collect::<BTreeMap<_, _>>().encode(out);
        self.up.encode(out);
        self.failed.encode(out);
        self.stopped.encode(out);
        self.last_failure_osd_epoch.encode(out);
        self.ever_allowed.encode(out);
        self.explicitly_allowed.encode(out);
        self.inline_data.encode(out);
        self.enabled.encode(out);
        self.fs_name.encode(out);
        self.damaged.encode(out);
        self.balancer.encode(out);
        self.standby_count_wanted.encode(out);
        self.old_max_mds.encode(out);
        // `min_compat_client`, which `required_client_features` replaced.
        0u8.encode(out);
        self.required_client_features.encode(out);
        if self.version >= 17 {
            self.balancer_ranks.encode(out);
        }
        if self.version >= 18 {
            self.max_xattr_size.encode(out);
        }
        if self.version >= 19 {
            self.quiesce_leader.encode(out);
            self.quiesce_members.encode(out);
        }
        out.extend_from_slice(&self.tail);
    }
}

impl Encode for MdsMap {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 5, 4, |out| self.write(out, Encoding::Full));
    }
}

impl Decode for MdsMap {
    /// Accepts the encodings of Jewel and later. An upgrade does not rewrite the FSMap while no MDS runs.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MDSMap", 5, |_, input| {
            let mut map = Self {
                epoch: Decode::decode(input)?,
                flags: Decode::decode(input)?,
                last_failure: Decode::decode(input)?,
                root: Decode::decode(input)?,
                session_timeout: Decode::decode(input)?,
                session_autoclose: Decode::decode(input)?,
                max_file_size: Decode::decode(input)?,
                max_mds: Decode::decode(input)?,
                daemons: Decode::decode(input)?,
                data_pools: Decode::decode(input)?,
                cas_pool: Decode::decode(input)?,
                version: Decode::decode(input)?,
                ..Self::default()
            };
            if map.version < VERSION_JEWEL {
                return Err(DecodeError::Invalid { what: "MDSMap version", value: map.version.into() });
            }
            map.read_rest(input)?;
            map.version = map.version.max(VERSION_MIN);
            Ok(map)
        })
    }
    const SIZE_MIN: usize = 200;
}

impl MdsMap {
    fn read_rest(&mut self, input: &mut Reader<'_>) -> Result<(), DecodeError> {
        self.compat = Decode::decode(input)?;
        self.metadata_pool = Decode::decode(input)?;
        self.created = Decode::decode(input)?;
        self.modified = Decode::decode(input)?;
        self.tableserver = Decode::decode(input)?;
        self.in_ranks = Decode::decode(input)?;
        BTreeMap::<MdsRank, i32>::decode(input)?;
        self.up = Decode::decode(input)?;
        self.failed = Decode::decode(input)?;
        self.stopped = Decode::decode(input)?;
        self.last_failure_osd_epoch = Decode::decode(input)?;
        self.ever_allowed = Decode::decode(input)?;
        self.explicitly_allowed = Decode::decode(input)?;
        self.inline_data = Decode::decode(input)?;
        self.enabled = Decode::decode(input)?;
        self.fs_name = Decode::decode(input)?;
        self.damaged = Decode::decode(input)?;
        if self.version >= 11 {
            self.balancer = Decode::decode(input)?;
        }
        if self.version >= 12 {
            self.standby_count_wanted = Decode::decode(input)?;
        }
        if self.version >= 13 {
            self.old_max_mds = Decode::decode(input)?;
        }
        if self.version >= 14 {
            self.required_client_features = feature_of_release(u8::decode(input)?).into_iter().collect();
        }
        if self.version >= 16 {
            self.required_client_features = Decode::decode(input)?;
        }
        if self.version >= 17 {
            self.balancer_ranks = Decode::decode(input)?;
        }
        if self.version >= 18 {
            self.max_xattr_size = Decode::decode(input)?;
        }
        if self.version >= 19 {
            self.quiesce_leader = Decode::decode(input)?;
            self.quiesce_members = Decode::decode(input)?;
        }
        if self.version > VERSION {
            self.tail = Bytes::copy_from_slice(input.take_rest());
        }
        Ok(())
    }
}

/// Returns the client feature that replaces a `min_compat_client`. Version 14 stores "none" as -1.
fn feature_of_release(release: u8) -> Option<usize> {
    match release {
        // Jewel to Mimic.
        10..=13 => Some(usize::from(release) - 5),
        14 => Some(12),
        15..=127 => Some(13),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_that_were_stored_before_pacific_decode() {
        let map = MdsMap { fs_name: "old".into(), ..MdsMap::default() };
        let bytes = map.to_bytes();
        // Without daemons and data pools, `ev` follows the envelope's 6 bytes and 52 bytes of fields.
        assert_eq!(bytes[58], 16);
        let decode_as = |version: u8, cut: usize, last: &[u8]| {
            let mut old = Vec::new();
            envelope(&mut old, 5, 4, |out| {
                out.extend_from_slice(&bytes[6..bytes.len() - cut]);
                out.extend_from_slice(last);
            });
            old[58] = version;
            MdsMap::from_bytes(&old).unwrap()
        };
        for (version, cut) in [(10, 17), (11, 13), (12, 9), (13, 5), (15, 4)] {
            assert_eq!(decode_as(version, cut, &[]), map, "{version}");
        }
        assert_eq!(decode_as(14, 5, &[0xff]), map);
        assert_eq!(decode_as(15, 5, &[14]).required_client_features.iter().collect::<Vec<_>>(), [12]);
    }
}

//! `MOSDBoot`: a starting OSD's request to be marked up.

use std::collections::BTreeMap;

use crate::addr::AddrVec;
use crate::compat_set::CompatSet;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::id::{Fsid, MapEpoch};
use crate::message::PaxosServiceMessage;
use crate::metadata::Metadata;
use crate::osd::OsdId;
use crate::time::UTime;

/// An OSD has started.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct MOSDBoot {
    /// The Paxos service header, with the OSD's newest map epoch.
    pub paxos: PaxosServiceMessage,
    /// The superblock from the OSD's disk.
    pub superblock: Superblock,
    /// The heartbeat addresses on the cluster network.
    pub heartbeat_back: AddrVec,
    /// The addresses for traffic from other OSDs.
    pub cluster: AddrVec,
    /// The epoch in which this process first came up, or 0 if it never did.
    pub boot_epoch: MapEpoch,
    /// The heartbeat addresses on the public network.
    pub heartbeat_front: AddrVec,
    /// Metadata about the OSD and its host.
    pub metadata: Metadata,
    /// The OSD's feature bits.
    pub osd_features: u64,
}

/// `OSDSuperblock`: an OSD's identity and the maps that it has.
///
/// ```text
/// ENCODE(10 | 11, 5){ fsid cluster | i32 whoami | u32 current_epoch, oldest_map, newest_map | f64 weight
///   | CompatSet | u32 clean_thru, mounted | uuid osd | u32 last_map_marked_full
///   | map<i64 pool, u32> pool_last_map_marked_full | u32 purged_snaps_last | utime last_purged_snaps_scrub
///   | u32 trim_lower_bound | [11] u32 n, n * (u32 first, u32 count) maps }
/// ```
/// Since v11 (Ceph 20) the maps are stored as intervals, and `oldest_map` and `newest_map` are encoded as 0.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Superblock {
    /// The cluster's fsid.
    pub cluster: Fsid,
    /// The OSD ID.
    pub whoami: OsdId,
    /// The last map epoch that the OSD used.
    pub current_epoch: MapEpoch,
    /// The oldest map epoch that the OSD has.
    pub oldest_map: MapEpoch,
    /// The newest map epoch that the OSD has.
    pub newest_map: MapEpoch,
    /// The weight. Unused.
    pub weight: f64,
    /// The features that the OSD's on-disk format requires.
    pub compat: CompatSet,
    /// The epoch through which all of the OSD's PGs were clean.
    pub clean_thru: MapEpoch,
    /// The epoch in which the OSD started before its last clean shutdown.
    pub mounted: MapEpoch,
    /// The OSD's UUID. Unlike the ID, it is not reused for another OSD.
    pub osd: Fsid,
    /// The last epoch in which the OSD saw the cluster marked full.
    pub last_map_marked_full: MapEpoch,
    /// The last epoch in which the OSD saw each pool marked full.
    pub pool_last_map_marked_full: BTreeMap<i64, MapEpoch>,
    /// The last epoch whose purged snapshots the OSD knows.
    pub purged_snaps_last: MapEpoch,
    /// The time of the last scrub for leftovers of purged snapshots.
    pub last_purged_snaps_scrub: UTime,
    /// The oldest map epoch that the monitors keep, as last reported to the OSD.
    pub trim_lower_bound: MapEpoch,
    /// The epochs that the OSD has, as (first, count) intervals. `None` before Ceph 20.
    pub maps: Option<Vec<(u32, u32)>>,
}

impl Encode for Superblock {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, if self.maps.is_some() { 11 } else { 10 }, 5, |out| {
            self.cluster.encode(out);
            self.whoami.encode(out);
            self.current_epoch.encode(out);
            let shown = |epoch: MapEpoch| if self.maps.is_some() { MapEpoch(0) } else { epoch };
            shown(self.oldest_map).encode(out);
            shown(self.newest_map).encode(out);
            self.weight.encode(out);
            self.compat.encode(out);
            self.clean_thru.encode(out);
            self.mounted.encode(out);
            self.osd.encode(out);
            self.last_map_marked_full.encode(out);
            self.pool_last_map_marked_full.encode(out);
            self.purged_snaps_last.encode(out);
            self.last_purged_snaps_scrub.encode(out);
            self.trim_lower_bound.encode(out);
            if let Some(maps) = &self.maps {
                maps.encode(out);
            }
        });
    }
}

impl Decode for Superblock {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("OSDSuperblock", 11, |version, input| {
            let mut superblock = Self {
                cluster: Decode::decode(input)?,
                whoami: Decode::decode(input)?,
                current_epoch: Decode::decode(input)?,
                oldest_map: Decode::decode(input)?,
                newest_map: Decode::decode(input)?,
                weight: Decode::decode(input)?,
                compat: Decode::decode(input)?,
                clean_thru: Decode::decode(input)?,
                mounted: Decode::decode(input)?,
                osd: Decode::decode(input)?,
                last_map_marked_full: Decode::decode(input)?,
                pool_last_map_marked_full: Decode::decode(input)?,
                ..Self::default()
            };
            if version >= 9 {
                superblock.purged_snaps_last = Decode::decode(input)?;
                superblock.last_purged_snaps_scrub = Decode::decode(input)?;
            }
            if version >= 10 {
                superblock.trim_lower_bound = Decode::decode(input)?;
            }
            if version >= 11 {
                let maps: Vec<(u32, u32)> = Decode::decode(input)?;
                superblock.oldest_map = MapEpoch(maps.first().map_or(0, |(first, _)| *first));
                let after = maps.last().map_or(0, |(first, count)| first.saturating_add(*count));
                superblock.newest_map = MapEpoch(after.saturating_sub(1));
                superblock.maps = Some(maps);
            }
            Ok(superblock)
        })
    }
    const SIZE_MIN: usize = 6;
}

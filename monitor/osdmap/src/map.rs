//! The map of a cluster's OSDs, pools and placement: `OSDMap`.

mod codec;
mod flags;
mod queries;

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_types::encode::{Decode, Encode};
use mon_types::id::{Fsid, MapEpoch};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

pub(crate) use self::codec::checksum_of;
pub use self::flags::MapFlags;
use crate::blocklist::Blocklist;
use crate::crush::CrushMap;
use crate::osd::{Osd, OsdState};
use crate::pool::Pool;
use crate::shared::{SharedList, SharedMap};
use crate::snaps::SnapSet;
use crate::text::Text;
use mon_types::osd::{OsdId, PgId, PoolId};

/// The upper limit on `max_osd`. A large value is cheap to encode, but every daemon must hold that many entries.
pub const MAX_OSD_LIMIT: u32 = 1 << 20;

/// The settings of an erasure-code profile, by name.
pub type ErasureCodeProfile = BTreeMap<Text, Text>;

/// Everything that daemons and clients have to agree on to find data.
///
/// A clone is cheap and shares memory with the original. Changing one OSD copies its chunk of 64.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OsdMap {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The map's epoch, starting at 1.
    pub epoch: MapEpoch,
    /// The creation time of the cluster.
    pub created: UTime,
    /// The creation time of this epoch.
    pub modified: UTime,
    /// Pools by ID.
    pub pools: SharedMap<PoolId, Arc<Pool>>,
    /// Pool names by ID.
    pub pool_names: SharedMap<PoolId, Text>,
    /// The highest pool ID ever allocated.
    pub pool_max: PoolId,
    /// Cluster-wide flags.
    pub flags: MapFlags,
    /// One entry for each ID below `max_osd`, whether or not the OSD exists.
    pub osds: SharedList<Osd>,
    /// Whether any OSD ever had its own primary affinity. If so, the map encodes all affinities.
    pub has_primary_affinity: bool,
    /// Temporary acting sets, which serve a PG until its up set has the data.
    pub pg_temp: SharedMap<PgId, Arc<[OsdId]>>,
    /// Temporary primaries of PGs.
    pub primary_temp: SharedMap<PgId, OsdId>,
    /// The CRUSH map.
    pub crush: Arc<CrushMap>,
    /// The number of changes to the CRUSH map.
    pub crush_version: u32,
    /// Erasure-code profiles by name.
    pub erasure_code_profiles: Arc<BTreeMap<Text, ErasureCodeProfile>>,
    /// Explicit mappings of PGs.
    pub pg_upmap: SharedMap<PgId, Arc<[OsdId]>>,
    /// Replacements of single OSDs in a PG's mapping, as from-to pairs.
    pub pg_upmap_items: SharedMap<PgId, Arc<[(OsdId, OsdId)]>>,
    /// Explicit primaries of PGs.
    pub pg_upmap_primaries: SharedMap<PgId, OsdId>,
    /// Snapshots that this epoch removed.
    pub new_removed_snaps: Arc<BTreeMap<PoolId, SnapSet>>,
    /// Snapshots that this epoch marked as purged.
    pub new_purged_snaps: Arc<BTreeMap<PoolId, SnapSet>>,
    /// The time when an OSD last went up or down.
    pub last_up_change: UTime,
    /// The time when an OSD last went in or out.
    pub last_in_change: UTime,
    /// Blocklisted clients, which OSDs reject.
    pub blocklist: Blocklist,
    /// Blocklisted networks, whose clients OSDs reject.
    pub range_blocklist: Blocklist,
    /// The epoch of a cluster snapshot (obsolete, but still encoded).
    pub cluster_snapshot_epoch: MapEpoch,
    /// The name of the cluster snapshot.
    pub cluster_snapshot: Text,
    /// The usage ratio at which an OSD is nearfull.
    pub nearfull_ratio: f32,
    /// The usage ratio at which an OSD is full and rejects writes.
    pub full_ratio: f32,
    /// The usage ratio at which an OSD rejects backfill.
    pub backfillfull_ratio: f32,
    /// The oldest allowed client release.
    pub require_min_compat_client: ReleaseNumber,
    /// The oldest OSD release that may boot. Maps are encoded as by this release.
    pub require_osd_release: ReleaseNumber,
    /// Snapshots that are removed and not purged yet.
    pub removed_snaps_queue: SharedMap<PoolId, SnapSet>,
    /// Flags such as `noout` for all OSDs under a CRUSH bucket.
    pub crush_node_flags: Arc<BTreeMap<i32, OsdState>>,
    /// Flags such as `noout` for all OSDs of a device class.
    pub device_class_flags: Arc<BTreeMap<i32, OsdState>>,
    /// The stretch mode state.
    pub stretch: StretchMode,
    /// Whether Crimson OSDs may join.
    pub allow_crimson: bool,
}

/// The state of stretch mode: a cluster over two sites with a tiebreaker monitor.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct StretchMode {
    /// Whether stretch mode is enabled.
    pub enabled: bool,
    /// The number of sites.
    pub bucket_count: u32,
    /// The number of failed sites. Nonzero in degraded stretch mode.
    pub degraded: u32,
    /// Nonzero while a returned site recovers.
    pub recovering: u32,
    /// The CRUSH type of the sites.
    pub bucket: i32,
}

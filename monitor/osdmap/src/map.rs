//! The map of a cluster's OSDs, pools and placement: `OSDMap`.

mod codec;
mod flags;
mod questions;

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

/// More OSDs than this are refused: a number is cheap to write and every daemon has to hold that many.
pub const MAX_OSD_LIMIT: u32 = 1 << 20;

/// Settings of an erasure code by their names.
pub type ErasureCodeProfile = BTreeMap<Text, Text>;

/// Everything that daemons and clients have to agree on to find data.
///
/// A copy is cheap and shares memory with the map it was made of; a change of one OSD copies the 64 around it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OsdMap {
    /// The cluster.
    pub fsid: Fsid,
    /// Counts the maps, from 1.
    pub epoch: MapEpoch,
    /// When the cluster was made.
    pub created: UTime,
    /// When this map was.
    pub modified: UTime,
    /// Pools by number.
    pub pools: SharedMap<PoolId, Arc<Pool>>,
    /// Their names.
    pub pool_names: SharedMap<PoolId, Text>,
    /// The highest number that a pool ever had.
    pub pool_max: PoolId,
    /// Settings for the whole cluster.
    pub flags: MapFlags,
    /// One entry for each number below `max_osd`, whether there is such an OSD or not.
    pub osds: SharedList<Osd>,
    /// Whether any OSD ever had an affinity of its own: then the map lists them all.
    pub has_primary_affinity: bool,
    /// The OSDs that serve a group until its own have its data.
    pub pg_temp: SharedMap<PgId, Arc<[OsdId]>>,
    /// The primary of a group until then.
    pub primary_temp: SharedMap<PgId, OsdId>,
    /// Where data is placed.
    pub crush: Arc<CrushMap>,
    /// Counts changes of the CRUSH map.
    pub crush_version: u32,
    /// Erasure codes by name.
    pub erasure_code_profiles: Arc<BTreeMap<Text, ErasureCodeProfile>>,
    /// Groups that are placed by hand.
    pub pg_upmap: SharedMap<PgId, Arc<[OsdId]>>,
    /// Groups where single OSDs are replaced: by whom each.
    pub pg_upmap_items: SharedMap<PgId, Arc<[(OsdId, OsdId)]>>,
    /// Groups that are led by an OSD of choice.
    pub pg_upmap_primaries: SharedMap<PgId, OsdId>,
    /// Snapshots that this epoch removed.
    pub new_removed_snaps: Arc<BTreeMap<PoolId, SnapSet>>,
    /// Snapshots whose objects are known to be gone since this epoch.
    pub new_purged_snaps: Arc<BTreeMap<PoolId, SnapSet>>,
    /// When an OSD last went up or down.
    pub last_up_change: UTime,
    /// When an OSD last went in or out.
    pub last_in_change: UTime,
    /// Clients that OSDs turn away.
    pub blocklist: Blocklist,
    /// Networks whose clients OSDs turn away.
    pub range_blocklist: Blocklist,
    /// The epoch of a snapshot of the whole cluster; long gone, and written all the same.
    pub cluster_snapshot_epoch: MapEpoch,
    /// What that snapshot is called.
    pub cluster_snapshot: Text,
    /// From how full on a device warns.
    pub nearfull_ratio: f32,
    /// From how full on a device takes no more writes.
    pub full_ratio: f32,
    /// From how full on a device takes no more backfill.
    pub backfillfull_ratio: f32,
    /// Older clients are turned away.
    pub require_min_compat_client: ReleaseNumber,
    /// Older OSDs do not start, and maps are written as this release does.
    pub require_osd_release: ReleaseNumber,
    /// Snapshots that are removed and not purged yet.
    pub removed_snaps_queue: SharedMap<PoolId, SnapSet>,
    /// `noout` and the like for all OSDs under a CRUSH bucket.
    pub crush_node_flags: Arc<BTreeMap<i32, OsdState>>,
    /// The same for all OSDs of a device class.
    pub device_class_flags: Arc<BTreeMap<i32, OsdState>>,
    /// Whether the cluster is spread over sites that may be lost.
    pub stretch: StretchMode,
    /// Whether Crimson OSDs may join.
    pub allow_crimson: bool,
}

/// A cluster over two sites and an arbiter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct StretchMode {
    /// Whether it is one.
    pub enabled: bool,
    /// How many sites there are.
    pub bucket_count: u32,
    /// How many are missing.
    pub degraded: u32,
    /// Not zero while a site that came back catches up.
    pub recovering: u32,
    /// The CRUSH type of the sites.
    pub bucket: i32,
}

//! The changes from one map to the next: `OSDMap::Incremental`.

mod codec;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::features::Features;
use mon_types::id::{Fsid, MapEpoch};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

use crate::blocklist::BlocklistKey;
use crate::map::{ErasureCodeProfile, MapFlags, OsdMap, StretchMode};
use crate::osd::{FixedWeight, OsdState, OsdXinfo};
use crate::pool::Pool;
use crate::snaps::SnapSet;
use crate::text::Text;
use mon_types::osd::{OsdId, PgId, PoolId};

/// The difference between a map and its predecessor. Fields that are empty or `None` change nothing.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Incremental {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The epoch of the resulting map.
    pub epoch: MapEpoch,
    /// The creation time of the resulting map.
    pub modified: UTime,
    /// The highest pool ID ever allocated.
    pub new_pool_max: Option<PoolId>,
    /// The complete set of cluster-wide flags, including unchanged ones.
    pub new_flags: Option<MapFlags>,
    /// An encoded full map that replaces the previous one. If it is set, the other changes are ignored.
    pub fullmap: Bytes,
    /// A new encoded CRUSH map.
    pub crush: Bytes,
    /// The new `max_osd`: the number of OSD IDs.
    pub new_max_osd: Option<u32>,
    /// Pools that are new or have changed.
    pub new_pools: BTreeMap<PoolId, Pool>,
    /// The names of new or renamed pools.
    pub new_pool_names: BTreeMap<PoolId, Text>,
    /// Deleted pools.
    pub old_pools: BTreeSet<PoolId>,
    /// OSDs that are marked up, with their public addresses.
    pub new_up_client: BTreeMap<OsdId, AddrVec>,
    /// State bits to toggle. An empty set means [`OsdState::UP`]. Clearing [`OsdState::EXISTS`] removes the OSD.
    pub new_state: BTreeMap<OsdId, OsdState>,
    /// Override weights. A nonzero weight sets `EXISTS`, and clears `NEW` and `AUTOOUT`.
    pub new_weight: BTreeMap<OsdId, FixedWeight>,
    /// Temporary acting sets of PGs. An empty list removes the entry.
    pub new_pg_temp: BTreeMap<PgId, Vec<OsdId>>,
    /// Temporary primaries of PGs. -1 removes the entry.
    pub new_primary_temp: BTreeMap<PgId, OsdId>,
    /// New primary affinities.
    pub new_primary_affinity: BTreeMap<OsdId, FixedWeight>,
    /// Erasure-code profiles that are new or have changed.
    pub new_erasure_code_profiles: BTreeMap<Text, ErasureCodeProfile>,
    /// Removed erasure-code profiles.
    pub old_erasure_code_profiles: Vec<Text>,
    /// New `pg_upmap` entries: explicit mappings of PGs.
    pub new_pg_upmap: BTreeMap<PgId, Vec<OsdId>>,
    /// Removed `pg_upmap` entries.
    pub old_pg_upmap: BTreeSet<PgId>,
    /// New `pg_upmap_items` entries: replacements of single OSDs in a PG's mapping.
    pub new_pg_upmap_items: BTreeMap<PgId, Vec<(OsdId, OsdId)>>,
    /// Removed `pg_upmap_items` entries.
    pub old_pg_upmap_items: BTreeSet<PgId>,
    /// Removed snapshots, to be trimmed.
    pub new_removed_snaps: BTreeMap<PoolId, SnapSet>,
    /// Snapshots whose clones have all been trimmed.
    pub new_purged_snaps: BTreeMap<PoolId, SnapSet>,
    /// The time when an OSD last went up or down, or zero if unchanged.
    pub new_last_up_change: UTime,
    /// The time when an OSD last went in or out, or zero if unchanged.
    pub new_last_in_change: UTime,
    /// New `pg_upmap_primary` entries: explicit primaries of PGs.
    pub new_pg_upmap_primary: BTreeMap<PgId, OsdId>,
    /// Removed `pg_upmap_primary` entries.
    pub old_pg_upmap_primary: BTreeSet<PgId>,
    /// Heartbeat addresses on the cluster network, for the OSDs in `new_up_client`.
    pub new_hb_back_up: BTreeMap<OsdId, AddrVec>,
    /// The last epoch in which each OSD is known to have been up.
    pub new_up_thru: BTreeMap<OsdId, MapEpoch>,
    /// The first and last epoch of an interval that ended with a clean shutdown.
    pub new_last_clean_interval: BTreeMap<OsdId, (MapEpoch, MapEpoch)>,
    /// OSDs whose data is lost, with the epoch of the loss.
    pub new_lost: BTreeMap<OsdId, MapEpoch>,
    /// Clients to blocklist, with expiry times. An existing entry keeps its time.
    pub new_blocklist: BTreeMap<BlocklistKey, UTime>,
    /// Clients to remove from the blocklist.
    pub old_blocklist: Vec<EntityAddr>,
    /// Cluster network addresses, for the OSDs in `new_up_client`.
    pub new_up_cluster: BTreeMap<OsdId, AddrVec>,
    /// The name of a cluster snapshot (obsolete).
    pub cluster_snapshot: Text,
    /// The UUID for each OSD ID.
    pub new_uuid: BTreeMap<OsdId, Fsid>,
    /// Extended OSD info, which the monitors maintain.
    pub new_xinfo: BTreeMap<OsdId, OsdXinfo>,
    /// Heartbeat addresses on the public network, for the OSDs in `new_up_client`.
    pub new_hb_front_up: BTreeMap<OsdId, AddrVec>,
    /// The features that the resulting map is encoded with.
    pub encode_features: Features,
    /// The usage ratio at which an OSD is nearfull.
    pub new_nearfull_ratio: Option<f32>,
    /// The usage ratio at which an OSD is full and rejects writes.
    pub new_full_ratio: Option<f32>,
    /// The usage ratio at which an OSD rejects backfill.
    pub new_backfillfull_ratio: Option<f32>,
    /// The new oldest client release. Older clients are rejected.
    pub new_require_min_compat_client: Option<ReleaseNumber>,
    /// The new oldest OSD release. Older OSDs are rejected.
    pub new_require_osd_release: Option<ReleaseNumber>,
    /// Flags for all OSDs under a CRUSH bucket. An empty set removes the entry.
    pub new_crush_node_flags: BTreeMap<i32, OsdState>,
    /// Flags for all OSDs of a device class. An empty set removes the entry.
    pub new_device_class_flags: BTreeMap<i32, OsdState>,
    /// The new stretch mode state.
    pub new_stretch: Option<StretchMode>,
    /// Networks to blocklist, with expiry times. An existing entry keeps its time.
    pub new_range_blocklist: BTreeMap<BlocklistKey, UTime>,
    /// Networks to remove from the blocklist.
    pub old_range_blocklist: Vec<EntityAddr>,
    /// Whether Crimson OSDs may join.
    pub new_allow_crimson: Option<bool>,
    /// The checksum of the resulting map.
    pub full_crc: u32,
}

impl Incremental {
    /// Whether this change may remap a PG or change its primary. This check is far cheaper than mapping the PG.
    #[must_use]
    pub fn may_remap(&self, pg: PgId) -> bool {
        let spares_osds = self.new_max_osd.is_none()
            && self.new_up_client.is_empty()
            && self.new_state.is_empty()
            && self.new_weight.is_empty()
            && self.new_primary_affinity.is_empty();
        !(spares_osds && self.fullmap.is_empty() && self.crush.is_empty())
            || self.new_pools.contains_key(&pg.pool)
            || self.old_pools.contains(&pg.pool)
            || self.new_pg_temp.contains_key(&pg)
            || self.new_primary_temp.contains_key(&pg)
            || self.new_pg_upmap.contains_key(&pg)
            || self.old_pg_upmap.contains(&pg)
            || self.new_pg_upmap_items.contains_key(&pg)
            || self.old_pg_upmap_items.contains(&pg)
            || self.new_pg_upmap_primary.contains_key(&pg)
            || self.old_pg_upmap_primary.contains(&pg)
    }

    /// Creates an empty incremental that follows a map. Its time, features and checksum are set when the epoch is
    /// finalized.
    #[must_use]
    pub fn after(map: &OsdMap) -> Self {
        Self { fsid: map.fsid, epoch: map.epoch.next(), ..Self::default() }
    }
}

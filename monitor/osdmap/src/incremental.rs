//! What makes the next map out of one: `OSDMap::Incremental`.

mod codec;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::features::Features;
use mon_types::id::{Fsid, MapEpoch};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

use crate::blocklist::Blocked;
use crate::map::{ErasureCodeProfile, MapFlags, OsdMap, StretchMode};
use crate::osd::{OsdState, OsdXinfo, Share};
use crate::pool::Pool;
use crate::snaps::SnapSet;
use crate::text::Text;
use mon_types::osd::{OsdId, PgId, PoolId};

/// The difference between a map and the one before it. What is empty or none stays as it is.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Incremental {
    /// The cluster.
    pub fsid: Fsid,
    /// Of the map that comes out.
    pub epoch: MapEpoch,
    /// When that map was made.
    pub modified: UTime,
    /// The highest number that a pool ever had.
    pub new_pool_max: Option<PoolId>,
    /// All settings for the cluster, those that stay included.
    pub new_flags: Option<MapFlags>,
    /// A whole map that replaces the one before, in bytes; nothing else is looked at then.
    pub fullmap: Bytes,
    /// A new CRUSH map in bytes.
    pub crush: Bytes,
    /// How many numbers for OSDs there are.
    pub new_max_osd: Option<u32>,
    /// Pools that are new or have changed.
    pub new_pools: BTreeMap<PoolId, Pool>,
    /// Names of pools that are new or have another one.
    pub new_pool_names: BTreeMap<PoolId, Text>,
    /// Pools that are gone.
    pub old_pools: BTreeSet<PoolId>,
    /// OSDs that are up, with their addresses for clients.
    pub new_up_client: BTreeMap<OsdId, AddrVec>,
    /// Bits to turn over; none at all means [`OsdState::UP`]. To turn [`OsdState::EXISTS`] off forgets the OSD.
    pub new_state: BTreeMap<OsdId, OsdState>,
    /// Weights. One that is not zero makes the OSD exist, and no longer new or marked out by a monitor.
    pub new_weight: BTreeMap<OsdId, Share>,
    /// Temporary OSDs of groups; an empty list removes the entry.
    pub new_pg_temp: BTreeMap<PgId, Vec<OsdId>>,
    /// Temporary primaries of groups; -1 removes the entry.
    pub new_primary_temp: BTreeMap<PgId, OsdId>,
    /// How readily OSDs become primaries.
    pub new_primary_affinity: BTreeMap<OsdId, Share>,
    /// Erasure codes that are new or have changed.
    pub new_erasure_code_profiles: BTreeMap<Text, ErasureCodeProfile>,
    /// Erasure codes that are gone.
    pub old_erasure_code_profiles: Vec<Text>,
    /// Groups placed by hand.
    pub new_pg_upmap: BTreeMap<PgId, Vec<OsdId>>,
    /// Groups that no longer are.
    pub old_pg_upmap: BTreeSet<PgId>,
    /// Groups where single OSDs are replaced.
    pub new_pg_upmap_items: BTreeMap<PgId, Vec<(OsdId, OsdId)>>,
    /// Groups where none are any more.
    pub old_pg_upmap_items: BTreeSet<PgId>,
    /// Snapshots to be removed.
    pub new_removed_snaps: BTreeMap<PoolId, SnapSet>,
    /// Snapshots whose objects are gone.
    pub new_purged_snaps: BTreeMap<PoolId, SnapSet>,
    /// When an OSD last went up or down; zero when that is as before.
    pub new_last_up_change: UTime,
    /// When an OSD last went in or out; zero when that is as before.
    pub new_last_in_change: UTime,
    /// Groups led by an OSD of choice.
    pub new_pg_upmap_primary: BTreeMap<PgId, OsdId>,
    /// Groups that no longer are.
    pub old_pg_upmap_primary: BTreeSet<PgId>,
    /// Addresses for heartbeats over the cluster's network, of the OSDs in `new_up_client`.
    pub new_hb_back_up: BTreeMap<OsdId, AddrVec>,
    /// Until when OSDs are known to have been up.
    pub new_up_thru: BTreeMap<OsdId, MapEpoch>,
    /// First and last epoch of an interval that ended with a clean stop.
    pub new_last_clean_interval: BTreeMap<OsdId, (MapEpoch, MapEpoch)>,
    /// OSDs whose data is lost, since when.
    pub new_lost: BTreeMap<OsdId, MapEpoch>,
    /// Clients to turn away. An entry that is there already keeps its time.
    pub new_blocklist: BTreeMap<Blocked, UTime>,
    /// Clients to let in again.
    pub old_blocklist: Vec<EntityAddr>,
    /// Addresses for other OSDs, of those in `new_up_client`.
    pub new_up_cluster: BTreeMap<OsdId, AddrVec>,
    /// The name of a snapshot of the whole cluster; long gone.
    pub cluster_snapshot: Text,
    /// Which OSD has a number.
    pub new_uuid: BTreeMap<OsdId, Fsid>,
    /// What monitors remember of OSDs.
    pub new_xinfo: BTreeMap<OsdId, OsdXinfo>,
    /// Addresses for heartbeats over the public network, of the OSDs in `new_up_client`.
    pub new_hb_front_up: BTreeMap<OsdId, AddrVec>,
    /// What the map that comes out is written with.
    pub encode_features: Features,
    /// From how full on a device warns.
    pub new_nearfull_ratio: Option<f32>,
    /// From how full on a device takes no more writes.
    pub new_full_ratio: Option<f32>,
    /// From how full on a device takes no more backfill.
    pub new_backfillfull_ratio: Option<f32>,
    /// Older clients are turned away from now on.
    pub new_require_min_compat_client: Option<ReleaseNumber>,
    /// Older OSDs are turned away from now on.
    pub new_require_osd_release: Option<ReleaseNumber>,
    /// Flags for all OSDs under a CRUSH bucket; none at all removes the entry.
    pub new_crush_node_flags: BTreeMap<i32, OsdState>,
    /// Flags for all OSDs of a device class; none at all removes the entry.
    pub new_device_class_flags: BTreeMap<i32, OsdState>,
    /// What becomes of the stretch mode.
    pub new_stretch: Option<StretchMode>,
    /// Networks whose clients are turned away. An entry that is there already keeps its time.
    pub new_range_blocklist: BTreeMap<Blocked, UTime>,
    /// Networks to let in again.
    pub old_range_blocklist: Vec<EntityAddr>,
    /// Whether Crimson OSDs may join.
    pub new_allow_crimson: Option<bool>,
    /// The checksum of the map that comes out.
    pub full_crc: u32,
}

impl Incremental {
    /// Whether other OSDs may hold, serve or lead a group after this change. Asking is far cheaper than placing it.
    #[must_use]
    pub fn may_move(&self, pg: PgId) -> bool {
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

    /// A change of nothing that follows a map. It has its time, features and checksum when it is sealed.
    #[must_use]
    pub fn after(map: &OsdMap) -> Self {
        Self { fsid: map.fsid, epoch: map.epoch.next(), ..Self::default() }
    }
}

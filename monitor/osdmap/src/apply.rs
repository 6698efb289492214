//! Applies an incremental to a map.
//!
//! Every daemon does this itself and compares the checksum of the result, so the quirks of Ceph's order are
//! binding: a weight creates an OSD before states are toggled, removing an OSD makes the map encode primary
//! affinities, and an existing blocklist entry keeps its expiry time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mon_types::addr::EntityAddr;
use mon_types::encode::{Decode, DecodeError};
use mon_types::id::{Fsid, MapEpoch};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

use crate::blocklist::{Blocklist, BlocklistKey};
use crate::crush::CrushMap;
use crate::incremental::Incremental;
use crate::map::{MAX_OSD_LIMIT, MapFlags, OsdMap};
use crate::osd::{Osd, OsdState};
use crate::shared::SharedMap;
use mon_types::osd::{OsdId, PgId};

/// The reason why an incremental cannot be applied to a map.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// The incremental is from another cluster.
    #[error("the incremental is from cluster {found}, but the map is from cluster {expected}")]
    WrongCluster {
        /// The fsid of the map.
        expected: Fsid,
        /// The fsid of the incremental.
        found: Fsid,
    },
    /// The incremental is not for the map's next epoch.
    #[error("incremental {found} does not follow map {map}: apply those between them first")]
    WrongEpoch {
        /// The epoch of the map.
        map: MapEpoch,
        /// The epoch of the incremental.
        found: MapEpoch,
    },
    /// The incremental changes an OSD beyond `max_osd`.
    #[error("osd.{0} is beyond max_osd")]
    NoSuchOsd(OsdId),
    /// The incremental raises `max_osd` above the supported limit.
    #[error("max_osd {0} is above {limit}", limit = MAX_OSD_LIMIT)]
    TooManyOsds(u32),
    /// The embedded full map cannot be decoded.
    #[error("full map inside the incremental: {0}")]
    FullMap(DecodeError),
    /// The embedded CRUSH map cannot be decoded.
    #[error("CRUSH map inside the incremental: {0}")]
    Crush(DecodeError),
}

/// The first release that counts changes of the CRUSH map and has the flags below.
const NAUTILUS: ReleaseNumber = ReleaseNumber(14);
const LUMINOUS: ReleaseNumber = ReleaseNumber(12);

impl OsdMap {
    /// Returns the next map. Both maps share the memory of unchanged parts.
    ///
    /// To verify that the result matches other daemons' maps, compare the checksum of its encoding with
    /// [`Incremental::full_crc`]; see [`OsdMap::to_bytes_for`] and [`Incremental::encode_features`].
    ///
    /// # Errors
    /// [`ApplyError`] if the incremental does not follow this map, or is invalid.
    pub fn apply(&self, inc: &Incremental) -> Result<Self, ApplyError> {
        if inc.epoch != self.epoch.next() {
            return Err(ApplyError::WrongEpoch { map: self.epoch, found: inc.epoch });
        }
        if inc.epoch.0 > 1 && inc.fsid != self.fsid {
            return Err(ApplyError::WrongCluster { expected: self.fsid, found: inc.fsid });
        }
        if !inc.fullmap.is_empty() {
            let map = Self::from_bytes(&inc.fullmap).map_err(ApplyError::FullMap)?;
            if map.epoch != inc.epoch {
                let value = map.epoch.0.into();
                return Err(ApplyError::FullMap(DecodeError::Invalid { what: "epoch", value }));
            }
            return Ok(map);
        }
        let mut map = self.clone();
        map.fsid = inc.fsid;
        map.epoch = inc.epoch;
        map.modified = inc.modified;
        map.apply_cluster(inc)?;
        map.apply_pools(inc);
        map.apply_osds(inc)?;
        map.apply_placement(inc);
        map.apply_blocklists(inc);
        map.apply_requirements(inc);
        map.apply_crush(inc)?;
        Ok(map)
    }

    fn apply_cluster(&mut self, inc: &Incremental) -> Result<(), ApplyError> {
        self.flags = inc.new_flags.unwrap_or(self.flags);
        if let Some(max_osd) = inc.new_max_osd {
            if max_osd > MAX_OSD_LIMIT {
                return Err(ApplyError::TooManyOsds(max_osd));
            }
            self.osds.resize(max_osd as usize, &Osd::default());
            self.has_primary_affinity &= max_osd > 0;
        }
        self.pool_max = inc.new_pool_max.unwrap_or(self.pool_max);
        if !inc.new_last_up_change.is_zero() {
            self.last_up_change = inc.new_last_up_change;
        }
        if !inc.new_last_in_change.is_zero() {
            self.last_in_change = inc.new_last_in_change;
        }
        self.cluster_snapshot = inc.cluster_snapshot.clone();
        self.cluster_snapshot_epoch =
            if inc.cluster_snapshot.is_empty() { MapEpoch::default() } else { inc.epoch };
        self.nearfull_ratio = inc.new_nearfull_ratio.unwrap_or(self.nearfull_ratio);
        self.backfillfull_ratio = inc.new_backfillfull_ratio.unwrap_or(self.backfillfull_ratio);
        self.full_ratio = inc.new_full_ratio.unwrap_or(self.full_ratio);
        self.stretch = inc.new_stretch.unwrap_or(self.stretch);
        self.allow_crimson = inc.new_allow_crimson.unwrap_or(self.allow_crimson);
        Ok(())
    }

    fn apply_pools(&mut self, inc: &Incremental) {
        for (id, pool) in &inc.new_pools {
            let mut pool = pool.clone();
            pool.last_change = inc.epoch;
            self.pools.insert(*id, Arc::new(pool));
        }
        replace_if_changed(&mut self.new_removed_snaps, &inc.new_removed_snaps);
        replace_if_changed(&mut self.new_purged_snaps, &inc.new_purged_snaps);
        for (id, snaps) in &inc.new_removed_snaps {
            let mut queue = self.removed_snaps_queue.get(id).cloned().unwrap_or_default();
            queue.insert_all(snaps);
            self.removed_snaps_queue.insert(*id, queue);
        }
        for (id, snaps) in &inc.new_purged_snaps {
            if let Some(queue) = self.removed_snaps_queue.get_mut(id) {
                queue.remove_all(snaps);
                if queue.is_empty() {
                    self.removed_snaps_queue.remove(id);
                }
            }
        }
        self.pool_names.extend(inc.new_pool_names.iter().map(|(id, name)| (*id, name.clone())));
        for id in &inc.old_pools {
            self.pools.remove(id);
            self.pool_names.remove(id);
        }
        if !inc.old_erasure_code_profiles.is_empty() || !inc.new_erasure_code_profiles.is_empty() {
            let profiles = Arc::make_mut(&mut self.erasure_code_profiles);
            profiles.retain(|name, _| !inc.old_erasure_code_profiles.contains(name));
            profiles.extend(inc.new_erasure_code_profiles.clone());
        }
    }

    fn apply_osds(&mut self, inc: &Incremental) -> Result<(), ApplyError> {
        for id in inc.touched_osds() {
            let osd =
                id.index().and_then(|index| self.osds.get_mut(index)).ok_or(ApplyError::NoSuchOsd(id))?;
            self.has_primary_affinity |= osd.apply(id, inc);
        }
        Ok(())
    }

    fn apply_placement(&mut self, inc: &Incremental) {
        for (pg, osds) in &inc.new_pg_temp {
            set_or_remove(&mut self.pg_temp, pg, (!osds.is_empty()).then(|| osds[..].into()));
        }
        for (pg, osd) in &inc.new_primary_temp {
            set_or_remove(&mut self.primary_temp, pg, Some(*osd).filter(|osd| osd.0 != -1));
        }
        // Removal wins for an entry that is both added and removed.
        self.pg_upmap.extend(inc.new_pg_upmap.iter().map(|(pg, osds)| (*pg, osds[..].into())));
        remove_all(&mut self.pg_upmap, &inc.old_pg_upmap);
        self.pg_upmap_items.extend(inc.new_pg_upmap_items.iter().map(|(pg, items)| (*pg, items[..].into())));
        remove_all(&mut self.pg_upmap_items, &inc.old_pg_upmap_items);
        self.pg_upmap_primaries.extend(inc.new_pg_upmap_primary.iter().map(|(pg, osd)| (*pg, *osd)));
        remove_all(&mut self.pg_upmap_primaries, &inc.old_pg_upmap_primary);
    }

    fn apply_blocklists(&mut self, inc: &Incremental) {
        change_blocklist(&mut self.blocklist, &inc.new_blocklist, &inc.old_blocklist);
        change_blocklist(&mut self.range_blocklist, &inc.new_range_blocklist, &inc.old_range_blocklist);
    }

    fn apply_requirements(&mut self, inc: &Incremental) {
        // Ceph reads values from 128 on as negative, which means "unknown".
        if let Some(release) =
            inc.new_require_min_compat_client.filter(|release| (1..128).contains(&release.0))
        {
            self.require_min_compat_client = release;
        }
        if let Some(release) = inc.new_require_osd_release.filter(|release| release.0 < 128) {
            self.require_osd_release = release;
            let before_luminous =
                MapFlags::REQUIRE_JEWEL.with(MapFlags::REQUIRE_KRAKEN).with(MapFlags::REQUIRE_LUMINOUS);
            if release >= LUMINOUS {
                self.flags = self.flags.without(before_luminous).with(MapFlags::RECOVERY_DELETES);
            }
            if release >= NAUTILUS {
                self.flags = self.flags.with(MapFlags::PGLOG_HARDLIMIT);
            }
        }
        set_flags(&mut self.crush_node_flags, &inc.new_crush_node_flags);
        set_flags(&mut self.device_class_flags, &inc.new_device_class_flags);
    }

    fn apply_crush(&mut self, inc: &Incremental) -> Result<(), ApplyError> {
        if inc.crush.is_empty() {
            return Ok(());
        }
        self.crush = Arc::new(CrushMap::from_stored(&inc.crush).map_err(ApplyError::Crush)?);
        if self.require_osd_release >= LUMINOUS {
            self.crush_version = self.crush_version.wrapping_add(1);
        }
        let classes = &self.crush.class_names;
        if self.device_class_flags.keys().any(|class| !classes.contains_key(class)) {
            Arc::make_mut(&mut self.device_class_flags).retain(|class, _| classes.contains_key(class));
        }
        Ok(())
    }
}

/// Replaces a value only if it differs, to keep sharing memory: nearly all maps have the same value.
fn replace_if_changed<T: Clone + PartialEq>(shared: &mut Arc<T>, value: &T) {
    if **shared != *value {
        *shared = Arc::new(value.clone());
    }
}

fn set_or_remove<V: Clone>(map: &mut SharedMap<PgId, V>, pg: &PgId, value: Option<V>) {
    match value {
        Some(value) => map.insert(*pg, value),
        None => map.remove(pg),
    };
}

fn remove_all<V: Clone>(map: &mut SharedMap<PgId, V>, pgs: &BTreeSet<PgId>) {
    for pg in pgs {
        map.remove(pg);
    }
}

fn set_flags(flags: &mut Arc<BTreeMap<i32, OsdState>>, new: &BTreeMap<i32, OsdState>) {
    for (id, set) in new {
        if set.is_empty() {
            Arc::make_mut(flags).remove(id);
        } else {
            Arc::make_mut(flags).insert(*id, *set);
        }
    }
}

/// Applies blocklist changes. An address that is already blocklisted keeps its first expiry time.
pub(crate) fn change_blocklist(
    list: &mut Blocklist,
    new: &BTreeMap<BlocklistKey, UTime>,
    old: &[EntityAddr],
) {
    for (addr, until) in new {
        if !list.contains_key(addr) {
            list.insert(*addr, *until);
        }
    }
    for addr in old {
        list.remove(&BlocklistKey(*addr));
    }
}

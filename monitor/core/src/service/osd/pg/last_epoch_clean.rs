//! The last epoch in which each PG was clean, as its primaries' beacons report it. A PG needs all maps since then to peer.

use std::collections::BTreeMap;

use mon_osdmap::{OsdMap, PgId, PoolId};
use mon_types::id::MapEpoch;

/// The epochs by pool, then by PG; 0 for a PG that no OSD has reported. A PG's epoch only grows, so an old report
/// stays a safe bound.
#[derive(Debug, Default)]
pub(in crate::service::osd) struct LastEpochClean(BTreeMap<PoolId, Vec<MapEpoch>>);

impl LastEpochClean {
    /// Records that these PGs were clean in `epoch` or later.
    pub(in crate::service::osd) fn report(&mut self, map: &OsdMap, pgs: &[PgId], epoch: MapEpoch) {
        for pg in pgs {
            let Some(pool) = map.pool(pg.pool) else { continue };
            let epochs = self.0.entry(pg.pool).or_default();
            epochs.resize(pool.pg_num as usize, MapEpoch(0));
            if let Some(known) = epochs.get_mut(pg.seed as usize) {
                *known = epoch.max(*known);
            }
        }
    }

    /// Drops deleted pools and merged PGs. PGs from a split are unknown until they are reported.
    pub(in crate::service::osd) fn map_changed(&mut self, map: &OsdMap) {
        self.0.retain(|id, epochs| {
            map.pool(*id).inspect(|pool| epochs.resize(pool.pg_num as usize, MapEpoch(0))).is_some()
        });
    }

    /// Returns the oldest epoch among the PGs of each pool.
    pub(in crate::service::osd) fn floors<'a>(
        &'a self,
        map: &'a OsdMap,
    ) -> impl Iterator<Item = (PoolId, MapEpoch)> + 'a {
        map.pools.iter().map(|(id, _)| {
            let oldest = self.0.get(id).and_then(|epochs| epochs.iter().min());
            (*id, oldest.copied().unwrap_or_default())
        })
    }
}

//! The conditions under which OSDs activate a PG.

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::OsdMap;
use mon_osdmap::crush::NONE;
use mon_osdmap::pool::Pool;

/// The OSDs' buckets in one map: the failure domains of CRUSH rules, and the sites of stretched pools.
pub(super) struct Peering {
    /// By the bucket's type and the OSD.
    buckets: BTreeMap<(i32, i32), i32>,
}

impl Peering {
    pub(super) fn new(map: &OsdMap) -> Self {
        let mut buckets = BTreeMap::new();
        for kind in map.crush.types.keys().copied().filter(|kind| *kind > 0) {
            for bucket in map.crush.subtrees_of_type(kind) {
                buckets.extend(
                    map.crush.devices_under(bucket.id).into_iter().map(|osd| ((kind, osd), bucket.id)),
                );
            }
        }
        Self { buckets }
    }

    /// Whether a PG serves I/O on these OSDs (`PeeringState::acting_set_writeable`).
    pub(super) fn activates(&self, pool: &Pool, osds: &[i32]) -> bool {
        let spans_sites = pool.peering_crush.filter(|it| it.bucket_count > 0).is_none_or(|needed| {
            let sites: BTreeSet<_> = osds
                .iter()
                .filter_map(|osd| self.buckets.get(&(needed.bucket_barrier as i32, *osd)))
                .collect();
            sites.len() >= needed.bucket_count as usize
                && (needed.mandatory_member == NONE || sites.contains(&needed.mandatory_member))
        });
        osds.len() >= pool.min_size.into() && spans_sites
    }

    /// Whether a PG stops once this up set has its data. A complete up set becomes the acting set, even if it spans too few
    /// sites (`PeeringState::calc_replicated_acting_stretch`).
    pub(super) fn stops_after_backfill(&self, pool: &Pool, up: &[i32]) -> bool {
        up.len() >= pool.size.into() && !self.activates(pool, up)
    }

    /// Returns the number of buckets of a type that these OSDs are in.
    pub(super) fn spread(&self, kind: i32, osds: &[i32]) -> usize {
        osds.iter().filter_map(|osd| self.buckets.get(&(kind, *osd))).collect::<BTreeSet<_>>().len()
    }
}

//! The conditions under which OSDs activate a PG.

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::OsdMap;
use mon_osdmap::crush::NONE;
use mon_osdmap::pool::Pool;

/// The OSDs' buckets in one map: their hosts, and the sites of stretched pools.
pub(super) struct Peering {
    /// By the bucket's type and the OSD.
    buckets: BTreeMap<(i32, i32), i32>,
    host_type: Option<i32>,
}

impl Peering {
    pub(super) fn new(map: &OsdMap) -> Self {
        let (host_type, mut buckets) = (map.crush.type_named("host"), BTreeMap::new());
        let sites = map.pools.iter().filter_map(|(_, pool)| Some(pool.peering_crush?.bucket_barrier as i32));
        for kind in sites.chain(host_type).collect::<BTreeSet<_>>() {
            for bucket in map.crush.subtrees_of_type(kind) {
                buckets.extend(
                    map.crush.devices_under(bucket.id).into_iter().map(|osd| ((kind, osd), bucket.id)),
                );
            }
        }
        Self { buckets, host_type }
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

    /// Whether two of these OSDs are on one host.
    pub(super) fn share_a_host(&self, osds: &[i32]) -> bool {
        let mut seen = BTreeSet::new();
        osds.iter()
            .filter_map(|osd| self.buckets.get(&(self.host_type?, *osd)))
            .any(|host| !seen.insert(host))
    }
}

//! Replays the failure and recovery of a site in a stretch cluster of each release. moncluster's transitions must
//! match ceph-mon's.

use mon_osdmap::map::StretchMode;
use mon_osdmap::stretch::StretchedPools;
use mon_osdmap::{Incremental, OsdMap, Pending};
use mon_types::encode::Decode;

use crate::record::chain;

/// Performs the transition that the recorded incremental shows.
fn repeat(pending: &mut Pending<'_>, recorded: &Incremental, mode: StretchMode) {
    let pool = recorded.new_pools.values().next().unwrap();
    let pools = StretchedPools { crush_rule: pool.crush_rule, size: pool.size, min_size: pool.min_size };
    match (mode.degraded, mode.recovering) {
        (0, _) if !pending.base.stretch.enabled => {
            pending.enable_stretch_mode(mode.bucket, mode.bucket_count, pools);
        }
        (0, _) => pending.end_recovery(pool.min_size),
        (_, 0) => pending.lose_site(pool.peering_crush.unwrap().mandatory_member),
        _ => pending.begin_recovery(),
    }
}

#[test]
fn transitions_match_ceph_mon() {
    for name in ["16-stretch", "18-stretch", "20-stretch"] {
        let (mut map, mut steps) = (OsdMap::default(), 0);
        for record in chain(name) {
            let recorded = Incremental::from_bytes(&record.bytes).unwrap();
            if let Some(mode) = recorded.new_stretch {
                let mut actual = Incremental::after(&map);
                repeat(&mut Pending::new(&map, &mut actual), &recorded, mode);
                assert_eq!(actual.new_stretch, recorded.new_stretch, "{name} {}", record.epoch);
                assert_eq!(actual.new_pools, recorded.new_pools, "{name} {}", record.epoch);
                steps += 1;
            }
            map = map.apply(&recorded).unwrap();
        }
        assert_eq!(steps, 4, "{name}: enabled, degraded, recovering and healthy");
    }
}

//! Applies chains of incrementals, as every monitor, OSD and client does.

use std::sync::Arc;

use mon_osdmap::{ApplyError, Incremental, OsdMap};
use mon_types::encode::{Decode, Encode};

use crate::record::{CHAINS, chain};

#[test]
fn every_epoch_checksum_matches_ceph_mon() {
    let mut epochs = 0;
    for name in CHAINS {
        let mut map = OsdMap::default();
        for record in chain(name) {
            let inc = Incremental::from_bytes(&record.bytes).unwrap();
            map = map.apply(&inc).unwrap_or_else(|e| panic!("{name} {}: {e}", record.epoch));
            let bytes = map.to_bytes_for(inc.encode_features);
            let crc = OsdMap::full_crc(&bytes);
            assert_eq!(crc, Some(record.crc), "{name} {}", record.epoch);
            assert_eq!(map.encode_features(), inc.encode_features, "{name} {}", record.epoch);
            assert!(OsdMap::from_bytes(&bytes).unwrap() == map, "{name} {}", record.epoch);
            epochs += 1;
        }
    }
    assert_eq!(epochs, 1444);
}

#[test]
fn incremental_applies_only_to_its_base_map() {
    let incs: Vec<_> =
        chain("20").iter().take(4).map(|r| Incremental::from_bytes(&r.bytes).unwrap()).collect();
    let first = OsdMap::default().apply(&incs[0]).unwrap();
    let skipped = first.apply(&incs[2]);
    assert_eq!(skipped, Err(ApplyError::WrongEpoch { map: first.epoch, found: incs[2].epoch }));
    let other = Incremental { fsid: Default::default(), ..incs[1].clone() };
    assert!(matches!(first.apply(&other), Err(ApplyError::WrongCluster { .. })));
}

#[test]
fn maps_share_what_did_not_change() {
    let mut map = OsdMap::default();
    for record in chain("20") {
        let inc = Incremental::from_bytes(&record.bytes).unwrap();
        let next = map.apply(&inc).unwrap();
        if inc.crush.is_empty() && inc.fullmap.is_empty() {
            assert!(Arc::ptr_eq(&map.crush, &next.crush), "epoch {}", record.epoch);
        }
        for (id, pool) in next.pools.iter().filter(|(id, _)| !inc.new_pools.contains_key(id)) {
            assert!(map.pool(*id).is_none_or(|before| Arc::ptr_eq(before, pool)), "epoch {}", record.epoch);
        }
        map = next;
    }
    assert!(map.to_bytes().len() > 1000);
}

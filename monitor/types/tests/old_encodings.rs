//! The monmap and the MDS map as ceph-mon 16.2.15, 18.2.7 and 20.2.4 sent them to clients with older features.
//!
//! Each file in `testdata/old_encodings` is a list of `u64 features | bl monmap | bl MDS map`. The first entry has the current
//! encodings.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode, envelope};
use mon_types::features::Features;
use mon_types::fsmap::MdsMap;
use mon_types::mgrmap::MgrMap;
use mon_types::monmap::MonMap;

#[test]
fn old_clients_get_the_bytes_that_ceph_mon_sends() {
    for release in [16, 18, 20] {
        let path = format!("{}/testdata/old_encodings/{release}", env!("CARGO_MANIFEST_DIR"));
        let records = Vec::<(Features, (Bytes, Bytes))>::from_bytes(&std::fs::read(path).unwrap()).unwrap();
        let (monmap, mdsmap) = &records[0].1;
        let (monmap, mdsmap) = (MonMap::from_bytes(monmap).unwrap(), MdsMap::from_bytes(mdsmap).unwrap());
        assert!(records.len() > 5 && !mdsmap.daemons.is_empty());
        for (features, sent) in records {
            assert_eq!(monmap.to_bytes_for(features), sent.0, "monmap of {release} for {features:?}");
            assert_eq!(mdsmap.to_bytes_for(features), sent.1, "MDS map of {release} for {features:?}");
        }
    }
}

/// The file has `bl current | bl for Luminous`, from 18.2.7 with an active manager.
#[test]
fn luminous_gets_the_manager_map_that_ceph_mon_sends() {
    let (current, luminous) =
        <(Bytes, Bytes)>::from_bytes(include_bytes!("../testdata/old_encodings/mgrmap")).unwrap();
    let map = MgrMap::from_bytes(&current).unwrap();
    assert!(map.to_legacy_bytes_for(Features(0x3ffd_dff8_eea4_fffb)) == Some(luminous));
    assert_eq!(map.to_legacy_bytes_for(Features::SERVER_NAUTILUS), None);
}

#[test]
fn a_manager_map_of_nautilus_decodes() {
    let mut bytes = Vec::new();
    envelope(&mut bytes, 8, 6, |out| {
        ((7_u32, AddrVec::default()), ((0_u64, false), "")).encode(out);
        (1_u32, 11_u64).encode(out);
        // Empty lists follow the standby's name, and then the map's other fields, which are empty too.
        envelope(out, 3, 1, |out| ((11_u64, "y"), 0_u64).encode(out));
        out.extend([0; 24]);
    });
    let map = MgrMap::from_bytes(&bytes).unwrap();
    assert_eq!((map.epoch.0, map.names().collect::<Vec<_>>()), (7, vec!["y"]));
}

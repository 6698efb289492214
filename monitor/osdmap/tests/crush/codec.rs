//! CRUSH maps written by ceph-mon: they round-trip to identical bytes, and invalid input is an error.

use std::path::PathBuf;

use mon_osdmap::crush::{Bucket, CrushMap};
use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, DecodeError};
use mon_types::features::Features;
use mon_types::release::Release;
use proptest::prelude::*;

/// Loads `maps/<release>.<epoch>`: the CRUSH map in that epoch's incremental.
fn maps() -> Vec<(Release, String, Vec<u8>)> {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/crush/maps");
    let files = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let read = |path: PathBuf| {
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        let release = name.split('.').next().unwrap().parse().unwrap();
        (release, name, std::fs::read(path).unwrap())
    };
    let maps: Vec<_> = files.map(read).collect();
    assert_eq!(maps.len(), 15);
    maps
}

fn ceph_map(name: &str) -> Vec<u8> {
    maps().into_iter().find(|(_, have, _)| have == name).unwrap().2
}

#[test]
fn ceph_maps_round_trip() {
    for (release, name, bytes) in maps() {
        let map = CrushMap::from_bytes(&bytes).unwrap();
        assert_eq!(map.to_bytes(Features::all(release)), bytes, "{name}");
    }
}

#[test]
fn readers_before_squid_get_no_msr_tunables() {
    let bytes = ceph_map("20.387");
    let map = CrushMap::from_bytes(&bytes).unwrap();
    assert_eq!(map.to_bytes(Features::all(Release::Reef)), bytes[..bytes.len() - 8]);
}

/// Trailing fields are optional, so some truncations are valid maps of older releases.
#[test]
fn truncation_at_every_byte() {
    for (_, name, bytes) in maps() {
        let whole = CrushMap::from_bytes(&bytes).unwrap();
        let older: Vec<_> =
            (0..bytes.len()).filter_map(|cut| CrushMap::from_bytes(&bytes[..cut]).ok()).collect();
        assert!(older.len() <= 9, "{name}: {} cuts are maps", older.len());
        assert!(older.iter().all(|map| map.buckets == whole.buckets && map.names == whole.names));
    }
}

#[test]
fn bytes_after_the_map_are_rejected() {
    let mut bytes = ceph_map("20.6");
    bytes.extend([1, 2, 3]);
    assert_eq!(CrushMap::from_bytes(&bytes), Err(DecodeError::Trailing { count: 3 }));
}

/// ceph-mon 18 accepts such a file for `osd setcrushmap`, and stores it whole.
#[test]
fn bytes_after_the_map_in_an_incremental_are_ignored() {
    let (map, reef) = (OsdMap::default(), CrushMap::from_bytes(&ceph_map("20.6")).unwrap());
    let reef = reef.to_bytes(Features::all(Release::Reef));
    for count in [1, 7, 8, 9] {
        let crush = [&reef[..], &vec![b'\n'; count]].concat().into();
        let inc =
            Incremental { crush, encode_features: Features::all(Release::Reef), ..Incremental::after(&map) };
        assert_eq!(map.apply(&inc).unwrap().crush.to_bytes(inc.encode_features), reef, "{count}");
        assert!(inc.to_bytes_for(Features::all(Release::Pacific)).is_ok(), "{count}");
    }
}

#[test]
fn a_bucket_inside_itself_is_rejected() {
    let mut map = CrushMap::from_bytes(&ceph_map("18.10")).unwrap();
    let holds_bucket = |bucket: &Bucket| Some((bucket.id, *bucket.items.iter().find(|item| **item < 0)?));
    let (parent, child) = map.all_buckets().find_map(holds_bucket).unwrap();
    let child = map.buckets.iter_mut().flatten().find(|bucket| bucket.id == child).unwrap();
    child.items[0] = parent;
    let error = CrushMap::from_bytes(&map.to_bytes(Features::all(Release::Reef))).unwrap_err();
    assert!(error.to_string().starts_with("CRUSH bucket inside itself"), "{error}");
}

proptest! {
    /// A map decoded from damaged bytes can be encoded and decoded again.
    #[test]
    fn damaged_maps_decode_or_return_an_error(
        pick in any::<prop::sample::Index>(),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        let (_, _, mut bytes) = pick.get(&maps()).clone();
        for (at, value) in damage {
            let at = at.index(bytes.len());
            bytes[at] = value;
        }
        if let Ok(map) = CrushMap::from_bytes(&bytes) {
            // Encode all fields, and keep the sizes of rules.
            let again = map.to_bytes(Features(1 << 57 | 1 << 38));
            prop_assert_eq!(CrushMap::from_bytes(&again).unwrap(), map);
        }
    }
}

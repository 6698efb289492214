//! Round trips of maps and incrementals.

use std::collections::BTreeMap;
use std::fmt::Debug;

use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::features::Features;

use crate::record::{CHAINS, Record, chain, records};

fn round_trips<T: Encode + Decode + Debug + PartialEq>(record: &Record) -> T {
    let value = T::from_bytes(&record.bytes).unwrap_or_else(|e| panic!("epoch {}: {e}", record.epoch));
    assert!(value.to_bytes() == record.bytes, "epoch {} is encoded differently", record.epoch);
    value
}

#[test]
fn full_maps_round_trip() {
    for record in records("maps.z") {
        let map: OsdMap = round_trips(&record);
        assert_eq!((map.epoch.0, OsdMap::full_crc(&record.bytes)), (record.epoch, Some(record.crc)));
    }
}

#[test]
fn incrementals_round_trip() {
    for record in CHAINS.into_iter().flat_map(chain).chain(records("incrementals.z")) {
        let inc: Incremental = round_trips(&record);
        assert_eq!((inc.epoch.0, inc.full_crc), (record.epoch, record.crc));
    }
}

/// The checksum would reject nearly all damage, so it is recomputed to exercise the decoder behind it.
#[test]
fn damaged_bytes_decode_or_return_an_error() {
    let maps = records("maps.z");
    let richest = maps.iter().max_by_key(|record| record.bytes.len()).unwrap();
    let chains = CHAINS.into_iter().flat_map(chain);
    let inc =
        chains.filter(|record| record.bytes.len() < 4000).max_by_key(|record| record.bytes.len()).unwrap();
    assert!(OsdMap::from_bytes(&richest.bytes).is_ok() && Incremental::from_bytes(&inc.bytes).is_ok());
    for cut in 0..richest.bytes.len() {
        assert!(OsdMap::from_bytes(&richest.bytes[..cut]).is_err(), "cut at {cut}");
    }
    for cut in 0..inc.bytes.len() {
        assert!(Incremental::from_bytes(&inc.bytes[..cut]).is_err(), "cut at {cut}");
    }
    // Eleven is not a multiple of any field's length, so every kind of field is hit at each of its bytes.
    for offset in (0..richest.bytes.len() - 4).step_by(11) {
        for flip in [0xff, 1] {
            let mut bytes = richest.bytes.clone();
            bytes[offset] ^= flip;
            let end = bytes.len() - 4;
            let crc = !crc32c::crc32c(&bytes[..end]);
            bytes[end..].copy_from_slice(&crc.to_le_bytes());
            if let Ok(map) = OsdMap::from_bytes(&bytes) {
                let again = OsdMap::from_bytes(&map.to_bytes());
                assert!(again.is_ok(), "byte {offset}: {again:?}");
            }
        }
    }
}

/// Loads the replies of one ceph-mon 20.2.4 to clients that requested the same maps with the features of 20, 18,
/// 16, Linux, 13 and 12. Each record starts with the features.
fn by_reader(file: &str) -> impl Iterator<Item = (u32, Features, Vec<u8>)> {
    records(file).into_iter().map(|record| {
        let (features, bytes) = record.bytes.split_first_chunk().unwrap();
        (record.epoch, Features(u64::from_le_bytes(*features)), bytes.to_vec())
    })
}

#[test]
fn maps_for_older_peers_match_ceph_mon() {
    let mut newest = None;
    for (epoch, features, bytes) in by_reader("readers-maps.z") {
        let map = newest.get_or_insert_with(|| OsdMap::from_bytes(&bytes).unwrap());
        assert!(map.to_bytes_for(features) == bytes, "{epoch} for {features:?}");
        assert_eq!(OsdMap::from_bytes(&bytes).map(|read| read.epoch), Ok(map.epoch), "{features:?}");
    }
}

#[test]
fn incrementals_for_older_peers_match_ceph_mon() {
    let mut newest = BTreeMap::new();
    for (epoch, features, bytes) in by_reader("readers-incrementals.z") {
        let inc = newest.entry(epoch).or_insert_with(|| Incremental::from_bytes(&bytes).unwrap());
        assert!(inc.to_bytes_for(features).unwrap() == bytes, "{epoch} for {features:?}");
        assert_eq!(Incremental::from_bytes(&bytes).map(|read| read.epoch), Ok(inc.epoch), "{features:?}");
    }
}

/// Linux 4.19 has no `MSG_ADDR2`, and a range blocklist forces the version with address vectors even for old peers.
#[test]
fn maps_and_incrementals_for_kernels_match_ceph_mon() {
    let mut newest = None;
    for (epoch, features, bytes) in by_reader("kernels-maps.z") {
        let map = newest.get_or_insert_with(|| OsdMap::from_bytes(&bytes).unwrap());
        assert!(map.to_bytes_for(features) == bytes, "{epoch} for {features:?}");
    }
    let mut newest = BTreeMap::new();
    for (epoch, features, bytes) in by_reader("kernels-incrementals.z") {
        let inc = newest.entry(epoch).or_insert_with(|| Incremental::from_bytes(&bytes).unwrap());
        assert!(inc.to_bytes_for(features).unwrap() == bytes, "{epoch} for {features:?}");
    }
}

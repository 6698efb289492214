//! Bytes to values and back.

use std::collections::BTreeMap;
use std::fmt::Debug;

use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::features::Features;

use crate::record::{CHAINS, Record, chain, records};

fn round_trips<T: Encode + Decode + Debug + PartialEq>(record: &Record) -> T {
    let value = T::from_bytes(&record.bytes).unwrap_or_else(|e| panic!("epoch {}: {e}", record.epoch));
    assert!(value.to_bytes() == record.bytes, "epoch {} is written otherwise", record.epoch);
    value
}

#[test]
fn full_maps_are_written_as_they_were_read() {
    for record in records("maps.z") {
        let map: OsdMap = round_trips(&record);
        assert_eq!((map.epoch.0, OsdMap::full_crc(&record.bytes)), (record.epoch, Some(record.crc)));
    }
}

#[test]
fn incrementals_are_written_as_they_were_read() {
    for record in CHAINS.into_iter().flat_map(chain).chain(records("incrementals.z")) {
        let inc: Incremental = round_trips(&record);
        assert_eq!((inc.epoch.0, inc.full_crc), (record.epoch, record.crc));
    }
}

/// Checksums would refuse nearly all damage: they are made right again, so that what is behind them is looked at.
#[test]
fn damaged_bytes_give_a_value_or_an_error() {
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
    // Eleven is no multiple of any field's length: all kinds of fields are met at each of their bytes.
    for place in (0..richest.bytes.len() - 4).step_by(11) {
        for flip in [0xff, 1] {
            let mut bytes = richest.bytes.clone();
            bytes[place] ^= flip;
            let end = bytes.len() - 4;
            let crc = !crc32c::crc32c(&bytes[..end]);
            bytes[end..].copy_from_slice(&crc.to_le_bytes());
            if let Ok(map) = OsdMap::from_bytes(&bytes) {
                let again = OsdMap::from_bytes(&map.to_bytes());
                assert!(again.is_ok(), "byte {place}: {again:?}");
            }
        }
    }
}

/// One monitor of 20.2.4 was asked for the same maps by clients with the features of 20, 18, 16, Linux, 13 and 12: each
/// record starts with them.
fn by_reader(file: &str) -> impl Iterator<Item = (u32, Features, Vec<u8>)> {
    records(file).into_iter().map(|record| {
        let (features, bytes) = record.bytes.split_first_chunk().unwrap();
        (record.epoch, Features(u64::from_le_bytes(*features)), bytes.to_vec())
    })
}

#[test]
fn older_readers_get_the_maps_that_stock_sends_them() {
    let mut newest = None;
    for (epoch, features, bytes) in by_reader("readers-maps.z") {
        let map = newest.get_or_insert_with(|| OsdMap::from_bytes(&bytes).unwrap());
        assert!(map.to_bytes_for(features) == bytes, "{epoch} for {features:?}");
        assert_eq!(OsdMap::from_bytes(&bytes).map(|read| read.epoch), Ok(map.epoch), "{features:?}");
    }
}

#[test]
fn older_readers_get_the_incrementals_that_stock_sends_them() {
    let mut newest = BTreeMap::new();
    for (epoch, features, bytes) in by_reader("readers-incrementals.z") {
        let inc = newest.entry(epoch).or_insert_with(|| Incremental::from_bytes(&bytes).unwrap());
        assert!(inc.to_bytes_for(features).unwrap() == bytes, "{epoch} for {features:?}");
        assert_eq!(Incremental::from_bytes(&bytes).map(|read| read.epoch), Ok(inc.epoch), "{features:?}");
    }
}

/// Linux 4.19 has no `MSG_ADDR2`, and a range blocklist gives even old readers the version with address vectors.
#[test]
fn kernels_get_the_maps_and_incrementals_that_stock_sends_them() {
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

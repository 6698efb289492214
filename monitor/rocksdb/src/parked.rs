//! Parked values: values that stay in the WAL for some seconds before they are written to SST files.
//!
//! Under load, nine tenths of what is written is deleted again by then: Paxos values, and the versions and entries
//! of the cluster log. Those are never compressed, written a second time, or compacted.

use std::borrow::Cow;
use std::path::PathBuf;

use bytes::Bytes;
use mon_store::Changes;
use mon_types::kv::{Key, Op, PageLimit, StoreError};
use mon_types::text;

use crate::log_writer::{WalPosition, read_at};
use crate::net_effect::{Change, NetEffect};
use crate::wal::log_path;

/// Index of the parked values. They are newer than the values of the same keys in SST files.
#[derive(Debug, Clone)]
pub(crate) struct Parked {
    folder: PathBuf,
    /// Sorted by the bytes of prefix and key. Thousands are added and removed at a time, so a vector is faster than
    /// a tree.
    places: Vec<(Key, Key, WalPosition)>,
}

/// Minimum size of a parked value. A shorter one is barely larger than its index entry, and is likely a counter
/// that is read again.
const BYTES_MIN: u32 = 192;
/// Size from which a value is not parked. Such values are the maps of a large cluster, which outlive all kept WAL
/// files, so parking would only add a read from the disk and another SST file.
const BYTES_MAX: u32 = 1 << 20;
/// A prefix is parked only if it has at least 1/`SHARE_MIN` of the bytes. A smaller one saves little, and one
/// long-lived value keeps its whole WAL file.
const SHARE_MIN: u64 = 32;
/// No more values are parked beyond this count (about 3 MB of index).
const PLACES_MAX: usize = 50_000;

impl Parked {
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self { folder, places: Vec::new() }
    }

    /// Applies `net` to the index and parks values from WAL files before `before_log`. Returns the other changes,
    /// which must be written to an SST file.
    pub(crate) fn park<'a>(&mut self, net: &'a NetEffect<'_>, before_log: u32) -> Vec<Change<'a>> {
        for (prefix, start, end) in net.erased() {
            self.places.drain(self.position(&prefix, &start)..self.position(&prefix, &end));
        }
        let changes = net.changes();
        let place_of = |change: &Change<'_>| {
            change
                .value
                .map(|(_, place)| place)
                .filter(|place| (BYTES_MIN..BYTES_MAX).contains(&place.length) && place.log < before_log)
        };
        let bytes = |changes: &[Change<'_>]| {
            changes.iter().filter_map(place_of).map(|place| u64::from(place.length)).sum::<u64>()
        };
        let (all_bytes, has_room) = (bytes(&changes), self.places.len() < PLACES_MAX);
        let room = Vec::with_capacity(self.places.len() + changes.len());
        let (mut earlier, mut others) =
            (std::mem::replace(&mut self.places, room).into_iter().peekable(), Vec::new());
        for of_prefix in changes.chunk_by(|a, b| a.prefix == b.prefix) {
            let parks = has_room && bytes(of_prefix) * SHARE_MIN >= all_bytes;
            for change in of_prefix {
                let name = name_in_bytes(&change.prefix, &change.key);
                self.places.extend(std::iter::from_fn(|| earlier.next_if(|parked| name_of(parked) < name)));
                earlier.next_if(|parked| name_of(parked) == name);
                match place_of(change).filter(|_| parks) {
                    Some(place) => self.places.push((Key::new(&change.prefix), Key::new(&change.key), place)),
                    None => others.push(change.clone()),
                }
            }
        }
        self.places.extend(earlier);
        others
    }

    /// Returns an index of the values parked in one WAL file. It is valid until that file is retired.
    pub(crate) fn in_log(&self, log: u32) -> Self {
        let places = self.places.iter().filter(|(.., place)| place.log == log).cloned().collect();
        Self { folder: self.folder.clone(), places }
    }

    /// Removes the values of a WAL file from the index, once they are in SST files.
    pub(crate) fn forget_log(&mut self, log: u32) {
        self.places.retain(|(.., place)| place.log != log);
    }

    pub(crate) fn bytes_in_log(&self, log: u32) -> usize {
        self.places
            .iter()
            .filter(|(.., place)| place.log == log)
            .map(|(.., place)| place.length as usize)
            .sum()
    }

    /// Reads all parked values as prefix, key and value, in key order.
    pub(crate) fn values(&self) -> impl Iterator<Item = Result<(&str, &str, Bytes), StoreError>> {
        self.places.iter().map(|(prefix, key, place)| Ok((prefix.as_str(), key.as_str(), self.load(*place)?)))
    }

    pub(crate) fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let found = self
            .places
            .get(self.position(prefix, key))
            .filter(|parked| name_of(parked) == name_in_bytes(prefix, key));
        found.map(|(.., place)| self.load(*place)).transpose()
    }

    /// Reads the current values from `start` on, until they alone fill a page. So a page that also has other values
    /// ends before the first one that is left out.
    pub(crate) fn page(
        &self,
        prefix: &str,
        start: &str,
        mut limit: PageLimit,
        is_current: impl Fn(&str) -> bool,
    ) -> Result<Changes, StoreError> {
        let mut page = Changes::default();
        for (own, key, place) in &self.places[self.position(prefix, start)..] {
            if own != prefix || limit.is_reached() {
                break;
            }
            if is_current(key) {
                limit.charge(place.length as usize);
                page.apply(Op::Put { prefix: own.clone(), key: key.clone(), value: self.load(*place)? });
            }
        }
        Ok(page)
    }

    /// Returns the index of the first entry at or after the key.
    fn position(&self, prefix: &str, key: &str) -> usize {
        let name = name_in_bytes(prefix, key);
        self.places.partition_point(|parked| name_of(parked) < name)
    }

    fn load(&self, place: WalPosition) -> Result<Bytes, StoreError> {
        let path = log_path(&self.folder, place.log);
        read_at(&path, place).map_err(|error| match error.kind() {
            std::io::ErrorKind::InvalidData
            | std::io::ErrorKind::UnexpectedEof
            | std::io::ErrorKind::NotFound => {
                StoreError::Damaged { what: path.display().to_string(), why: error.to_string() }
            }
            _ => StoreError::Backend(format!("reading {}: {error}", path.display())),
        })
    }
}

fn name_of((prefix, key, _): &(Key, Key, WalPosition)) -> (Cow<'_, [u8]>, Cow<'_, [u8]>) {
    name_in_bytes(prefix, key)
}

fn name_in_bytes<'a>(prefix: &'a str, key: &'a str) -> (Cow<'a, [u8]>, Cow<'a, [u8]>) {
    (text::to_bytes(prefix), text::to_bytes(key))
}

#[cfg(test)]
mod tests {
    use mon_types::kv::Transaction;

    use super::*;
    use crate::net_effect::tests::record;

    /// Applies a write to WAL file 1 and returns the keys that were not parked.
    fn unparked_keys(
        parked: &mut Parked,
        before_log: u32,
        fill: impl FnOnce(&mut Transaction),
    ) -> Vec<String> {
        let mut write = Transaction::new();
        fill(&mut write);
        let records = [record(1, &write)];
        let net = NetEffect::from_records(&records);
        parked.park(&net, before_log).iter().map(|change| change.key.to_string()).collect()
    }

    fn keys(parked: &Parked) -> Vec<&str> {
        parked.places.iter().map(|place| place.1.as_str()).collect()
    }

    fn long(times: usize) -> Vec<u8> {
        vec![0; times * BYTES_MIN as usize]
    }

    #[test]
    fn long_values_of_a_heavy_prefix_in_a_finished_log_are_parked() {
        let mut parked = Parked::new(PathBuf::new());
        let write = |write: &mut Transaction| {
            write.put("heavy", "long", long(SHARE_MIN as usize));
            write.put("heavy", "short", vec![0; BYTES_MIN as usize - 1]);
            write.put("light", "lasting", long(1));
        };
        assert_eq!(unparked_keys(&mut parked, 2, write), ["short", "lasting"]);
        assert_eq!(keys(&parked), ["long"]);
        assert_eq!(unparked_keys(&mut parked, 1, write), ["long", "short", "lasting"]);
        assert!(keys(&parked).is_empty(), "the older value would hide the newer");
    }

    #[test]
    fn the_index_is_sorted_by_bytes() {
        let mut parked = Parked::new(PathBuf::new());
        for key in ["é", "\u{10ff80}", "😀", "\u{10ffe9}", "é"] {
            assert!(unparked_keys(&mut parked, 2, |write| write.put("p", key, long(1))).is_empty());
        }
        assert_eq!(keys(&parked), ["\u{10ff80}", "é", "\u{10ffe9}", "😀"]);
        unparked_keys(&mut parked, 2, |write| write.erase_range("p", "\u{10ff81}", "😀"));
        assert_eq!(keys(&parked), ["\u{10ff80}", "😀"]);
    }

    #[test]
    fn a_large_map_is_not_parked_and_replaces_a_parked_value() {
        let mut parked = Parked::new(PathBuf::new());
        let mut put = |length: u32| {
            unparked_keys(&mut parked, 2, |write| write.put("p", "k", vec![0; length as usize]))
        };
        assert!(put(BYTES_MAX - 1).is_empty());
        assert_eq!(put(BYTES_MAX), ["k"]);
        assert!(keys(&parked).is_empty());
    }

    #[test]
    fn parking_stops_while_the_index_is_full() {
        let (mut parked, value) = (Parked::new(PathBuf::new()), Bytes::from(long(1)));
        let many = |write: &mut Transaction| {
            (0..PLACES_MAX).for_each(|key| write.put("p", key.to_string(), value.clone()));
        };
        assert!(unparked_keys(&mut parked, 2, many).is_empty());
        assert_eq!(unparked_keys(&mut parked, 2, |write| write.put("p", "more", long(1))), ["more"]);
        let replace = |write: &mut Transaction| {
            write.erase_range("p", "1", ":");
            write.put("p", "more", long(1));
        };
        assert!(unparked_keys(&mut parked, 2, replace).is_empty());
        assert_eq!(keys(&parked), ["0", "more"]);
    }
}

//! Values that stay in their log for some seconds before tables get them.
//!
//! Under load nine tenths of what is written is erased again by then: Paxos values, and the versions and entries of the
//! cluster log. Those are never compressed, written a second time, or compacted.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::path::PathBuf;

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::{Key, StoreError};

use crate::journal::log_path;
use crate::log_writer::{Place, read_at};

/// Where such values lie. They are newer than what tables have of their keys.
#[derive(Debug)]
pub(crate) struct Parked {
    folder: PathBuf,
    /// By prefix and key.
    places: BTreeMap<Key, BTreeMap<Key, Place>>,
}

/// A shorter value takes little more room than its place, and is likely to be a counter that is read again.
const BYTES_MIN: usize = 192;
/// A prefix with a smaller part of the bytes saves little, and one value that lasts keeps its whole log.
const SHARE_MIN: usize = 32;
/// From some 5 MB of places on, no more are added.
const PLACES_MAX: usize = 50_000;

impl Parked {
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self { folder, places: BTreeMap::new() }
    }

    /// Follows later changes. Returns for each of [`Changes::keys`] whether it is parked; tables must get all else.
    pub(crate) fn take(&mut self, changes: &Changes, place_of: impl Fn(&[u8]) -> Option<Place>) -> Vec<bool> {
        for (prefix, start, end) in changes.erased() {
            if let Some(places) = self.places.get_mut(prefix) {
                places.extract_if(Key::from(start)..Key::from(end), |_, _| true).for_each(drop);
            }
        }
        let is_long = |value: &&Bytes| value.len() >= BYTES_MIN;
        let long_bytes = |keys: &[(&str, &str, Option<&Bytes>)]| -> usize {
            keys.iter().filter_map(|(.., value)| value.filter(is_long)).map(Bytes::len).sum()
        };
        let keys: Vec<_> = changes.keys().collect();
        let (all_bytes, has_room) =
            (long_bytes(&keys), self.places.values().map(BTreeMap::len).sum::<usize>() < PLACES_MAX);
        let mut parked = Vec::with_capacity(keys.len());
        for of_prefix in keys.chunk_by(|a, b| a.0 == b.0) {
            let parks = has_room && long_bytes(of_prefix) * SHARE_MIN >= all_bytes;
            let places = self.places.entry(of_prefix[0].0.into()).or_default();
            for (_, key, value) in of_prefix {
                let place = value.filter(|value| parks && is_long(value)).and_then(|value| place_of(value));
                match place {
                    Some(place) => places.insert((*key).into(), place),
                    None => places.remove(*key),
                };
                parked.push(place.is_some());
            }
        }
        parked
    }

    /// Those that a log still has. They can be read without this one, until the log is retired.
    pub(crate) fn in_log(&self, log: u32) -> Self {
        let of_log = |places: &BTreeMap<Key, Place>| {
            places
                .iter()
                .filter(|(_, place)| place.log == log)
                .map(|(key, place)| (key.clone(), *place))
                .collect()
        };
        let places = self.places.iter().map(|(prefix, places)| (prefix.clone(), of_log(places)));
        Self { folder: self.folder.clone(), places: places.collect() }
    }

    /// Tables have them now.
    pub(crate) fn forget_log(&mut self, log: u32) {
        self.places.values_mut().for_each(|places| places.retain(|_, place| place.log != log));
    }

    pub(crate) fn bytes_in_log(&self, log: u32) -> usize {
        self.each().filter(|(.., place)| place.log == log).map(|(.., place)| place.length as usize).sum()
    }

    /// Prefix, key and value, in order.
    pub(crate) fn values(&self) -> impl Iterator<Item = Result<(&str, &str, Bytes), StoreError>> {
        self.each().map(|(prefix, key, place)| Ok((prefix, key, self.load(place)?)))
    }

    pub(crate) fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        self.places.get(prefix).and_then(|places| places.get(key)).map(|place| self.load(*place)).transpose()
    }

    /// A scan, given that of the tables.
    pub(crate) fn scan(
        &self,
        prefix: &str,
        start: &str,
        limit: usize,
        below: Page,
    ) -> Result<Page, StoreError> {
        let own = self
            .places
            .get(prefix)
            .into_iter()
            .flat_map(|places| places.range::<str, _>((Included(start), Unbounded)));
        let own: Vec<_> = own.take(limit).map(|(key, place)| (key.to_string(), Err(*place))).collect();
        if own.is_empty() {
            return Ok(below);
        }
        let mut found: BTreeMap<_, _> = below.into_iter().map(|(key, value)| (key, Ok(value))).collect();
        found.extend(own);
        found
            .into_iter()
            .take(limit)
            .map(|(key, value)| Ok((key, value.or_else(|place| self.load(place))?)))
            .collect()
    }

    fn each(&self) -> impl Iterator<Item = (&str, &str, Place)> {
        self.places.iter().flat_map(|(prefix, places)| {
            places.iter().map(move |(key, place)| (prefix.as_str(), key.as_str(), *place))
        })
    }

    fn load(&self, place: Place) -> Result<Bytes, StoreError> {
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

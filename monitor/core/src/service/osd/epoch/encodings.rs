//! A cache of maps and incrementals as peers get them, where that takes a read or an encoding. Thousands of clients request
//! the same ones: the oldest full map after a trim, or the newest with the kernel's features.
//!
//! The event loop and the jobs share it. A hit returns the same bytes as a miss, so no decision depends on the cache.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use mon_types::id::Version;

const BYTES_MAX: usize = 16 << 20;
const ENTRIES_MAX: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) epoch: Version,
    pub(super) is_full: bool,
    /// The peer's features that affect the encoding.
    pub(super) features: u64,
}

#[derive(Debug, Default)]
pub(in crate::service::osd) struct EncodingCache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    by_key: BTreeMap<Key, Bytes>,
    oldest_first: VecDeque<Key>,
    bytes: usize,
}

impl EncodingCache {
    pub(super) fn find(&self, key: Key) -> Option<Bytes> {
        self.lock().by_key.get(&key).cloned()
    }

    /// Adds an entry, and evicts the oldest others down to the limits.
    pub(super) fn insert(&self, key: Key, encoded: Bytes) {
        let entries = &mut *self.lock();
        if entries.by_key.contains_key(&key) {
            return;
        }
        entries.bytes += encoded.len();
        while (entries.bytes > BYTES_MAX || entries.by_key.len() >= ENTRIES_MAX)
            && let Some(oldest) = entries.oldest_first.pop_front()
        {
            entries.bytes -= entries.by_key.remove(&oldest).map_or(0, |evicted| evicted.len());
        }
        entries.by_key.insert(key, encoded);
        entries.oldest_first.push_back(key);
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_entries_are_evicted_and_one_of_any_size_fits() {
        let (cache, key) =
            (EncodingCache::default(), |n| Key { epoch: Version(n), is_full: true, features: 0 });
        let cached = || (0..4).filter(|n| cache.find(key(*n)).is_some()).collect::<Vec<_>>();
        (0..3).for_each(|n| cache.insert(key(n), vec![0; BYTES_MAX / 2].into()));
        assert_eq!(cached(), [1, 2]);
        cache.insert(key(3), vec![0; BYTES_MAX + 1].into());
        assert_eq!(cached(), [3]);
    }
}

//! A copy-on-write sorted map.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::sync::Arc;

/// A chunk that grows beyond this many entries is split.
const CHUNK_MAX: usize = 128;
/// A chunk that shrinks below this many entries is merged with its neighbour, if both fit in one.
const CHUNK_MIN: usize = 32;

type Chunk<K, V> = Arc<Vec<(K, V)>>;

/// A sorted map whose clones share memory. No chunk is empty.
#[derive(Debug, Clone)]
pub struct SharedMap<K, V> {
    chunks: Arc<Vec<Chunk<K, V>>>,
    len: usize,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Arc::default(), len: 0 }
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SharedMap<K, V> {
    /// Compares the entries, regardless of how they are split into chunks.
    fn eq(&self, other: &Self) -> bool {
        let (left, right) = (self.chunks.iter(), other.chunks.iter());
        Arc::ptr_eq(&self.chunks, &other.chunks)
            || self.len == other.len && left.flat_map(|c| c.iter()).eq(right.flat_map(|c| c.iter()))
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// Returns the number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the map is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the chunk for a key, and the key's position in it or its insertion point.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> (usize, Result<usize, usize>)
    where
        K: Borrow<Q>,
    {
        let after = self.chunks.partition_point(|chunk| {
            chunk.first().is_some_and(|(k, _)| key.cmp(k.borrow()) != Ordering::Less)
        });
        let chunk = after.saturating_sub(1);
        let position = self
            .chunks
            .get(chunk)
            .map_or(Err(0), |c| c.binary_search_by(|(k, _)| key.cmp(k.borrow()).reverse()));
        (chunk, position)
    }

    /// Returns the value of a key.
    #[must_use]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (chunk, position) = self.find(key);
        Some(&self.chunks.get(chunk)?.get(position.ok()?)?.1)
    }

    /// Whether the map contains a key.
    #[must_use]
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// Returns the value of a key for modification. Clones are not affected.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (chunk, position) = self.find(key);
        let position = position.ok()?;
        let chunk = Arc::make_mut(&mut self.chunks).get_mut(chunk)?;
        Some(&mut Arc::make_mut(chunk).get_mut(position)?.1)
    }

    /// Sets the value of a key, and returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (index, position) = self.find(&key);
        let chunks = Arc::make_mut(&mut self.chunks);
        let Some(chunk) = chunks.get_mut(index) else {
            chunks.push(Arc::new(vec![(key, value)]));
            self.len = 1;
            return None;
        };
        let chunk = Arc::make_mut(chunk);
        match position {
            Ok(position) => Some(std::mem::replace(&mut chunk[position].1, value)),
            Err(position) => {
                chunk.insert(position, (key, value));
                self.len += 1;
                if chunk.len() > CHUNK_MAX {
                    // In-order inserts leave full chunks behind.
                    let at = if position == CHUNK_MAX { CHUNK_MAX } else { CHUNK_MAX / 2 };
                    let upper = chunk.split_off(at);
                    chunks.insert(index + 1, Arc::new(upper));
                }
                None
            }
        }
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (index, position) = self.find(key);
        let position = position.ok()?;
        let chunks = Arc::make_mut(&mut self.chunks);
        let chunk = Arc::make_mut(&mut chunks[index]);
        let (_, value) = chunk.remove(position);
        self.len -= 1;
        if chunk.is_empty() {
            chunks.remove(index);
        } else if chunk.len() < CHUNK_MIN {
            let left = index.saturating_sub(1);
            if left + 1 < chunks.len() && chunks[left].len() + chunks[left + 1].len() <= CHUNK_MAX {
                let right = chunks.remove(left + 1);
                Arc::make_mut(&mut chunks[left]).extend(right.iter().cloned());
            }
        }
        Some(value)
    }

    /// Returns all entries in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> + Clone {
        self.chunks.iter().flat_map(|chunk| chunk.iter()).map(|(key, value)| (key, value))
    }

    /// Returns all keys in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// Returns all values in key order.
    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// Returns the entries from a key on, inclusive.
    pub fn range_from<'a, Q: Ord + ?Sized>(&'a self, key: &Q) -> impl Iterator<Item = (&'a K, &'a V)>
    where
        K: Borrow<Q>,
    {
        let (chunk, position) = self.find(key);
        let position = position.unwrap_or_else(|position| position);
        let first = self.chunks.get(chunk).map_or(&[][..], |chunk| &chunk[position..]);
        let rest = self.chunks.iter().skip(chunk + 1).flat_map(|chunk| chunk.iter());
        first.iter().chain(rest).map(|(key, value)| (key, value))
    }

    /// Returns the last entry whose key is less than or equal to `key`.
    #[must_use]
    pub fn floor<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (chunk, position) = self.find(key);
        let position = position.or_else(|position| position.checked_sub(1).ok_or(())).ok()?;
        let (key, value) = self.chunks.get(chunk)?.get(position)?;
        Some((key, value))
    }

    /// Returns the number of chunks shared with `other`, and this map's total number of chunks.
    #[must_use]
    pub fn shared_with(&self, other: &Self) -> (usize, usize) {
        let is_shared = |chunk: &&Chunk<K, V>| other.chunks.iter().any(|c| Arc::ptr_eq(c, chunk));
        (self.chunks.iter().filter(is_shared).count(), self.chunks.len())
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        map.extend(entries);
        map
    }
}

impl<K: Ord + Clone, V: Clone> Extend<(K, V)> for SharedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_as_a_btree_map(steps in prop::collection::vec((any::<bool>(), 0u16..700, any::<u8>()), 0..3000)) {
            let (mut map, mut model) = (SharedMap::default(), BTreeMap::new());
            let mut copies = Vec::new();
            for (i, (inserts, key, value)) in steps.into_iter().enumerate() {
                if inserts {
                    prop_assert_eq!(map.insert(key, value), model.insert(key, value));
                } else {
                    // Remove runs of keys, so that chunks empty and merge.
                    for key in key..key + 7 {
                        prop_assert_eq!(map.remove(&key), model.remove(&key));
                    }
                }
                prop_assert_eq!(map.get(&key), model.get(&key));
                prop_assert_eq!(map.floor(&key), model.range(..=key).next_back());
                prop_assert_eq!(map.range_from(&key).next(), model.range(key..).next());
                if i % 500 == 0 {
                    copies.push((map.clone(), model.clone()));
                }
            }
            copies.push((map, model));
            for (map, model) in copies {
                prop_assert!(map.iter().eq(&model) && map.len() == model.len());
                prop_assert!(map.chunks.iter().all(|chunk| (1..=CHUNK_MAX).contains(&chunk.len())));
            }
        }
    }

    #[test]
    fn a_change_copies_one_chunk() {
        let before: SharedMap<u32, u32> = (0..12_800).map(|key| (key, key)).collect();
        let mut after = before.clone();
        after.insert(5_000, 1);
        assert_eq!(after.shared_with(&before), (99, 100));
        assert_eq!((before.get(&5_000), after.get(&5_000)), (Some(&5_000), Some(&1)));
    }
}

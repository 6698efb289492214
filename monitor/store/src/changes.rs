//! The net effect of a sequence of writes: the last value of each key, and the erased ranges.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};

use bytes::Bytes;
use mon_types::kv::{Key, Op, Page, PageLimit, StoreError};

use crate::order::{original, sortable};

/// Changes on top of a store.
#[derive(Debug, Default, Clone)]
pub struct Changes(BTreeMap<Key, PrefixChanges>);

/// All keys are in their [`sortable`] form.
#[derive(Debug, Default, Clone)]
struct PrefixChanges {
    /// Erased ranges from start to end, disjoint and not adjacent. They apply to the underlying store, not to
    /// `keys`.
    erased: BTreeMap<Key, Key>,
    keys: BTreeMap<Key, Option<Bytes>>,
}

impl Changes {
    /// Adds a change after all earlier ones.
    pub fn apply(&mut self, op: Op) {
        match op {
            Op::Put { prefix, key, value } => {
                drop(self.prefix_mut(prefix).keys.insert(sortable(key), Some(value)))
            }
            Op::Erase { prefix, key } => drop(self.prefix_mut(prefix).keys.insert(sortable(key), None)),
            Op::EraseRange { prefix, start, end } => {
                let (start, end) = (sortable(start), sortable(end));
                if start < end {
                    self.prefix_mut(prefix).erase(start, end);
                }
            }
            Op::Compact { .. } => {}
        }
    }

    fn prefix_mut(&mut self, prefix: Key) -> &mut PrefixChanges {
        self.0.entry(prefix).or_default()
    }

    /// Returns the key's value after the changes, or `None` if they do not affect the key.
    #[must_use]
    pub fn find(&self, prefix: &str, key: &str) -> Option<Option<&Bytes>> {
        self.0.get(prefix)?.find(&sortable(Cow::from(key)))
    }

    /// Scans a prefix with the changes applied. `below` scans the underlying store from a given key, with the same
    /// limit.
    ///
    /// # Errors
    /// Returns the errors of `below`.
    pub fn scan(
        &self,
        prefix: &str,
        start: &str,
        limit: PageLimit,
        below: impl Fn(&str) -> Result<Page, StoreError>,
    ) -> Result<Page, StoreError> {
        let Some(own) = self.0.get(prefix) else { return below(start) };
        let start = sortable(start.to_owned());
        let values = own.keys.range::<str, _>((Included(start.as_str()), Unbounded));
        let values = values.filter_map(|(key, value)| Some((key.to_string(), value.clone()?)));
        let mut found: BTreeMap<String, Bytes> = limit.collect(values).into_iter().collect();
        let (mut left, mut next) = (limit, Some(start));
        while let Some(from) = next.filter(|_| !left.is_reached()) {
            let page = below(&original(Cow::from(own.end_of_range(&from).unwrap_or(&from))))?;
            next = limit.next_start(&page).map(sortable);
            for (key, value) in page {
                let key = sortable(key);
                match own.find(&key) {
                    None => {
                        left.charge(value.len());
                        found.insert(key, value);
                    }
                    Some(Some(newer)) => left.charge(newer.len()),
                    Some(None) => {}
                }
            }
        }
        Ok(limit.collect(found.into_iter().map(|(key, value)| (original(key), value))))
    }
}

impl PrefixChanges {
    fn find(&self, key: &str) -> Option<Option<&Bytes>> {
        self.keys.get(key).map(Option::as_ref).or_else(|| self.end_of_range(key).map(|_| None))
    }

    /// Returns the end of the erased range that contains `key`.
    fn end_of_range(&self, key: &str) -> Option<&str> {
        let (_, end) = self.erased.range::<str, _>((Unbounded, Included(key))).next_back()?;
        (key < end.as_str()).then_some(end)
    }

    fn erase(&mut self, mut start: Key, mut end: Key) {
        self.keys.extract_if(start.clone()..end.clone(), |_, _| true).for_each(drop);
        while let Some((first, _)) =
            self.erased.range::<Key, _>(..=&end).next_back().filter(|(_, to)| **to >= start)
            && let Some((first, last)) = self.erased.remove_entry(&first.clone())
        {
            (start, end) = (start.min(first), end.max(last));
        }
        self.erased.insert(start, end);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use mon_types::kv::{KvRead, Transaction};
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    pub(crate) use crate::conformance::{KEYS, PREFIXES};
    use crate::{KvStore, MemoryStore};

    pub(crate) fn any_write(rng: &mut ChaCha8Rng) -> Transaction {
        crate::conformance::any_write(|end| rng.random_range(0..end))
    }

    #[test]
    fn reads_match_a_store_with_the_same_writes() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (below, expected) = (MemoryStore::new(), MemoryStore::new());
        for _ in 0..500 {
            let mut changes = Changes::default();
            let writes: Vec<_> = (0..rng.random_range(0..12)).map(|_| any_write(&mut rng)).collect();
            writes.iter().flat_map(Transaction::ops).for_each(|op| changes.apply(op.clone()));
            expected.apply(&writes, true).unwrap();
            for (prefix, key) in PREFIXES.into_iter().flat_map(|prefix| KEYS.map(|key| (prefix, key))) {
                let found = changes.find(prefix, key).map(Option::<&Bytes>::cloned);
                assert_eq!(found.map_or_else(|| below.read(prefix, key), Ok), expected.read(prefix, key));
                for limit in [0, 1, 2, 3, usize::MAX] {
                    for bytes in [1, 3, 9, usize::MAX] {
                        let limit = PageLimit { keys: limit, bytes };
                        let page =
                            changes.scan(prefix, key, limit, |from| below.scan_page(prefix, from, limit));
                        assert_eq!(page, expected.scan_page(prefix, key, limit));
                    }
                }
            }
            below.apply(&writes, true).unwrap();
        }
    }
}

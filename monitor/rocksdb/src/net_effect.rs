//! The net effect of WAL records: only the last value of each key (every commit changes the same counters, for
//! example), in SST order. No value is copied, and each key is sorted once, however often it was written.

use std::borrow::Cow;
use std::collections::{BinaryHeap, HashMap};
use std::ops::Range;

use foldhash::fast::RandomState;

use crate::batch::{self, Entry, split_key};
use crate::log_writer::WalPosition;
use crate::raw::merge_ranges;
use crate::wal::Appended;

/// Changes that have the effect of all records.
#[derive(Debug)]
pub(crate) struct NetEffect<'a> {
    /// Start and end of each deleted range, sorted.
    erased: Vec<(&'a [u8], &'a [u8])>,
    /// All keys, concatenated. In the records each is on a different memory page, which makes sorting slow.
    keys: Vec<u8>,
    /// Puts and deletes, sorted by key.
    sets: Vec<Set<'a>>,
}

#[derive(Debug)]
struct Set<'a> {
    /// Range of the key in [`NetEffect::keys`].
    key: Range<usize>,
    /// Index of the change in write order.
    time: usize,
    value: Option<(&'a [u8], WalPosition)>,
}

/// The last change of a key.
#[derive(Debug, Clone)]
pub(crate) struct Change<'a> {
    pub(crate) prefix: Cow<'a, str>,
    pub(crate) key: Cow<'a, str>,
    /// `None` for a deleted key.
    pub(crate) value: Option<(&'a [u8], WalPosition)>,
}

impl<'a> NetEffect<'a> {
    /// Computes the net effect of `records`, which are in write order.
    pub(crate) fn from_records(records: &'a [Appended]) -> Self {
        let (mut keys, mut sets, mut ranges) = (Vec::new(), Vec::<Set<'a>>::new(), Vec::new());
        let mut positions = HashMap::with_hasher(RandomState::default());
        let entries = records
            .iter()
            .flat_map(|record| batch::entries(&record.entries).map(move |(entry, end)| (record, entry, end)));
        for (time, (record, entry, end)) in entries.enumerate() {
            match entry {
                Entry::EraseRange { start, end } => ranges.push((start, end, time)),
                Entry::Set { key, value } => {
                    let value = value.map(|value| (value, record.position_before(end, value.len())));
                    let position = *positions.entry(key).or_insert(sets.len());
                    if let Some(set) = sets.get_mut(position) {
                        (set.time, set.value) = (time, value);
                    } else {
                        sets.push(Set { key: keys.len()..keys.len() + key.len(), time, value });
                        keys.extend_from_slice(key);
                    }
                }
            }
        }
        let key = |set: &Set<'_>| &keys[set.key.clone()];
        sets.sort_by_key(key);
        ranges.sort_unstable();

        // A heap of the ranges that start at or before the current key, newest on top.
        let (mut ahead, mut begun) = (ranges.iter().peekable(), BinaryHeap::new());
        sets.retain(|set| {
            while let Some(&(_, end, time)) = ahead.next_if(|(start, ..)| *start <= key(set)) {
                begun.push((time, end));
            }
            while begun.peek().is_some_and(|(_, end)| *end <= key(set)) {
                begun.pop();
            }
            begun.peek().is_none_or(|(time, _)| *time < set.time)
        });
        Self {
            erased: merge_ranges(ranges.iter().map(|(start, end, _)| (*start, *end)).collect()),
            keys,
            sets,
        }
    }

    /// Returns prefix, start and end of the deleted ranges. Apply them before [`NetEffect::changes`].
    pub(crate) fn erased(&self) -> impl Iterator<Item = (Cow<'_, str>, Cow<'_, str>, Cow<'_, str>)> {
        self.erased.iter().map(|(start, end)| {
            let (prefix, start) = split_key(start);
            (prefix, start, split_key(end).1)
        })
    }

    /// Returns the changes, sorted by the bytes of prefix and key.
    pub(crate) fn changes(&self) -> Vec<Change<'_>> {
        let changes = self.sets.iter().map(|set| (split_key(&self.keys[set.key.clone()]), set.value));
        changes.map(|((prefix, key), value)| Change { prefix, key, value }).collect()
    }

    /// Returns the total size of the keys and values.
    pub(crate) fn size_bytes(&self) -> usize {
        self.sets.iter().map(|set| set.key.len() + set.value.map_or(0, |(value, _)| value.len())).sum()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use mon_store::conformance::any_write;
    use mon_store::{KvStore, MemoryStore};
    use mon_types::kv::Transaction;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::batch::Batch;
    use crate::raw::raw_key;

    /// Builds a record as if it were the first of WAL file `log`.
    pub(crate) fn record(log: u32, write: &Transaction) -> Appended {
        let mut batch = Batch::new(0, 0);
        write.ops().iter().for_each(|op| batch.add(op));
        Appended { entries: batch.into_entries(), log, start: 0, sequence: 0, finishes_log: false }
    }

    #[test]
    fn net_effect_matches_the_writes_and_their_wal_positions() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (store, expected) = (MemoryStore::new(), MemoryStore::new());
        for _ in 0..2000 {
            let writes: Vec<_> =
                (0..rng.random_range(0..12)).map(|_| any_write(|end| rng.random_range(0..end))).collect();
            let records: Vec<_> = (0..).zip(&writes).map(|(log, write)| record(log, write)).collect();
            let net = NetEffect::from_records(&records);
            assert!(
                net.changes().is_sorted_by(|a, b| raw_key(&a.prefix, &a.key) < raw_key(&b.prefix, &b.key))
            );
            let mut all = Transaction::new();
            net.erased().for_each(|(prefix, start, end)| all.erase_range(&prefix, start, end));
            for Change { prefix, key, value } in net.changes() {
                let Some((value, WalPosition { log, start, length })) = value else {
                    all.erase(&prefix, key);
                    continue;
                };
                assert_eq!(records[log as usize].entries[start as usize..][..length as usize], *value);
                all.put(&prefix, key, value.to_vec());
            }
            store.apply(&[all], true).unwrap();
            expected.apply(&writes, true).unwrap();
            assert_eq!(store.dump(), expected.dump());
        }
    }
}

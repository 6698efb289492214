//! A view that remembers counters. After each commit every service reads its own, and most have not changed.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use mon_types::kv::{KvRead, Op, StoreError, Transaction};

/// Shows the same as the snapshot in it, if it is told of every write.
#[derive(Debug)]
pub struct CachedView<S> {
    snapshot: S,
    /// By prefix and key.
    counters: RefCell<BTreeMap<String, BTreeMap<String, Option<u64>>>>,
    /// Writes that the snapshot does not show yet, with each prefix that they change.
    pending: VecDeque<(u64, String)>,
}

impl<S> CachedView<S> {
    /// Over a snapshot that shows all writes so far.
    pub fn new(snapshot: S) -> Self {
        Self { snapshot, counters: RefCell::default(), pending: VecDeque::new() }
    }

    /// A write goes to the store; ids must rise.
    pub fn note_write(&mut self, id: u64, write: &Transaction) {
        let mut prefixes = BTreeSet::new();
        for Op::Put { prefix, .. }
        | Op::Erase { prefix, .. }
        | Op::EraseRange { prefix, .. }
        | Op::Compact { prefix, .. } in write.ops()
        {
            if prefixes.insert(prefix) {
                self.pending.push_back((id, prefix.clone()));
            }
        }
    }

    /// Goes on with a snapshot that shows the writes up to `last`, and no later one.
    pub fn advance(&mut self, last: u64, snapshot: S) {
        self.snapshot = snapshot;
        while let Some((_, prefix)) = self.pending.pop_front_if(|(id, _)| *id <= last) {
            self.counters.get_mut().remove(&prefix);
        }
    }
}

impl<S: KvRead> KvRead for CachedView<S> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        self.snapshot.read(prefix, key)
    }

    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.snapshot.scan(prefix, start, limit)
    }

    fn read_u64(&self, prefix: &str, key: &str) -> Result<Option<u64>, StoreError> {
        let mut counters = self.counters.borrow_mut();
        if let Some(known) = counters.get(prefix).and_then(|keys| keys.get(key)) {
            return Ok(*known);
        }
        let counter = self.snapshot.read_u64(prefix, key)?;
        counters.entry(prefix.into()).or_default().insert(key.into(), counter);
        Ok(counter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KvStore, MemoryStore};

    #[test]
    fn a_counter_changes_with_the_snapshot_that_has_the_write() {
        let store = MemoryStore::new();
        let mut view = CachedView::new(store.clone());
        let mut writes = [(); 3].map(|()| Transaction::new());
        writes[0].put_u64("p", "last", 7);
        writes[1].put_u64("q", "last", 8);
        writes[2].erase_range("p", "a", "z");
        (1..).zip(&writes).for_each(|(id, write)| view.note_write(id, write));
        let mut seen = vec![view.read_u64("p", "last").unwrap()];
        for (id, write) in (1..).zip(writes) {
            store.apply(&[write], true).unwrap();
            view.advance(id, store.clone());
            seen.push(view.read_u64("p", "last").unwrap());
        }
        assert_eq!(seen, [None, Some(7), Some(7), None]);
    }
}

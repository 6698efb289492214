//! An in-memory store that loses unsynced writes in a simulated crash.
//!
//! ```text
//!   durable writes | un-synced batch 1 | batch 2 | batch 3
//!                  ^ crash() goes back to here
//!                                      ^ crash_keeping(1) to here: a power cut may keep any prefix
//! ```
//!
//! The content exists once, together with the records to undo each un-synced batch. A synced write deletes these
//! records. Everything is ordered, so that a simulation with the same inputs sees the same store.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use bytes::Bytes;
use mon_types::kv::{KvRead, Op, Page, PageLimit, StoreError, Transaction};

use crate::order::{original, sortable};
use crate::store::KvStore;

/// See the module documentation. A clone is an independent store with the same content, durable and not.
#[derive(Debug, Default)]
pub struct MemoryStore {
    state: RwLock<State>,
}

type Key = (String, String);

#[derive(Debug, Clone, Default)]
struct State {
    /// By prefix, then key, so that a lookup needs no combined key. Empty prefixes remain.
    content: BTreeMap<String, Keys>,
    unsynced: Vec<Undo>,
    /// Once set, every write fails with this message.
    write_error: Option<String>,
}

#[derive(Debug, Clone, Default)]
struct Keys {
    /// By the [`sortable`] form of the key, which [`Undo`] has too.
    values: BTreeMap<String, Bytes>,
    changes: u64,
}

/// Earlier values of the keys that one batch has changed, in the order of the changes.
type Undo = Vec<(Key, Option<Bytes>)>;

impl MemoryStore {
    /// Creates an empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of applied batches that a crash could undo.
    #[must_use]
    pub fn unsynced_batches(&self) -> usize {
        self.read_state().unsynced.len()
    }

    /// Simulates a power cut that loses every write since the last synced one.
    pub fn crash(&self) {
        self.crash_keeping(0);
    }

    /// Simulates a power cut in which the first `batches` unsynced batches reached the disk. They are durable from
    /// then on.
    pub fn crash_keeping(&self, batches: usize) {
        let mut state = self.write_state();
        while state.unsynced.len() > batches {
            let undo = state.unsynced.pop().unwrap_or_default();
            for ((prefix, key), before) in undo.into_iter().rev() {
                state.change(&prefix, |keys| match before {
                    Some(value) => keys.insert(key, value),
                    None => keys.remove(&key),
                });
            }
        }
        state.unsynced.clear();
    }

    /// Fails every later write with this message, like a full or broken disk.
    pub fn fail_writes(&self, why: impl Into<String>) {
        self.write_state().write_error = Some(why.into());
    }

    /// Returns the change counter of a prefix. The content is unchanged while the counter is.
    #[must_use]
    pub fn changes(&self, prefix: &str) -> u64 {
        self.read_state().content.get(prefix).map_or(0, |keys| keys.changes)
    }

    /// Returns the whole content, in order.
    #[must_use]
    pub fn dump(&self) -> Vec<(String, String, Bytes)> {
        let state = self.read_state();
        let all = state
            .entries()
            .map(|(prefix, key, value)| (prefix.into(), original(key.to_owned()), value.clone()));
        all.collect()
    }

    // A panic while the lock is held leaves at worst a half-applied batch in a process that is failing
    // anyway (a test or the simulator).
    fn read_state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_state(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Clone for MemoryStore {
    fn clone(&self) -> Self {
        Self { state: RwLock::new(self.read_state().clone()) }
    }
}

impl State {
    fn entries(&self) -> impl Iterator<Item = (&str, &str, &Bytes)> {
        self.content
            .iter()
            .flat_map(|(prefix, keys)| keys.values.iter().map(move |(key, value)| (&**prefix, &**key, value)))
    }

    /// Applies a change, and keeps a record to undo it if a crash may do that.
    fn apply(&mut self, op: &Op, undo: Option<&mut Undo>) {
        match op {
            Op::Put { prefix, key, value } => {
                let key = sortable(Cow::from(key.as_str()));
                // Most keys exist, and most changes are synced: then no new key is allocated.
                let before = self.change(prefix, |keys| match keys.get_mut(&*key) {
                    Some(held) => Some(std::mem::replace(held, value.clone())),
                    None => keys.insert(key.to_string(), value.clone()),
                });
                if let Some(undo) = undo {
                    undo.push(((prefix.to_string(), key.to_string()), before));
                }
            }
            Op::Erase { prefix, key } => {
                let key = sortable(Cow::from(key.as_str()));
                let before = self.change(prefix, |keys| keys.remove(&*key));
                if let (Some(undo), Some(before)) = (undo, before) {
                    undo.push(((prefix.to_string(), key.to_string()), Some(before)));
                }
            }
            Op::EraseRange { prefix, start, end } => {
                let (start, end) = (sortable(start.to_string()), sortable(end.to_string()));
                // A reversed range is empty; BTreeMap would panic.
                if start >= end {
                    return;
                }
                let erased: Undo = self.change(prefix, |keys| {
                    let removed = keys.extract_if(start..end, |_, _| true);
                    removed.map(|(key, before)| ((prefix.to_string(), key), Some(before))).collect()
                });
                if let Some(undo) = undo {
                    undo.extend(erased);
                }
            }
            Op::Compact { .. } => {}
        }
    }

    fn change<T>(&mut self, prefix: &str, change: impl FnOnce(&mut BTreeMap<String, Bytes>) -> T) -> T {
        let change = |keys: &mut Keys| {
            keys.changes += 1;
            change(&mut keys.values)
        };
        match self.content.get_mut(prefix) {
            Some(keys) => change(keys),
            None => change(self.content.entry(prefix.into()).or_default()),
        }
    }
}

impl KvRead for MemoryStore {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let key = sortable(Cow::from(key));
        Ok(self.read_state().content.get(prefix).and_then(|keys| keys.values.get(&*key)).cloned())
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        let state = self.read_state();
        let Some(keys) = state.content.get(prefix) else { return Ok(Vec::new()) };
        let start = sortable(Cow::from(start));
        let from = keys.values.range::<str, _>((Bound::Included(&*start), Bound::Unbounded));
        Ok(limit.collect(from.map(|(key, value)| (original(key.clone()), value.clone()))))
    }
}

impl KvStore for MemoryStore {
    fn apply(&self, batch: &[Transaction], sync: bool) -> Result<(), StoreError> {
        let mut state = self.write_state();
        if let Some(why) = &state.write_error {
            return Err(StoreError::Backend(why.clone()));
        }
        let mut undo = (!sync).then(Undo::new);
        for op in batch.iter().flat_map(Transaction::ops) {
            state.apply(op, undo.as_mut());
        }
        match undo {
            Some(undo) => state.unsynced.push(undo),
            None => state.unsynced.clear(),
        }
        Ok(())
    }

    fn compact(&self, done: crate::CompactionCallback) {
        done(Ok(()));
    }

    fn size_bytes(&self) -> u64 {
        let state = self.read_state();
        state.entries().map(|(prefix, key, value)| (prefix.len() + key.len() + value.len()) as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: &str, value: &'static str) -> [Transaction; 1] {
        let mut transaction = Transaction::new();
        transaction.put("p", key, value);
        [transaction]
    }

    fn keys(store: &MemoryStore) -> Vec<String> {
        store
            .dump()
            .into_iter()
            .map(|(_, key, value)| format!("{key}={}", String::from_utf8_lossy(&value)))
            .collect()
    }

    #[test]
    fn conforms() {
        crate::conformance::conformance(MemoryStore::new);
    }

    #[test]
    fn crash_undoes_only_unsynced_writes() {
        let store = MemoryStore::new();
        store.apply(&put("a", "1"), false).unwrap();
        store.apply(&put("b", "1"), true).unwrap();
        store.apply(&put("a", "2"), false).unwrap();
        let mut erase = Transaction::new();
        erase.erase_range("p", "a", "c");
        store.apply(&[erase], false).unwrap();
        assert_eq!(keys(&store), Vec::<String>::new());
        assert_eq!(store.unsynced_batches(), 2);

        let fork = store.clone();
        fork.crash_keeping(1);
        assert_eq!(keys(&fork), ["a=2", "b=1"]);
        store.crash();
        assert_eq!(keys(&store), ["a=1", "b=1"]);
        fork.crash();
        assert_eq!(keys(&fork), ["a=2", "b=1"], "writes that survived a crash are durable");
    }

    #[test]
    fn changes_are_counted_by_prefix() {
        let store = MemoryStore::new();
        store.apply(&put("a", "1"), true).unwrap();
        let before = store.changes("p");
        assert_eq!((before > 0, store.changes("q")), (true, 0));
        store.apply(&put("a", "2"), false).unwrap();
        let after = store.changes("p");
        assert!(after > before);
        store.crash();
        assert!(store.changes("p") > after, "an undo also counts as a change");
    }

    #[test]
    fn a_failed_write_changes_nothing() {
        let store = MemoryStore::new();
        store.apply(&put("a", "1"), true).unwrap();
        store.fail_writes("no space left on device");
        let error = store.apply(&put("a", "2"), true);
        assert_eq!(error, Err(StoreError::Backend("no space left on device".into())));
        assert_eq!(keys(&store), ["a=1"]);
    }
}

//! The store as it was at one moment, whatever is written later.

use std::sync::Arc;

use bytes::Bytes;
use mon_types::kv::{KvRead, StoreError};
use rocksdb::{ReadOptions, Snapshot as Borrowed};

use crate::store::{self, RocksStore};

/// A view that later writes do not change. It keeps the store open.
pub struct Snapshot {
    // Before what they refer to.
    options: ReadOptions,
    held: Held,
}

self_cell::self_cell!(
    struct Held {
        owner: Arc<RocksStore>,
        #[covariant]
        dependent: Borrowed,
    }
);

impl Snapshot {
    /// Shows all writes that have returned.
    #[must_use]
    pub fn of(store: Arc<RocksStore>) -> Self {
        let held = Held::new(store, |store| store.db.snapshot());
        Self { options: held.options(), held }
    }
}

impl Held {
    fn options(&self) -> ReadOptions {
        let mut options = ReadOptions::default();
        options.set_snapshot(self.borrow_dependent());
        options
    }
}

impl KvRead for Snapshot {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        store::read(&self.held.borrow_owner().db, &self.options, prefix, key)
    }

    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Vec<(String, Bytes)>, StoreError> {
        store::scan(&self.held.borrow_owner().db, self.held.options(), prefix, start, limit)
    }
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Snapshot").field(self.held.borrow_owner()).finish()
    }
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, View};
    use mon_types::kv::Transaction;
    use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

    use super::*;

    #[test]
    fn a_scan_does_not_pass_over_erased_keys_behind_its_last() {
        let data = tempfile::tempdir().unwrap();
        let store = Arc::new(crate::create(data.path(), crate::TableFormat::Reef).unwrap());
        let (mut put, mut erase) = (Transaction::new(), Transaction::new());
        put.put_u64("p", "a", 1);
        (0..100).for_each(|n| erase.erase("p", format!("b{n}")));
        store.apply(&[put.clone(), erase], false).unwrap();
        let mut view = View::new(Snapshot::of(store));
        view.note_write(1, put.into(), false);
        assert_eq!(view.show_next(), Some(1));
        set_perf_stats(PerfStatsLevel::EnableCount);
        let passed = [1, 2].map(|limit| {
            let mut counts = PerfContext::default();
            counts.reset();
            assert_eq!(view.scan("p", "", limit).unwrap().len(), 1);
            counts.metric(PerfMetric::InternalDeleteSkippedCount)
        });
        assert_eq!(passed, [0, 100]);
    }
}

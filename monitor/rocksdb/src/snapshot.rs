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

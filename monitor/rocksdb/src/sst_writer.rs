//! Writes changes to RocksDB and flushes them to an SST file. RocksDB's WAL is disabled: moncluster's already has
//! them.

use rocksdb::{DB, WriteBatch};

use mon_types::kv::StoreError;

use crate::batch::Batch;
use crate::raw::to_store_error;

/// Changes are written in batches that fit in the CPU cache. RocksDB may persist some batches without the others.
const BATCH_BYTES: usize = 64 << 10;

/// Collects the changes for the next SST file.
pub(crate) struct SstWriter<'a> {
    db: &'a DB,
    batch: Batch,
}

impl<'a> SstWriter<'a> {
    pub(crate) fn new(db: &'a DB) -> Self {
        Self { db, batch: Batch::new(0, 2 * BATCH_BYTES) }
    }

    pub(crate) fn erase_range(&mut self, prefix: &str, start: &str, end: &str) {
        self.batch.erase_range(prefix, start, end);
    }

    /// Puts or deletes a key. Fastest in key order.
    pub(crate) fn set(&mut self, prefix: &str, key: &str, value: Option<&[u8]>) -> Result<(), StoreError> {
        self.batch.set(prefix, key, value);
        if self.batch.bytes().len() >= BATCH_BYTES {
            self.write_batch()?;
        }
        Ok(())
    }

    /// Flushes the changes. They are on disk when this returns.
    pub(crate) fn finish(mut self) -> Result<(), StoreError> {
        self.write_batch()?;
        self.db.flush().map_err(|error| to_store_error("writing an SST file", &error))
    }

    fn write_batch(&mut self) -> Result<(), StoreError> {
        let mut batch = std::mem::replace(&mut self.batch, Batch::new(0, 2 * BATCH_BYTES));
        let written = self.db.write_without_wal(WriteBatch::from_data(batch.bytes()));
        written.map_err(|error| to_store_error("writing an SST file", &error))
    }
}

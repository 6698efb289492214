//! Writes changes to RocksDB and flushes them to an SST file. RocksDB's WAL is disabled: moncluster's already has
//! them.

use rocksdb::{DB, WriteBatch, WriteOptions};

use mon_types::kv::StoreError;

use crate::batch::Batch;
use crate::raw::{raw_key, to_store_error};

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
        if let Some(value) = value.filter(|value| value.len() >= BATCH_BYTES) {
            return self.put_alone(prefix, key, value);
        }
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

    /// Puts a large value, which a batch would copy twice more.
    fn put_alone(&mut self, prefix: &str, key: &str, value: &[u8]) -> Result<(), StoreError> {
        // The batch may erase a range that contains the key.
        if self.batch.count() > 0 {
            self.write_batch()?;
        }
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        let written = self.db.put_opt(raw_key(prefix, key), value, &options);
        written.map_err(|error| to_store_error("writing an SST file", &error))
    }

    fn write_batch(&mut self) -> Result<(), StoreError> {
        let mut batch = std::mem::replace(&mut self.batch, Batch::new(0, 2 * BATCH_BYTES));
        let written = self.db.write_without_wal(WriteBatch::from_data(batch.bytes()));
        written.map_err(|error| to_store_error("writing an SST file", &error))
    }
}

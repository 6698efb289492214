//! Writes changes to RocksDB and flushes them to an SST file. RocksDB's WAL is disabled: moncluster's already has
//! them.

use rocksdb::{DB, WriteBatch};

use mon_types::kv::StoreError;

use crate::batch::Batch;
use crate::raw::failed;

/// Changes are written in batches that fit in the CPU cache. RocksDB may persist some batches without the others.
const PIECE_BYTES: usize = 64 << 10;

/// Collects the changes for the next SST file.
pub(crate) struct NextTable<'a> {
    db: &'a DB,
    piece: Batch,
}

impl<'a> NextTable<'a> {
    pub(crate) fn new(db: &'a DB) -> Self {
        Self { db, piece: Batch::new(0, 2 * PIECE_BYTES) }
    }

    pub(crate) fn erase_range(&mut self, prefix: &str, start: &str, end: &str) {
        self.piece.erase_range(prefix, start, end);
    }

    /// Puts or deletes a key. Fastest in key order.
    pub(crate) fn set(&mut self, prefix: &str, key: &str, value: Option<&[u8]>) -> Result<(), StoreError> {
        self.piece.set(prefix, key, value);
        if self.piece.bytes().len() >= PIECE_BYTES {
            self.hand_over()?;
        }
        Ok(())
    }

    /// Flushes the changes. They are on disk when this returns.
    pub(crate) fn finish(mut self) -> Result<(), StoreError> {
        self.hand_over()?;
        self.db.flush().map_err(|error| failed("writing an SST file", &error))
    }

    fn hand_over(&mut self) -> Result<(), StoreError> {
        let mut batch = std::mem::replace(&mut self.piece, Batch::new(0, 2 * PIECE_BYTES));
        let written = self.db.write_without_wal(WriteBatch::from_data(batch.bytes()));
        written.map_err(|error| failed("writing an SST file", &error))
    }
}

//! Gives RocksDB changes for its next table. It writes no log of them: ours have them all.

use rocksdb::{DB, WriteBatch};

use mon_types::kv::StoreError;

use crate::batch::Batch;
use crate::raw::failed;

/// Changes are handed over in pieces that stay in the processor's cache. RocksDB may keep some without the others.
const PIECE_BYTES: usize = 64 << 10;

/// A table in the making.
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

    /// Quickest in the order of the keys.
    pub(crate) fn set(&mut self, prefix: &str, key: &str, value: Option<&[u8]>) -> Result<(), StoreError> {
        self.piece.set(prefix, key, value);
        if self.piece.bytes().len() >= PIECE_BYTES {
            self.hand_over()?;
        }
        Ok(())
    }

    /// It is on disk when this returns.
    pub(crate) fn finish(mut self) -> Result<(), StoreError> {
        self.hand_over()?;
        self.db.flush().map_err(|error| failed("writing a table", &error))
    }

    fn hand_over(&mut self) -> Result<(), StoreError> {
        let mut piece = std::mem::replace(&mut self.piece, Batch::new(0, 2 * PIECE_BYTES));
        let written = self.db.write_without_wal(WriteBatch::from_data(piece.bytes()));
        written.map_err(|error| failed("writing a table", &error))
    }
}

//! The write path with RocksDB's own WAL, as ceph-mon uses it. It is the fallback for `content.rs`.
//!
//! RocksDB shows a batch to readers as soon as it is written. So readers use a snapshot, which advances when a
//! batch is revealed.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use mon_types::kv::{StoreError, Transaction};
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{DB, WriteBatch, WriteOptions};

use crate::batch::Batch;
use crate::content::lock;
use crate::free_space::{RESERVE_BYTES, check_free_space};
use crate::mark::{SYNCED_FILE, SyncedMark};
use crate::raw::to_store_error;
use crate::snapshot::DbSnapshot;
use crate::wal::remove_spare;

/// A compressed memtable of this size fits in the free space that must remain.
const MEMTABLE_BYTES: u64 = 2 * RESERVE_BYTES;

pub(crate) struct RocksDbWal {
    /// Locked during a write, so that it never names a write that is not synced.
    mark: Mutex<SyncedMark>,
    visible: Mutex<Arc<DbSnapshot>>,
    /// The state after each batch that is written but not yet revealed, oldest first.
    hidden: Mutex<VecDeque<DbSnapshot>>,
    db: Arc<DB>,
    path: PathBuf,
}

impl RocksDbWal {
    /// Takes a database that was just opened. Everything replayed from old WAL files is in SST files by then.
    pub(crate) fn new(db: Arc<DB>, path: PathBuf) -> io::Result<Self> {
        db.set_options(&[("write_buffer_size", &MEMTABLE_BYTES.to_string())]).map_err(io::Error::other)?;
        let mark = SyncedMark::open(&path, db.latest_sequence_number())?.into();
        remove_spare(&path)?;
        let visible = Arc::new(DbSnapshot::take(&db)).into();
        Ok(Self { mark, visible, hidden: Mutex::default(), db, path })
    }

    /// Writes changes as one batch. Readers do not see it until it is [revealed](Self::reveal).
    pub(crate) fn append(&self, writes: &[Arc<Transaction>], sync: bool) -> Result<(), StoreError> {
        let ops = || writes.iter().flat_map(|write| write.ops());
        let mut batch = Batch::new(0, ops().map(Batch::size_max).sum());
        ops().for_each(|op| batch.add(op));
        // RocksDB has preallocated the WAL of the current memtable, but not that of the next one.
        let bytes = batch.bytes().len() as u64;
        let in_memtable = self.db.property_int_value("rocksdb.cur-size-active-mem-table").ok().flatten();
        if in_memtable.is_none_or(|used| used + bytes > MEMTABLE_BYTES / 8 * 7) {
            check_free_space(&self.path, bytes)?;
        }
        let mut options = WriteOptions::default();
        options.set_sync(sync);
        let mut mark = lock(&self.mark);
        // An empty batch is written too: with `sync` it makes earlier writes durable.
        let written = self.db.write_opt(WriteBatch::from_data(batch.bytes()), &options);
        written.map_err(|error| to_store_error("writing the WAL", &error))?;
        if sync {
            let advanced = mark.advance(self.db.latest_sequence_number());
            advanced.map_err(|error| StoreError::Backend(format!("writing {SYNCED_FILE}: {error}")))?;
        }
        lock(&self.hidden).push_back(DbSnapshot::take(&self.db));
        Ok(())
    }

    /// Makes the oldest hidden batch visible to readers.
    pub(crate) fn reveal(&self) {
        if let Some(next) = lock(&self.hidden).pop_front() {
            *lock(&self.visible) = Arc::new(next);
        }
    }

    /// Returns the state as of the last revealed batch.
    pub(crate) fn visible(&self) -> Arc<DbSnapshot> {
        lock(&self.visible).clone()
    }

    /// Creates a checkpoint in a new directory, with everything that was appended.
    pub(crate) fn copy_to(&self, path: &Path) -> Result<(), StoreError> {
        check_free_space(&self.path, 0)?;
        Checkpoint::new(&*self.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint(path))
            .map_err(|error| to_store_error(&format!("copying the store to {}", path.display()), &error))
    }
}

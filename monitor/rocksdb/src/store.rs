//! An open store.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use mon_store::{CompactionCallback, KvStore, Page};
use mon_types::kv::{KvRead, Op, PageLimit, StoreError, Transaction};
use rocksdb::DB;

use crate::compaction::Compactor;
use crate::content::{Content, Parking, lock};
use crate::damage;
use crate::flusher::Flusher;
use crate::in_use::InUse;
use crate::options::WalWriter;
use crate::raw::{KeyRange, key_range};
use crate::rocksdb_wal::RocksDbWal;
use crate::snapshot::Snapshot;
use crate::wal::Appended;

/// An open store; dropping it closes it and releases its lock.
pub struct RocksStore {
    // Dropped first: the last flush needs RocksDB's background threads, which the compactor stops.
    backend: Backend,
    compactor: Compactor,
    db: Arc<DB>,
    path: PathBuf,
    /// The compaction hints of each batch that is in the WAL but not yet visible to readers, oldest first.
    hints: Mutex<VecDeque<Vec<KeyRange>>>,
    /// Keeps batches in the same order in the WAL and in memory.
    applying: Mutex<()>,
    // Dropped last, after the database is closed.
    _in_use: InUse,
}

/// The write path for each [`WalWriter`].
enum Backend {
    Moncluster {
        // Dropped before `content`, which its thread holds until then.
        flusher: Flusher,
        content: Arc<Content>,
        /// Batches that are in the WAL but not yet visible to readers, oldest first.
        hidden: Mutex<VecDeque<Appended>>,
    },
    RocksDb(RocksDbWal),
}

impl RocksStore {
    /// Rewrites the SST files in the format that the store was opened with, if one has XXH3 checksums. Returns whether
    /// one had.
    ///
    /// # Errors
    /// If the compaction fails.
    pub fn rewrite_xxh3_tables(&self) -> Result<bool, StoreError> {
        crate::convert::rewrite_xxh3_tables(&self.db)
    }

    pub(crate) fn new(db: DB, path: PathBuf, in_use: InUse, wal: WalWriter) -> std::io::Result<Self> {
        let db = Arc::new(db);
        let (backend, content) = match wal {
            WalWriter::Moncluster { park_time } => {
                let content = Arc::new(Content::new(db.clone(), path.clone())?);
                content.set_park_time(park_time);
                let flusher = Flusher::start(content.clone())?;
                (
                    Backend::Moncluster { flusher, content: content.clone(), hidden: Mutex::default() },
                    Some(content),
                )
            }
            WalWriter::RocksDb => (Backend::RocksDb(RocksDbWal::new(db.clone(), path.clone())?), None),
        };
        let compactor = Compactor::start(db.clone(), content)?;
        Ok(Self {
            backend,
            compactor,
            db,
            path,
            hints: Mutex::default(),
            applying: Mutex::default(),
            _in_use: in_use,
        })
    }

    /// Returns the database directory (`store.db`).
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the first corruption that a read, a write or a compaction has met, also in an earlier process.
    #[must_use]
    pub fn damage(&self) -> Option<String> {
        let _recorded = damage::check_compactions(&self.db);
        damage::recorded(&self.path)
    }

    /// Takes a snapshot as of the last write that readers see.
    ///
    /// # Errors
    /// If a WAL file cannot be read.
    pub fn snapshot(&self) -> Result<Snapshot<'_>, StoreError> {
        match &self.backend {
            Backend::Moncluster { content, .. } => content.snapshot(),
            Backend::RocksDb(wal) => Ok(Snapshot::of_db(&self.db, wal.visible())),
        }
    }

    /// For tests: finishes WAL files after `pages` pages of 4 KiB instead of 8 MiB, and keeps two of them
    /// regardless of age, so that a test can cut the power at each step of WAL rotation.
    #[must_use]
    pub fn with_log_pages(self, pages: u64) -> Self {
        if let Backend::Moncluster { content, .. } = &self.backend {
            content.set_limits(pages << 12, Parking { time: Duration::MAX, logs_max: 2 });
        }
        self
    }
}

impl std::fmt::Debug for RocksStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RocksStore").field("path", &self.path()).finish_non_exhaustive()
    }
}

impl KvRead for RocksStore {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        match &self.backend {
            Backend::Moncluster { content, .. } => content.read(prefix, key),
            Backend::RocksDb(wal) => wal.visible().read(prefix, key),
        }
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        match &self.backend {
            Backend::Moncluster { content, .. } => content.scan_page(prefix, start, limit),
            Backend::RocksDb(wal) => wal.visible().scan_page(prefix, start, limit),
        }
    }
}

impl KvStore for RocksStore {
    fn apply(&self, batch: &[Transaction], sync: bool) -> Result<(), StoreError> {
        let _applying = lock(&self.applying);
        self.record(batch.iter().cloned().map(Arc::new).collect(), sync)?;
        self.reveal();
        Ok(())
    }

    fn record(&self, batch: Vec<Arc<Transaction>>, sync: bool) -> Result<(), StoreError> {
        let record = |error: &StoreError| damage::record(&self.path, error);
        match &self.backend {
            Backend::Moncluster { content, hidden, .. } => {
                let appended = content.append(&batch, sync).inspect_err(record)?;
                lock(hidden).push_back(appended);
            }
            Backend::RocksDb(wal) => wal.append(&batch, sync).inspect_err(record)?,
        }
        let hints = batch.iter().flat_map(|write| write.ops()).filter_map(|op| match op {
            // Ceph requests this after each trim.
            Op::Compact { prefix, range: Some(_) }
                if !self.compactor.is_hint_due(&key_range(prefix, None)) =>
            {
                None
            }
            Op::Compact { prefix, range } => Some(key_range(prefix, range.as_ref())),
            Op::Put { .. } | Op::Erase { .. } | Op::EraseRange { .. } => None,
        });
        let hints = hints.collect();
        lock(&self.hints).push_back(hints);
        Ok(())
    }

    fn reveal(&self) {
        let Some(hints) = lock(&self.hints).pop_front() else { return };
        match &self.backend {
            Backend::Moncluster { flusher, content, hidden } => {
                let Some(appended) = lock(hidden).pop_front() else { return };
                let finishes_log = appended.finishes_log;
                content.add(appended);
                if finishes_log {
                    flusher.wake();
                }
            }
            Backend::RocksDb(wal) => wal.reveal(),
        }
        hints.into_iter().for_each(|range| self.compactor.hint(range));
    }

    fn compact(&self, done: CompactionCallback) {
        self.compactor.compact_all(done);
    }

    /// Creates a checkpoint beside `store.db`. It shares the immutable files, so it takes space only as the store
    /// changes.
    fn keep_copy(&self) -> Result<String, StoreError> {
        let path =
            (1..).map(|n| self.path().with_extension(format!("db.old-{n}"))).find(|path| !path.exists());
        let path =
            path.ok_or_else(|| StoreError::Backend("no name is left for a copy of the store".into()))?;
        match &self.backend {
            Backend::Moncluster { content, .. } => content.copy_to(&path)?,
            Backend::RocksDb(wal) => wal.copy_to(&path)?,
        }
        Ok(path.display().to_string())
    }

    fn size_bytes(&self) -> u64 {
        // Files may be deleted during the scan; those count as zero.
        let Ok(files) = std::fs::read_dir(self.path()) else { return 0 };
        files.flatten().filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_backlog_of_level_0_files_delays_no_write() {
        let data = tempfile::tempdir().unwrap();
        let store = crate::create(data.path(), crate::TableFormat::Reef).unwrap();
        store.db.set_options(&[("disable_auto_compactions", "true")]).unwrap();
        for round in 0..100_u8 {
            store.db.put("k", [round]).unwrap();
            store.db.flush().unwrap();
        }
        // RocksDB decides on a stall only with automatic compactions, and none must run.
        store.db.cancel_all_background_work(true);
        let _shutting_down = store.db.set_options(&[("disable_auto_compactions", "false")]);
        let properties = ["num-files-at-level0", "is-write-stopped", "actual-delayed-write-rate"];
        let values = properties.map(|name| store.db.property_int_value(&format!("rocksdb.{name}")).unwrap());
        assert_eq!(values, [100, 0, 0].map(Some));
    }
}

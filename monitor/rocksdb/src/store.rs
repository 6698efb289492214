//! An open store.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use mon_store::{CompactionCallback, KvStore, Page};
use mon_types::kv::{KvRead, Op, StoreError, Transaction};
use rocksdb::DB;

use crate::compaction::Compactor;
use crate::content::{Content, Parking, lock};
use crate::flusher::Flusher;
use crate::in_use::InUse;
use crate::raw::{KeyRange, key_range};
use crate::snapshot::Snapshot;
use crate::wal::Appended;

/// An open store; dropping it closes it and releases its lock.
pub struct RocksStore {
    // Dropped before `content`, which their threads hold until then.
    flusher: Flusher,
    compactor: Compactor,
    content: Arc<Content>,
    /// Batches that are in the WAL but not yet visible to readers, oldest first, with their compaction hints.
    hidden: Mutex<VecDeque<(Appended, Vec<KeyRange>)>>,
    /// Keeps batches in the same order in the WAL and in memory.
    applying: Mutex<()>,
    // Dropped last, after the database is closed.
    _in_use: InUse,
}

impl RocksStore {
    pub(crate) fn new(db: DB, path: PathBuf, in_use: InUse) -> std::io::Result<Self> {
        let content = Arc::new(Content::new(db, path)?);
        Ok(Self {
            flusher: Flusher::start(content.clone())?,
            compactor: Compactor::start(content.clone())?,
            content,
            hidden: Mutex::default(),
            applying: Mutex::default(),
            _in_use: in_use,
        })
    }

    /// Returns the database directory (`store.db`).
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.content.path
    }

    /// Takes a snapshot as of the last write that readers see.
    ///
    /// # Errors
    /// If a WAL file cannot be read.
    pub fn snapshot(&self) -> Result<Snapshot<'_>, StoreError> {
        self.content.snapshot()
    }

    /// For tests: finishes WAL files after `pages` pages of 4 KiB instead of 8 MiB, and keeps two of them
    /// regardless of age, so that a test can cut the power at each step of WAL rotation.
    #[must_use]
    pub fn with_log_pages(self, pages: u64) -> Self {
        self.content.set_limits(pages << 12, Parking { time: Duration::MAX, logs_max: 2 });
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
        self.content.read(prefix, key)
    }

    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Page, StoreError> {
        self.content.scan(prefix, start, limit)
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
        let appended = self.content.append(&batch, sync)?;
        let hints = batch.iter().flat_map(|write| write.ops()).filter_map(|op| match op {
            // Ceph requests this after each trim. Under load that is several times a second, and each compaction
            // would rewrite most of the store. RocksDB's automatic compaction is enough.
            Op::Compact { range: Some(_), .. } if !self.compactor.is_hint_due() => None,
            Op::Compact { prefix, range } => Some(key_range(prefix, range.as_ref())),
            Op::Put { .. } | Op::Erase { .. } | Op::EraseRange { .. } => None,
        });
        let hidden = (appended, hints.collect());
        lock(&self.hidden).push_back(hidden);
        Ok(())
    }

    fn reveal(&self) {
        let Some((appended, hints)) = lock(&self.hidden).pop_front() else { return };
        let finishes_log = appended.finishes_log;
        self.content.add(appended);
        if finishes_log {
            self.flusher.wake();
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
        self.content.copy_to(&path)?;
        Ok(path.display().to_string())
    }

    fn size_bytes(&self) -> u64 {
        // Files may be deleted during the scan; those count as zero.
        let Ok(files) = std::fs::read_dir(self.path()) else { return 0 };
        files.flatten().filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
    }
}

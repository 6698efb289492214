//! The three places of a store's content, and its way through them.
//!
//! ```text
//!   append --> journal (disk)        add --> recent (memory) --flush--> RocksDB's tables
//!                 ^------------------------- the log is retired <-----------'
//! ```

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use mon_store::{Changes, DiskSpace, Page};
use mon_types::kv::{KvRead, StoreError, Transaction};
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{DB, WriteBatch};

use crate::batch::Batch;
use crate::journal::{Appended, Journal};
use crate::raw::{self, failed};
use crate::recent::Recent;

/// What the threads of an open store share.
pub(crate) struct Content {
    // Before the database, which holds the lock on the folder.
    journal: Mutex<Journal>,
    recent: Mutex<Recent>,
    pub(crate) db: DB,
    /// Held during a flush. Taken before the others.
    flushing: Mutex<()>,
    /// When the disk was last found to have room.
    had_room: Mutex<Option<Instant>>,
    /// After it nothing is written: what reached the disk is unknown.
    failure: OnceLock<StoreError>,
    pub(crate) path: PathBuf,
}

/// What a log or a compaction may want to write at any moment.
const RESERVE_BYTES: u64 = 4 << 20;

/// Writes below this size do not use the reserve up in the time for which a measurement counts.
const SMALL_BYTES: u64 = 32 << 10;
const MEASURED_FOR: Duration = Duration::from_millis(5);

impl Content {
    /// What was replayed from logs must be in tables.
    pub(crate) fn new(db: DB, path: PathBuf) -> std::io::Result<Self> {
        let journal = Journal::begin(&path, db.latest_sequence_number())?.into();
        Ok(Self {
            journal,
            recent: Mutex::default(),
            had_room: Mutex::default(),
            db,
            flushing: Mutex::default(),
            failure: OnceLock::new(),
            path,
        })
    }

    pub(crate) fn set_log_bytes(&self, bytes: u64) {
        lock(&self.journal).log_bytes = bytes;
    }

    /// Writes changes to the journal. They cannot be read before they are [added](Content::add).
    pub(crate) fn append(&self, writes: &[Arc<Transaction>], sync: bool) -> Result<Appended, StoreError> {
        if lock(&self.journal).is_overfull() {
            // Tables are written more slowly than logs: writers wait, instead of filling the memory.
            drop(lock(&self.flushing));
        }
        let is_small = writes.iter().map(|write| write.size_bytes()).sum::<u64>() < SMALL_BYTES;
        if !is_small || lock(&self.had_room).is_none_or(|at| at.elapsed() >= MEASURED_FOR) {
            self.check_room(0)?;
        }
        self.with_journal(|journal| journal.append(writes, sync))
    }

    /// In the order in which they were appended.
    pub(crate) fn add(&self, appended: Appended) {
        lock(&self.recent).add(appended.entries, appended.sequence);
    }

    /// Puts all changes that were added into tables. A failure is reported by the next write.
    pub(crate) fn flush(&self) {
        let _flushing = lock(&self.flushing);
        if self.failure.get().is_none()
            && let Err(error) = self.try_flush()
        {
            self.failure.get_or_init(|| error);
        }
    }

    fn try_flush(&self) -> Result<(), StoreError> {
        let (changes, sequence) = lock(&self.recent).freeze();
        if !changes.is_empty() {
            // Tables must never be ahead of the logs, whose replay would undo a part of what they have.
            self.with_journal(|journal| journal.sync_up_to(sequence))?;
            self.check_room(
                changes.keys().map(|(_, key, value)| key.len() + value.map_or(0, Bytes::len)).sum(),
            )?;
            let written = hand_over(&self.db, &changes).and_then(|()| self.db.flush());
            written.map_err(|error| failed("writing a table", &error))?;
        }
        lock(&self.recent).forget_frozen();
        self.with_journal(|journal| journal.retire_up_to(sequence))
    }

    /// Makes a store in a new folder that has everything that was appended.
    pub(crate) fn copy_to(&self, path: &Path) -> Result<(), StoreError> {
        self.check_room(0)?;
        let (_flushing, journal) = (lock(&self.flushing), lock(&self.journal));
        let what = format!("copying the store to {}", path.display());
        Checkpoint::new(&self.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint(path))
            .map_err(|error| failed(&what, &error))?;
        journal.copy_into(path).map_err(|error| StoreError::Backend(format!("{what}: {error}")))
    }

    fn with_journal<T>(
        &self,
        work: impl FnOnce(&mut Journal) -> std::io::Result<T>,
    ) -> Result<T, StoreError> {
        let mut journal = lock(&self.journal);
        if let Some(failure) = self.failure.get() {
            return Err(failure.clone());
        }
        let failure =
            |error| StoreError::Backend(format!("writing the log in {}: {error}", self.path.display()));
        work(&mut journal).map_err(|error| self.failure.get_or_init(|| failure(error)).clone())
    }

    /// Debian's RocksDB aborts the process when an append finds the disk full: we end before that, with our own
    /// message and exit code.
    fn check_room(&self, bytes: usize) -> Result<(), StoreError> {
        let measured = DiskSpace::measure(&self.path);
        let free = measured.map_err(|error| StoreError::Backend(format!("measuring the disk: {error}")))?;
        let needed = RESERVE_BYTES + bytes as u64;
        let has_room = free.bytes_available >= needed;
        *lock(&self.had_room) = has_room.then(Instant::now);
        if has_room {
            return Ok(());
        }
        Err(StoreError::Backend(format!(
            "the disk is full: {} has {} kB of space left and needs {}; free some, then start again",
            self.path.display(),
            free.bytes_available >> 10,
            needed >> 10
        )))
    }
}

/// RocksDB changes only by what is frozen, and that stays on top of it for as long as a reader holds the lock.
impl KvRead for Content {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let mut recent = lock(&self.recent);
        recent.find(prefix, key).map_or_else(|| raw::read(&self.db, prefix, key), Ok)
    }

    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Page, StoreError> {
        let mut recent = lock(&self.recent);
        recent.scan(prefix, start, limit, |from| raw::scan(&self.db, prefix, from, limit))
    }
}

/// In pieces that stay in the processor's cache. RocksDB may keep some without the others: the logs have them all.
fn hand_over(db: &DB, changes: &Changes) -> Result<(), rocksdb::Error> {
    const PIECE_BYTES: usize = 64 << 10;
    let mut batch = Batch::new(0, 2 * PIECE_BYTES);
    changes.erased().for_each(|(prefix, start, end)| batch.erase_range(prefix, start, end));
    for (prefix, key, value) in changes.keys() {
        batch.set(prefix, key, value.map(|value| &value[..]));
        if batch.bytes().len() >= PIECE_BYTES {
            db.write_without_wal(WriteBatch::from_data(batch.bytes()))?;
            batch = Batch::new(0, 2 * PIECE_BYTES);
        }
    }
    db.write_without_wal(WriteBatch::from_data(batch.bytes()))
}

/// A panic of another thread ends the process, so nothing is done on what it has left.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

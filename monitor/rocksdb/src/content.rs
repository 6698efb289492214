//! The write path of the store: WAL, memory, parked values and SST files.
//!
//! ```text
//!   append --> WAL (disk)         add --> recent (memory) --flush--> parked in its WAL --retire--> SST files
//!                                                           '------------- short values ------------^
//! ```

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use mon_store::{DiskSpace, Page};
use mon_types::kv::{KvRead, PageLimit, StoreError, Transaction};
use rocksdb::DB;
use rocksdb::checkpoint::Checkpoint;

use crate::free_space::check_free_space;
use crate::net_effect::NetEffect;
use crate::parked::Parked;
use crate::raw::{self, to_store_error};
use crate::recent::Recent;
use crate::snapshot::{DbSnapshot, Snapshot};
use crate::sst_writer::SstWriter;
use crate::wal::{Appended, LOG_BYTES, Wal};

/// State shared by the threads of an open store.
pub(crate) struct Content {
    // Dropped before the database, which holds the lock on the directory.
    wal: Mutex<Wal>,
    recent: Mutex<Recent>,
    pub(crate) db: Arc<DB>,
    /// Held while SST files are written. Lock it before the other mutexes.
    flushing: Mutex<Parking>,
    /// The first write error. Nothing is written after it, because the state on disk is unknown.
    failure: OnceLock<StoreError>,
    pub(crate) path: PathBuf,
}

/// Limits on how long values stay parked in WAL files. All those files are replayed when the store is opened.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Parking {
    pub(crate) time: Duration,
    pub(crate) logs_max: u64,
}

/// Ceph's 750 Paxos values fill 20 WAL files when each holds the writes of a hundred clients.
const PARKING: Parking = Parking { time: PARK_TIME, logs_max: 32 };
pub(crate) const PARK_TIME: Duration = Duration::from_secs(10);
/// A WAL file is retired early if its live values are at most its size divided by this: flushing them to an SST
/// file costs less than creating a new WAL file.
const EARLY_RETIRE_DIVISOR: u64 = 64;
/// Parking needs free disk space of this many times the size of the WAL files that it keeps.
const PARKING_SPACE_FACTOR: u64 = 16;

/// Delay after which a flush that found no free space is tried again.
pub(crate) const NO_SPACE_RETRY: Duration = Duration::from_secs(1);

impl Content {
    /// Starts a new WAL. Everything replayed from old WAL files must already be in SST files.
    pub(crate) fn new(db: Arc<DB>, path: PathBuf) -> std::io::Result<Self> {
        let journal = Wal::start(&path, db.latest_sequence_number())?.into();
        Ok(Self {
            wal: journal,
            recent: Recent::new(Parked::new(path.clone())).into(),
            db,
            flushing: PARKING.into(),
            failure: OnceLock::new(),
            path,
        })
    }

    /// Sets how long values stay parked. Zero disables parking.
    pub(crate) fn set_park_time(&self, time: Duration) {
        *lock(&self.flushing) = Parking { time, logs_max: if time.is_zero() { 0 } else { PARKING.logs_max } };
    }

    pub(crate) fn set_limits(&self, log_bytes: u64, parking: Parking) {
        *lock(&self.flushing) = parking;
        lock(&self.wal).log_bytes = log_bytes;
    }

    /// Writes changes to the WAL. Readers do not see them until they are [added](Content::add).
    pub(crate) fn append(&self, writes: &[Arc<Transaction>], sync: bool) -> Result<Appended, StoreError> {
        if lock(&self.wal).is_overfull() {
            // Backpressure: flushes are slower than WAL writes, so writers wait instead of filling the memory.
            drop(lock(&self.flushing));
        }
        self.with_wal(|journal| journal.append(writes, sync))
    }

    /// Makes a record visible to readers. Records must be added in the order in which they were appended.
    pub(crate) fn add(&self, appended: Appended) {
        lock(&self.recent).add(appended);
    }

    /// Writes all added changes to an SST file, or parks them. Without free space this fails, and can be repeated.
    pub(crate) fn flush(&self) -> Result<(), StoreError> {
        self.with_flush_lock(|parking| {
            let (records, sequence) = lock(&self.recent).freeze();
            if !records.is_empty() {
                // SST files must never be ahead of the WAL, whose replay would undo a part of their content.
                let current =
                    self.with_wal(|journal| journal.sync_up_to(sequence).map(|()| journal.number()))?;
                let net = NetEffect::from_records(&records);
                if let Err(no_space) = check_free_space(&self.path, net.size_bytes() as u64) {
                    return Ok(Err(no_space));
                }
                // Reading the current WAL file could leave stale pages of it in the page cache.
                let parks_before = if parking.logs_max > 0 { current } else { 0 };
                let others = lock(&self.recent).parked.park(&net, parks_before);
                let mut table = SstWriter::new(&self.db);
                net.erased().for_each(|(prefix, start, end)| table.erase_range(&prefix, &start, &end));
                for change in others {
                    table.set(&change.prefix, &change.key, change.value.map(|(value, _)| value))?;
                }
                table.finish()?;
            }
            let _frozen = lock(&self.recent).take_frozen();
            lock(&self.wal).mark_flushed(sequence);
            Ok(Ok(()))
        })?
    }

    /// Retires the oldest WAL file if it is due, or if few live values remain in it and it is needed for reuse.
    /// Returns the delay until the next check.
    pub(crate) fn retire(&self) -> Result<Option<Duration>, StoreError> {
        self.with_flush_lock(|parking| self.retire_oldest(parking))
    }

    /// Retires all flushed WAL files, so that no value stays parked.
    pub(crate) fn retire_all(&self) -> Result<(), StoreError> {
        let count = lock(&self.wal).flushed_logs().count();
        // One at a time, so that flushes can run in between.
        (0..count).try_for_each(|_| {
            self.with_flush_lock(|parking| self.retire_oldest(Parking { logs_max: 0, ..parking }).map(drop))
        })
    }

    fn retire_oldest(&self, parking: Parking) -> Result<Option<Duration>, StoreError> {
        let oldest = || {
            let journal = lock(&self.wal);
            let log = journal.flushed_logs().next()?;
            let is_too_many = journal.flushed_logs().count() as u64 > parking.logs_max;
            let left =
                if is_too_many { Duration::ZERO } else { parking.time.saturating_sub(log.at.elapsed()) };
            let wanted_up_to = (!journal.has_spare()).then_some(journal.log_bytes / EARLY_RETIRE_DIVISOR);
            Some((log.number, left, wanted_up_to))
        };
        let Some((log, left, wanted_up_to)) = oldest() else { return Ok(None) };
        let bytes = lock(&self.recent).parked.bytes_in_log(log);
        if !left.is_zero() && wanted_up_to.is_none_or(|little| bytes as u64 > little) {
            return Ok(Some(left));
        }
        if bytes > 0 {
            if check_free_space(&self.path, bytes as u64).is_err() {
                return Ok(Some(NO_SPACE_RETRY));
            }
            let parked = lock(&self.recent).parked.in_log(log);
            let mut table = SstWriter::new(&self.db);
            for read in parked.values() {
                let (prefix, key, value) = read?;
                table.set(prefix, key, Some(&value))?;
            }
            table.finish()?;
            lock(&self.recent).parked.forget_log(log);
        }
        self.with_wal(Wal::retire)?;
        Ok(oldest().map(|(_, left, _)| left))
    }

    /// Runs `work` under the flush lock. A failure is permanent, and the next write reports it too.
    fn with_flush_lock<T>(
        &self,
        work: impl FnOnce(Parking) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let parking = lock(&self.flushing);
        if let Some(failure) = self.failure.get() {
            return Err(failure.clone());
        }
        // If free space cannot be measured, nothing is parked.
        let free = DiskSpace::measure(&self.path).map_or(0, |space| space.bytes_available);
        let logs_max = parking.logs_max.min(free / PARKING_SPACE_FACTOR / LOG_BYTES);
        work(Parking { logs_max, ..*parking }).map_err(|error| self.failure.get_or_init(|| error).clone())
    }

    /// Takes a snapshot. This blocks flushes, but not writers.
    pub(crate) fn snapshot(&self) -> Result<Snapshot<'_>, StoreError> {
        let _flushing = lock(&self.flushing);
        let (parked, records) = {
            let recent = lock(&self.recent);
            (recent.parked.clone(), recent.records())
        };
        Snapshot::new(&self.db, &parked, &records)
    }

    /// Returns a scan of the present content. It may pass over gigabytes of deleted values, so it holds no lock and
    /// needs no WAL file.
    fn start_scan<'a>(
        &self,
        prefix: &'a str,
        start: &'a str,
        limit: PageLimit,
    ) -> Result<impl FnOnce() -> Result<Page, StoreError>, StoreError> {
        let mut recent = lock(&self.recent);
        let (overlay, tables) = (recent.overlay(prefix, start, limit)?, DbSnapshot::take(&self.db));
        Ok(move || overlay.scan(&tables))
    }

    /// Creates a checkpoint in a new directory, with everything that was appended.
    pub(crate) fn copy_to(&self, path: &Path) -> Result<(), StoreError> {
        check_free_space(&self.path, 0)?;
        let (_flushing, journal) = (lock(&self.flushing), lock(&self.wal));
        let what = format!("copying the store to {}", path.display());
        Checkpoint::new(&*self.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint(path))
            .map_err(|error| to_store_error(&what, &error))?;
        journal.copy_into(path).map_err(|error| StoreError::Backend(format!("{what}: {error}")))
    }

    fn with_wal<T>(&self, work: impl FnOnce(&mut Wal) -> std::io::Result<T>) -> Result<T, StoreError> {
        let mut journal = lock(&self.wal);
        if let Some(failure) = self.failure.get() {
            return Err(failure.clone());
        }
        let failure = |error: std::io::Error| {
            let why = format!("writing the WAL in {}: {error}", self.path.display());
            match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StoreError::NoSpace(why),
                _ => StoreError::Backend(why),
            }
        };
        work(&mut journal).map_err(|error| self.failure.get_or_init(|| failure(error)).clone())
    }
}

/// RocksDB only receives frozen or parked changes, and those shadow it for as long as a reader holds the lock.
impl KvRead for Content {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let mut recent = lock(&self.recent);
        if let Some(found) = recent.find(prefix, key) {
            return Ok(found);
        }
        let parked = recent.parked.read(prefix, key)?;
        // A slow read on another thread must not block the thread that adds records.
        drop(recent);
        parked.map_or_else(|| raw::read(&self.db, prefix, key), |value| Ok(Some(value)))
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        self.start_scan(prefix, start, limit)?()
    }
}

/// Locks a mutex and ignores poisoning: a panic in another thread stops the process, so nothing acts on its state.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;

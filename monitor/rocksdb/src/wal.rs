//! The write-ahead log (WAL). Its files have RocksDB's format and names, so any program that opens the store
//! replays them, including unmodified Ceph. But this module writes them, and RocksDB gets their content later, with
//! its own WAL disabled (`recent.rs`).
//!
//! ```text
//!   SPARE --renamed--> 13.log, overwritten --full--> finished --its content is in SSTs or deleted--> SPARE
//! ```
//! Syncing a file that does not grow takes less than half as long, and RocksDB recycles WAL files only if it may
//! skip damaged records. RocksDB's numbers and moncluster's are kept apart in two ways:
//! * **File numbers.** RocksDB ignores WAL files with a lower number than its own. Its own stays empty, so it never
//!   starts another.
//! * **Sequence numbers.** moncluster's start [`SEQUENCE_GAP`] above RocksDB's, which then advance no faster. So a
//!   replay overrides the same changes in SST files, and must reach at least as far as they do.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use mon_types::kv::Transaction;

use crate::batch::{self, Batch};
use crate::free_space::check_free_space;
use crate::integrity::log_files;
use crate::log_writer::{LogWriter, WalPosition};
use crate::mark::SyncedMark;

/// More changes than all WAL files together can hold.
const SEQUENCE_GAP: u64 = 1 << 28;
/// Size in bytes at which a WAL file is finished. The content of two files can be in memory.
pub(crate) const LOG_BYTES: u64 = 8 << 20;
/// Disk space that a WAL file reserves. The part beyond [`LOG_BYTES`] takes the writes while the disk is full.
const RESERVED_BYTES: u64 = 2 * LOG_BYTES;
/// Name of a retired WAL file that is kept for reuse. RocksDB ignores files with unknown names.
const SPARE_FILE: &str = "SPARE";

/// The WAL files of an open store, and the mark that records how much they must hold.
pub(crate) struct Wal {
    folder: PathBuf,
    log: LogWriter,
    /// The earlier WAL files, oldest first.
    finished: VecDeque<Finished>,
    /// Sequence number of the last change that was flushed from memory.
    flushed: u64,
    has_spare: bool,
    /// Sequence numbers of the last written change and of the last synced one.
    written: u64,
    synced: u64,
    mark: SyncedMark,
    pub(crate) log_bytes: u64,
}

/// A WAL file that receives no more records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Finished {
    pub(crate) number: u32,
    pub(crate) at: Instant,
    /// Sequence number of its last change.
    last: u64,
}

/// A record that was appended to the WAL.
#[derive(Debug, Clone)]
pub(crate) struct Appended {
    /// The encoded entries of its batch.
    pub(crate) entries: Bytes,
    /// File number and offset of the entries, as in a [`WalPosition`].
    pub(crate) log: u32,
    pub(crate) start: u64,
    /// Sequence number of its last change.
    pub(crate) sequence: u64,
    /// Whether it is the last record of its WAL file.
    pub(crate) finishes_log: bool,
}

impl Appended {
    /// Returns the WAL position of the `length` bytes that end at offset `end` of the entries.
    pub(crate) fn position_before(&self, end: usize, length: usize) -> WalPosition {
        // RocksDB's strings, and Ceph's, have lengths of 32 bits.
        WalPosition { log: self.log, start: self.start + (end - length) as u64, length: length as u32 }
    }
}

impl Wal {
    /// Starts the WAL of a store that RocksDB has just opened. Changes up to `sequence` are in SST files.
    pub(crate) fn start(folder: &Path, sequence: u64) -> io::Result<Self> {
        let written = sequence + SEQUENCE_GAP;
        let mark = SyncedMark::open(folder, written)?;
        // The spare file may predate a restore from backup, and so hold records with the numbers used from now on.
        remove_spare(folder)?;
        let last = log_files(folder)?.last().map_or(0, |(number, _)| *number);
        Ok(Self {
            folder: folder.into(),
            log: next_log(folder, last)?,
            finished: VecDeque::new(),
            flushed: written,
            has_spare: false,
            written,
            synced: written,
            mark,
            log_bytes: LOG_BYTES,
        })
    }

    /// Writes changes as one record.
    pub(crate) fn append(&mut self, writes: &[Arc<Transaction>], sync: bool) -> io::Result<Appended> {
        let ops = || writes.iter().flat_map(|write| write.ops());
        let mut batch = Batch::new(self.written + 1, ops().map(Batch::size_max).sum());
        ops().for_each(|op| batch.add(op));
        let (log, start) = (self.log.number(), self.log.next_start() + batch::HEADER as u64);
        if batch.count() > 0 {
            self.log.append(batch.bytes(), self.log_bytes)?;
            self.written += u64::from(batch.count());
        }
        let finishes = self.finished.back().is_none_or(|log| log.last <= self.flushed)
            && self.log.length() >= self.log_bytes
            && check_free_space(&self.folder, self.log_bytes).is_ok();
        if sync || finishes {
            self.sync_up_to(self.written)?;
        }
        if finishes {
            (self.log, self.has_spare) = (next_log(&self.folder, log.into())?, false);
            self.finished.push_back(Finished { number: log, at: Instant::now(), last: self.written });
        }
        Ok(Appended {
            entries: batch.into_entries(),
            log,
            start,
            sequence: self.written,
            finishes_log: finishes,
        })
    }

    pub(crate) fn sync_up_to(&mut self, sequence: u64) -> io::Result<()> {
        if self.synced < sequence {
            self.log.sync()?;
            self.synced = self.written;
            self.mark.advance(self.synced)?;
        }
        Ok(())
    }

    /// Returns whether the current file is well over its size limit because the previous one is not flushed yet.
    pub(crate) fn is_overfull(&self) -> bool {
        self.log.length() >= self.log_bytes + self.log_bytes / 2
    }

    /// Returns the number of the current WAL file.
    pub(crate) fn number(&self) -> u32 {
        self.log.number()
    }

    /// Records that all changes up to `sequence` are in SST files or parked.
    pub(crate) fn mark_flushed(&mut self, sequence: u64) {
        self.flushed = self.flushed.max(sequence);
    }

    /// Returns the WAL files that are completely flushed from memory, oldest first.
    pub(crate) fn flushed_logs(&self) -> impl Iterator<Item = &Finished> {
        self.finished.iter().take_while(|log| log.last <= self.flushed)
    }

    /// Returns whether there is a spare file for the next WAL file to reuse.
    pub(crate) fn has_spare(&self) -> bool {
        self.has_spare
    }

    /// Retires the oldest WAL file. Its content must be in SST files or superseded by later WAL files.
    pub(crate) fn retire(&mut self) -> io::Result<()> {
        let Some(Finished { number, last, .. }) = self.finished.pop_front() else { return Ok(()) };
        self.mark.retire(last)?;
        let spare = self.folder.join(SPARE_FILE);
        std::fs::rename(log_path(&self.folder, number), &spare)?;
        // Sync the rename before the content changes: replaying a part of the file would undo the rest in the SST
        // files.
        File::open(&self.folder)?.sync_all()?;
        // Otherwise the next WAL in this file would be finished with old records after its own.
        File::options().write(true).open(spare)?.set_len(self.log_bytes)?;
        self.has_spare = true;
        Ok(())
    }

    /// Copies the WAL files into a RocksDB checkpoint, replacing its hard links to files that will be overwritten.
    pub(crate) fn copy_into(&self, checkpoint: &Path) -> io::Result<()> {
        log_files(checkpoint)?.into_iter().try_for_each(|(_, path)| std::fs::remove_file(path))?;
        for number in self.finished.iter().map(|log| log.number).chain([self.log.number()]) {
            std::fs::copy(log_path(&self.folder, number), log_path(checkpoint, number))?;
            File::open(log_path(checkpoint, number))?.sync_all()?;
        }
        File::open(checkpoint)?.sync_all()
    }
}

impl Drop for Wal {
    fn drop(&mut self) {
        // The spare file only takes space. If this fails, the next open removes it.
        let _ = remove_spare(&self.folder);
    }
}

fn next_log(folder: &Path, after: u64) -> io::Result<LogWriter> {
    let number = u32::try_from(after + 1).map_err(|_| {
        io::Error::other(
            "WAL file numbers are exhausted; if the other monitors have a quorum, recreate this one",
        )
    })?;
    let path = log_path(folder, number);
    ignore_not_found(std::fs::rename(folder.join(SPARE_FILE), &path))?;
    let log = LogWriter::open(&path, number)?;
    // On a nearly full disk, leave room for the flush of this file, and as much again as it takes itself.
    log.reserve(check_free_space(folder, LOG_BYTES).map_or(0, |more| RESERVED_BYTES.min(more / 2)));
    File::open(folder)?.sync_all()?;
    Ok(log)
}

pub(crate) fn log_path(folder: &Path, number: u32) -> PathBuf {
    folder.join(format!("{number:06}.log"))
}

pub(crate) fn remove_spare(folder: &Path) -> io::Result<()> {
    ignore_not_found(std::fs::remove_file(folder.join(SPARE_FILE)))
}

fn ignore_not_found(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

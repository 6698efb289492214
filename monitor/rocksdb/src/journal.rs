//! The write-ahead logs. They have RocksDB's form and names, and whoever opens the store replays them, stock Ceph too. But
//! they are written here, and RocksDB gets their content later and without a log of its own (`recent.rs`).
//!
//! ```text
//!   SPARE --renamed--> 13.log, written over --full--> finished --its content is in tables or erased--> SPARE
//! ```
//! A sync of a file that does not grow takes less than half as long, and RocksDB reuses its logs only if it may skip
//! damaged records. Two things keep its numbers and ours apart:
//! * **Files.** RocksDB ignores logs with a lower number than its own. That one stays empty, so it never begins another.
//! * **Changes.** Ours begin [`SEQUENCE_GAP`] above RocksDB's, which then counts no more changes than we do. So a replay
//!   overrides whatever tables have of the same changes, and must go at least as far as they do.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use mon_types::kv::Transaction;

use crate::batch::{self, Batch};
use crate::history::log_files;
use crate::log_writer::{LogWriter, Place};
use crate::mark::SyncedMark;

/// More changes than all logs can hold.
const SEQUENCE_GAP: u64 = 1 << 28;
/// A log that is this long is finished. The content of two can be in memory.
pub(crate) const LOG_BYTES: u64 = 8 << 20;
/// A log that is not needed any more. RocksDB leaves files alone whose names mean nothing to it.
const SPARE_FILE: &str = "SPARE";

/// The logs of an open store, and the mark that says how much they must hold.
pub(crate) struct Journal {
    folder: PathBuf,
    log: LogWriter,
    /// The logs before it, oldest first.
    finished: VecDeque<Finished>,
    /// The last change that has left the memory.
    flushed: u64,
    has_spare: bool,
    /// The last change that was written, and the last that is on disk.
    written: u64,
    synced: u64,
    mark: SyncedMark,
    pub(crate) log_bytes: u64,
}

/// A log that gets no more records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Finished {
    pub(crate) number: u32,
    pub(crate) at: Instant,
    /// Its last change.
    last: u64,
}

/// A record that was written.
#[derive(Debug, Clone)]
pub(crate) struct Appended {
    /// Those of its batch.
    pub(crate) entries: Bytes,
    /// Where they lie: as in a [`Place`].
    pub(crate) log: u32,
    pub(crate) start: u64,
    /// The number of its last change.
    pub(crate) sequence: u64,
    /// Whether it is the last of its log.
    pub(crate) finishes_log: bool,
}

impl Appended {
    /// Of so many bytes that end at an offset in its entries.
    pub(crate) fn place_before(&self, end: usize, length: usize) -> Place {
        // RocksDB's strings, and Ceph's, have lengths of 32 bits.
        Place { log: self.log, start: self.start + (end - length) as u64, length: length as u32 }
    }
}

impl Journal {
    /// For a store that RocksDB has just opened, and whose changes up to `sequence` are in tables.
    pub(crate) fn begin(folder: &Path, sequence: u64) -> io::Result<Self> {
        let written = sequence + SEQUENCE_GAP;
        let mark = SyncedMark::open(folder, written)?;
        // It may be older than a store that was put back from a backup, and have records with our numbers.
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
            && self.log.length() >= self.log_bytes;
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

    /// Whether the log would be finished already, if the one before it had left the memory.
    pub(crate) fn is_overfull(&self) -> bool {
        self.log.length() >= self.log_bytes + self.log_bytes / 2
    }

    /// The one that is being written.
    pub(crate) fn number(&self) -> u32 {
        self.log.number()
    }

    /// All changes up to `sequence` are in tables or parked.
    pub(crate) fn note_flushed(&mut self, sequence: u64) {
        self.flushed = self.flushed.max(sequence);
    }

    /// The logs that have nothing that is still in memory, oldest first.
    pub(crate) fn flushed_logs(&self) -> impl Iterator<Item = &Finished> {
        self.finished.iter().take_while(|log| log.last <= self.flushed)
    }

    /// Whether the next log has an old one to be written over.
    pub(crate) fn has_spare(&self) -> bool {
        self.has_spare
    }

    /// Gives up the oldest log. Tables or later logs have all that it had.
    pub(crate) fn retire(&mut self) -> io::Result<()> {
        let Some(Finished { number, last, .. }) = self.finished.pop_front() else { return Ok(()) };
        self.mark.retire(last)?;
        let spare = self.folder.join(SPARE_FILE);
        std::fs::rename(log_path(&self.folder, number), &spare)?;
        // Before its content changes: the replay of a part of it would undo what the tables have of the rest.
        File::open(&self.folder)?.sync_all()?;
        // Or the next log in it would be finished with old records behind its own.
        File::options().write(true).open(spare)?.set_len(self.log_bytes)?;
        self.has_spare = true;
        Ok(())
    }

    /// Gives a checkpoint of RocksDB copies of the logs, in place of links to files that will be written over.
    pub(crate) fn copy_into(&self, checkpoint: &Path) -> io::Result<()> {
        log_files(checkpoint)?.into_iter().try_for_each(|(_, path)| std::fs::remove_file(path))?;
        for number in self.finished.iter().map(|log| log.number).chain([self.log.number()]) {
            std::fs::copy(log_path(&self.folder, number), log_path(checkpoint, number))?;
            File::open(log_path(checkpoint, number))?.sync_all()?;
        }
        File::open(checkpoint)?.sync_all()
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        // It only takes room, and the next opening removes it otherwise.
        let _ = remove_spare(&self.folder);
    }
}

fn next_log(folder: &Path, after: u64) -> io::Result<LogWriter> {
    let number = u32::try_from(after + 1).map_err(|_| {
        io::Error::other("the numbers of logs are used up; make the store anew, and let it sync")
    })?;
    let path = log_path(folder, number);
    unless_missing(std::fs::rename(folder.join(SPARE_FILE), &path))?;
    let log = LogWriter::open(&path, number)?;
    File::open(folder)?.sync_all()?;
    Ok(log)
}

pub(crate) fn log_path(folder: &Path, number: u32) -> PathBuf {
    folder.join(format!("{number:06}.log"))
}

fn remove_spare(folder: &Path) -> io::Result<()> {
    unless_missing(std::fs::remove_file(folder.join(SPARE_FILE)))
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

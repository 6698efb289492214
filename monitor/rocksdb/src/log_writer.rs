//! Writes one write-ahead log (`log_file.rs` has the form), over zeros or over an old one.
//!
//! Each record is filled up to whole pages. So it can go past the page cache, and no write touches a sector that holds an
//! acknowledged one.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use bytes::{Buf, BufMut};
use rustix::fs::{OFlags, fcntl_setfl};

use crate::batch::{FILLING_HEADER, filling_header};
use crate::log_file::{BLOCK, NUMBERED_HEADER, write_numbered_header};

const PAGE: usize = 4096;
/// Most zeros that are written ahead of small records at a time.
const AHEAD_MAX: u64 = 1 << 20;
/// A larger buffer is not kept for the next record.
const BUFFER_KEPT_MAX: usize = 2 << 20;

/// An open log.
pub(crate) struct LogWriter {
    file: File,
    number: u32,
    /// Where the next record begins.
    length: u64,
    /// Up to where the file has records of an old log, and how long it is.
    old_length: u64,
    file_length: u64,
    buffer: Vec<u8>,
}

impl LogWriter {
    /// Begins at the start of a file, which is made if it is not there.
    pub(crate) fn open(path: &Path, number: u32) -> io::Result<Self> {
        let file = File::options().write(true).create(true).truncate(false).mode(0o644).open(path)?;
        // Some file systems do not offer it, and are only slower.
        let _ = fcntl_setfl(&file, OFlags::DIRECT);
        let old_length = file.metadata()?.len();
        Ok(Self { file, number, length: 0, old_length, file_length: old_length, buffer: Vec::new() })
    }

    pub(crate) fn number(&self) -> u32 {
        self.number
    }

    /// Of its records.
    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    /// Writes a batch as one record. Only records make the file longer than `length_max`.
    pub(crate) fn append(&mut self, batch: &[u8], length_max: u64) -> io::Result<()> {
        let in_block = (self.length % BLOCK as u64) as usize;
        let unfilled = with_headers(in_block, batch.len() + FILLING_HEADER);
        let record = unfilled.next_multiple_of(PAGE);
        let filling = filling_header(record - unfilled);
        let end = self.length + record as u64;
        let total = record + self.zeros_behind(end, record, length_max);

        self.buffer.clear();
        self.buffer.reserve(total + PAGE);
        let start = self.buffer.as_ptr().addr().wrapping_neg() % PAGE;
        self.buffer.resize(start, 0);
        let mut rest = batch.chain(&filling[..]).chain(&[0; PAGE][..record - unfilled]);
        let mut room = BLOCK - in_block;
        while rest.has_remaining() {
            let at = self.buffer.len();
            self.buffer.resize(at + NUMBERED_HEADER, 0);
            self.buffer.put((&mut rest).take(room - NUMBERED_HEADER));
            write_numbered_header(&mut self.buffer[at..], self.number, at == start, !rest.has_remaining());
            room = BLOCK;
        }
        self.buffer.resize(start + total, 0);
        self.write(&self.buffer[start..])?;
        self.file_length = self.file_length.max(self.length + total as u64);
        self.length = end;
        self.buffer.clear();
        self.buffer.shrink_to(BUFFER_KEPT_MAX);
        Ok(())
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// How many zeros follow a record that ends at `end`.
    fn zeros_behind(&self, end: u64, record: usize, length_max: u64) -> usize {
        if end < self.old_length {
            // A reader would take the middle of an old record for a header. At zeros it goes on with the next block, which
            // begins with an old header and so ends the log.
            return if end.is_multiple_of(BLOCK as u64) { 0 } else { PAGE };
        }
        // Beside a large record it costs little that the file grows.
        if end <= self.file_length || record >= BLOCK {
            return 0;
        }
        (end / 4).min(AHEAD_MAX).min(length_max.saturating_sub(end)) as usize / PAGE * PAGE
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        match self.file.write_all_at(bytes, self.length) {
            // A disk whose sectors are larger than a page.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                fcntl_setfl(&self.file, OFlags::empty())?;
                self.file.write_all_at(bytes, self.length)
            }
            result => result,
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        if self.file_length > self.length {
            // Readers know what is behind the records for what it is, so a failure does no harm.
            let _ = self.file.set_len(self.length);
        }
    }
}

/// The bytes that a record takes if it begins so far into a block: it has a header in each block.
fn with_headers(in_block: usize, payload: usize) -> usize {
    let later = payload.saturating_sub(BLOCK - in_block - NUMBERED_HEADER);
    payload + NUMBERED_HEADER * (1 + later.div_ceil(BLOCK - NUMBERED_HEADER))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_file::LogFile;

    /// Writes a batch for each size of value, and returns the log while it is open.
    fn written(path: &Path, number: u32, sizes: impl Iterator<Item = usize>) -> LogFile {
        let (mut log, mut batches) = (LogWriter::open(path, number).unwrap(), vec![]);
        for size in sizes {
            let batch = vec![size as u8 | 1; size];
            log.append(&batch, u64::MAX).unwrap();
            assert!(log.length().is_multiple_of(PAGE as u64), "{size}");
            batches.push(batch);
        }
        let read = LogFile::scan(&std::fs::read(path).unwrap(), number.into()).unwrap();
        assert_eq!((read.records.len(), read.end as u64), (batches.len(), log.length()));
        for (record, batch) in read.records.iter().zip(batches) {
            let zeros = record.len() - batch.len() - FILLING_HEADER;
            assert!(*record == [&batch[..], &filling_header(zeros), &vec![0; zeros]].concat());
        }
        read
    }

    #[test]
    fn records_that_end_near_a_page_or_block_are_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let sizes = [PAGE, BLOCK, 2 * BLOCK].into_iter().flat_map(|edge| edge - 70..edge + 2);
        written(&folder.path().join("log"), 7, sizes);
    }

    #[test]
    fn an_old_log_under_a_new_one_is_not_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        for count in 0..10 {
            written(&path, 7, std::iter::repeat_n(3000, 20));
            let new = written(&path, 8, std::iter::repeat_n(3000, count));
            assert!(new.is_torn(), "it is there");
        }
    }

    #[test]
    fn small_records_seldom_make_the_file_grow() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let mut log = LogWriter::open(&path, 7).unwrap();
        let mut lengths = std::collections::BTreeSet::new();
        for _ in 0..512 {
            log.append(b"small", 2 << 20).unwrap();
            lengths.insert(std::fs::metadata(&path).unwrap().len());
        }
        assert!(lengths.len() < 30 && lengths.last() == Some(&(2 << 20)), "{lengths:?}");
    }
}

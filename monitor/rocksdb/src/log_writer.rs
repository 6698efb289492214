//! Writes one write-ahead log (`log_file.rs` has the form), over zeros or over an old one.
//!
//! Each record is filled up to whole pages. So it can go past the page cache, and no write touches a sector that holds an
//! acknowledged one. And each page is a part with a header of its own: wherever a log ends in an old one, a reader finds the
//! old number there.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use bytes::{Buf, BufMut};
use rustix::fs::{OFlags, fcntl_setfl};

use crate::batch::{FILLING_HEADER, filling_header};
use crate::log_file::{BLOCK, NUMBERED_HEADER, write_numbered_header};

const PAGE: usize = 4096;
const PAYLOAD: usize = PAGE - NUMBERED_HEADER;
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
    file_length: u64,
    buffer: Vec<u8>,
}

impl LogWriter {
    /// Begins at the start of a file, which is made if it is not there.
    pub(crate) fn open(path: &Path, number: u32) -> io::Result<Self> {
        let file = File::options().write(true).create(true).truncate(false).mode(0o644).open(path)?;
        // Some file systems do not offer it, and are only slower.
        let _ = fcntl_setfl(&file, OFlags::DIRECT);
        let file_length = file.metadata()?.len();
        Ok(Self { file, number, length: 0, file_length, buffer: Vec::new() })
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
        let pages = (batch.len() + FILLING_HEADER).div_ceil(PAYLOAD);
        let (record, zeros) = (pages * PAGE, pages * PAYLOAD - batch.len() - FILLING_HEADER);
        let filling = filling_header(zeros);
        let end = self.length + record as u64;
        let total = record + self.zeros_behind(end, record, length_max);

        self.buffer.clear();
        self.buffer.reserve(total + PAGE);
        let start = self.buffer.as_ptr().addr().wrapping_neg() % PAGE;
        self.buffer.resize(start, 0);
        let mut rest = batch.chain(&filling[..]).chain(&[0; PAGE][..zeros]);
        while rest.has_remaining() {
            let at = self.buffer.len();
            self.buffer.resize(at + NUMBERED_HEADER, 0);
            self.buffer.put((&mut rest).take(PAYLOAD));
            write_numbered_header(&mut self.buffer[at..], self.number, at == start, !rest.has_remaining());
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_file::LogFile;

    /// Writes a batch for each size of value, and returns the log while it is open.
    fn written(path: &Path, number: u32, sizes: impl Iterator<Item = usize>) -> (LogFile, Vec<u8>) {
        let (mut log, mut batches) = (LogWriter::open(path, number).unwrap(), vec![]);
        for size in sizes {
            let batch = vec![size as u8 | 1; size];
            log.append(&batch, u64::MAX).unwrap();
            assert!(log.length().is_multiple_of(PAGE as u64), "{size}");
            batches.push(batch);
        }
        let content = std::fs::read(path).unwrap();
        let read = LogFile::scan(&content, number.into()).unwrap();
        assert_eq!((read.records.len(), read.end as u64), (batches.len(), log.length()));
        for (record, batch) in read.records.iter().zip(batches) {
            let zeros = record.len() - batch.len() - FILLING_HEADER;
            assert!(*record == [&batch[..], &filling_header(zeros), &vec![0; zeros]].concat());
        }
        (read, content)
    }

    #[test]
    fn records_that_end_near_a_page_or_block_are_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let sizes = [1, 8, 16].into_iter().flat_map(|pages| pages * PAYLOAD - 10..pages * PAYLOAD + 2);
        written(&folder.path().join("log"), 7, sizes);
    }

    #[test]
    fn an_old_log_under_a_new_one_is_not_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        for count in 0..10 {
            written(&path, 7, std::iter::repeat_n(10_000, 20));
            let (new, content) = written(&path, 8, std::iter::repeat_n(3000, count));
            assert!(new.is_torn(), "it is there");
            assert_eq!(
                content[new.end + 7..][..4],
                7u32.to_le_bytes(),
                "RocksDB takes anything else for damage"
            );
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

//! Writes one WAL file (format in `log_file.rs`) over zeros or over an old WAL file, and reads values back from it.
//!
//! Each record is padded to whole pages. So it can bypass the page cache, and no write touches a sector that holds
//! an acknowledged record. Each page is a fragment with its own header: wherever the WAL ends in a reused file, a
//! reader finds the old file number there.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use bytes::{Buf, BufMut, Bytes};
use rustix::fs::{FallocateFlags, OFlags, fallocate, fcntl_setfl};

use crate::batch::{PADDING_HEADER, padding_header};
use crate::log_file::{BLOCK, NUMBERED_HEADER, numbered_payload, trailer, write_numbered_header};

const PAGE: usize = 4096;
const PAYLOAD: usize = PAGE - NUMBERED_HEADER;
/// Maximum bytes of zeros that are preallocated at a time after small records.
const PREALLOCATE_MAX: u64 = 1 << 20;
/// A longer record is written in pieces of this size, so that all records use the same small buffer.
const PIECE_BYTES: usize = 1 << 20;

/// A WAL file that is open for writing.
pub(crate) struct LogWriter {
    file: File,
    number: u32,
    /// Offset of the next record.
    length: u64,
    file_length: u64,
    buffer: Vec<u8>,
}

/// The position of a byte range in the WAL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WalPosition {
    pub(crate) log: u32,
    /// Offset in bytes, not counting page headers.
    pub(crate) start: u64,
    pub(crate) length: u32,
}

/// Reads a byte range from the WAL and verifies the checksums of its pages.
pub(crate) fn read_at(path: &Path, place: WalPosition) -> io::Result<Bytes> {
    let (first, skipped) = (place.start / PAYLOAD as u64, (place.start % PAYLOAD as u64) as usize);
    let end = skipped + place.length as usize;
    let mut pages = vec![0; end.div_ceil(PAYLOAD) * PAGE];
    File::open(path)?.read_exact_at(&mut pages, first * PAGE as u64)?;
    let mut bytes = Vec::with_capacity(place.length as usize);
    for (page, from) in pages.chunks(PAGE).zip((0..).step_by(PAYLOAD)) {
        let payload = numbered_payload(page, place.log).filter(|payload| payload.len() == PAYLOAD);
        let damaged = || {
            io::Error::new(
                io::ErrorKind::InvalidData,
                format!("page {} is corrupt", first + (from / PAYLOAD) as u64),
            )
        };
        bytes.extend_from_slice(
            &payload.ok_or_else(damaged)?[skipped.saturating_sub(from)..PAYLOAD.min(end - from)],
        );
    }
    Ok(bytes.into())
}

impl LogWriter {
    /// Opens or creates a file and starts writing at offset 0.
    pub(crate) fn open(path: &Path, number: u32) -> io::Result<Self> {
        let file = File::options().write(true).create(true).truncate(false).mode(0o644).open(path)?;
        // Some file systems do not support direct I/O; they are only slower.
        let _ = fcntl_setfl(&file, OFlags::DIRECT);
        let file_length = file.metadata()?.len();
        Ok(Self { file, number, length: 0, file_length, buffer: Vec::new() })
    }

    /// Allocates disk space for the first `bytes` of the file, without changing its length.
    pub(crate) fn reserve(&self, bytes: u64) {
        // Some file systems cannot reserve space. A full disk then fails the next write.
        let _ = fallocate(&self.file, FallocateFlags::KEEP_SIZE, 0, bytes);
    }

    pub(crate) fn number(&self) -> u32 {
        self.number
    }

    /// Returns the total length of the records in bytes.
    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    /// Returns the [`WalPosition::start`] of the next batch.
    pub(crate) fn next_start(&self) -> u64 {
        self.length / PAGE as u64 * PAYLOAD as u64
    }

    /// Writes a batch as one record. Preallocation never grows the file beyond `length_max`.
    pub(crate) fn append(&mut self, batch: &[u8], length_max: u64) -> io::Result<()> {
        // A record of one page needs no trailer: its sequence number shows where it belongs.
        let trailer = if batch.len() + PADDING_HEADER > PAYLOAD { trailer(batch) } else { Vec::new() };
        let used = batch.len() + PADDING_HEADER + trailer.len();
        let pages = used.div_ceil(PAYLOAD);
        let (record, zeros) = (pages * PAGE, pages * PAYLOAD - used);
        let padding = padding_header(zeros + trailer.len());
        let end = self.length + record as u64;
        let total = record + self.preallocation(end, record, length_max);

        self.buffer.clear();
        self.buffer.reserve(total - record + record.min(PIECE_BYTES) + PAGE);
        let start = self.buffer.as_ptr().addr().wrapping_neg() % PAGE;
        self.buffer.resize(start, 0);
        let mut rest = batch.chain(&padding[..]).chain(&[0; PAGE][..zeros]).chain(&trailer[..]);
        let mut written = 0;
        while rest.has_remaining() {
            if self.buffer.len() == start + PIECE_BYTES {
                self.write(&self.buffer[start..], self.length + written as u64)?;
                self.buffer.truncate(start);
                written += PIECE_BYTES;
            }
            let at = self.buffer.len();
            self.buffer.resize(at + NUMBERED_HEADER, 0);
            self.buffer.put((&mut rest).take(PAYLOAD));
            let is_first = written == 0 && at == start;
            write_numbered_header(&mut self.buffer[at..], self.number, is_first, !rest.has_remaining());
        }
        self.buffer.resize(start + total - written, 0);
        self.write(&self.buffer[start..], self.length + written as u64)?;
        self.file_length = self.file_length.max(self.length + total as u64);
        self.length = end;
        Ok(())
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Returns how many bytes of zeros to preallocate after a record that ends at `end`.
    fn preallocation(&self, end: u64, record: usize, length_max: u64) -> usize {
        // Growing the file costs little compared with writing a large record.
        if end <= self.file_length || record >= BLOCK {
            return 0;
        }
        (end / 4).min(PREALLOCATE_MAX).min(length_max.saturating_sub(end)) as usize / PAGE * PAGE
    }

    fn write(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        match self.file.write_all_at(bytes, offset) {
            // A disk whose sectors are larger than a page.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                fcntl_setfl(&self.file, OFlags::empty())?;
                self.file.write_all_at(bytes, offset)
            }
            result => result,
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        // This also frees the reserved space. Readers recognize the data after the last record, so a failure is harmless.
        let _ = self.file.set_len(self.length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_file::{LogFile, TRAILER};

    /// Writes a batch of each size, and reads the file back while it is still open.
    fn write_and_scan(path: &Path, number: u32, sizes: impl Iterator<Item = usize>) -> (LogFile, Vec<u8>) {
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
            let padding = record.len() - batch.len() - PADDING_HEADER;
            let trailer = if record.len() > PAYLOAD { trailer(&batch) } else { Vec::new() };
            let zeros = vec![0; padding - trailer.len()];
            assert!(*record == [&batch[..], &padding_header(padding), &zeros, &trailer].concat());
        }
        (read, content)
    }

    #[test]
    fn records_that_end_near_a_page_or_block_are_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let sizes = [1, 8, 16].into_iter().flat_map(|pages| pages * PAYLOAD - 26..pages * PAYLOAD + 2);
        write_and_scan(&folder.path().join("log"), 7, sizes);
    }

    #[test]
    fn records_of_several_pieces_are_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let piece = PIECE_BYTES / PAGE * PAYLOAD;
        let padding = PADDING_HEADER + TRAILER;
        let sizes = [piece - padding, piece - 1, 5, piece + 1, 2 * piece - padding, 3 * piece];
        write_and_scan(&folder.path().join("log"), 7, sizes.into_iter());
    }

    #[test]
    fn a_page_from_another_record_ends_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let (_, content) = write_and_scan(&folder.path().join("log"), 7, [14_000, 14_002].into_iter());
        for page in 0..4 {
            let mut damaged = content.clone();
            damaged.copy_within(page * PAGE..(page + 1) * PAGE, (page + 4) * PAGE);
            assert_eq!(LogFile::scan(&damaged, 7).unwrap().end, 4 * PAGE, "page {page}");
        }
    }

    #[test]
    fn old_records_in_a_reused_file_are_not_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        for count in 0..10 {
            write_and_scan(&path, 7, std::iter::repeat_n(10_000, 20));
            let (new, content) = write_and_scan(&path, 8, std::iter::repeat_n(3000, count));
            assert!(new.is_torn(), "the old records are still in the file");
            assert_eq!(
                content[new.end + 7..][..4],
                7u32.to_le_bytes(),
                "RocksDB treats anything else as damage"
            );
        }
    }

    #[test]
    fn any_part_of_a_batch_is_read_back_unless_one_of_its_pages_has_changed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let batch: Vec<u8> = (0..3 * PAYLOAD).map(|at| (at % 251) as u8).collect();
        let mut log = LogWriter::open(&path, 7).unwrap();
        log.append(b"before", u64::MAX).unwrap();
        let start = log.next_start();
        log.append(&batch, u64::MAX).unwrap();
        let place = |from: usize, to: usize| WalPosition {
            log: 7,
            start: start + from as u64,
            length: (to - from) as u32,
        };
        let edges = [0, 1, PAYLOAD - 1, PAYLOAD, PAYLOAD + 1, 2 * PAYLOAD, 3 * PAYLOAD];
        for (from, to) in
            edges.into_iter().flat_map(|from| edges.map(|to| (from, to))).filter(|(from, to)| from < to)
        {
            assert!(read_at(&path, place(from, to)).unwrap() == batch[from..to], "{from}..{to}");
        }
        assert!(read_at(&path, WalPosition { log: 8, ..place(0, 1) }).is_err());
        File::options().write(true).open(&path).unwrap().write_all_at(&[0xff], 3 * PAGE as u64 - 1).unwrap();
        assert!(read_at(&path, place(0, PAYLOAD)).is_ok());
        assert_eq!(read_at(&path, place(0, PAYLOAD + 1)).unwrap_err().kind(), io::ErrorKind::InvalidData);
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

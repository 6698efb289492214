//! The `SYNCED` file (the mark), which records how much of the store is known to be on disk.
//!
//! RocksDB stops replaying the WAL at the first invalid record, because an unfinished write looks like that after a
//! power cut. A record that was damaged later looks the same, and stopping there would silently lose acknowledged
//! writes. So a separate file holds the sequence number of the last synced write: a store that ends before it has
//! lost data.
//!
//! The file itself is synced when a store is opened, so that it always exists, but not after each write, and so costs
//! almost nothing. After a power cut it may name an older write, but never one that is not on disk, as it is written
//! after the sync. So it cannot detect damage from the last seconds before a power cut. After a process was killed it
//! is exact.
//!
//! For the same reason it holds the number and synced length of the manifest, and the sequence number from which
//! the WAL is needed: see [`crate::integrity`].

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use crate::integrity::{current_manifest, synced_length};

/// Name of the file in the database directory. RocksDB ignores files with unknown names.
pub const SYNCED_FILE: &str = "SYNCED";

/// Content of the file: how much is on disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Synced {
    /// All changes up to this sequence number are on disk.
    pub(crate) sequence: u64,
    /// The manifest's number.
    pub(crate) manifest: u64,
    pub(crate) manifest_bytes: u64,
    /// Changes up to this sequence number no longer need the WAL. SST files use different sequence numbers.
    pub(crate) retired: u64,
}

/// The open `SYNCED` file.
pub(crate) struct SyncedMark {
    file: File,
    /// The file's current content.
    synced: Synced,
    manifest: File,
}

impl SyncedMark {
    /// Opens or creates the file for a store that was just opened. The WAL will start after `sequence`.
    pub(crate) fn open(folder: &Path, sequence: u64) -> io::Result<Self> {
        let (number, manifest) = current_manifest(folder)?.ok_or(io::ErrorKind::NotFound)?;
        let manifest = File::open(manifest)?;
        let path = folder.join(SYNCED_FILE);
        // Not truncated: the old text is valid until the new one is written.
        let file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o644).open(path)?;
        let mut mark = Self {
            file,
            synced: Synced { manifest: number, retired: sequence, ..Synced::default() },
            manifest,
        };
        mark.advance(sequence)?;
        // Sync before the first write: without a mark, a tail lost in a power cut cannot be distinguished from
        // damage.
        mark.file.sync_all()?;
        File::open(folder)?.sync_all()?;
        Ok(mark)
    }

    /// Records that all changes up to `sequence` are on disk.
    pub(crate) fn advance(&mut self, sequence: u64) -> io::Result<()> {
        self.write(Synced { sequence, ..self.synced })
    }

    /// Records that all changes up to `sequence` are in SST files. Syncs the mark, so that their WAL file can be
    /// removed.
    pub(crate) fn retire(&mut self, sequence: u64) -> io::Result<()> {
        self.write(Synced { retired: sequence, ..self.synced })?;
        self.file.sync_data()
    }

    fn write(&mut self, mut synced: Synced) -> io::Result<()> {
        // The manifest grows only when an SST file is added, which is rare, and RocksDB syncs that edit as well.
        if self.manifest.metadata()?.len() != synced.manifest_bytes {
            synced.manifest_bytes = synced_length(&self.manifest)?;
        }
        if synced != self.synced {
            self.file.write_all_at(synced.text().as_bytes(), 0)?;
            self.synced = synced;
        }
        Ok(())
    }

    /// Reads the file in `folder`. Returns `None` if it is missing or incomplete.
    pub(crate) fn read(folder: &Path) -> io::Result<Option<Synced>> {
        match std::fs::read(folder.join(SYNCED_FILE)) {
            Ok(content) => Ok(Synced::parse(&content)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}

impl Drop for SyncedMark {
    fn drop(&mut self) {
        // After a clean shutdown the newest mark should survive a power cut, too. A failure is harmless, because an
        // older mark is still true.
        let _ = self.file.sync_data();
    }
}

impl Synced {
    /// Formats the mark as fixed-width numbers with a checksum. The text fits in one sector, and damage is
    /// detectable.
    fn text(&self) -> String {
        let Self { sequence, manifest, manifest_bytes, retired } = self;
        // `{:020}` pads character by character, and a Paxos accept waits for this code.
        let mut digits = [b' '; 4 * 21 - 1];
        for (field, mut number) in
            digits.chunks_mut(21).zip([*sequence, *manifest, *manifest_bytes, *retired])
        {
            for digit in field[..20].iter_mut().rev() {
                (*digit, number) = (b'0' + (number % 10) as u8, number / 10);
            }
        }
        with_checksum(&String::from_utf8_lossy(&digits))
    }

    /// Parses the mark. In store format 1 the last number is missing.
    fn parse(content: &[u8]) -> Option<Self> {
        let content = std::str::from_utf8(content).ok()?;
        let (numbers, _) =
            content.rsplit_once(' ').filter(|(numbers, _)| with_checksum(numbers) == content)?;
        let mut numbers = numbers.split(' ').map(|number| number.parse().ok());
        Some(Self {
            sequence: numbers.next()??,
            manifest: numbers.next()??,
            manifest_bytes: numbers.next()??,
            retired: numbers.next().unwrap_or(Some(0))?,
        })
    }
}

fn with_checksum(numbers: &str) -> String {
    format!("{numbers} {:08x}\n", crc32c::crc32c(numbers.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_of_format_1_is_read() {
        let text = with_checksum("00000000000000000007 00000000000000000012 00000000000000000003");
        let synced = Synced { sequence: 7, manifest: 12, manifest_bytes: 3, retired: 0 };
        assert_eq!(Synced::parse(text.as_bytes()), Some(synced));
    }

    #[test]
    fn mark_reads_as_last_written_or_none() {
        let folder = tempfile::tempdir().unwrap();
        let sequence = || SyncedMark::read(folder.path()).unwrap().map(|synced| synced.sequence);
        assert_eq!(sequence(), None);
        assert!(SyncedMark::open(folder.path(), 7).is_err(), "there is no store");
        std::fs::write(folder.path().join("CURRENT"), "MANIFEST-000012\n").unwrap();
        std::fs::write(folder.path().join("MANIFEST-000012"), "abc").unwrap();
        let mut mark = SyncedMark::open(folder.path(), 7).unwrap();
        let synced = SyncedMark::read(folder.path()).unwrap();
        assert_eq!(synced, Some(Synced { sequence: 7, manifest: 12, manifest_bytes: 3, retired: 7 }));
        mark.advance(u64::MAX).unwrap();
        assert_eq!(sequence(), Some(u64::MAX));
        std::fs::write(folder.path().join("MANIFEST-000012"), "abcd").unwrap();
        mark.advance(8).unwrap();
        mark.retire(8).unwrap();
        drop(mark);
        let content = std::fs::read(folder.path().join(SYNCED_FILE)).unwrap();
        let synced = Synced { sequence: 8, manifest: 12, manifest_bytes: 4, retired: 8 };
        assert_eq!(Synced::parse(&content), Some(synced));
        for at in 0..content.len() {
            for bit in 0..8 {
                let mut flipped = content.clone();
                flipped[at] ^= 1 << bit;
                assert_eq!(Synced::parse(&flipped), None, "byte {at}, bit {bit}");
            }
            assert_eq!(Synced::parse(&content[..at]), None);
        }
    }
}

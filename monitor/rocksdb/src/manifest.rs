//! Reads from RocksDB's manifest which WAL files are still needed.
//!
//! A manifest is a log of edits, each a sequence of tagged fields (RocksDB's `db/version_edit.h`). Three fields
//! matter here: the first WAL file that is still needed, the last sequence number that was flushed or being
//! flushed when the edit was written, and the numbers of new SST files. The others are skipped.

use std::collections::BTreeSet;

use crate::log_file::UnknownFormat;

/// The fields of a manifest that the integrity check needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Manifest {
    /// WAL files with lower numbers are no longer needed.
    pub(crate) log_number: u64,
    /// Upper bound of the sequence numbers before the first needed WAL file.
    pub(crate) last_sequence: u64,
    /// The SST files that were completed, including those that were deleted since.
    pub(crate) tables: BTreeSet<u64>,
}

/// A tag with this bit is followed by its length, so that a reader that does not know it can skip it.
const SKIPPABLE: u64 = 1 << 13;

impl Manifest {
    /// Merges the edits. Fails on features that moncluster does not write (column families, blobs).
    pub(crate) fn from_edits(edits: &[Vec<u8>]) -> Result<Self, UnknownFormat> {
        let mut manifest = Self::default();
        for edit in edits {
            let mut fields = Fields(edit);
            while !fields.0.is_empty() {
                manifest.read_field(&mut fields).ok_or(UnknownFormat)?;
            }
        }
        Ok(manifest)
    }

    fn read_field(&mut self, fields: &mut Fields<'_>) -> Option<()> {
        let tag = fields.varint()?;
        if matches!(tag, 7 | 100 | 102 | 103) {
            fields.skip_numbers(1)?;
            self.tables.insert(fields.varint()?);
        }
        match tag {
            // Comparator.
            1 => fields.skip_slices(1),
            2 => {
                self.log_number = self.log_number.max(fields.varint()?);
                Some(())
            }
            4 => {
                self.last_sequence = self.last_sequence.max(fields.varint()?);
                Some(())
            }
            // Next file number, previous log, first log to keep.
            3 | 9 | 10 => fields.skip_numbers(1),
            // Where the next compaction of a level begins.
            5 => fields.skip(1, 1, 0),
            // Deleted SST file: level, number.
            6 => fields.skip_numbers(2),
            // New SST file, after its level and number: size, first and last key, and more with each format.
            7 => fields.skip(1, 2, 0),
            100 => fields.skip(1, 2, 2),
            102 => fields.skip(2, 2, 2),
            103 => {
                fields.skip(1, 2, 2)?;
                while fields.varint()? != 1 {
                    fields.skip_slices(1)?;
                }
                Some(())
            }
            // Edits of the default column family, or of an atomic group.
            200 => (fields.varint()? == 0).then_some(()),
            203 | 300 => fields.skip_numbers(1),
            tag if tag & SKIPPABLE != 0 => fields.skip_slices(1),
            _ => None,
        }
    }
}

/// The unread bytes of an edit, or of an SST footer.
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl Fields<'_> {
    /// Reads a varint.
    pub(crate) fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.0.split_first()?;
            self.0 = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }

    /// Skips `numbers` varints, `slices` slices, and `more` varints.
    fn skip(&mut self, numbers: usize, slices: usize, more: usize) -> Option<()> {
        self.skip_numbers(numbers)?;
        self.skip_slices(slices)?;
        self.skip_numbers(more)
    }

    fn skip_numbers(&mut self, count: usize) -> Option<()> {
        (0..count).try_for_each(|_| self.varint().map(drop))
    }

    fn skip_slices(&mut self, count: usize) -> Option<()> {
        for _ in 0..count {
            let length = usize::try_from(self.varint()?).ok()?;
            self.0 = self.0.get(length..)?;
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_and_sequences_are_found_among_other_fields() {
        let founding = [1, 3, b'c', b'm', b'p', 2, 0, 9, 0, 3, 2, 4, 0].to_vec();
        let mut table = vec![200, 1, 0, 103, 0, 8, 0x80, 8, 1, b'a', 1, b'z', 1, 9];
        // Two custom fields and their terminator, a deleted SST file, and an unknown skippable field.
        table.extend([5, 2, b'x', b'y', 6, 0, 1, 6, 0, 7, 0x85, 0x40, 1, b'i']);
        table.extend([2, 0x8c, 1, 4, 0x90, 1]);
        let manifest = Manifest::from_edits(&[founding, table.clone()]).unwrap();
        assert_eq!(manifest, Manifest { log_number: 140, last_sequence: 144, tables: [8].into() });
        for length in 1..table.len() {
            // Must not panic. It may succeed if the cut falls between fields.
            let _ = Manifest::from_edits(&[table[..length].to_vec()]);
        }
    }

    #[test]
    fn other_column_families_are_not_checked() {
        assert_eq!(Manifest::from_edits(&[vec![200, 1, 3]]), Err(UnknownFormat));
        assert_eq!(Manifest::from_edits(&[vec![0x91, 3, 1, b'f']]), Err(UnknownFormat), "a blob file");
    }
}

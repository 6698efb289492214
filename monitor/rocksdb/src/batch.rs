//! A batch of changes in RocksDB's form, which is what a record of a write-ahead log holds.
//!
//! ```text
//! batch    le64 number of the first change | le32 count | entries
//! entry    1 key value | 0 key | 15 start end | 3 filling, which is no change
//! string   varint length | bytes
//! ```
//! Source: RocksDB's `db/write_batch.cc`.

use bytes::Bytes;
use mon_types::kv::{Key, Op};

const ERASE: u8 = 0;
const PUT: u8 = 1;
const FILLING: u8 = 3;
const ERASE_RANGE: u8 = 15;

/// What a filling takes besides its zeros.
pub(crate) const FILLING_HEADER: usize = 3;
pub(crate) const HEADER: usize = 12;

/// A batch in the making.
#[derive(Debug)]
pub(crate) struct Batch {
    bytes: Vec<u8>,
    count: u32,
}

impl Batch {
    /// With room for so many bytes of entries.
    pub(crate) fn new(first: u64, room: usize) -> Self {
        let mut bytes = Vec::with_capacity(HEADER + room);
        bytes.extend(first.to_le_bytes());
        bytes.resize(HEADER, 0);
        Self { bytes, count: 0 }
    }

    /// The most bytes that a change adds.
    pub(crate) fn size_max(op: &Op) -> usize {
        const AROUND: usize = 1 + 2 * (5 + 1);
        AROUND
            + match op {
                Op::Put { prefix, key, value } => prefix.len() + key.len() + value.len(),
                Op::Erase { prefix, key } => prefix.len() + key.len(),
                Op::EraseRange { prefix, start, end } => 2 * prefix.len() + start.len() + end.len(),
                Op::Compact { .. } => 0,
            }
    }

    pub(crate) fn add(&mut self, op: &Op) {
        match op {
            Op::Put { prefix, key, value } => self.set(prefix, key, Some(value)),
            Op::Erase { prefix, key } => self.set(prefix, key, None),
            Op::EraseRange { prefix, start, end } if start < end => self.erase_range(prefix, start, end),
            // RocksDB refuses a reversed range; nothing is in it.
            Op::EraseRange { .. } | Op::Compact { .. } => {}
        }
    }

    /// Puts a value, or erases the key.
    pub(crate) fn set(&mut self, prefix: &str, key: &str, value: Option<&[u8]>) {
        self.count += 1;
        self.bytes.push(if value.is_some() { PUT } else { ERASE });
        self.key(prefix, key);
        if let Some(value) = value {
            self.length(value.len());
            self.bytes.extend_from_slice(value);
        }
    }

    pub(crate) fn erase_range(&mut self, prefix: &str, start: &str, end: &str) {
        self.count += 1;
        self.bytes.push(ERASE_RANGE);
        self.key(prefix, start);
        self.key(prefix, end);
    }

    pub(crate) fn count(&self) -> u32 {
        self.count
    }

    pub(crate) fn bytes(&mut self) -> &[u8] {
        self.bytes[8..HEADER].copy_from_slice(&self.count.to_le_bytes());
        &self.bytes
    }

    /// Its entries, for [`entries`].
    pub(crate) fn into_entries(self) -> Bytes {
        Bytes::from(self.bytes).slice(HEADER..)
    }

    /// The number of the first change of a batch, and how many it has.
    pub(crate) fn span(record: &[u8]) -> Option<(u64, u64)> {
        let (first, rest) = record.split_first_chunk::<8>()?;
        let count = rest.first_chunk::<4>()?;
        Some((u64::from_le_bytes(*first), u64::from(u32::from_le_bytes(*count))))
    }

    fn key(&mut self, prefix: &str, key: &str) {
        self.length(prefix.len() + 1 + key.len());
        self.bytes.extend_from_slice(prefix.as_bytes());
        self.bytes.push(0);
        self.bytes.extend_from_slice(key.as_bytes());
    }

    fn length(&mut self, mut length: usize) {
        while length >= 0x80 {
            self.bytes.push(length as u8 | 0x80);
            length >>= 7;
        }
        self.bytes.push(length as u8);
    }
}

/// What must come before so many zeros at the end of a batch. They are fewer than 16,384.
pub(crate) fn filling_header(zeros: usize) -> [u8; FILLING_HEADER] {
    [FILLING, zeros as u8 | 0x80, (zeros >> 7) as u8]
}

/// A change with RocksDB's keys.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Entry<'a> {
    /// Without a value the key goes.
    Set {
        key: &'a [u8],
        value: Option<&'a [u8]>,
    },
    EraseRange {
        start: &'a [u8],
        end: &'a [u8],
    },
}

/// Reads entries that a [`Batch`] has made, each with the offset of its end.
pub(crate) fn entries(bytes: &[u8]) -> impl Iterator<Item = (Entry<'_>, usize)> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let (kind, key) = (*rest.split_off_first()?, take_string(&mut rest));
        let entry = match kind {
            PUT => Entry::Set { key, value: Some(take_string(&mut rest)) },
            ERASE => Entry::Set { key, value: None },
            _ => Entry::EraseRange { start: key, end: take_string(&mut rest) },
        };
        Some((entry, bytes.len() - rest.len()))
    })
}

/// The same as ops, whose values are parts of the bytes.
pub(crate) fn ops(bytes: &Bytes) -> impl Iterator<Item = Op> {
    entries(bytes).map(|(entry, _)| {
        let (Entry::Set { key: raw, .. } | Entry::EraseRange { start: raw, .. }) = entry;
        let (prefix, key) = split_key(raw);
        let (prefix, key) = (Key::from(prefix), Key::from(key));
        match entry {
            Entry::Set { value: Some(value), .. } => Op::Put { prefix, key, value: bytes.slice_ref(value) },
            Entry::Set { value: None, .. } => Op::Erase { prefix, key },
            Entry::EraseRange { end, .. } => {
                Op::EraseRange { prefix, start: key, end: split_key(end).1.into() }
            }
        }
    })
}

/// Prefix and key of an [`Entry`].
#[expect(clippy::expect_used, reason = "`Batch::key` made it of two strings and a NUL")]
pub(crate) fn split_key(raw: &[u8]) -> (&str, &str) {
    std::str::from_utf8(raw).ok().and_then(|raw| raw.split_once('\0')).expect("a key is text with a prefix")
}

fn take_string<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let digits = rest.iter().take_while(|byte| **byte >= 0x80).count() + 1;
    let length = rest[..digits].iter().rev().fold(0, |length, byte| length << 7 | usize::from(byte & 0x7f));
    let string;
    (string, *rest) = rest[digits..].split_at(length);
    string
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_the_bytes_that_rocksdb_makes_and_reads_them_again() {
        let (mut ours, mut theirs) = (Batch::new(0, 0), rocksdb::WriteBatch::default());
        for length in [0, 125, 126, 127, 128, 16_383, 16_384, 3 << 20] {
            let (key, value) = ("k".repeat(length % 1000), vec![7; length]);
            ours.set("p", &key, Some(&value));
            theirs.put(format!("p\0{key}"), value);
        }
        ours.set("p", "gone", None);
        theirs.delete("p\0gone");
        ours.erase_range("q", "a", "b");
        theirs.delete_range("q\0a", "q\0b");
        assert!(ours.bytes() == theirs.data());
        assert_eq!(Batch::span(ours.bytes()), Some((0, 10)));
        let mut again = Batch::new(0, 0);
        ops(&ours.into_entries()).for_each(|op| again.add(&op));
        assert!(again.bytes() == theirs.data());
    }
}

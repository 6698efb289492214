//! RocksDB's write batch format. Each WAL record holds one batch.
//!
//! ```text
//! batch    le64 first sequence number | le32 count | entries
//! entry    1 key value | 0 key | 15 start end | 3 padding (not counted)
//! string   varint length | bytes
//! ```
//! Source: RocksDB's `db/write_batch.cc`.

use std::borrow::Cow;

use bytes::Bytes;
use mon_types::kv::{Key, Op};
use mon_types::text;

const ERASE: u8 = 0;
const PUT: u8 = 1;
const PADDING: u8 = 3;
const ERASE_RANGE: u8 = 15;

/// Size of a padding entry in bytes, without its content.
pub(crate) const PADDING_HEADER: usize = 3;
pub(crate) const HEADER: usize = 12;

/// A write batch under construction.
#[derive(Debug)]
pub(crate) struct Batch {
    bytes: Vec<u8>,
    count: u32,
}

impl Batch {
    /// Creates a batch that starts at sequence number `first`, with capacity for `capacity` bytes of entries.
    pub(crate) fn new(first: u64, capacity: usize) -> Self {
        let mut bytes = Vec::with_capacity(HEADER + capacity);
        bytes.extend(first.to_le_bytes());
        bytes.resize(HEADER, 0);
        Self { bytes, count: 0 }
    }

    /// Returns the maximum number of bytes that `op` adds to a batch.
    pub(crate) fn size_max(op: &Op) -> usize {
        const OVERHEAD: usize = 1 + 2 * (5 + 1);
        OVERHEAD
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
            Op::EraseRange { prefix, start, end } if text::to_bytes(start) < text::to_bytes(end) => {
                self.erase_range(prefix, start, end)
            }
            // RocksDB rejects a reversed range, which is empty anyway.
            Op::EraseRange { .. } | Op::Compact { .. } => {}
        }
    }

    /// Puts a value, or erases the key.
    pub(crate) fn set(&mut self, prefix: &str, key: &str, value: Option<&[u8]>) {
        self.count += 1;
        self.bytes.push(if value.is_some() { PUT } else { ERASE });
        self.put_key(prefix, key);
        if let Some(value) = value {
            self.put_length(value.len());
            self.bytes.extend_from_slice(value);
        }
    }

    pub(crate) fn erase_range(&mut self, prefix: &str, start: &str, end: &str) {
        self.count += 1;
        self.bytes.push(ERASE_RANGE);
        self.put_key(prefix, start);
        self.put_key(prefix, end);
    }

    pub(crate) fn count(&self) -> u32 {
        self.count
    }

    pub(crate) fn bytes(&mut self) -> &[u8] {
        self.bytes[8..HEADER].copy_from_slice(&self.count.to_le_bytes());
        &self.bytes
    }

    /// Returns the encoded entries, which [`entries`] decodes.
    pub(crate) fn into_entries(self) -> Bytes {
        Bytes::from(self.bytes).slice(HEADER..)
    }

    /// Returns the first sequence number and the entry count of an encoded batch.
    pub(crate) fn sequence_range(record: &[u8]) -> Option<(u64, u64)> {
        let (first, rest) = record.split_first_chunk::<8>()?;
        let count = rest.first_chunk::<4>()?;
        Some((u64::from_le_bytes(*first), u64::from(u32::from_le_bytes(*count))))
    }

    fn put_key(&mut self, prefix: &str, key: &str) {
        let (prefix, key) = (text::to_bytes(prefix), text::to_bytes(key));
        self.put_length(prefix.len() + 1 + key.len());
        self.bytes.extend_from_slice(&prefix);
        self.bytes.push(0);
        self.bytes.extend_from_slice(&key);
    }

    fn put_length(&mut self, mut length: usize) {
        while length >= 0x80 {
            self.bytes.push(length as u8 | 0x80);
            length >>= 7;
        }
        self.bytes.push(length as u8);
    }
}

/// Returns the header of a padding entry of `bytes` bytes at the end of a batch. `bytes` must be below 16,384.
pub(crate) fn padding_header(bytes: usize) -> [u8; PADDING_HEADER] {
    [PADDING, bytes as u8 | 0x80, (bytes >> 7) as u8]
}

/// A batch entry with raw RocksDB keys.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Entry<'a> {
    /// A put, or a delete if there is no value.
    Set {
        key: &'a [u8],
        value: Option<&'a [u8]>,
    },
    EraseRange {
        start: &'a [u8],
        end: &'a [u8],
    },
}

/// Decodes the entries of a [`Batch`], each with its end offset.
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

/// Decodes the entries as ops. Their values are slices of `bytes`.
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

/// Splits the raw key of an [`Entry`] into prefix and key.
#[expect(clippy::expect_used, reason = "`Batch::put_key` built it from two strings and a NUL")]
pub(crate) fn split_key(raw: &[u8]) -> (Cow<'_, str>, Cow<'_, str>) {
    let end = raw.iter().position(|byte| *byte == 0).expect("a key has a prefix");
    (text::from_bytes(&raw[..end]), text::from_bytes(&raw[end + 1..]))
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
    fn batch_matches_rocksdb_encoding_and_round_trips() {
        let (mut batch, mut reference) = (Batch::new(0, 0), rocksdb::WriteBatch::default());
        for length in [0, 125, 126, 127, 128, 16_383, 16_384, 3 << 20] {
            let (key, value) = ("k".repeat(length % 1000), vec![7; length]);
            batch.set("p", &key, Some(&value));
            reference.put(format!("p\0{key}"), value);
        }
        batch.set("p", "gon\u{10ffe9}", None);
        reference.delete(b"p\0gon\xe9");
        batch.erase_range("q", "a", "b");
        reference.delete_range("q\0a", "q\0b");
        assert!(batch.bytes() == reference.data());
        assert_eq!(Batch::sequence_range(batch.bytes()), Some((0, 10)));
        let mut again = Batch::new(0, 0);
        ops(&batch.into_entries()).for_each(|op| again.add(&op));
        assert!(again.bytes() == reference.data());
    }
}

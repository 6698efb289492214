//! The core's interface to the store: keys, `MonitorDBStore::Transaction` and a read-only view.
//!
//! ```text
//! Transaction: ENCODE(2,1){ list<Op> | u64 bytes | u64 keys }
//! Op:          ENCODE(2,1){ u8 type | string prefix | string key | bl value | string endkey }
//! ```
//!
//! A Paxos value is an encoded transaction, so the encoding must match Ceph's exactly.

use bytes::Bytes;

use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::id::Version;
use crate::text;

/// A prefix or a key. Nearly all are short enough to need no allocation.
pub type Key = compact_str::CompactString;

pub use compact_str::format_compact as format_key;

/// One change to the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Sets a key.
    Put {
        /// The prefix, usually a service's name.
        prefix: Key,
        /// The key inside the prefix.
        key: Key,
        /// The new value.
        value: Bytes,
    },
    /// Removes a key; removing an absent one is not an error.
    Erase { prefix: Key, key: Key },
    /// Asks the store to compact a prefix, or a range of it. This is a hint and does not change the content.
    Compact {
        prefix: Key,
        /// The first and last key, or `None` for the whole prefix.
        range: Option<(Key, Key)>,
    },
    /// Removes all keys in `start..end`.
    EraseRange {
        prefix: Key,
        /// The first key to remove.
        start: Key,
        /// The end of the range, exclusive.
        end: Key,
    },
}

/// A list of changes that are applied atomically and in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    ops: Vec<Op>,
    /// Ceph's counters of the encoded size and of the keys touched. They are kept as decoded, because an accepted
    /// value must be stored and forwarded byte for byte.
    bytes: u64,
    keys: u64,
}

/// The encoded size of an empty transaction in bytes: envelope, op count and the two counters.
const EMPTY_BYTES: u64 = 6 + 4 + 8 + 8;

impl Default for Transaction {
    fn default() -> Self {
        Self { ops: Vec::new(), bytes: EMPTY_BYTES, keys: 0 }
    }
}

impl Transaction {
    /// Creates an empty transaction.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Decodes like [`Decode::from_bytes`], but without copying: the values are slices of `bytes` and keep all of
    /// it in memory.
    ///
    /// # Errors
    /// Fails if `bytes` is not a valid transaction.
    pub fn from_shared_bytes(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let transaction = Self::read(&mut input, |value| bytes.slice_ref(value))?;
        input.end().map(|()| transaction)
    }

    /// Returns whether the transaction has no ops.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Returns the ops in order.
    #[must_use]
    pub fn ops(&self) -> &[Op] {
        &self.ops
    }

    /// Returns the accounted size in bytes. It equals the encoded size unless another transaction was appended, or a
    /// key has escapes.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds a change.
    pub fn push(&mut self, op: Op) {
        if !matches!(op, Op::Compact { .. }) {
            self.keys += 1;
            self.bytes += op.size_bytes();
        }
        self.ops.push(op);
    }

    /// Adds a put.
    pub fn put(&mut self, prefix: &str, key: impl Into<Key>, value: impl Into<Bytes>) {
        self.push(Op::Put { prefix: prefix.into(), key: key.into(), value: value.into() });
    }

    /// Adds a put of a raw little-endian integer, the form of all counters in the store.
    pub fn put_u64(&mut self, prefix: &str, key: impl Into<Key>, value: u64) {
        self.put(prefix, key, Bytes::copy_from_slice(&value.to_le_bytes()));
    }

    /// Adds a put of a value under its version number in decimal.
    pub fn put_version(&mut self, prefix: &str, version: Version, value: impl Into<Bytes>) {
        self.put(prefix, format_key!("{version}"), value);
    }

    /// Adds an erase.
    pub fn erase(&mut self, prefix: &str, key: impl Into<Key>) {
        self.push(Op::Erase { prefix: prefix.into(), key: key.into() });
    }

    /// Adds an erase of `start..end`.
    pub fn erase_range(&mut self, prefix: &str, start: impl Into<Key>, end: impl Into<Key>) {
        self.push(Op::EraseRange { prefix: prefix.into(), start: start.into(), end: end.into() });
    }

    /// Moves another transaction's changes to the end of this one.
    pub fn append(&mut self, mut other: Self) {
        self.bytes += other.bytes;
        self.keys += other.keys;
        if self.ops.is_empty() {
            self.ops = other.ops;
        } else {
            self.ops.append(&mut other.ops);
        }
    }
}

/// Keys with their values, in order.
pub type Page = Vec<(String, Bytes)>;

/// Where a page ends: with this many keys, or with the value that reaches this many bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageLimit {
    pub keys: usize,
    pub bytes: usize,
}

impl PageLimit {
    /// Returns whether no further key fits.
    #[must_use]
    pub fn is_reached(self) -> bool {
        self.keys == 0 || self.bytes == 0
    }

    /// Subtracts one key with `bytes`.
    pub fn charge(&mut self, bytes: usize) {
        *self = Self { keys: self.keys.saturating_sub(1), bytes: self.bytes.saturating_sub(bytes) };
    }

    /// Returns where the scan continues after a page with this limit, or `None` at the end of the prefix.
    #[must_use]
    pub fn next_start(mut self, page: &Page) -> Option<String> {
        page.iter().for_each(|(_, value)| self.charge(value.len()));
        // The next possible key is the same one followed by a zero byte.
        page.last().filter(|_| self.is_reached()).map(|(key, _)| format!("{key}\0"))
    }

    /// Collects a page, and takes no entry beyond it.
    pub fn collect(mut self, mut entries: impl Iterator<Item = (String, Bytes)>) -> Page {
        let mut page = Page::new();
        while !self.is_reached()
            && let Some((key, value)) = entries.next()
        {
            self.charge(value.len());
            page.push((key, value));
        }
        page
    }
}

impl From<usize> for PageLimit {
    fn from(keys: usize) -> Self {
        Self { keys, bytes: usize::MAX }
    }
}

/// A read-only view of the store. Writes are visible once they are reported as persisted, and may be visible
/// slightly earlier. The core therefore never infers from the view that its own write is complete.
pub trait KvRead {
    /// Returns the value of a key.
    ///
    /// # Errors
    /// Returns [`StoreError`] if the read fails. The process must then stop rather than guess.
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError>;

    /// Returns keys of a prefix with their values, in the order of their bytes, from `start` (inclusive) until the
    /// limit is reached.
    ///
    /// # Errors
    /// See [`KvRead::read`].
    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError>;

    /// Like [`KvRead::scan_page`], for up to `limit` keys whose values are known to be small.
    ///
    /// # Errors
    /// See [`KvRead::read`].
    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Page, StoreError> {
        self.scan_page(prefix, start, limit.into())
    }

    /// Reads a counter. Returns `None` if the key is absent.
    ///
    /// # Errors
    /// Fails like [`KvRead::read`], and if the value is not eight bytes.
    fn read_u64(&self, prefix: &str, key: &str) -> Result<Option<u64>, StoreError> {
        let Some(bytes) = self.read(prefix, key)? else { return Ok(None) };
        match <[u8; 8]>::try_from(bytes.as_ref()) {
            Ok(raw) => Ok(Some(u64::from_le_bytes(raw))),
            Err(_) => Err(StoreError::Damaged {
                what: format!("{prefix}/{key}"),
                why: format!("{} bytes where a counter has 8", bytes.len()),
            }),
        }
    }

    /// Reads a counter as a version. An absent key reads as 0.
    ///
    /// # Errors
    /// See [`KvRead::read_u64`].
    fn read_version(&self, prefix: &str, key: &str) -> Result<Version, StoreError> {
        Ok(Version(self.read_u64(prefix, key)?.unwrap_or(0)))
    }
}

/// What to do about a damaged store. It may be the cluster's last one.
pub const DAMAGE_ADVICE: &str = "keep the data directory; if the other monitors have a quorum, recreate this monitor; \
                                 if no monitor has an intact store, run `mon salvage`";

/// A store error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The content is inconsistent or does not decode.
    #[error("store is damaged at {what}: {why}; {DAMAGE_ADVICE}")]
    Damaged {
        /// The damaged key or file.
        what: String,
        /// A description of the damage.
        why: String,
    },
    /// The keys cannot be loaded, and a sync would not help because the trim was replicated.
    #[error(
        "the auth database is incomplete: auth/{key} was trimmed without a newer full copy, in the whole quorum; \
         do not stop or recreate any monitor that still runs, because it has the keys in memory; follow \"Auth \
         database lost\" in the recovery guide"
    )]
    AuthDatabaseLost {
        /// The first key under `auth/` that is missing.
        key: String,
    },
    /// The backend failed.
    #[error("store failed: {0}")]
    Backend(String),
    /// The backend has no space left.
    #[error("the disk is full: {0}; free some space, then start again")]
    NoSpace(String),
}

impl StoreError {
    /// Creates the error for a stored value that does not decode.
    #[must_use]
    pub fn undecodable(prefix: &str, key: &str, error: &DecodeError) -> Self {
        Self::Damaged { what: format!("{prefix}/{key}"), why: error.to_string() }
    }
}

const OP_PUT: u8 = 1;
const OP_ERASE: u8 = 2;
const OP_COMPACT: u8 = 3;
const OP_ERASE_RANGE: u8 = 4;

impl Op {
    /// Encoded size of an op without its strings: envelope, type, four lengths.
    const FIXED_BYTES: usize = 6 + 1 + 4 * 4;

    fn size_bytes(&self) -> u64 {
        let strings = match self {
            Self::Put { prefix, key, value } => prefix.len() + key.len() + value.len(),
            Self::Erase { prefix, key } => prefix.len() + key.len(),
            Self::Compact { prefix, range: None } => prefix.len(),
            Self::Compact { prefix, range: Some((start, end)) } | Self::EraseRange { prefix, start, end } => {
                prefix.len() + start.len() + end.len()
            }
        };
        (Self::FIXED_BYTES + strings) as u64
    }

    fn prefix_and_key(&self) -> (&str, &str) {
        match self {
            Self::Put { prefix, key, .. } | Self::Erase { prefix, key } => (prefix, key),
            Self::Compact { prefix, range } => (prefix, range.as_ref().map_or("", |(start, _)| start)),
            Self::EraseRange { prefix, start, .. } => (prefix, start),
        }
    }
}

impl Encode for Op {
    fn encode(&self, out: &mut Vec<u8>) {
        let (prefix, key) = self.prefix_and_key();
        let (code, value, end) = match self {
            Self::Put { value, .. } => (OP_PUT, &value[..], ""),
            Self::Erase { .. } => (OP_ERASE, &[][..], ""),
            Self::Compact { range, .. } => (OP_COMPACT, &[][..], range.as_ref().map_or("", |(_, end)| end)),
            Self::EraseRange { end, .. } => (OP_ERASE_RANGE, &[][..], end.as_str()),
        };
        envelope(out, 2, 1, |out| {
            code.encode(out);
            prefix.encode(out);
            key.encode(out);
            value.encode(out);
            end.encode(out);
        });
    }
}

impl Op {
    /// Decodes an op. Adjacent ops usually share a prefix, so one that equals `before` needs no UTF-8 check.
    fn read(
        input: &mut Reader<'_>,
        before: &str,
        keep: impl Fn(&[u8]) -> Bytes,
    ) -> Result<Self, DecodeError> {
        let to_key = |bytes| Key::new(text::from_bytes(bytes));
        input.envelope("transaction op", 2, |_, input| {
            let code = u8::decode(input)?;
            let prefix = input.slice()?;
            let is_same = prefix == before.as_bytes() && before.is_ascii();
            let prefix = if is_same { Key::new(before) } else { to_key(prefix) };
            let key = to_key(input.slice()?);
            let (value, end) = (input.slice()?, input.slice()?);
            Ok(match code {
                OP_PUT => Self::Put { prefix, key, value: keep(value) },
                OP_ERASE => Self::Erase { prefix, key },
                OP_COMPACT if key.is_empty() && end.is_empty() => Self::Compact { prefix, range: None },
                OP_COMPACT => Self::Compact { prefix, range: Some((key, to_key(end))) },
                OP_ERASE_RANGE => Self::EraseRange { prefix, start: key, end: to_key(end) },
                _ => return Err(DecodeError::Invalid { what: "transaction op", value: code.into() }),
            })
        })
    }
}

impl Encode for Transaction {
    fn encode(&self, out: &mut Vec<u8>) {
        out.reserve((EMPTY_BYTES + self.ops.iter().map(Op::size_bytes).sum::<u64>()) as usize);
        envelope(out, 2, 1, |out| {
            self.ops.encode(out);
            self.bytes.encode(out);
            self.keys.encode(out);
        });
    }
}

impl Decode for Transaction {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::read(input, Bytes::copy_from_slice)
    }
}

impl Transaction {
    fn read(input: &mut Reader<'_>, keep: impl Fn(&[u8]) -> Bytes) -> Result<Self, DecodeError> {
        input.envelope("transaction", 2, |version, input| {
            // Preallocating all ops takes at most four times the size of the input.
            let count = input.count(Op::FIXED_BYTES)?;
            let mut ops = Vec::with_capacity(count);
            for _ in 0..count {
                let op = Op::read(input, ops.last().map_or("", |op: &Op| op.prefix_and_key().0), &keep)?;
                ops.push(op);
            }
            let (bytes, keys) = if version >= 2 { Decode::decode(input)? } else { (0, 0) };
            Ok(Self { ops, bytes, keys })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_and_keys_may_have_any_bytes() {
        for (code, end) in
            [(OP_PUT, &b""[..]), (OP_ERASE, b""), (OP_COMPACT, b"\xff"), (OP_ERASE_RANGE, b"\xff")]
        {
            let mut bytes = Vec::new();
            envelope(&mut bytes, 2, 1, |out| {
                code.encode(out);
                [&b"p\x80"[..], b"caf\xe9", b"", end].into_iter().for_each(|part| part.encode(out));
            });
            let op = Op::read(&mut Reader::new(&bytes), "", Bytes::copy_from_slice).unwrap();
            assert_eq!(op.to_bytes(), bytes);
        }
    }
}

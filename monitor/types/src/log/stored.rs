//! Zero-copy access to stored cluster log entries. Every command that changes something has an entry, and every
//! member reads each one. Decoding them into [`LogEntry`]s would cost more than the rest of a commit.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::{ENTRY_VERSION, LogEntry, LogEntryKey, LogIncremental, Priority};
use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::entity::{EntityInstanceName, EntityType};
use crate::time::UTime;

/// A validated [`LogIncremental`] in its stored encoding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLog {
    bytes: Bytes,
    /// The spans of each entry, so that it is parsed only once.
    spans: Arc<Vec<Spans>>,
    pruned_to: Option<BTreeMap<String, u64>>,
}

/// A [`LogEntry`] in a [`StoredLog`]. Its text fields may have any bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredEntry<'a> {
    /// The author's type and ID.
    pub name: (EntityType, &'a [u8]),
    pub key: LogEntryKey,
    pub priority: Priority,
    pub message: &'a [u8],
    pub channel: &'a [u8],
    bytes: &'a [u8],
}

/// The byte ranges of a [`StoredEntry`]'s fields.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Spans {
    name: (EntityType, Range<usize>),
    key: LogEntryKey,
    priority: Priority,
    message: Range<usize>,
    channel: Range<usize>,
    bytes: Range<usize>,
}

impl StoredLog {
    /// Validates and indexes an encoded `logm/N` value.
    ///
    /// # Errors
    /// See [`LogIncremental::from_stored`].
    pub fn new(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let is_keyed = input.version_byte("logm value", 2)? >= 2;
        let announced = is_keyed.then(|| input.count(LogEntry::SIZE_MIN)).transpose()?;
        let mut spans = Vec::with_capacity(announced.unwrap_or(0));
        while announced.map_or_else(|| input.remaining() > 0, |announced| spans.len() < announced) {
            spans.push(Spans::read(bytes, &mut input)?);
        }
        let pruned_to = is_keyed.then(|| Decode::decode(&mut input)).transpose()?;
        Ok(Self { bytes: bytes.clone(), spans: spans.into(), pruned_to })
    }

    /// Returns the entries, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = StoredEntry<'_>> + ExactSizeIterator {
        let part = |range: &Range<usize>| &self.bytes[range.clone()];
        self.spans.iter().map(move |Spans { name, key, priority, message, channel, bytes }| StoredEntry {
            name: (name.0, part(&name.1)),
            key: *key,
            priority: *priority,
            message: part(message),
            channel: part(channel),
            bytes: part(bytes),
        })
    }

    /// Returns the number of entries.
    #[must_use]
    pub fn count(&self) -> usize {
        self.spans.len()
    }

    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns `pruned_to` of [`LogIncremental::Keyed`], or `None` in the encoding of release 16.
    #[must_use]
    pub fn pruned_to(&self) -> Option<&BTreeMap<String, u64>> {
        self.pruned_to.as_ref()
    }

    /// Returns the encoding of one of the entries, without copying.
    #[must_use]
    pub fn bytes_of(&self, entry: &StoredEntry<'_>) -> Bytes {
        self.bytes.slice_ref(entry.bytes)
    }
}

impl From<Vec<LogEntry>> for StoredLog {
    #[expect(clippy::expect_used, reason = "entries that were just encoded can be read")]
    fn from(entries: Vec<LogEntry>) -> Self {
        Self::new(&LogIncremental::Embedded(entries).to_bytes()).expect("entries can be read")
    }
}

impl Spans {
    /// Accepts exactly what [`LogEntry::decode`] accepts. `input` must be a reader over a suffix of `all`.
    fn read(all: &[u8], input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let span = |part: &[u8]| {
            let start = part.as_ptr().addr() - all.as_ptr().addr();
            start..start + part.len()
        };
        let start = all.len() - input.remaining();
        let spans = input.envelope("LogEntry", ENTRY_VERSION, |version, input| {
            super::check_version(version)?;
            let name = (super::decode_author_type(input)?, span(input.slice()?));
            let rank = EntityInstanceName::decode(input)?;
            AddrVec::skip_encoded(input)?;
            let key = LogEntryKey { rank, stamp: UTime::decode(input)?, seq: u64::decode(input)? };
            let priority = Priority::decode(input)?;
            let (message, channel) = (span(input.slice()?), span(input.slice()?));
            Ok(Self { name, key, priority, message, channel, bytes: 0..0 })
        })?;
        Ok(Self { bytes: start..all.len() - input.remaining(), ..spans })
    }
}

impl StoredEntry<'_> {
    /// Decodes the complete entry.
    #[must_use]
    #[expect(clippy::expect_used, clippy::missing_panics_doc, reason = "`read` has taken these bytes")]
    pub fn to_entry(&self) -> LogEntry {
        LogEntry::from_bytes(self.bytes).expect("an entry that was read can be decoded")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tail::Tail;
    use crate::text;

    fn entry(addrs: &str, message: &str) -> LogEntry {
        LogEntry {
            name: "mon.a".parse().unwrap(),
            rank: EntityInstanceName { kind: 1, number: 2 },
            addrs: addrs.parse().unwrap(),
            stamp: UTime { sec: 3, nsec: 4 },
            seq: 5,
            priority: Priority::WARN,
            message: message.into(),
            channel: "audit".into(),
            tail: Tail::default(),
        }
    }

    fn both_forms() -> [Bytes; 2] {
        let entries = vec![entry("10.0.0.1", "one"), entry("v2:[::1]:3300", "")];
        let keyed =
            LogIncremental::Keyed { entries: entries.clone(), pruned_to: [("audit".into(), 7)].into() };
        [LogIncremental::Embedded(entries).to_bytes(), keyed.to_bytes()]
    }

    fn assert_read_alike(bytes: &Bytes) {
        let (decoded, stored) = (LogIncremental::from_stored(bytes), StoredLog::new(bytes));
        assert_eq!(decoded.is_ok(), stored.is_ok(), "{bytes:?}");
        let (Ok(decoded), Ok(stored)) = (decoded, stored) else { return };
        assert_eq!([stored.count(), stored.iter().count()], [decoded.entries().len(); 2]);
        for (entry, read) in decoded.entries().iter().zip(stored.iter()) {
            assert_eq!(read.to_entry(), *entry);
            assert_eq!(LogEntry::from_bytes(&stored.bytes_of(&read)).as_ref(), Ok(entry));
            assert_eq!(
                (read.name, read.key),
                ((entry.name.kind, &*text::to_bytes(&entry.name.id)), entry.key())
            );
            assert_eq!(
                (read.priority, &*text::from_bytes(read.message), &*text::from_bytes(read.channel)),
                (entry.priority, entry.message.as_str(), entry.channel.as_str())
            );
        }
        match &decoded {
            LogIncremental::Embedded(_) => assert_eq!(stored.pruned_to(), None),
            LogIncremental::Keyed { pruned_to, .. } => assert_eq!(stored.pruned_to(), Some(pruned_to)),
        }
    }

    #[test]
    fn agrees_with_decoder_on_truncated_and_corrupted_input() {
        for bytes in both_forms() {
            assert_eq!(StoredLog::new(&bytes).unwrap().count(), 2);
            assert_read_alike(&[&bytes[..], &[0]].concat().into());
            for at in 0..bytes.len() {
                assert_read_alike(&bytes.slice(..=at));
                for change in [1, 2, 4, 0x80] {
                    let mut changed = bytes.to_vec();
                    changed[at] ^= change;
                    assert_read_alike(&changed.into());
                }
            }
        }
    }

    #[test]
    fn a_message_may_have_any_bytes() {
        for bytes in both_forms() {
            let mut latin1 = bytes.to_vec();
            latin1[bytes.windows(3).position(|word| word == b"one").unwrap() + 2] = 0xe9;
            let stored = StoredLog::new(&latin1.into()).unwrap();
            let first = stored.iter().next().unwrap();
            assert_eq!(first.message, b"on\xe9");
            assert_eq!(first.to_entry().message, "on\u{10ffe9}");
        }
    }
}

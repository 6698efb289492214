//! Entries of the cluster log, read where they lie. Every command that changes something has one, and every member looks at
//! each: to decode them into [`LogEntry`]s would take more than the rest of a commit.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{ENTRY_VERSION, LogEntry, LogEntryKey, LogIncremental, Priority};
use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::entity::{EntityInstanceName, EntityType};
use crate::time::UTime;

/// A [`LogIncremental`] as the store has it, known to be well formed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLog {
    entries: Bytes,
    count: usize,
    pruned_to: Option<BTreeMap<String, u64>>,
}

/// A [`LogEntry`] in a [`StoredLog`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredEntry<'a> {
    /// Type and id of its author.
    pub name: (EntityType, &'a str),
    pub key: LogEntryKey,
    pub priority: Priority,
    pub message: &'a str,
    pub channel: &'a str,
    bytes: &'a [u8],
}

impl StoredLog {
    /// # Errors
    /// As [`LogIncremental::from_bytes`].
    pub fn new(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let is_keyed = input.version_byte("logm value", 2)? >= 2;
        let announced = is_keyed.then(|| input.count(LogEntry::SIZE_MIN)).transpose()?;
        let (start, mut count) = (bytes.len() - input.remaining(), 0);
        while announced.map_or_else(|| input.remaining() > 0, |announced| count < announced) {
            StoredEntry::read(&mut input)?;
            count += 1;
        }
        let entries = bytes.slice(start..bytes.len() - input.remaining());
        let pruned_to = is_keyed.then(|| Decode::from_bytes(input.take_rest())).transpose()?;
        Ok(Self { entries, count, pruned_to })
    }

    /// Oldest first.
    pub fn iter(&self) -> impl Iterator<Item = StoredEntry<'_>> {
        let mut input = Reader::new(&self.entries);
        std::iter::from_fn(move || StoredEntry::read(&mut input).ok())
    }

    /// Of entries.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.entries.len()
    }

    /// That of [`LogIncremental::Keyed`]; none in the form of 16.
    #[must_use]
    pub fn pruned_to(&self) -> Option<&BTreeMap<String, u64>> {
        self.pruned_to.as_ref()
    }

    /// The encoding of one of its entries, without a copy.
    #[must_use]
    pub fn bytes_of(&self, entry: &StoredEntry<'_>) -> Bytes {
        self.entries.slice_ref(entry.bytes)
    }
}

impl From<Vec<LogEntry>> for StoredLog {
    fn from(entries: Vec<LogEntry>) -> Self {
        let count = entries.len();
        Self { entries: LogIncremental::Embedded(entries).to_bytes().slice(1..), count, pruned_to: None }
    }
}

impl<'a> StoredEntry<'a> {
    /// Takes exactly what [`LogEntry::decode`] takes.
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let all = input.clone().take_rest();
        let entry = input.envelope("LogEntry", ENTRY_VERSION, |version, input| {
            super::check_version(version)?;
            let name = (EntityType::decode(input)?, input.text()?);
            let rank = EntityInstanceName::decode(input)?;
            AddrVec::pass_over(input)?;
            let key = LogEntryKey { rank, stamp: UTime::decode(input)?, seq: u64::decode(input)? };
            let priority = Priority::decode(input)?;
            Ok(Self { name, key, priority, message: input.text()?, channel: input.text()?, bytes: all })
        })?;
        Ok(Self { bytes: &all[..all.len() - input.remaining()], ..entry })
    }

    /// All of it.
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
        let (decoded, stored) = (LogIncremental::from_bytes(bytes), StoredLog::new(bytes));
        assert_eq!(decoded.is_ok(), stored.is_ok(), "{bytes:?}");
        let (Ok(decoded), Ok(stored)) = (decoded, stored) else { return };
        assert_eq!([stored.count(), stored.iter().count()], [decoded.entries().len(); 2]);
        for (entry, read) in decoded.entries().iter().zip(stored.iter()) {
            assert_eq!(read.to_entry(), *entry);
            assert_eq!(LogEntry::from_bytes(&stored.bytes_of(&read)).as_ref(), Ok(entry));
            assert_eq!((read.name, read.key), ((entry.name.kind, &*entry.name.id), entry.key()));
            assert_eq!(
                (read.priority, read.message, read.channel),
                (entry.priority, &*entry.message, &*entry.channel)
            );
        }
        match &decoded {
            LogIncremental::Embedded(_) => assert_eq!(stored.pruned_to(), None),
            LogIncremental::Keyed { pruned_to, .. } => assert_eq!(stored.pruned_to(), Some(pruned_to)),
        }
    }

    #[test]
    fn it_takes_what_the_decoder_takes_also_cut_short_or_changed() {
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
}

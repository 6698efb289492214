//! The cluster log: entries, the summary, and the log service's values.
//!
//! ```text
//! LogEntry:    ENCODE(5,5){ EntityName | entity_name_t | addrvec | utime stamp | u64 seq | u16 priority
//!            | string message | string channel }
//! logm/N:      u8 1 | entries to the end      (16)
//!              u8 2 | u32 n | n entries | map<string channel, u64 pruned_to>
//!                                              (17 and newer; each is also at logm/<channel>/<%08x>)
//! LogSummary:  ENCODE(3 or 4, 3){ u64 version | u64 seq | map<string channel, list<u64, LogEntry>>
//!            | v4: map<string channel, u64 begin, u64 end> | ENCODE(1,1){ list<LogEntryKey> } }
//! LogEntryKey: entity_name_t | utime stamp | u64 seq
//! ```

mod stored;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

pub use self::stored::{StoredEntry, StoredLog};
use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::entity::{EntityInstanceName, EntityName, EntityType};
use crate::kv::{Key, format_key};
use crate::tail::Tail;
use crate::time::UTime;

/// One line of the cluster log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEntry {
    /// The author's entity name, of type `client` if ceph-mon has stored no known type.
    pub name: EntityName,
    /// The author's numeric name.
    pub rank: EntityInstanceName,
    pub addrs: AddrVec,
    pub stamp: UTime,
    /// The author's sequence number for the entry.
    pub seq: u64,
    /// The severity.
    pub priority: Priority,
    pub message: String,
    /// The log channel: `cluster`, `audit`, or a name that the author chooses.
    pub channel: String,
    /// The fields that newer releases appended.
    pub tail: Tail,
}

/// `clog_type`: the severity of an entry, as peers send it.
#[derive(
    Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Priority(pub u16);

/// The identity of an entry. The log service drops an entry whose key it has seen recently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct LogEntryKey {
    /// The author's numeric name.
    pub rank: EntityInstanceName,
    pub stamp: UTime,
    /// The author's sequence number for the entry.
    pub seq: u64,
}

/// The value of `logm/N`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogIncremental {
    /// The encoding of release 16.
    Embedded(Vec<LogEntry>),
    /// The encoding of release 17 and later, where each entry also has its own store key.
    Keyed {
        /// The entries. Each gets the next sequence number of its channel.
        entries: Vec<LogEntry>,
        /// The first sequence number that is kept from this version on, by channel.
        pruned_to: BTreeMap<String, u64>,
    },
}

/// The value of `logm/full_N`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogSummary {
    /// The log service's version.
    pub version: u64,
    /// The total number of entries ever logged, or 0 once entries have their own keys.
    pub seq: u64,
    /// The last entries of each channel with their sequence numbers. Empty once entries have their own keys.
    pub tails: BTreeMap<String, Vec<(u64, LogEntry)>>,
    /// The counters of release 17 and later, or `None` in the encoding of 16.
    pub counters: Option<LogCounters>,
    /// The fields that newer releases appended.
    pub tail: Tail,
}

/// The ranges of entries that are stored under their own keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogCounters {
    /// The first sequence number that is kept and the next one to be used, by channel.
    pub channels: BTreeMap<String, (u64, u64)>,
    /// The keys of the newest entries, oldest first.
    pub recent: Vec<LogEntryKey>,
}

/// The channel for cluster events.
pub const CHANNEL_CLUSTER: &str = "cluster";
/// The channel for commands.
pub const CHANNEL_AUDIT: &str = "audit";

impl LogEntry {
    #[must_use]
    pub fn key(&self) -> LogEntryKey {
        LogEntryKey { rank: self.rank, stamp: self.stamp, seq: self.seq }
    }

    /// Returns the approximate size of the encoding.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        Self::SIZE_MIN
            + self.name.id.len()
            + 36 * self.addrs.0.len()
            + self.message.len()
            + self.channel.len()
    }
}

impl LogIncremental {
    /// Returns the entries, oldest first.
    #[must_use]
    pub fn entries(&self) -> &[LogEntry] {
        match self {
            Self::Embedded(entries) | Self::Keyed { entries, .. } => entries,
        }
    }
}

impl LogCounters {
    /// Returns the key under the prefix `logm` of the entry with this sequence number.
    #[must_use]
    pub fn entry_key(channel: &str, number: u64) -> Key {
        format_key!("{channel}/{number:08x}")
    }
}

impl Priority {
    /// The `debug` level.
    pub const DEBUG: Self = Self(0);
    /// The `info` level.
    pub const INFO: Self = Self(1);
    pub const SECURITY: Self = Self(2);
    /// The `warn` level.
    pub const WARN: Self = Self(3);
    /// The `error` level.
    pub const ERROR: Self = Self(4);

    /// Returns the tag used in log lines and JSON, such as `[INF]`.
    #[must_use]
    pub fn tag(self) -> &'static str {
        match self {
            Self::DEBUG => "[DBG]",
            Self::INFO => "[INF]",
            Self::SECURITY => "[SEC]",
            Self::WARN => "[WRN]",
            Self::ERROR => "[ERR]",
            _ => "[???]",
        }
    }

    /// Parses the level in a `log last` argument or in the name of a `log-...` subscription.
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        Some(match word {
            "debug" => Self::DEBUG,
            "info" => Self::INFO,
            "sec" => Self::SECURITY,
            "warn" => Self::WARN,
            "error" => Self::ERROR,
            _ => return None,
        })
    }
}

impl fmt::Debug for Priority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Priority({})", self.0)
    }
}

impl fmt::Display for Priority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.tag())
    }
}

const ENTRY_VERSION: u8 = 5;

impl Encode for LogEntry {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, self.tail.version(ENTRY_VERSION), 5, |out| {
            self.name.encode(out);
            self.rank.encode(out);
            self.addrs.encode(out);
            self.stamp.encode(out);
            self.seq.encode(out);
            self.priority.encode(out);
            self.message.encode(out);
            self.channel.encode(out);
            self.tail.append(out);
        });
    }
}

/// Accepts v5 and newer, which every release since Nautilus writes.
fn check_version(version: u8) -> Result<(), DecodeError> {
    if version < ENTRY_VERSION {
        return Err(DecodeError::Invalid { what: "LogEntry version", value: version.into() });
    }
    Ok(())
}

fn decode_author_type(input: &mut Reader<'_>) -> Result<EntityType, DecodeError> {
    Ok(EntityType::decode_unchecked(input)?.unwrap_or(EntityType::Client))
}

impl Decode for LogEntry {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("LogEntry", ENTRY_VERSION, |version, input| {
            check_version(version)?;
            Ok(Self {
                name: EntityName { kind: decode_author_type(input)?, id: Decode::decode(input)? },
                rank: Decode::decode(input)?,
                addrs: Decode::decode(input)?,
                stamp: Decode::decode(input)?,
                seq: Decode::decode(input)?,
                priority: Decode::decode(input)?,
                message: Decode::decode(input)?,
                channel: Decode::decode(input)?,
                tail: Tail::take(version, ENTRY_VERSION, input),
            })
        })
    }
    const SIZE_MIN: usize = 54;
}

impl Encode for LogIncremental {
    fn encode(&self, out: &mut Vec<u8>) {
        out.reserve(self.entries().iter().map(|entry| 2 * LogEntry::SIZE_MIN + entry.message.len()).sum());
        match self {
            Self::Embedded(entries) => {
                out.push(1);
                entries.iter().for_each(|entry| entry.encode(out));
            }
            Self::Keyed { entries, pruned_to } => {
                out.push(2);
                entries.encode(out);
                pruned_to.encode(out);
            }
        }
    }
}

impl Decode for LogIncremental {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        if input.version_byte("logm value", 2)? >= 2 {
            return Ok(Self::Keyed { entries: Decode::decode(input)?, pruned_to: Decode::decode(input)? });
        }
        let mut entries = Vec::new();
        while input.remaining() > 0 {
            entries.push(LogEntry::decode(input)?);
        }
        Ok(Self::Embedded(entries))
    }
}

const SUMMARY_VERSION: u8 = 4;

impl Encode for LogSummary {
    fn encode(&self, out: &mut Vec<u8>) {
        let version = self.tail.version(if self.counters.is_some() { SUMMARY_VERSION } else { 3 });
        envelope(out, version, 3, |out| {
            self.version.encode(out);
            self.seq.encode(out);
            self.tails.encode(out);
            if let Some(counters) = &self.counters {
                counters.channels.encode(out);
                envelope(out, 1, 1, |out| counters.recent.encode(out));
            }
            self.tail.append(out);
        });
    }
}

impl Decode for LogSummary {
    /// Accepts v3 and newer.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("LogSummary", SUMMARY_VERSION, |version, input| {
            if version < 3 {
                return Err(DecodeError::Invalid { what: "LogSummary version", value: version.into() });
            }
            let mut summary = Self {
                version: Decode::decode(input)?,
                seq: Decode::decode(input)?,
                tails: Decode::decode(input)?,
                ..Self::default()
            };
            if version >= 4 {
                let channels = Decode::decode(input)?;
                let recent = input.envelope("LogSummary keys", 1, |_, input| Decode::decode(input))?;
                summary.counters = Some(LogCounters { channels, recent });
            }
            summary.tail = Tail::take(version, SUMMARY_VERSION, input);
            Ok(summary)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_keys_sort_by_number_in_the_store() {
        assert_eq!(LogCounters::entry_key("audit", 0x1f), "audit/0000001f");
        assert!(LogCounters::entry_key("audit", 15) < LogCounters::entry_key("audit", 16));
    }

    /// Regression: ceph-mon 18 stored this for a `ceph log` during an election, and moncluster exited as damaged.
    #[test]
    fn an_entry_without_a_name_decodes() {
        let body =
            b"\0\0\0\0\0\0\0\0\x08[Y\x04\0\0\0\0\0\x02\x01\0\0\0\x01\x01\x01\x1c\0\0\0\x03\0\0\0Q\x064O\x10\0\0\0\
            \x02\0\0\0\n\x01\0\x01\0\0\0\0\0\0\0\0\x9dp4k+\xe2\x8d\x14\0\0\0\0\0\0\0\0\x01\0\x0c\0\0\0churn 616443\
            \x07\0\0\0cluster";
        let bytes = [&[5, 5, body.len() as u8, 0, 0, 0], &body[..]].concat();
        let entry = LogEntry::from_bytes(&bytes).unwrap();
        assert_eq!((entry.name.to_string().as_str(), entry.message.as_str()), ("client.", "churn 616443"));
        let version = StoredLog::new(&[&[1], &bytes[..]].concat().into()).unwrap();
        assert_eq!(version.count(), 1);
    }

    #[test]
    fn priorities_have_words_and_tags() {
        assert_eq!(Priority::from_word("warn"), Some(Priority::WARN));
        assert_eq!(Priority::from_word("fatal"), None);
        assert_eq!((Priority::ERROR.tag(), Priority(0xffff).tag()), ("[ERR]", "[???]"));
    }
}

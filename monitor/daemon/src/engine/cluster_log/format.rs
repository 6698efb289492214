//! Formats a cluster log entry as a line, a syslog message or a journald record, as ceph-mon does.

use std::io::Write;

use compact_str::ToCompactString;
use mon_types::entity::{EntityInstanceName, EntityType};
use mon_types::log::{LogEntryKey, StoredEntry};
use mon_types::time::UTime;

use crate::config::Severity;

/// Filters of syslog and journald match this name.
const IDENTIFIER: &str = "ceph-mon";
/// Longer fields are truncated for syslog and journald, so that an entry fits into one datagram.
const TEXT_BYTES_MAX: usize = 64 << 10;
const NAME_BYTES_MAX: usize = 1 << 10;

/// Timestamp, name and rank of an entry.
type Origin<'a> = (UTime, (EntityType, &'a [u8]), EntityInstanceName);

/// Formats lines. The entries of one commit mostly share their timestamp and author, which are formatted once.
#[derive(Default)]
pub(super) struct Lines<'a> {
    start: String,
    start_of: Option<Origin<'a>>,
}

impl<'a> Lines<'a> {
    /// Appends `STAMP NAME (RANK) SEQ : CHANNEL [LEVEL] TEXT`.
    pub(super) fn append(&mut self, entry: &StoredEntry<'a>, out: &mut Vec<u8>) {
        let LogEntryKey { rank, stamp, seq } = entry.key;
        if self.start_of.replace((stamp, entry.name, rank)) != Some((stamp, entry.name, rank)) {
            let micros = i64::from(stamp.sec) * 1_000_000 + i64::from(stamp.nsec / 1000);
            let time = jiff::Timestamp::from_microsecond(micros).unwrap_or_default();
            self.start =
                format!("{} {} ({rank}) ", time.strftime("%Y-%m-%dT%H:%M:%S.%6f+0000"), author(entry));
        }
        let (seq, tag) = (seq.to_compact_string(), entry.priority.tag().as_bytes());
        let start = self.start.as_bytes();
        for part in [start, seq.as_bytes(), b" : ", entry.channel, b" ", tag, b" ", entry.message, b"\n"] {
            out.extend_from_slice(part);
        }
    }
}

/// Formats the message that syslog(3) would send.
pub(super) fn syslog(entry: &StoredEntry<'_>, facility: u8) -> Vec<u8> {
    let priority = facility * 8 + Severity::of(entry.priority).0;
    let (now, LogEntryKey { rank, seq, .. }) = (jiff::Zoned::now(), entry.key);
    let head =
        format!("<{priority}>{} {IDENTIFIER}: {} {rank} {seq} : ", now.strftime("%b %e %T"), author(entry));
    [head.as_bytes(), truncated(entry.message, TEXT_BYTES_MAX)].concat()
}

/// Formats a record in journald's native protocol.
pub(super) fn journal(entry: &StoredEntry<'_>) -> Vec<u8> {
    let LogEntryKey { rank, stamp, seq } = entry.key;
    let mut record = Vec::new();
    let mut field = |name: &str, value: &[u8]| {
        // Use the length-prefixed form, so that a client's line break cannot start another field.
        if name == "MESSAGE" || value.contains(&b'\n') {
            let _infallible = writeln!(record, "{name}");
            record.extend_from_slice(&(value.len() as u64).to_le_bytes());
        } else {
            let _infallible = write!(record, "{name}=");
        }
        record.extend_from_slice(value);
        record.push(b'\n');
    };
    field("SYSLOG_IDENTIFIER", IDENTIFIER.as_bytes());
    field("PRIORITY", Severity::of(entry.priority).0.to_string().as_bytes());
    field("TIMESTAMP", (u64::from(stamp.sec) * 1_000_000_000 + u64::from(stamp.nsec)).to_string().as_bytes());
    field("CEPH_NAME", author(entry).as_bytes());
    field("CEPH_RANK", rank.to_string().as_bytes());
    field("CEPH_SEQ", seq.to_string().as_bytes());
    field("CEPH_CHANNEL", truncated(entry.channel, NAME_BYTES_MAX));
    field("MESSAGE", truncated(entry.message, TEXT_BYTES_MAX));
    record
}

/// Formats a line of the daemon log in journald's native protocol.
pub(crate) fn journal_line(level: tracing::Level, line: &[u8]) -> Vec<u8> {
    let priority = match level {
        tracing::Level::ERROR => 3,
        tracing::Level::WARN => 4,
        tracing::Level::INFO => 6,
        _ => 7,
    };
    let text = truncated(line, TEXT_BYTES_MAX).trim_ascii_end();
    let fields = format!("PRIORITY={priority}\nSYSLOG_IDENTIFIER={IDENTIFIER}\nMESSAGE\n");
    [fields.as_bytes(), &(text.len() as u64).to_le_bytes(), text, b"\n"].concat()
}

fn author(entry: &StoredEntry<'_>) -> String {
    format!("{}.{}", entry.name.0.as_str(), String::from_utf8_lossy(truncated(entry.name.1, NAME_BYTES_MAX)))
}

fn truncated(bytes: &[u8], max: usize) -> &[u8] {
    bytes.get(..max).unwrap_or(bytes)
}

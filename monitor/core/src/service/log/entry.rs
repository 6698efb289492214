//! Creates this monitor's log entries, and formats entries as text and JSON.

use mon_types::addr::AddrVec;
use mon_types::entity::{EntityInstanceName, EntityName, EntityType};
use mon_types::id::Rank;
use mon_types::log::{LogEntry, Priority};
use mon_types::text;
use mon_types::time::UTime;
use serde_json::{Value, json};

use crate::command::limits::NAME_BYTES_MAX;
use crate::command::timestamp;
use crate::service::View;
use crate::service::monmap::render::addrvec;

pub(super) fn new_local(
    view: &View<'_>,
    seq: &mut u64,
    priority: Priority,
    channel: &str,
    text: String,
) -> LogEntry {
    *seq += 1;
    let rank = view.monmap().rank_of(&view.identity.name).unwrap_or(Rank(0));
    LogEntry {
        name: EntityName::new(EntityType::Mon, view.identity.name.clone()),
        rank: EntityInstanceName { kind: EntityType::Mon as u8, number: rank.0.into() },
        addrs: view.identity.addrs.clone(),
        stamp: view.now.wall,
        seq: *seq,
        priority,
        message: text,
        channel: channel.into(),
        ..blank()
    }
}

/// Maximum length of a log message, in bytes.
pub(super) const MESSAGE_BYTES_MAX: usize = 64 << 10;

/// Copies a daemon's entry, and truncates texts that are too long: `MLog` has no way to return an error.
pub(super) fn truncated(entry: &LogEntry) -> LogEntry {
    let mut entry = entry.clone();
    // Daemons log file names, and managers pass each message to Python as UTF-8.
    if text::may_have_escapes(&entry.message) {
        entry.message = String::from_utf8_lossy(&text::to_bytes(&entry.message)).into_owned();
    }
    let length = entry.message.len();
    if length > MESSAGE_BYTES_MAX {
        let kept = &entry.message[..entry.message.floor_char_boundary(MESSAGE_BYTES_MAX)];
        entry.message = format!("{kept}... (truncated from {length} bytes)");
    }
    for name in [&mut entry.channel, &mut entry.name.id] {
        name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
    }
    entry
}

pub(super) fn blank() -> LogEntry {
    LogEntry {
        name: EntityName::mon(),
        rank: EntityInstanceName { kind: EntityType::Mon as u8, number: -1 },
        addrs: AddrVec::default(),
        stamp: UTime::default(),
        seq: 0,
        priority: Priority::INFO,
        message: String::new(),
        channel: String::new(),
        tail: mon_types::tail::Tail::default(),
    }
}

pub(super) fn line(entry: &LogEntry) -> String {
    let LogEntry { name, rank, seq, channel, priority, message, .. } = entry;
    format!("{} {name} ({rank}) {seq} : {channel} {priority} {message}", timestamp::text(entry.stamp))
}

pub(super) fn json(entry: &LogEntry) -> Value {
    json!({
        "name": entry.name.to_string(),
        "rank": entry.rank.to_string(),
        "addrs": addrvec(&entry.addrs),
        "stamp": timestamp::text(entry.stamp),
        "seq": entry.seq,
        "channel": entry.channel,
        "priority": entry.priority.tag(),
        "message": entry.message,
    })
}

//! `log ...`

use std::fmt::Write as _;

use mon_types::entity::EntityInstanceName;
use mon_types::log::{CHANNEL_CLUSTER, LogCounters, LogEntry, Priority};

use super::{Log, entry};
use crate::command::format;
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Command, Xml, scan, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::versions::read_optional;
use crate::service::{Round, Service, View};

pub(super) const COMMANDS: &[Command] = &[
    scan("log last", "print the latest entries of the cluster log", last).xml(Xml::Root("tail")),
    write("log", "write a message to the cluster log", log),
];

fn last(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    // A negative number means all entries, as for one channel in Ceph 18.
    let count =
        call.arguments.int("num").map_or(LAST_DEFAULT, |num| usize::try_from(num).unwrap_or(usize::MAX));
    let level = parse_level(call.arguments.text("level").unwrap_or("info"))?;
    let channel = call.arguments.text("channel").unwrap_or(CHANNEL_CLUSTER);
    let entries = newest(view, count, level, channel)?;
    let text = || {
        let mut out = String::new();
        for entry in &entries {
            let _ = writeln!(out, "{}", entry::line(entry));
        }
        out
    };
    let list = || entries.iter().map(entry::json).collect();
    Ok(CommandReply::output(format::text_or_json(call.arguments.format(), text, list)))
}

/// Returns the newest entries of a channel (`*` for all) at or above `level`, oldest first.
fn newest(view: &View<'_>, count: usize, level: Priority, channel: &str) -> Result<Vec<LogEntry>, Halt> {
    let summary = &view.maps.log.summary;
    let wanted = |name: &str| channel == "*" || channel == name;
    let mut entries: Vec<LogEntry> = Vec::new();
    for (_, tail) in summary.tails.iter().filter(|(name, _)| wanted(name)) {
        entries.extend(tail.iter().map(|(_, entry)| entry.clone()).filter(|entry| entry.priority >= level));
    }
    let channels = summary.counters.iter().flat_map(|counters| &counters.channels);
    for (name, (begin, end)) in channels.filter(|(name, _)| wanted(name)) {
        let mut found = Vec::new();
        for number in (*begin..*end).rev().take(READ_BACK_MAX) {
            let key = LogCounters::entry_key(name, number);
            let Some(entry) = read_optional::<LogEntry>(view.store, Log::NAME, &key)? else { break };
            if entry.priority >= level {
                found.push(entry);
                if found.len() >= count {
                    break;
                }
            }
        }
        entries.extend(found.into_iter().rev());
    }
    // A channel keeps the order of its commits, in which a clock may have jumped back.
    if channel == "*" {
        entries.sort_by_key(|entry| entry.stamp);
    }
    let surplus = entries.len().saturating_sub(count);
    Ok(entries.split_off(surplus))
}

/// `log TEXT`: adds an entry in the client's name.
fn log(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let requester = &call.requester;
    let message = call.arguments.texts("logtext").join(" ");
    if message.len() > entry::MESSAGE_BYTES_MAX {
        let (length, max) = (message.len(), entry::MESSAGE_BYTES_MAX);
        let text = format!("the log message has {length} bytes; the limit is {max}");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let entry = LogEntry {
        name: requester.entity.clone(),
        rank: EntityInstanceName { kind: requester.entity.kind as u8, number: -1 },
        addrs: requester.addrs.clone(),
        stamp: round.now.wall,
        priority: parse_level(call.arguments.text("level").unwrap_or("info"))?,
        message,
        channel: CHANNEL_CLUSTER.into(),
        ..entry::blank()
    };
    round.next.log.entries.push_back_mut(entry);
    Ok(Prepared::changed(CommandReply::default()))
}

/// Parses a log level, with the spellings of `LogEntry::str_to_level`.
fn parse_level(level: &str) -> Result<Priority, Failure> {
    match level.to_lowercase().as_str() {
        "warning" => Ok(Priority::WARN),
        "err" => Ok(Priority::ERROR),
        word => Priority::from_word(word).ok_or_else(|| {
            Failure::refused(Errno::EINVAL, "invalid log level: use debug, info, sec, warn or error")
        }),
    }
}

/// Number of entries that `log last` shows by default.
const LAST_DEFAULT: usize = 20;
/// Maximum number of entries per channel that `log last` scans for the requested level.
const READ_BACK_MAX: usize = 10_000;

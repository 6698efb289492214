//! The `log-LEVEL` subscription: cluster log entries at or above a level, for `ceph -w`.

use mon_types::id::Version;
use mon_types::log::{LogEntry, Priority, StoredEntry};
use mon_types::message::paxos_service::PaxosServiceMessage;
use mon_types::message::{MLog, Message};

use super::{entry, stored_version};
use crate::budget::{ITEM_WORK, TURN_WORK};
use crate::effect::Halt;
use crate::service::View;
use crate::service::session::Session;
use crate::service::topic::Topic;

pub(super) const TOPIC: Topic = Topic {
    name: "log-",
    allows: |_, name, _| level(name).is_some(),
    versions: |maps| Some(maps.log.versions),
    is_always_sent: false,
    only_if_changed: false,
    update,
};

fn level(name: &str) -> Option<Priority> {
    name.strip_prefix("log-").and_then(Priority::from_word)
}

fn update(view: &View<'_>, _: &Session, name: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let log = &view.maps.log;
    let level = level(name).unwrap_or(Priority::ERROR);
    let mut last = log.versions.last;
    let entries: Vec<LogEntry> = if next.0 == 0 {
        // A new subscriber first gets the newest entry, which shows that the subscription works.
        let newest = log.recent().find(|entry| entry.priority >= level);
        newest.iter().map(StoredEntry::to_entry).collect()
    } else {
        let (first, mut entries) = (log.versions.first, Vec::new());
        if next < first {
            // As in ceph-mon, this entry has no sender and no channel, and is sent at every level.
            let message = format!("skipped log messages from {next} to {first}");
            entries.push(LogEntry {
                stamp: view.now.wall,
                priority: Priority::WARN,
                message,
                ..entry::blank()
            });
        }
        let mut work = 0;
        for version in next.max(first).0..=log.versions.last.0 {
            let stored = stored_version(view.store, version)?;
            entries
                .extend(stored.iter().filter(|entry| entry.priority >= level).map(|entry| entry.to_entry()));
            work += stored.size_bytes() + stored.count() * ITEM_WORK;
            if work >= TURN_WORK {
                last = Version(version);
                break;
            }
        }
        entries
    };
    Ok(vec![MLog { paxos: PaxosServiceMessage::at(last), fsid: view.identity.fsid, entries }.into()])
}

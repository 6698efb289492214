//! Encodes a version of the log for the store, in the format of the oldest member.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_options::opt;
use mon_types::encode::Encode;
use mon_types::kv::Transaction;
use mon_types::log::{LogCounters, LogEntry, LogIncremental, StoredLog};

use super::{KEY_FULL_LATEST, Log};
use crate::effect::Halt;
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED, TRIM_MAX};
use crate::service::{Service, View};

/// Adds a version with these entries to a value, and removes old versions.
pub(super) fn encode(
    view: View<'_>,
    mut entries: Vec<LogEntry>,
    value: &mut Transaction,
) -> Result<(), Halt> {
    let log = &view.maps.log;
    // In the same order as Ceph (`LogMonitor::pending_log`).
    entries.sort_by_key(|entry| (entry.stamp, entry.seq));
    let counted = view.monmap().min_mon_release.0 >= 17;
    let last = log.versions.last;
    if last.0 - log.full.0 >= FULL_INTERVAL.min(versions_kept(&view)) || is_full_overdue(&view) {
        let mut full = log.summary.clone();
        if counted {
            full.counters.get_or_insert_default();
        }
        value.put(Log::NAME, format!("full_{last}"), full.to_bytes());
        value.put_u64(Log::NAME, KEY_FULL_LATEST, last.0);
    }
    let next = last.next();
    let incremental = if counted {
        let channels = log.summary.counters.as_ref().map(|counters| counters.channels.clone());
        encode_keyed(entries, channels.unwrap_or_default(), view.settings.log_entries_max, value)?
    } else {
        LogIncremental::Embedded(entries).to_bytes()
    };
    value.put_version(Log::NAME, next, incremental);
    value.put_u64(Log::NAME, LAST_COMMITTED, next.0);
    let (first, kept) = (log.versions.first, versions_kept(&view));
    if last.0 == 0 {
        value.put_u64(Log::NAME, FIRST_COMMITTED, next.0);
    } else if next.0 - first.0 > kept + FULL_INTERVAL && log.full > first {
        let to = log.full.0.min(next.0 - kept).min(first.0 + TRIM_MAX);
        for version in first.0..to {
            value.erase(Log::NAME, version.to_string());
            value.erase(Log::NAME, format!("full_{version}"));
        }
        value.put_u64(Log::NAME, FIRST_COMMITTED, to);
    }
    Ok(())
}

/// Returns whether the full value is trimmed, or so old that a ceph-mon leader would trim it
/// (`LogMonitor::get_trim_to`).
pub(super) fn is_full_overdue(view: &View<'_>) -> bool {
    let log = &view.maps.log;
    log.versions.last.0 - log.full.0 > versions_kept(view) || log.full.0.max(1) < log.versions.first.0
}

fn versions_kept(view: &View<'_>) -> u64 {
    view.option(opt::MON_MAX_LOG_EPOCHS).unsigned_abs().max(1)
}

/// Stores each entry under its own key, and returns the encoded version.
fn encode_keyed(
    entries: Vec<LogEntry>,
    mut channels: BTreeMap<String, (u64, u64)>,
    keep: u64,
    value: &mut Transaction,
) -> Result<Bytes, Halt> {
    let mut keys = Vec::with_capacity(entries.len());
    for of_channel in entries.chunk_by(|a, b| a.channel == b.channel) {
        let channel = &of_channel[0].channel;
        let (_, end) = channels.entry(channel.clone()).or_default();
        keys.extend((*end..).take(of_channel.len()).map(|number| LogCounters::entry_key(channel, number)));
        *end += of_channel.len() as u64;
    }
    let mut pruning = Transaction::new();
    let pruned_to = prune(&channels, keep, &mut pruning);
    let version = LogIncremental::Keyed { entries, pruned_to }.to_bytes();
    let stored =
        StoredLog::new(&version).map_err(|error| Halt::Invariant(format!("a new log entry: {error}")))?;
    for (key, entry) in keys.into_iter().zip(stored.iter()) {
        value.put(Log::NAME, key, stored.bytes_of(&entry));
    }
    value.append(pruning);
    Ok(version)
}

/// Removes the oldest entries of channels that have too many, in batches.
fn prune(
    channels: &BTreeMap<String, (u64, u64)>,
    keep: u64,
    value: &mut Transaction,
) -> BTreeMap<String, u64> {
    let (mut pruned_to, mut left) = (BTreeMap::new(), PRUNE_MAX);
    for (channel, (begin, end)) in
        channels.iter().filter(|(_, (begin, end))| end - begin > keep + PRUNE_BATCH)
    {
        if left == 0 {
            break;
        }
        let first = (end - keep).min(begin + left);
        left -= first - begin;
        let key = |number| LogCounters::entry_key(channel, number);
        // Keys are in the order of their numbers only while they have equally many digits.
        // And those of a channel `audit/1` would lie among those of `audit`.
        if key(*begin).len() == key(*end).len() && !channels.keys().any(|name| name.contains('/')) {
            value.erase_range(Log::NAME, key(*begin), key(first));
        } else {
            (*begin..first).for_each(|number| value.erase(Log::NAME, key(number)));
        }
        pruned_to.insert(channel.clone(), first);
    }
    pruned_to
}

/// Number of surplus entries that are removed together.
const PRUNE_BATCH: u64 = 256;
/// Maximum entries pruned per value. Must exceed what one value's commands add, or the log would grow under load.
const PRUNE_MAX: u64 = 8192;
/// Versions between full values (`mon_log_full_interval`: 50).
const FULL_INTERVAL: u64 = 50;

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};

    use super::*;

    #[test]
    fn the_limit_of_pruning_applies_to_all_channels_together() {
        let channels = (0..200).map(|number| (format!("a/{number}"), (0, 5000))).collect();
        let mut value = Transaction::new();
        assert_eq!(prune(&channels, 0, &mut value).values().sum::<u64>(), PRUNE_MAX);
        assert_eq!(value.ops().len() as u64, PRUNE_MAX);
    }

    #[test]
    fn pruning_keeps_up_with_full_values_and_leaves_the_newest_entries() {
        for begin in [0, (1 << 32) - 1000, (1 << 32) - 2995, 1 << 32] {
            let (end, key) = (begin + 3000, |number| LogCounters::entry_key("audit", number));
            let mut value = Transaction::new();
            (begin..end).for_each(|number| value.put_u64(Log::NAME, key(number), number));
            assert_eq!(prune(&[("audit".into(), (begin, end))].into(), 10, &mut value)["audit"], end - 10);
            let store = MemoryStore::new();
            store.apply(&[value], true).unwrap();
            let mut newest: Vec<String> = (end - 10..end).map(|number| key(number).into()).collect();
            newest.sort();
            assert_eq!(store.dump().into_iter().map(|(_, key, _)| key).collect::<Vec<_>>(), newest);
        }
    }
}

//! The limit on the number of channels. A daemon may name any channel, and none is ever removed from the store.
//!
//! Only the leader applies the limit, before it proposes an entry. So all members store the same, ceph-mon too.

use mon_types::log::{CHANNEL_AUDIT, CHANNEL_CLUSTER, LogEntry, LogSummary};
use rpds::RedBlackTreeSetSync;

/// Number of channels from which no new one is created. Ceph needs at most one for each manager module.
const CHANNELS_MAX: usize = 256;
/// The channels that the `ceph` CLI accepts for `log last`. They are created regardless of the limit.
const STANDARD: [&str; 3] = [CHANNEL_CLUSTER, CHANNEL_AUDIT, "cephadm"];

/// The channels of the committed log and of this round.
pub(super) struct Channels<'a> {
    pub(super) summary: &'a LogSummary,
    pub(super) added: &'a mut RedBlackTreeSetSync<String>,
}

impl Channels<'_> {
    /// Moves an entry to the channel `cluster` if its own would exceed the limit.
    pub(super) fn assign(&mut self, mut entry: LogEntry) -> LogEntry {
        if self.has(&entry.channel) {
            return entry;
        }
        if self.count() < CHANNELS_MAX || STANDARD.contains(&entry.channel.as_str()) {
            self.added.insert_mut(entry.channel.clone());
        } else {
            entry.channel = CHANNEL_CLUSTER.into();
        }
        entry
    }

    fn has(&self, name: &str) -> bool {
        self.summary.counters.as_ref().is_some_and(|counters| counters.channels.contains_key(name))
            || self.summary.tails.contains_key(name)
            || self.added.contains(name)
    }

    /// After an upgrade from Ceph 16, a channel may have both a tail and counters. It then counts twice.
    fn count(&self) -> usize {
        let counted = self.summary.counters.as_ref().map_or(0, |counters| counters.channels.len());
        counted + self.summary.tails.len() + self.added.size()
    }
}

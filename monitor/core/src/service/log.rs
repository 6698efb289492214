//! The log service, Ceph's `LogMonitor`: the cluster log.
//!
//! ```text
//! logm/N                      the entries of version N
//! logm/<channel>/<%08x>       each entry on its own, once the monmap's oldest release is 17
//! logm/full_N                 the summary as of N, every few versions; logm/full_latest names the newest
//! ```
//! The summary holds the last entries of each channel (Ceph 16) or only counters (since 17). It is not written with
//! every version. The monitor's own entries wait for another change to commit with, so that an idle cluster commits
//! nothing (`deferred.rs`).

mod channels;
mod commands;
mod deferred;
mod encode;
mod entry;
mod lease_factors;
mod rebuild;
mod scrub;
mod subscribe;

use std::collections::VecDeque;
use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::caps::Access;
use mon_types::entity::EntityType;
use mon_types::id::{Rank, Version};
use mon_types::kv::{KvRead, Transaction, format_key};
use mon_types::log::{
    CHANNEL_AUDIT, CHANNEL_CLUSTER, LogEntry, LogEntryKey, LogSummary, Priority, StoredEntry, StoredLog,
};
use mon_types::message::{MLog, MLogAck, Message};
use mon_types::text::{from_bytes, to_bytes};
use mon_types::time::UTime;
use rpds::{RedBlackTreeSetSync, VectorSync};

pub(crate) use self::lease_factors::report_bad_lease_factors;
pub(crate) use self::scrub::{report_scrub, report_scrub_in_progress};

use self::channels::Channels;
use self::deferred::Deferred;
use super::command::Command;
use super::handler::Handler;
use super::request::{Answer, Prepared};
use super::topic::Topic;
use super::versions::{Versions, read_required, read_required_with};
use super::{LocalContext, Round, Service};
use crate::cx::Cx;
use crate::effect::{Effect, Halt, Level};
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Log;

/// The committed log.
#[derive(Debug, Default, Clone)]
pub(crate) struct Committed {
    versions: Versions,
    /// The version of the newest full value.
    full: Version,
    loaded: bool,
    summary: LogSummary,
    /// The newest versions that have entries, for subscribers and to recognise duplicates.
    recent: VecDeque<StoredLog>,
    recent_count: usize,
}

/// The entries of a round. Copies share them, because each command copies the round for its rollback.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    entries: VectorSync<LogEntry>,
    /// The keys and channels of the entries from daemons.
    keys: RedBlackTreeSetSync<(LogEntryKey, String)>,
    /// The channels that those entries create.
    channels: RedBlackTreeSetSync<String>,
}

/// Entries of this process that are not committed yet.
#[derive(Debug, Default)]
pub(crate) struct LocalEntries {
    deferred: Deferred,
    /// Number of entries that this process has written.
    seq: u64,
}

impl Service for Log {
    const NAME: &'static str = "logm";
    const COMMANDS: &'static [&'static [Command]] = &[commands::COMMANDS];
    const MESSAGES: &'static [Handler] = &[handler!(Update, Log, |round, requester, log| {
        Ok(match requester.may("log", Access::WRITE) {
            true => handle_log_entries(round, log),
            false => Prepared::Unchanged(Answer::Nothing),
        })
    })];
    const TOPICS: &'static [Topic] = &[subscribe::TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = LocalEntries;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, own: &mut LocalEntries, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions && map.loaded {
            return Ok(false);
        }
        let map = Arc::make_mut(map);
        if versions == map.versions {
            map.loaded = true;
            return Ok(false);
        }
        let full = cx.store.read_version(Self::NAME, KEY_FULL_LATEST)?;
        let behind = map.versions.last;
        let gapless = map.loaded && behind <= versions.last && behind.next() >= versions.first;
        if map.loaded && !gapless {
            write_backlog(cx, behind, versions)?;
        }
        let is_lost = !gapless && full.0.max(1) < versions.first.0;
        let from =
            if gapless { behind } else { map.load(cx.store, if is_lost { Version(0) } else { full })? };
        for version in from.next().max(versions.first).0..=versions.last.0 {
            let log = stored_version(cx.store, version)?;
            map.apply(&log);
            own.deferred.drop_committed(&log);
            if gapless && log.count() > 0 {
                cx.out.push(Effect::ClusterLog(log));
            }
        }
        if is_lost {
            cx.out.log(
                Level::Warn,
                "the cluster log's summary was trimmed; rebuilt it from the stored entries",
            );
            if let Some(counters) = &mut map.summary.counters {
                counters.channels = rebuild::channel_ranges(cx.store)?;
            }
        }
        map.summary.version = versions.last.0;
        map.full = full;
        map.versions = versions;
        map.loaded = true;
        Ok(true)
    }

    fn quorum_formed(here: &mut LocalContext<'_>, quorum: &QuorumView) {
        here.live.log.deferred.set_due(false);
        here.live.log.deferred.forget_sent();
        if quorum.is_leader {
            report_leadership(here, quorum);
        } else {
            here.live.log.deferred.keep_notes();
        }
    }

    /// On the leader, makes pending election entries due for their own proposal. On a peon, sends its entries to
    /// the leader.
    fn tick(here: &mut LocalContext<'_>) {
        if here.is_leader() {
            here.live.log.deferred.set_due(true);
            return;
        }
        // Send all entries at once: a ceph-mon leader acknowledges everything up to a sequence number.
        let deferred = &mut here.live.log.deferred;
        deferred.set_due(true);
        if deferred.is_due(here.view.now.mono) {
            let entries = deferred.send_after(0);
            here.send_to_leader(MLog { fsid: here.identity.fsid, entries, ..MLog::default() });
        }
    }

    /// Handles the log ack of a ceph-mon leader. A moncluster leader need not send one: the peon sees its entries
    /// in the log.
    fn handle_peer_message(here: &mut LocalContext<'_>, _from: &AddrVec, message: &Message) -> bool {
        let Message::LogAck(ack) = message else { return false };
        here.live.log.deferred.drop_acknowledged(ack.last.0);
        true
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let deferred = &round.live.log.deferred;
        // Deferred entries alone do not trigger a proposal.
        let due = !round.next.log.entries.is_empty()
            || deferred.is_due(round.now.mono)
            || encode::is_full_overdue(round)
            || (!deferred.is_empty() && !value.is_empty());
        if due {
            let mut entries = round.live.log.deferred.take();
            entries.extend(std::mem::take(&mut round.next.log).entries.iter().cloned());
            encode::encode(round.view, entries, value)?;
        }
        Ok(())
    }
}

/// Starts to commit the audit entries of reads now. Returns whether there are any.
pub(crate) fn flush_reads(here: &mut LocalContext<'_>) -> bool {
    let has_reads = here.live.log.deferred.has_reads();
    if has_reads {
        here.live.log.deferred.mark_reads_urgent();
        Log::tick(here);
        here.request_upkeep();
    }
    has_reads
}

/// After a full sync, writes the stored versions after `written` to the log files.
fn write_backlog(cx: &mut Cx<'_>, written: Version, versions: Versions) -> Result<(), Halt> {
    let (mut backlog, mut bytes, mut first) = (Vec::new(), 0, versions.last.next());
    while first > written.next().max(versions.first) && bytes < BACKLOG_BYTES_MAX {
        first = Version(first.0 - 1);
        let log = stored_version(cx.store, first.0)?;
        bytes += log.size_bytes();
        backlog.extend((log.count() > 0).then_some(log));
    }
    if written.0 > 0 && first > written.next() {
        let text = format!(
            "the cluster log files of this monitor lack versions {} to {}",
            written.next(),
            first.0 - 1
        );
        cx.out.log(Level::Warn, text);
    }
    backlog.into_iter().rev().for_each(|log| cx.out.push(Effect::ClusterLog(log)));
    Ok(())
}

/// Returns the time of the newest entry of a monitor or manager in the newest versions. Clients' clocks are less reliable.
pub(crate) fn last_entry_time(store: &dyn KvRead) -> Option<UTime> {
    const VERSIONS_SEARCHED: usize = 50;
    let Versions { first, last } = Versions::read(store, Log::NAME).ok()?;
    (first.0.max(1)..=last.0).rev().take(VERSIONS_SEARCHED).find_map(|version| {
        let log = stored_version(store, version).ok()?;
        let entries = log.iter().filter(|it| matches!(it.name.0, EntityType::Mon | EntityType::Mgr));
        entries.map(|it| it.key.stamp).max()
    })
}

fn stored_version(store: &dyn KvRead, version: u64) -> Result<StoredLog, Halt> {
    read_required_with(store, Log::NAME, &format_key!("{version}"), |bytes| StoredLog::new(&bytes))
}

/// Maximum number of entries in an `MLog`: ten times Ceph's default (`mon_client_max_log_entries_per_message`).
const ENTRIES_MAX: usize = 10_000;

/// Adds the entries of an `MLog` from a daemon or client, skipping duplicates. The acknowledgement covers the
/// entries over the limit too, so that the sender does not keep them.
fn handle_log_entries(round: &mut Round<'_>, message: &MLog) -> Prepared {
    let Some(last) = message.entries.last() else { return Prepared::Unchanged(Answer::Nothing) };
    let fsid = round.identity.fsid;
    let ack = MLogAck { fsid, last: Version(last.seq), channel: last.channel.clone() };
    let (committed, pending) = (&round.view.maps.log, &mut round.next.log);
    let before = pending.entries.len();
    let mut channels = Channels { summary: &committed.summary, added: &mut pending.channels };
    for entry in message.entries.iter().take(ENTRIES_MAX).map(entry::truncated) {
        let entry = channels.assign(entry);
        let key = (entry.key(), entry.channel.clone());
        if !pending.keys.contains(&key) && !committed.has(&entry) {
            pending.keys.insert_mut(key);
            pending.entries.push_back_mut(entry);
        }
    }
    if message.entries.len() > ENTRIES_MAX {
        let (count, author) = (message.entries.len() - ENTRIES_MAX, entry::truncated(last).name);
        let text = format!("dropped {count} log entries of {author}: the limit is {ENTRIES_MAX} per message");
        write(round, Priority::WARN, CHANNEL_CLUSTER, text);
    }
    let answer = Answer::Message(Box::new(ack.into()));
    if round.next.log.entries.len() == before {
        Prepared::Unchanged(answer)
    } else {
        Prepared::Changed(answer)
    }
}

/// Adds an entry of this monitor to the current round.
pub(crate) fn write(round: &mut Round<'_>, priority: Priority, channel: &str, text: String) {
    let entry = entry::new_local(&round.view, &mut round.live.log.seq, priority, channel, text);
    round.next.log.entries.push_back_mut(entry);
}

/// Adds an entry of this monitor that is committed together with the next change.
pub(crate) fn write_lazily(round: &mut Round<'_>, priority: Priority, channel: &str, text: String) {
    let entry = entry::new_local(&round.view, &mut round.live.log.seq, priority, channel, text);
    round.live.log.deferred.note(entry);
}

/// Keeps the entry of the last [`write_lazily`] until it is committed, even if this monitor stops leading.
pub(crate) fn keep_last(here: &mut LocalContext<'_>) {
    here.live.log.deferred.keep_last_note();
}

/// Adds an entry about an election: committed with the next change, or soon without one.
pub(crate) fn report_election(here: &mut LocalContext<'_>, text: String) {
    report(here, Priority::INFO, CHANNEL_CLUSTER, text);
}

/// Adds a warning about this monitor's clock.
pub(crate) fn report_clock(here: &mut LocalContext<'_>, text: String) {
    here.out.log(Level::Warn, text.clone());
    report(here, Priority::WARN, CHANNEL_CLUSTER, text);
}

/// Adds an audit entry for a `ceph tell` or admin socket command. It is deferred like election entries.
pub(crate) fn report_tell_command(here: &mut LocalContext<'_>, text: String) {
    report(here, Priority::INFO, CHANNEL_AUDIT, text);
}

/// Adds a debug entry for a `tell` command that only reads. It is committed by the next tick.
pub(crate) fn report_tell_query(here: &mut LocalContext<'_>, text: String) {
    report_audit(here, Priority::DEBUG, text);
    here.live.log.deferred.mark_reads_urgent();
}

/// Adds an entry that is committed with the next change, or soon without one.
fn report(here: &mut LocalContext<'_>, priority: Priority, channel: &str, text: String) {
    let entry = entry::new_local(&here.view, &mut here.live.log.seq, priority, channel, text);
    here.live.log.deferred.note_event(entry);
}

/// Adds an audit entry for a read of a secret: committed with the next change, or after a while without one.
/// The daemon log gets it at once, because the process may end before that.
pub(crate) fn report_secret_read(here: &mut LocalContext<'_>, text: String) {
    let line = format!("audit: {text}");
    let entry = entry::new_local(&here.view, &mut here.live.log.seq, Priority::INFO, CHANNEL_AUDIT, text);
    if here.live.log.deferred.note_read(entry, here.view.now.mono) {
        here.out.log(Level::Info, line);
    }
    flush_many_reads(here);
}

/// Has a burst of entries committed before later ones push them out of their queue.
fn flush_many_reads(here: &mut LocalContext<'_>) {
    if !here.live.log.deferred.has_many_reads() {
        return;
    }
    here.request_upkeep();
    if here.quorum.is_some_and(|quorum| !quorum.is_leader)
        && let Some(entries) = here.live.log.deferred.next_batch()
    {
        here.send_to_leader(MLog { fsid: here.identity.fsid, entries, ..MLog::default() });
    }
}

/// Adds an audit entry about a denied or proxied command. One above level debug is committed by the next tick.
pub(crate) fn report_audit(here: &mut LocalContext<'_>, priority: Priority, text: String) {
    let entry = entry::new_local(&here.view, &mut here.live.log.seq, priority, CHANNEL_AUDIT, text);
    here.live.log.deferred.note_read(entry, here.view.now.mono);
    if priority > Priority::DEBUG {
        here.live.log.deferred.mark_reads_urgent();
    }
    flush_many_reads(here);
}

/// Logs the election result in Ceph's wording (`Monitor::win_election`).
fn report_leadership(here: &mut LocalContext<'_>, quorum: &QuorumView) {
    let map = here.monmap();
    let names: Vec<&str> = quorum.members.iter().filter_map(|rank| map.name_of(*rank)).collect();
    let ranks: Vec<String> = quorum.members.iter().map(Rank::to_string).collect();
    let (name, names, ranks) = (&here.identity.name, names.join(","), ranks.join(","));
    let text = format!("mon.{name} is new leader, mons {names} in quorum (ranks {ranks})");
    report_election(here, text);
}

fn is_same(known: &LogEntry, entry: &LogEntry) -> bool {
    known.key() == entry.key() && known.channel == entry.channel
}

impl Committed {
    /// Whether an entry is already in the log. After a restart, older entries are known only from the full value.
    fn has(&self, entry: &LogEntry) -> bool {
        let keys = self.summary.counters.iter().flat_map(|counters| &counters.recent);
        let tail = self.summary.tails.get(&entry.channel);
        keys.into_iter().any(|key| *key == entry.key())
            || tail.is_some_and(|tail| tail.iter().any(|(_, known)| is_same(known, entry)))
            || self
                .recent()
                .any(|known| known.key == entry.key() && *known.channel == *to_bytes(&entry.channel))
    }

    /// Returns the most recent entries of all channels, newest first.
    fn recent(&self) -> impl Iterator<Item = StoredEntry<'_>> {
        self.recent.iter().flat_map(StoredLog::iter).rev().take(RECENT_MAX)
    }

    /// Loads one version.
    fn apply(&mut self, log: &StoredLog) {
        if let Some(pruned_to) = log.pruned_to() {
            let counters = self.summary.counters.get_or_insert_default();
            for (channel, begin) in pruned_to {
                counters.channels.entry(channel.clone()).or_default().0 = *begin;
            }
            let mut channels = log.iter().map(|entry| entry.channel).peekable();
            while let Some(channel) = channels.next() {
                let count = 1 + std::iter::from_fn(|| channels.next_if_eq(&channel)).count() as u64;
                counters.channels.entry(from_bytes(channel).into()).or_default().1 += count;
            }
            counters.recent.extend(log.iter().rev().take(TAIL_MAX).rev().map(|entry| entry.key));
            counters.recent.drain(..counters.recent.len().saturating_sub(TAIL_MAX));
        } else {
            for entry in log.iter().map(|entry| entry.to_entry()) {
                let tail = self.summary.tails.entry(entry.channel.clone()).or_default();
                self.summary.seq += 1;
                tail.push((self.summary.seq, entry));
                tail.drain(..tail.len().saturating_sub(TAIL_MAX));
            }
        }
        self.recent.extend((log.count() > 0).then(|| log.clone()));
        self.recent_count += log.count();
        while let Some(old) = self.recent.pop_front_if(|old| self.recent_count - old.count() >= RECENT_MAX) {
            self.recent_count -= old.count();
        }
    }

    /// Reloads the summary from the newest full value, and returns its version.
    fn load(&mut self, store: &dyn KvRead, full: Version) -> Result<Version, Halt> {
        (self.recent, self.recent_count) = Default::default();
        if full.0 == 0 {
            self.summary = LogSummary::default();
            return Ok(Version(0));
        }
        self.summary = read_required(store, Log::NAME, &format!("full_{full}"))?;
        Ok(full)
    }
}

/// Maximum backlog written after a sync, in bytes, because it is written in one step of the core. The newest part
/// is kept.
const BACKLOG_BYTES_MAX: usize = 16 << 20;
const KEY_FULL_LATEST: &str = "full_latest";
/// Entries per channel in a Ceph 16 summary, and the number of keys checked for duplicates (`mon_log_max_summary`:
/// 50).
const TAIL_MAX: usize = 50;
const RECENT_MAX: usize = 2 * TAIL_MAX;

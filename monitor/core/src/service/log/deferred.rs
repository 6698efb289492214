//! Entries of this monitor that wait for a value to go into.
//!
//! * Notes: the leader's entries about commands and health. They go into the next change, whoever makes it, and are
//!   lost with the process. So an idle cluster commits nothing.
//! * News: elections, which each member reports for itself, as in Ceph, and results of scrubs. They wait, too. But if
//!   no value has taken them by the leader's next tick, the leader commits all of them in one value; peons send theirs
//!   to the leader at their tick. So the first value after a failover belongs to waiting clients, and many elections
//!   make few values. News are kept until they are seen committed.
//! * Reads of secrets, which any member may answer. They are kept like news, but make a value of their own only after a
//!   minute, or when there are many. Repeated reads by the same client make one entry.
//!   Denied commands are kept with them, but wait only as long as news do.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use mon_types::log::{LogEntry, StoredLog};

#[derive(Debug, Default)]
pub(crate) struct Deferred {
    notes: VecDeque<LogEntry>,
    news: VecDeque<LogEntry>,
    /// The news have waited long enough.
    due: bool,
    reads: VecDeque<LogEntry>,
    read: BTreeSet<String>,
    /// When the first of them was added.
    reads_since: Duration,
    /// The reads are due together with the news.
    are_reads_urgent: bool,
}

impl Deferred {
    pub(super) fn note(&mut self, entry: LogEntry) {
        push(&mut self.notes, entry, NOTES_MAX);
    }

    pub(super) fn note_news(&mut self, entry: LogEntry) {
        push(&mut self.news, entry, NEWS_MAX);
    }

    /// Turns the newest note into news.
    pub(super) fn keep_last_note(&mut self) {
        let newest = self.news.back().map(|entry| entry.seq);
        if let Some(entry) = self.notes.pop_back_if(|entry| Some(entry.seq) > newest) {
            self.note_news(entry);
        }
    }

    pub(super) fn note_read(&mut self, entry: LogEntry, now: Duration) {
        if self.reads.is_empty() {
            self.reads_since = now;
            self.read.clear();
            self.are_reads_urgent = false;
        }
        if self.read.insert(entry.message.clone()) {
            push(&mut self.reads, entry, READS_MAX);
        }
    }

    pub(super) fn hurry_reads(&mut self) {
        self.are_reads_urgent = true;
    }

    pub(super) fn has_many_reads(&self) -> bool {
        self.reads.len() >= READS_MANY
    }

    pub(super) fn is_empty(&self) -> bool {
        self.notes.is_empty() && self.news.is_empty() && self.reads.is_empty()
    }

    /// Sets whether news may make a value of their own.
    pub(super) fn set_due(&mut self, due: bool) {
        self.due = due;
    }

    /// Whether there are entries that should make a value of their own.
    pub(super) fn is_due(&self, now: Duration) -> bool {
        let reads_are = self.has_many_reads()
            || (self.due && self.are_reads_urgent)
            || now >= self.reads_since + READS_WAIT;
        (self.due && !self.news.is_empty()) || (reads_are && !self.reads.is_empty())
    }

    /// Entries for the next value.
    pub(super) fn take(&mut self) -> Vec<LogEntry> {
        self.due = false;
        self.news.iter().chain(&self.reads).cloned().chain(self.notes.drain(..)).collect()
    }

    /// Entries that are kept until they are seen committed.
    pub(super) fn kept(&self) -> impl Iterator<Item = &LogEntry> {
        self.news.iter().chain(&self.reads)
    }

    /// Drops entries that are committed.
    pub(super) fn committed(&mut self, committed: &StoredLog) {
        for own in [&mut self.news, &mut self.reads].into_iter().filter(|own| !own.is_empty()) {
            for entry in committed.iter() {
                if let Ok(at) = own.binary_search_by_key(&entry.key.seq, |own| own.seq)
                    && own[at].key() == entry.key
                {
                    own.remove(at);
                }
            }
        }
        self.due &= !self.news.is_empty();
    }

    /// Drops entries that the leader has acknowledged.
    pub(super) fn acknowledged(&mut self, seq: u64) {
        self.news.retain(|own| own.seq > seq);
        self.reads.retain(|own| own.seq > seq);
    }
}

fn push(entries: &mut VecDeque<LogEntry>, entry: LogEntry, max: usize) {
    if entries.len() >= max {
        entries.pop_front();
    }
    entries.push_back(entry);
}

/// Enough for two per operation of a value.
const NOTES_MAX: usize = 4096;
/// Of a member that was alone for long, only the latest are kept.
const NEWS_MAX: usize = 16;
/// So many reads of secrets are written without further waiting.
const READS_MANY: usize = 256;
/// Without a quorum, only so many are kept.
const READS_MAX: usize = 4096;
/// How long reads of secrets wait for another change.
const READS_WAIT: Duration = Duration::from_secs(60);

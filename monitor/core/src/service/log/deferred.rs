//! This monitor's log entries that wait for a Paxos value to commit with.
//!
//! * Notes: the leader's entries about commands and health. They go into the next value, whatever triggers it, and
//!   are lost if the process exits. An idle cluster therefore commits nothing. They become events when another
//!   monitor takes the lead.
//! * Events: elections, which each member reports itself as in Ceph, and scrub results. If no value has included
//!   them by the leader's next tick, the leader commits all of them in one value; peons send theirs to the leader
//!   on their tick. The first value after a failover thus serves waiting clients, and many elections cause few
//!   values. Events are kept until they are seen committed.
//! * Reads of secrets, which any member may serve. They are kept like events, but trigger a value of their own only
//!   after a minute, or when there are many. Repeated reads by the same client produce one entry. Denied commands
//!   are kept with them, but wait only as long as events do.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use mon_types::log::{CHANNEL_AUDIT, LogEntry, StoredLog};

#[derive(Debug, Default)]
pub(crate) struct Deferred {
    notes: VecDeque<LogEntry>,
    events: VecDeque<LogEntry>,
    /// Whether the events have waited long enough.
    due: bool,
    reads: VecDeque<LogEntry>,
    read_messages: BTreeSet<String>,
    /// When the first of `reads` was added.
    reads_since: Duration,
    /// Whether the reads are due together with the events.
    are_reads_urgent: bool,
    /// On a peon: the highest sequence number that this leader was sent.
    sent: u64,
}

impl Deferred {
    pub(super) fn note(&mut self, entry: LogEntry) {
        push(&mut self.notes, entry, NOTES_MAX);
    }

    pub(super) fn note_event(&mut self, entry: LogEntry) {
        let max = if entry.channel == CHANNEL_AUDIT { AUDIT_EVENTS_MAX } else { EVENTS_MAX };
        let of_channel = self.events.iter().enumerate().filter(|(_, own)| own.channel == entry.channel);
        let surplus = of_channel.map(|(at, _)| at).nth_back(max - 1);
        if let Some(at) = surplus {
            self.events.remove(at);
        }
        self.events.push_back(entry);
    }

    /// Turns the newest note into an event.
    pub(super) fn keep_last_note(&mut self) {
        let newest = self.events.back().map(|entry| entry.seq);
        if let Some(entry) = self.notes.pop_back_if(|entry| Some(entry.seq) > newest) {
            self.note_event(entry);
        }
    }

    /// Turns all notes into events.
    pub(super) fn keep_notes(&mut self) {
        self.events.append(&mut self.notes);
        self.events.make_contiguous().sort_by_key(|entry| entry.seq);
    }

    /// Returns false if an equal entry is waiting already.
    pub(super) fn note_read(&mut self, entry: LogEntry, now: Duration) -> bool {
        if self.reads.is_empty() {
            self.reads_since = now;
            self.are_reads_urgent = false;
        }
        // On a busy peon the queue may never be empty.
        if self.read_messages.len() > 2 * self.reads.len() {
            self.read_messages = self.reads.iter().map(|entry| entry.message.clone()).collect();
        }
        let is_new = self.read_messages.insert(entry.message.clone());
        if is_new {
            push(&mut self.reads, entry, READS_MAX);
        }
        is_new
    }

    pub(super) fn mark_reads_urgent(&mut self) {
        self.are_reads_urgent = true;
    }

    pub(super) fn has_reads(&self) -> bool {
        !self.reads.is_empty()
    }

    pub(super) fn has_many_reads(&self) -> bool {
        self.reads.len() >= READS_FLUSH_COUNT
    }

    pub(super) fn is_empty(&self) -> bool {
        self.notes.is_empty() && self.events.is_empty() && self.reads.is_empty()
    }

    /// Sets whether events may trigger a value of their own.
    pub(super) fn set_due(&mut self, due: bool) {
        self.due = due;
    }

    /// Whether any entries should trigger a value of their own.
    pub(super) fn is_due(&self, now: Duration) -> bool {
        let reads_are = self.has_many_reads()
            || (self.due && self.are_reads_urgent)
            || now >= self.reads_since + READS_FLUSH_DELAY;
        (self.due && !self.events.is_empty()) || (reads_are && !self.reads.is_empty())
    }

    /// Returns the entries for the next value.
    pub(super) fn take(&mut self) -> Vec<LogEntry> {
        self.due = false;
        self.events.iter().chain(&self.reads).cloned().chain(self.notes.drain(..)).collect()
    }

    /// On a peon: returns the uncommitted entries after a sequence number, to be sent to the leader.
    pub(super) fn send_after(&mut self, seq: u64) -> Vec<LogEntry> {
        let entries: Vec<_> =
            self.events.iter().chain(&self.reads).filter(|entry| entry.seq > seq).cloned().collect();
        self.sent = entries.iter().map(|entry| entry.seq).fold(self.sent, u64::max);
        entries
    }

    /// On a peon: returns the entries that were not sent yet, if they are many.
    pub(super) fn next_batch(&mut self) -> Option<Vec<LogEntry>> {
        let is_full = self.reads.iter().nth_back(READS_FLUSH_COUNT - 1)?.seq > self.sent;
        is_full.then(|| self.send_after(self.sent))
    }

    pub(super) fn forget_sent(&mut self) {
        self.sent = 0;
    }

    /// Drops entries that are committed.
    pub(super) fn drop_committed(&mut self, committed: &StoredLog) {
        for own in [&mut self.events, &mut self.reads].into_iter().filter(|own| !own.is_empty()) {
            for entry in committed.iter() {
                if let Ok(at) = own.binary_search_by_key(&entry.key.seq, |own| own.seq)
                    && own[at].key() == entry.key
                {
                    own.remove(at);
                }
            }
        }
        self.due &= !self.events.is_empty();
    }

    /// Drops entries that the leader has acknowledged.
    pub(super) fn drop_acknowledged(&mut self, seq: u64) {
        self.events.retain(|own| own.seq > seq);
        self.reads.retain(|own| own.seq > seq);
    }
}

fn push(entries: &mut VecDeque<LogEntry>, entry: LogEntry, max: usize) {
    if entries.len() >= max {
        entries.pop_front();
    }
    entries.push_back(entry);
}

/// Maximum number of notes: enough for two per operation of a value.
const NOTES_MAX: usize = 4096;
/// Maximum number of events in the cluster channel. A member that is out of quorum for long keeps only the latest.
const EVENTS_MAX: usize = 16;
/// Maximum number of events in the audit channel. A script may send many `tell` commands within one tick.
const AUDIT_EVENTS_MAX: usize = 1024;
/// Number of reads of secrets that triggers a commit without further waiting.
const READS_FLUSH_COUNT: usize = 256;
/// Maximum number of reads kept while there is no quorum.
const READS_MAX: usize = 4096;
/// How long reads of secrets wait for another change.
const READS_FLUSH_DELAY: Duration = Duration::from_secs(60);

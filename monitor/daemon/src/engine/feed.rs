//! A bounded buffer of recent changes with sequence numbers, so that watchers can resume.
//!
//! A feed keeps the newest entries, up to a count and a byte limit. A reader passes the last sequence number that
//! it has. It gets all later entries, or an error if it has missed some and must list again. Slow readers cost
//! nothing, because there is no per-reader queue.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mon_core::effect::KvVersion;
use mon_types::log::{LogEntry, StoredLog};
use tokio::sync::watch;

/// Recent entries of one kind.
pub struct Feed<T> {
    kept: Mutex<Retained<T>>,
    newest: watch::Sender<u64>,
    entries_max: usize,
    bytes_max: usize,
}

/// An entry with its sequence number.
pub(crate) type Numbered<T> = (u64, Arc<T>);

/// The feed no longer has all entries after the requested sequence number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("changes after {after} are no longer retained; list again and watch from {newest}")]
pub struct Gone {
    /// The requested sequence number.
    pub after: u64,
    /// The newest sequence number.
    pub newest: u64,
}

struct Retained<T> {
    entries: VecDeque<(Numbered<T>, usize)>,
    bytes: usize,
    /// All entries after this sequence number are retained. `None` until the first entry is added.
    complete_after: Option<u64>,
}

impl<T> Feed<T> {
    pub fn new(entries_max: usize, bytes_max: usize) -> Self {
        let kept = Retained { entries: VecDeque::new(), bytes: 0, complete_after: None };
        Self { kept: Mutex::new(kept), newest: watch::Sender::new(0), entries_max, bytes_max }
    }

    /// Adds entries as (sequence number, bytes, entry). Sequence numbers must increase. A skipped number means that
    /// this process missed it too, because of a sync. All earlier entries are then dropped, so that readers detect
    /// the gap.
    pub fn push(&self, entries: impl IntoIterator<Item = (u64, usize, impl Into<Arc<T>>)>) {
        let mut kept = self.kept();
        let mut newest = *self.newest.borrow();
        for (number, bytes, entry) in entries {
            let is_gap = number > newest.saturating_add(1) && kept.complete_after.is_some();
            if is_gap {
                kept.entries.clear();
                kept.bytes = 0;
            }
            if is_gap || kept.complete_after.is_none() {
                kept.complete_after = Some(number.saturating_sub(1));
            }
            kept.bytes += bytes;
            kept.entries.push_back(((number, entry.into()), bytes));
            newest = number;
        }
        while kept.entries.len() > self.entries_max || kept.bytes > self.bytes_max {
            let Some(((number, _), bytes)) = kept.entries.pop_front() else { break };
            kept.bytes -= bytes;
            kept.complete_after = Some(number);
        }
        drop(kept);
        self.newest.send_replace(newest);
    }

    /// Returns the newest sequence number.
    pub fn newest(&self) -> u64 {
        *self.newest.borrow()
    }

    /// Returns the entries after sequence number `after`, until `entries_max` or `bytes_max` is reached.
    pub fn after(&self, after: u64, entries_max: usize, bytes_max: usize) -> Result<Vec<Numbered<T>>, Gone> {
        let kept = self.kept();
        // A future sequence number is valid: another monitor may be ahead of this one.
        if kept.complete_after.is_some_and(|from| from > after) {
            return Err(Gone { after, newest: self.newest() });
        }
        let start = kept.entries.partition_point(|((number, _), _)| *number <= after);
        let (mut taken, mut taken_bytes): (Vec<Numbered<T>>, usize) = (Vec::new(), 0);
        for ((number, entry), bytes) in kept.entries.range(start..) {
            if taken.len() >= entries_max || taken_bytes >= bytes_max {
                break;
            }
            taken_bytes += bytes;
            taken.push((*number, entry.clone()));
        }
        Ok(taken)
    }

    /// Returns a receiver that is notified when entries are added.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.newest.subscribe()
    }

    /// Locks the entries. Poisoning is ignored, because they are consistent between any two statements.
    fn kept(&self) -> MutexGuard<'_, Retained<T>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Feed<KvVersion> {
    /// Adds the changes of one or more commits.
    pub fn push_versions(&self, versions: Vec<KvVersion>) {
        self.push(versions.into_iter().map(|it| (it.version.0, it.delta.size_bytes() + 128, it)));
    }
}

impl Feed<LogEntry> {
    /// Adds log lines with the next sequence numbers, but only if there is a reader: log readers never request
    /// earlier lines.
    pub fn push_lines(&self, entries: &StoredLog) {
        if self.newest.receiver_count() > 0 {
            let numbered = (self.newest() + 1..).zip(entries.iter());
            self.push(numbered.map(|(number, entry)| (number, entry.message.len() + 256, entry.to_entry())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(
        feed: &Feed<&'static str>,
        after: u64,
        limit: usize,
    ) -> Result<Vec<(u64, &'static str)>, Gone> {
        Ok(feed
            .after(after, limit, usize::MAX)?
            .into_iter()
            .map(|(number, entry)| (number, *entry))
            .collect())
    }

    #[test]
    fn a_reader_gets_what_came_after_its_number() {
        let feed = Feed::<&'static str>::new(10, 1000);
        assert_eq!(numbers(&feed, 0, 9), Ok(vec![]));
        feed.push([(7, 1, "a"), (8, 2, "b"), (9, 1, "c")]);
        assert_eq!(feed.newest(), 9);
        assert_eq!(numbers(&feed, 6, 9), Ok(vec![(7, "a"), (8, "b"), (9, "c")]));
        assert_eq!(numbers(&feed, 8, 9), Ok(vec![(9, "c")]));
        assert_eq!(numbers(&feed, 9, 9), Ok(vec![]));
        assert_eq!(numbers(&feed, 6, 2), Ok(vec![(7, "a"), (8, "b")]));
        assert_eq!(
            feed.after(6, 9, 2).map(|taken| taken.len()),
            Ok(2),
            "the entry that passes the limit is the last"
        );
    }

    #[test]
    fn log_lines_are_kept_only_while_there_is_a_reader() {
        let (feed, line) =
            (Feed::new(10, 10_000), |text| StoredLog::from(vec![crate::testing::log_line(text)]));
        feed.push_lines(&line("unread"));
        let (after, _reader) = (feed.newest(), feed.changes());
        feed.push_lines(&line("read"));
        for after in [0, after] {
            let kept = feed.after(after, 9, usize::MAX).unwrap();
            assert!(kept.iter().map(|(_, entry)| entry.message.as_str()).eq(["read"]));
        }
    }

    #[test]
    fn reader_that_missed_entries_gets_an_error() {
        let feed = Feed::<&'static str>::new(2, 1000);
        feed.push([(3, 1, "a"), (4, 1, "b"), (5, 1, "c")]);
        assert_eq!(numbers(&feed, 2, 9), Err(Gone { after: 2, newest: 5 }));
        assert_eq!(numbers(&feed, 3, 9), Ok(vec![(4, "b"), (5, "c")]));
        assert_eq!(numbers(&feed, 6, 9), Ok(vec![]), "this monitor may be behind");
        feed.push([(6, 5000, "huge")]);
        assert_eq!(numbers(&feed, 5, 9), Err(Gone { after: 5, newest: 6 }));
        feed.push([(9, 1, "after a gap")]);
        assert_eq!(numbers(&feed, 6, 9), Err(Gone { after: 6, newest: 9 }));
        assert_eq!(numbers(&feed, 8, 9), Ok(vec![(9, "after a gap")]));
    }
}

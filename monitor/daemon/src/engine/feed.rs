//! Recent changes with numbers, for watchers that may return after a pause.
//!
//! A feed keeps the newest entries, up to a limit in number and bytes. A reader gives the last number that it has. It
//! gets everything after that, or learns that it has missed something and must start with a new list. Slow readers cost
//! nothing, as there is no queue for each.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mon_core::effect::KvVersion;
use mon_types::log::{LogEntry, StoredLog};
use tokio::sync::watch;

/// Recent entries of one kind.
pub struct Feed<T> {
    kept: Mutex<Kept<T>>,
    newest: watch::Sender<u64>,
    entries_max: usize,
    bytes_max: usize,
}

/// An entry with its number.
pub(crate) type Numbered<T> = (u64, Arc<T>);

/// The feed no longer has everything after the requested number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("what came after {after} is no longer kept; list anew and watch from {newest}")]
pub struct Gone {
    /// The number that was asked for.
    pub after: u64,
    /// The newest number.
    pub newest: u64,
}

struct Kept<T> {
    entries: VecDeque<(Numbered<T>, usize)>,
    bytes: usize,
    /// All entries after this number are there; none before the first entry.
    complete_after: Option<u64>,
}

impl<T> Feed<T> {
    pub fn new(entries_max: usize, bytes_max: usize) -> Self {
        let kept = Kept { entries: VecDeque::new(), bytes: 0, complete_after: None };
        Self { kept: Mutex::new(kept), newest: watch::Sender::new(0), entries_max, bytes_max }
    }

    /// Adds entries as (number, bytes, entry). Numbers must rise.
    /// If a number is skipped, this process has missed it, too (because of a sync). Then everything before is dropped,
    /// so that readers learn of the gap.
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

    /// The newest number.
    pub fn newest(&self) -> u64 {
        *self.newest.borrow()
    }

    /// The entries after a number, until there are so many entries or bytes.
    pub fn after(&self, after: u64, entries_max: usize, bytes_max: usize) -> Result<Vec<Numbered<T>>, Gone> {
        let kept = self.kept();
        // A future number is fine: another monitor may be ahead of this one.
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

    /// Waits until something is added.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.newest.subscribe()
    }

    /// Consistent between any two statements that change it.
    fn kept(&self) -> MutexGuard<'_, Kept<T>> {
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
    /// Adds log lines under the next numbers, if anybody reads them: a reader of the log never asks for earlier ones.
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
    fn lines_are_kept_only_while_somebody_reads() {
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
    fn a_reader_that_missed_something_learns_it() {
        let feed = Feed::<&'static str>::new(2, 1000);
        feed.push([(3, 1, "a"), (4, 1, "b"), (5, 1, "c")]);
        assert_eq!(numbers(&feed, 2, 9), Err(Gone { after: 2, newest: 5 }));
        assert_eq!(numbers(&feed, 3, 9), Ok(vec![(4, "b"), (5, "c")]));
        assert_eq!(numbers(&feed, 6, 9), Ok(vec![]), "we may be behind");
        feed.push([(6, 5000, "huge")]);
        assert_eq!(numbers(&feed, 5, 9), Err(Gone { after: 5, newest: 6 }));
        feed.push([(9, 1, "after a gap")]);
        assert_eq!(numbers(&feed, 6, 9), Err(Gone { after: 6, newest: 9 }));
        assert_eq!(numbers(&feed, 8, 9), Ok(vec![(9, "after a gap")]));
    }
}

//! The compaction thread. A compaction may take seconds, and no write may wait for it. Range compactions are hints,
//! which may be dropped. A full compaction is a command, whose completion is reported.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use mon_store::CompactionCallback;
use mon_types::kv::StoreError;
use rocksdb::{CompactOptions, DB};

use crate::content::Content;
use crate::damage::check_compactions;
use crate::free_space::check_free_space;
use crate::raw::{KeyRange, merge_ranges};

/// Maximum number of queued hints. Further hints are dropped: RocksDB compacts automatically later.
const QUEUED_HINTS_MAX: usize = 64;

const HINT_INTERVAL: Duration = Duration::from_secs(60);
/// The size of a prefix from which a compaction after its trims is worth the writes.
const HINT_BYTES_MIN: usize = 64 << 20;

/// Callbacks that wait for a full compaction.
type Waiters = Arc<Mutex<Vec<CompactionCallback>>>;

pub(crate) struct Compactor {
    /// `None` while the compactor is being dropped.
    hints: Option<SyncSender<KeyRange>>,
    thread: Option<JoinHandle<()>>,
    waiters: Waiters,
    last_hint: Mutex<Instant>,
    db: Arc<DB>,
}

impl Compactor {
    /// Starts the thread. `content` holds changes that RocksDB has not seen yet; with RocksDB's WAL there is none.
    pub(crate) fn start(db: Arc<DB>, content: Option<Arc<Content>>) -> std::io::Result<Self> {
        let (hints, waiting) = sync_channel(QUEUED_HINTS_MAX);
        let waiters = Waiters::default();
        let (worker, ordered) = (Arc::clone(&db), Arc::clone(&waiters));
        let thread = std::thread::Builder::new()
            .name("compaction".into())
            .spawn(move || run(&worker, content.as_deref(), &waiting, &ordered))?;
        Ok(Self { hints: Some(hints), thread: Some(thread), waiters, last_hint: Instant::now().into(), db })
    }

    /// Returns whether to compact a prefix after a trim. Each compaction also rewrites the files that the prefix shares
    /// with others, so a small one is left to RocksDB's automatic compaction.
    pub(crate) fn is_hint_due(&self, prefix: &KeyRange) -> bool {
        self.last_hint.lock().unwrap_or_else(PoisonError::into_inner).elapsed() >= HINT_INTERVAL
            && bytes_within(&self.db, prefix) >= HINT_BYTES_MIN
    }

    /// Requests a best-effort compaction of a range.
    pub(crate) fn hint(&self, range: KeyRange) {
        *self.last_hint.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        if let Some(hints) = &self.hints {
            // If the queue is full, the hint is dropped: see `QUEUED_HINTS_MAX`.
            let _ = hints.try_send(range);
        }
    }

    /// Compacts the whole store. Concurrent callers share one compaction.
    pub(crate) fn compact_all(&self, done: CompactionCallback) {
        self.waiters.lock().unwrap_or_else(PoisonError::into_inner).push(done);
        // Wakes the thread. If its queue is full, it will see the waiter when it takes the queued hints.
        self.hint((Vec::new(), Vec::new()));
    }
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.hints = None;
        // Cancels a running compaction. RocksDB does the remaining work later.
        self.db.cancel_all_background_work(true);
        if let Some(thread) = self.thread.take() {
            // The panic hook has already reported a panic of the thread; continue closing.
            let _ = thread.join();
        }
    }
}

/// Returns the size of the SST files that have no key outside a range.
fn bytes_within(db: &DB, (start, end): &KeyRange) -> usize {
    let is_within = |key: &Option<Vec<u8>>| key.as_ref().is_some_and(|key| start <= key && key < end);
    let files = db.live_files().unwrap_or_default();
    files
        .iter()
        .filter(|file| is_within(&file.start_key) && is_within(&file.end_key))
        .map(|file| file.size)
        .sum()
}

fn run(db: &DB, content: Option<&Content>, waiting: &Receiver<KeyRange>, waiters: &Waiters) {
    let mut options = CompactOptions::default();
    // Otherwise memtable flushes would wait for the compaction, and writes would wait for the flushes.
    options.set_exclusive_manual_compaction(false);
    while let Ok(first) = waiting.recv() {
        let mut ranges: Vec<KeyRange> = std::iter::once(first).chain(waiting.try_iter()).collect();
        let served = std::mem::take(&mut *waiters.lock().unwrap_or_else(PoisonError::into_inner));
        // Flush first: RocksDB has not seen the recent deletes yet.
        let flushed = check_free_space(db.path(), 0).and_then(|_| content.map_or(Ok(()), Content::flush));
        if flushed.is_err() {
            served.into_iter().for_each(|done| done(flushed.clone()));
            continue;
        }
        if !served.is_empty() {
            let flushed = content.map_or(Ok(()), Content::retire_all);
            db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &options);
            let outcome = flushed.and_then(|()| check_compactions(db));
            served.into_iter().for_each(|done| done(outcome.clone()));
            continue;
        }
        ranges.sort();
        ranges.dedup();
        // An empty range is only the wake-up for a waiter that has already been served.
        ranges.retain(|(_, end)| !end.is_empty());
        for (start, end) in merge_ranges(ranges) {
            db.compact_range_opt(Some(start), Some(end), &options);
        }
    }
    let left = std::mem::take(&mut *waiters.lock().unwrap_or_else(PoisonError::into_inner));
    left.into_iter().for_each(|done| {
        done(Err(StoreError::Backend("the store was closed before the compaction ran".into())))
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raw::{key_range, raw_key};

    #[test]
    fn only_a_large_prefix_is_compacted_after_a_trim() {
        let data = tempfile::tempdir().unwrap();
        let mut options = rocksdb::Options::default();
        options.create_if_missing(true);
        options.set_compression_type(rocksdb::DBCompressionType::None);
        let db = Arc::new(DB::open(&options, data.path()).unwrap());
        for (prefix, bytes) in [("osdmap", HINT_BYTES_MIN), ("paxos", 1 << 20)] {
            db.put(raw_key(prefix, "1"), vec![0; bytes]).unwrap();
            db.flush().unwrap();
        }
        let compactor = Compactor::start(db, None).unwrap();
        let due = || ["osdmap", "paxos"].map(|prefix| compactor.is_hint_due(&key_range(prefix, None)));
        assert_eq!(due(), [false, false]);
        *compactor.last_hint.lock().unwrap() -= HINT_INTERVAL;
        assert_eq!(due(), [true, false]);
    }
}

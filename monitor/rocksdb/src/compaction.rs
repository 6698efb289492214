//! Compactions run in a thread of their own: one may take seconds, and no write may wait for it. Most are hints, which
//! may be dropped; a compaction of everything is a command, whose end is reported.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use mon_store::Compacted;
use mon_types::kv::StoreError;
use rocksdb::CompactOptions;

use crate::content::Content;
use crate::raw::{KeyRange, merged};

/// Limit of waiting hints. Others are dropped, as RocksDB compacts by itself later.
const WAITING_MAX: usize = 64;

const REST: Duration = Duration::from_secs(60);

/// Callers that wait for a compaction of everything.
type Waiters = Arc<Mutex<Vec<Compacted>>>;

pub(crate) struct Compactor {
    /// None once it is being dropped.
    hints: Option<SyncSender<KeyRange>>,
    thread: Option<JoinHandle<()>>,
    waiters: Waiters,
    last_hint: Mutex<Instant>,
    content: Arc<Content>,
}

impl Compactor {
    pub(crate) fn start(content: Arc<Content>) -> std::io::Result<Self> {
        let (hints, waiting) = sync_channel(WAITING_MAX);
        let waiters = Waiters::default();
        let (worker, ordered) = (Arc::clone(&content), Arc::clone(&waiters));
        let thread = std::thread::Builder::new()
            .name("compaction".into())
            .spawn(move || run(&worker, &waiting, &ordered))?;
        Ok(Self {
            hints: Some(hints),
            thread: Some(thread),
            waiters,
            last_hint: Instant::now().into(),
            content,
        })
    }

    /// Whether the last hint was long ago.
    pub(crate) fn is_rested(&self) -> bool {
        self.last_hint.lock().unwrap_or_else(PoisonError::into_inner).elapsed() >= REST
    }

    /// Suggests to compact a range.
    pub(crate) fn hint(&self, range: KeyRange) {
        *self.last_hint.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        if let Some(hints) = &self.hints {
            // Full: dropped, see WAITING_MAX.
            let _ = hints.try_send(range);
        }
    }

    /// Compacts everything. Callers at the same time share one compaction.
    pub(crate) fn compact_all(&self, done: Compacted) {
        self.waiters.lock().unwrap_or_else(PoisonError::into_inner).push(done);
        // Wakes the thread; if hints fill its queue, it has not taken them yet and will look here when it does.
        self.hint((Vec::new(), Vec::new()));
    }
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.hints = None;
        // Ends a compaction that is under way; what it did not finish is done another time.
        self.content.db.cancel_all_background_work(true);
        if let Some(thread) = self.thread.take() {
            // A panic there has been reported by the panic hook; closing goes on.
            let _ = thread.join();
        }
    }
}

fn run(content: &Content, waiting: &Receiver<KeyRange>, waiters: &Waiters) {
    let mut options = CompactOptions::default();
    // Otherwise flushes of the memtable would wait for it, and writes for them.
    options.set_exclusive_manual_compaction(false);
    while let Ok(first) = waiting.recv() {
        let mut ranges: Vec<KeyRange> = std::iter::once(first).chain(waiting.try_iter()).collect();
        let served = std::mem::take(&mut *waiters.lock().unwrap_or_else(PoisonError::into_inner));
        // What was erased lately is not known to RocksDB yet.
        let flushed = content.flush();
        if !served.is_empty() {
            let flushed = flushed.and_then(|()| content.retire_all());
            content.db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &options);
            served.into_iter().for_each(|done| done(flushed.clone()));
            continue;
        }
        ranges.sort();
        ranges.dedup();
        // An empty range only woke us for somebody who was served before.
        ranges.retain(|(_, end)| !end.is_empty());
        for (start, end) in merged(ranges) {
            content.db.compact_range_opt(Some(start), Some(end), &options);
        }
    }
    let left = std::mem::take(&mut *waiters.lock().unwrap_or_else(PoisonError::into_inner));
    left.into_iter().for_each(|done| done(Err(StoreError::Backend("it was closed first".into()))));
}

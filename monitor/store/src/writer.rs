//! The writer thread: all writes to the store go through it, in order.
//!
//! ```text
//!   queue(1)  queue(2)  queue(3)         queue(4)  queue(5, sync)
//!        \________|________/                   \______/
//!          round: one batch                one batch, one fsync
//!        (the first one found waiting)     (what came in meanwhile)
//! ```
//!
//! Writes that arrive while a batch is being written go into the next one. After a failed write nothing more is
//! written, and the process must exit: after a failed fsync it is unknown what is on the disk, and a second attempt
//! may report success for pages that were dropped.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use mon_types::kv::{StoreError, Transaction};

use crate::store::KvStore;

/// The thread's handle. Dropping it waits until all queued writes are written and reported.
#[derive(Debug)]
pub struct Writer {
    /// `None` once the writer is being dropped.
    queue: Option<Sender<Pending>>,
    thread: Option<JoinHandle<()>>,
}

/// A batch of writes that the store has recorded. The store's reader [reveals](KvStore::reveal) it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Round {
    /// The ID of the batch's last write; all writes with lower IDs are in the store too.
    pub last: u64,
    /// The number of writes in the batch.
    pub writes: usize,
    /// The size of the batch in bytes.
    pub bytes: u64,
    /// Whether this batch and all earlier ones are on disk.
    pub synced: bool,
    /// The latency of the write, including its fsync.
    pub duration: Duration,
}

/// The store could not be written; see the module documentation for why that is final.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "write {first} could not be written ({cause}): stopping, since what reached the disk is unknown; nothing \
     that depends on it was acknowledged. Check the disk under the data directory, then start again"
)]
pub struct WriteFailed {
    /// The first write of the round that failed.
    pub first: u64,
    /// The store's error.
    pub cause: StoreError,
}

struct Pending {
    id: u64,
    transaction: Arc<Transaction>,
    sync: bool,
}

/// Size limit of a round, so that a bulk load (store sync) does not become one huge batch in memory. The write that
/// crosses the limit is the last one in the round.
const ROUND_BYTES_MAX: u64 = 8 << 20;

impl Writer {
    /// Starts the thread. `report` is called on it after each round, and once after a failure.
    ///
    /// # Errors
    /// When the thread cannot be spawned.
    pub fn start(
        store: Arc<dyn KvStore>,
        report: impl FnMut(Result<Round, WriteFailed>) + Send + 'static,
    ) -> std::io::Result<Self> {
        let (queue, waiting) = channel();
        let thread = std::thread::Builder::new()
            .name("store-writer".into())
            .spawn(move || run(&*store, &waiting, report))?;
        Ok(Self { queue: Some(queue), thread: Some(thread) })
    }

    /// Wakes the thread, which writes everything that is queued.
    pub fn wake(&self) {
        self.thread.iter().for_each(|thread| thread.thread().unpark());
    }

    /// Queues a write, which starts at the next [`Writer::wake`] at the latest. IDs must increase. After a reported
    /// failure the write is dropped.
    pub fn queue(&self, id: u64, transaction: Arc<Transaction>, sync: bool) {
        if let Some(queue) = &self.queue {
            let _ = queue.send(Pending { id, transaction, sync });
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.queue = None;
        self.wake();
        if let Some(thread) = self.thread.take() {
            // A panic there has been reported by the panic hook.
            let _ = thread.join();
        }
    }
}

fn next_write(waiting: &Receiver<Pending>) -> Option<Pending> {
    loop {
        match waiting.try_recv() {
            Ok(write) => return Some(write),
            Err(TryRecvError::Empty) => std::thread::park(),
            Err(TryRecvError::Disconnected) => return None,
        }
    }
}

fn run(store: &dyn KvStore, waiting: &Receiver<Pending>, mut report: impl FnMut(Result<Round, WriteFailed>)) {
    while let Some(first) = next_write(waiting) {
        let mut batch = Vec::new();
        let mut round =
            Round { last: first.id, writes: 0, bytes: 0, synced: false, duration: Duration::ZERO };
        let first_id = first.id;
        let mut next = Some(first);
        while let Some(Pending { id, transaction, sync }) = next {
            round.last = id;
            round.writes += 1;
            round.bytes += transaction.size_bytes();
            round.synced |= sync;
            batch.push(transaction);
            next = if round.bytes < ROUND_BYTES_MAX { waiting.try_recv().ok() } else { None };
        }
        let start = Instant::now();
        let applied = store.record(batch, round.synced);
        round.duration = start.elapsed();
        match applied {
            Ok(()) => report(Ok(round)),
            Err(cause) => {
                report(Err(WriteFailed { first: first_id, cause }));
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::mpsc::sync_channel;

    use bytes::Bytes;
    use mon_types::kv::KvRead;
    use mon_types::kv::{Page, PageLimit};

    use super::*;
    use crate::memory::MemoryStore;

    fn put(value: u64) -> Transaction {
        let mut transaction = Transaction::new();
        transaction.put_u64("p", "counter", value);
        transaction.put_u64("p", value.to_string(), value);
        transaction
    }

    fn submit(writer: &Writer, id: u64, write: Transaction, sync: bool) {
        writer.queue(id, write.into(), sync);
        writer.wake();
    }

    /// A store whose writes block until the test releases them.
    struct Gated {
        inner: MemoryStore,
        entered: std::sync::mpsc::SyncSender<usize>,
        go: Mutex<Receiver<()>>,
    }

    impl KvRead for Gated {
        fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
            self.inner.read(prefix, key)
        }
        fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
            self.inner.scan_page(prefix, start, limit)
        }
    }

    impl KvStore for Gated {
        fn apply(&self, batch: &[Transaction], sync: bool) -> Result<(), StoreError> {
            self.entered.send(batch.len()).unwrap();
            self.go.lock().unwrap().recv().unwrap();
            self.inner.apply(batch, sync)
        }
        fn compact(&self, done: crate::CompactionCallback) {
            self.inner.compact(done);
        }
        fn size_bytes(&self) -> u64 {
            self.inner.size_bytes()
        }
    }

    #[test]
    fn writes_during_a_round_are_batched_into_the_next() {
        let (entered, entries) = sync_channel(8);
        let (go, gate) = channel();
        let store = Arc::new(Gated { inner: MemoryStore::new(), entered, go: Mutex::new(gate) });
        let (reports, reported) = channel();
        let writer =
            Writer::start(store.clone(), move |round| reports.send(round.unwrap()).unwrap()).unwrap();

        submit(&writer, 1, put(1), false);
        assert_eq!(entries.recv(), Ok(1));
        for id in 2..=5 {
            submit(&writer, id, put(id), id == 4);
        }
        go.send(()).unwrap();
        let first = reported.recv().unwrap();
        assert_eq!((first.last, first.writes, first.synced), (1, 1, false));
        assert_eq!(entries.recv(), Ok(4));
        go.send(()).unwrap();
        let second = reported.recv().unwrap();
        assert_eq!((second.last, second.writes, second.synced), (5, 4, true));
        assert_eq!(store.inner.unsynced_batches(), 0);
        assert_eq!(store.read_u64("p", "counter"), Ok(Some(5)));
    }

    #[test]
    fn stopping_finishes_what_was_submitted() {
        let store = Arc::new(MemoryStore::new());
        let (reports, reported) = channel();
        let writer =
            Writer::start(store.clone(), move |round| reports.send(round.unwrap().last).unwrap()).unwrap();
        (1..=1000).for_each(|id| submit(&writer, id, put(id), id % 7 == 0));
        drop(writer);
        let lasts: Vec<u64> = reported.iter().collect();
        assert!(lasts.is_sorted());
        assert_eq!(lasts.last(), Some(&1000));
        assert_eq!(store.scan("p", "", usize::MAX).unwrap().len(), 1001);
    }

    #[test]
    fn a_failed_write_is_reported_once_and_nothing_follows() {
        let store = Arc::new(MemoryStore::new());
        store.fail_writes("no space left on device");
        let (reports, reported) = channel();
        let writer = Writer::start(store.clone(), move |round| reports.send(round).unwrap()).unwrap();
        (7..=20).for_each(|id| submit(&writer, id, put(id), true));
        drop(writer);
        let all: Vec<_> = reported.iter().collect();
        let cause = StoreError::Backend("no space left on device".into());
        assert_eq!(all, [Err(WriteFailed { first: 7, cause })]);
        assert!(store.dump().is_empty());
    }
}

//! The event loop's side of the store. Writes go to the writer thread, and become readable when the core is
//! notified of them.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use mon_core::effect::WriteId;
use mon_core::event::Event;
use mon_rocksdb::RocksStore;
use mon_store::{CompactionCallback, KvStore, Round, View, WriteFailed, Writer};
use mon_types::kv::{KvRead, StoreError, Transaction};
use tokio::time::Instant;
use tracing::error;

use crate::engine::queue::EventSender;
use crate::exit::{Exit, Failed};
use crate::http::metrics::Metrics;
use crate::logging;

/// The store and its writer thread. Dropping it finishes all writes.
pub struct Storage {
    writer: Writer,
    store: Arc<RocksStore>,
    view: View<RocksStore>,
    /// The last write of each round, sent before its `Event::Persisted`.
    recorded: Receiver<u64>,
    last_queued: u64,
    last_stored: u64,
    wake_at: Option<Instant>,
}

/// How long an unsynced write waits to be batched with a synced one. Together they cost little more than one alone.
const LINGER: Duration = Duration::from_millis(10);

impl Storage {
    /// Starts the writer thread. A failed write exits the process immediately: it is unknown what reached the disk,
    /// and nothing that depends on it may be sent.
    pub fn start(store: Arc<RocksStore>, events: EventSender, metrics: Arc<Metrics>) -> Result<Self, Failed> {
        let (sender, recorded) = channel();
        let report = move |round: Result<Round, WriteFailed>| match round {
            Ok(round) => {
                let _stopping = sender.send(round.last);
                if round.synced {
                    metrics.observe_fsync(round.duration);
                }
                // This only fails if the engine has stopped, and then nothing waits for the event.
                let _ended = events.internal(Event::Persisted(WriteId(round.last)));
            }
            Err(failed) => {
                error!("{failed}");
                logging::write_stderr(format!("mon: {failed}\n").into());
                let is_full = matches!(failed.cause, StoreError::NoSpace(_));
                if !is_full {
                    crate::startup::crash::report(&failed.to_string());
                }
                logging::exit(if is_full { Exit::NoSpace } else { Exit::WriteFailed });
            }
        };
        let writer = Writer::start(store.clone(), report)
            .map_err(|error| Failed::new(Exit::Failure, format!("cannot start the store writer: {error}")))?;
        let view = View::new(store.clone());
        Ok(Self { writer, store, view, recorded, last_queued: 0, last_stored: 0, wake_at: None })
    }

    pub fn view(&self) -> &dyn KvRead {
        &self.view
    }

    pub fn write(&mut self, id: WriteId, transaction: Transaction, sync: bool) {
        let transaction = Arc::new(transaction);
        self.last_queued = id.0;
        self.writer.queue(id.0, transaction.clone(), sync);
        if sync || self.view.is_full() {
            self.writer.wake();
        } else {
            // The timer stays set if a synced write comes first, because resetting it for each write costs more.
            self.wake_at.get_or_insert_with(|| Instant::now() + LINGER);
        }
        self.view.register_write(id.0, transaction, sync);
    }

    /// Returns when [`Storage::wake_writer`] is due.
    pub fn wake_at(&self) -> Option<Instant> {
        self.wake_at
    }

    pub fn wake_writer(&mut self) {
        self.wake_at = None;
        self.writer.wake();
    }

    /// Returns whether [`Storage::show_next`] would return a write.
    pub fn can_show_next(&self) -> bool {
        self.view.can_show_next()
    }

    /// Returns the next write that counts as persisted without the writer. The core must be notified before it
    /// reads again.
    pub fn show_next(&mut self) -> Option<WriteId> {
        self.view.show_next().map(WriteId)
    }

    /// Records the round that the writer has reported. Returns whether the core still has to be notified of it.
    pub fn advance(&mut self, last: WriteId) -> bool {
        self.last_stored = self.recorded.try_iter().last().unwrap_or(self.last_stored);
        self.view.advance(last.0)
    }

    /// Waits for all writes, then calls [`KvStore::keep_copy`].
    pub fn keep_copy(&mut self) -> Result<String, StoreError> {
        self.wake_writer();
        while self.last_stored < self.last_queued {
            let next = self.recorded.recv();
            self.last_stored =
                next.map_err(|_| StoreError::Backend("the writer thread has exited".into()))?;
        }
        self.store.keep_copy()
    }

    pub fn compact(&self, done: CompactionCallback) {
        self.store.compact(done);
    }
}

#[cfg(test)]
mod tests {
    use mon_rocksdb::TableFormat;

    use super::*;

    #[test]
    fn a_copy_has_the_writes_that_were_only_in_memory() {
        let (data, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let store = Arc::new(mon_rocksdb::create(data.path(), TableFormat::Reef).unwrap());
        let (events, _inbox) = crate::engine::queue::channel(1, 1);
        let mut storage = Storage::start(store, events, Arc::default()).unwrap();
        let mut write = Transaction::new();
        write.put_u64("p", "k", 7);
        storage.write(WriteId(1), write, false);
        assert_eq!(storage.show_next(), Some(WriteId(1)));
        std::fs::rename(storage.keep_copy().unwrap(), other.path().join("store.db")).unwrap();
        let copy = mon_rocksdb::open(other.path(), TableFormat::Reef).unwrap();
        assert_eq!(copy.read_u64("p", "k"), Ok(Some(7)));
        assert!(!storage.advance(WriteId(1)), "the core is notified of a write only once");
    }
}

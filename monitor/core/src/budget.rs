//! Limits the work of one turn of the event loop, during which no heartbeat is sent or received.
//!
//! The core has no clock, so it counts work. The unit is a byte that is read, copied and encoded, about 5 ns. Each
//! task that loops over a backlog has its own budget, so that none starves another. What is left waits for a deadline
//! that is due at once.

use std::cell::Cell;

use bytes::Bytes;
use mon_types::kv::{KvRead, Page, PageLimit, StoreError};
use mon_types::message::Message;

use crate::command::limits::command_bytes;

/// The work after which a task stops.
pub(crate) const TURN_WORK: usize = 4 << 20;
/// The work of a small item, whatever its bytes: a store lookup, a log entry, or mapping a PG.
pub(crate) const ITEM_WORK: usize = 1 << 10;
/// The work of each key in a scan.
const SCANNED_KEY_WORK: usize = 256;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Task {
    /// Queuing or forwarding operations.
    Submit,
    /// Preparing writes.
    Prepare,
    /// Serving confirmed reads.
    Read,
    /// Updating subscribers.
    Notify,
}

/// The work of each task in this turn.
#[derive(Debug, Clone, Default)]
pub(crate) struct Budget([usize; 4]);

impl Budget {
    pub(crate) fn charge(&mut self, task: Task, work: usize) {
        self.0[task as usize] += work;
    }

    pub(crate) fn spent(&self, task: Task) -> usize {
        self.0[task as usize]
    }

    pub(crate) fn is_spent(&self, task: Task) -> bool {
        self.spent(task) >= TURN_WORK
    }
}

/// A store that counts the work of its reads.
pub(crate) struct MeteredStore<'a> {
    store: &'a dyn KvRead,
    work: Cell<usize>,
    work_max: usize,
}

impl<'a> MeteredStore<'a> {
    pub(crate) fn new(store: &'a dyn KvRead) -> Self {
        Self::with_limit(store, usize::MAX)
    }

    /// Creates a store whose reads fail once they exceed `work_max`.
    pub(crate) fn with_limit(store: &'a dyn KvRead, work_max: usize) -> Self {
        Self { store, work: Cell::new(0), work_max }
    }

    pub(crate) fn work(&self) -> usize {
        self.work.get()
    }

    pub(crate) fn is_exceeded(&self) -> bool {
        self.work() > self.work_max
    }

    fn charge(&self, work: usize) -> Result<(), StoreError> {
        self.work.set(self.work() + ITEM_WORK + work);
        if self.is_exceeded() {
            Err(StoreError::Backend("too many reads for one turn".into()))
        } else {
            Ok(())
        }
    }
}

impl KvRead for MeteredStore<'_> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let value = self.store.read(prefix, key)?;
        self.charge(value.as_ref().map_or(0, Bytes::len)).map(|()| value)
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        let page = self.store.scan_page(prefix, start, limit)?;
        let work = page.iter().map(|(key, value)| SCANNED_KEY_WORK + key.len() + value.len()).sum();
        self.charge(work).map(|()| page)
    }
}

/// Returns the approximate size of a message. Those that are frequent or large are not encoded for that.
pub(crate) fn message_bytes(message: &Message) -> usize {
    match message {
        Message::MonCommand(command) => command.input.len() + command_bytes(&command.cmd),
        Message::MonCommandAck(ack) => ack.output.len() + ack.message.len(),
        Message::OsdMap(maps) => {
            maps.maps.values().chain(maps.incremental_maps.values()).map(Bytes::len).sum()
        }
        Message::Log(log) => log.entries.iter().map(mon_types::log::LogEntry::size_bytes).sum(),
        Message::KvData(update) => {
            update.data.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len)).sum()
        }
        other => other.to_raw().payload_len(),
    }
}

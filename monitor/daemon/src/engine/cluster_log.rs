//! Buffering of cluster log entries for their outputs. Entries of many commits are batched into one write, and no
//! reply waits for it.

pub(crate) mod datagrams;
pub(crate) mod format;
mod outputs;

use std::time::Duration;

use mon_types::log::StoredLog;
use tokio::time::Instant;

pub(crate) use self::outputs::Outputs;
use crate::logging::Logs;

/// Maximum buffering time. Entries still buffered when the process is killed are missing from the file, but are in
/// the store.
const LINGER: Duration = Duration::from_millis(10);
const WAITING_BYTES_MAX: usize = 64 << 10;

/// A buffer of cluster log entries, which is flushed on drop.
pub struct ClusterLogQueue {
    logs: Logs,
    waiting: Vec<StoredLog>,
    waiting_bytes: usize,
    due: Option<Instant>,
}

impl ClusterLogQueue {
    pub fn new(logs: Logs) -> Self {
        Self { logs, waiting: Vec::new(), waiting_bytes: 0, due: None }
    }

    pub fn add(&mut self, entries: StoredLog) {
        self.waiting_bytes += entries.size_bytes();
        self.waiting.push(entries);
        if self.waiting_bytes >= WAITING_BYTES_MAX {
            self.flush();
        } else {
            self.due.get_or_insert_with(|| Instant::now() + LINGER);
        }
    }

    /// Returns when [`ClusterLogQueue::flush`] is due.
    pub fn due(&self) -> Option<Instant> {
        self.due
    }

    pub fn flush(&mut self) {
        (self.due, self.waiting_bytes) = (None, 0);
        if !self.waiting.is_empty() {
            self.logs.write_cluster_log(&std::mem::take(&mut self.waiting));
        }
    }
}

impl Drop for ClusterLogQueue {
    fn drop(&mut self) {
        self.flush();
    }
}

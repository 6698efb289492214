//! The thread that flushes finished WAL files to SST files and retires them. It is separate from the compaction
//! thread, because a compaction may take seconds.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use mon_types::kv::StoreError;

use crate::content::{Content, NO_SPACE_RETRY};

/// Handle of the flush thread. Dropping it completes the requested flush.
pub(crate) struct Flusher {
    /// `None` while the flusher is being dropped.
    requests: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Flusher {
    pub(crate) fn start(content: Arc<Content>) -> std::io::Result<Self> {
        let (orders, waiting) = sync_channel(1);
        // The next write reports a failure.
        let run = move || drop(run(&content, &waiting));
        let thread = std::thread::Builder::new().name("store-flusher".into()).spawn(run)?;
        Ok(Self { requests: Some(orders), thread: Some(thread) })
    }

    /// Requests a flush of everything added so far.
    pub(crate) fn wake(&self) {
        if let Some(orders) = &self.requests {
            // If the queue is full, the queued flush covers this request.
            let _ = orders.try_send(());
        }
    }
}

fn run(content: &Content, waiting: &Receiver<()>) -> Result<(), StoreError> {
    let (mut due, mut needs_flush) = (None, false);
    loop {
        match waiting.recv_timeout(due.unwrap_or(Duration::MAX)) {
            Ok(()) => needs_flush = true,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
        if needs_flush {
            match content.flush() {
                Ok(()) => needs_flush = false,
                Err(StoreError::NoSpace(_)) => {}
                Err(error) => return Err(error),
            }
        }
        // Retiring a WAL file may free the space that the flush needs.
        let next_retire = content.retire()?;
        due = if needs_flush { Some(NO_SPACE_RETRY) } else { next_retire };
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            // The panic hook has already reported a panic of the thread; continue closing.
            let _ = thread.join();
        }
    }
}

//! The thread that puts the content of finished logs into tables, and retires them. It is not that of compactions, which
//! may take seconds.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use mon_types::kv::StoreError;

use crate::content::Content;

/// Dropping it finishes the flush that was asked for.
pub(crate) struct Flusher {
    /// None once it is being dropped.
    orders: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Flusher {
    pub(crate) fn start(content: Arc<Content>) -> std::io::Result<Self> {
        let (orders, waiting) = sync_channel(1);
        // The next write reports a failure.
        let run = move || drop(run(&content, &waiting));
        let thread = std::thread::Builder::new().name("store-flusher".into()).spawn(run)?;
        Ok(Self { orders: Some(orders), thread: Some(thread) })
    }

    /// Has everything flushed that was added by now.
    pub(crate) fn wake(&self) {
        if let Some(orders) = &self.orders {
            // Full: the flush that waits will take it along.
            let _ = orders.try_send(());
        }
    }
}

fn run(content: &Content, waiting: &Receiver<()>) -> Result<(), StoreError> {
    let mut due = None;
    loop {
        match waiting.recv_timeout(due.unwrap_or(Duration::MAX)) {
            Ok(()) => content.flush()?,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
        due = content.retire()?;
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        self.orders = None;
        if let Some(thread) = self.thread.take() {
            // A panic there has been reported by the panic hook; closing goes on.
            let _ = thread.join();
        }
    }
}

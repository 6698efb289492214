//! The thread that puts the content of finished logs into tables. It is not that of compactions, which may take seconds.

use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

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
        let run = move || waiting.iter().for_each(|()| content.flush());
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

impl Drop for Flusher {
    fn drop(&mut self) {
        self.orders = None;
        if let Some(thread) = self.thread.take() {
            // A panic there has been reported by the panic hook; closing goes on.
            let _ = thread.join();
        }
    }
}

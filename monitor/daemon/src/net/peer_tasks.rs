//! Runs the sessions with other monitors on the thread of the event loop.
//!
//! tokio runs its tasks in the order in which they woke. After a new map that is one task for each of thousands of
//! clients, and a heartbeat would wait behind them for seconds. The future that tokio blocks on does not wait in that queue.

use futures::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::task::{LocalSet, spawn_local};

/// The sessions that have been started, and do not run yet.
pub(crate) struct PeerTasks(pub(super) mpsc::UnboundedReceiver<BoxFuture<'static, ()>>);

impl PeerTasks {
    /// Runs the sessions until `event_loop` ends. The runtime must block on the result.
    pub(crate) async fn run_beside<T>(mut self, event_loop: impl Future<Output = T>) -> T {
        let tasks = LocalSet::new();
        tasks.spawn_local(async move {
            while let Some(session) = self.0.recv().await {
                spawn_local(session);
            }
        });
        tasks.run_until(event_loop).await
    }
}

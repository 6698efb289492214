//! In-process requests to the core, and the tasks that wait for their replies.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use mon_core::effect::CommandReply;
use mon_core::event::{AdminCommand, Event, LocalCheck, RequestId};
use mon_types::id::GlobalId;
use tokio::sync::oneshot;

use crate::engine::queue::{EventSender, Stopping};

/// Sends requests to the core and routes its replies. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Requests {
    events: EventSender,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    last: AtomicU64,
    waiting: Mutex<Waiting>,
}

#[derive(Debug, Default)]
struct Waiting {
    commands: HashMap<RequestId, oneshot::Sender<CommandReply>>,
    global_ids: HashMap<RequestId, oneshot::Sender<Option<GlobalId>>>,
}

impl Requests {
    /// Creates a sender for the inbox `events`.
    pub fn new(events: EventSender) -> Self {
        Self { events, shared: Arc::default() }
    }

    /// Runs a command with full caps and waits for its reply.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub async fn command(&self, command: AdminCommand) -> Result<CommandReply, Stopping> {
        let (sender, receiver) = oneshot::channel();
        let pending = self.register();
        let request = pending.request;
        self.waiting(|waiting| waiting.commands.insert(request, sender));
        self.events.client(Event::Admin { request, command }).await?;
        receiver.await.map_err(|_| Stopping)
    }

    /// Requests a new global ID. Returns `None` if none is available now.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub async fn global_id(&self) -> Result<Option<GlobalId>, Stopping> {
        let (sender, receiver) = oneshot::channel();
        let pending = self.register();
        let request = pending.request;
        self.waiting(|waiting| waiting.global_ids.insert(request, sender));
        self.events.client(Event::GlobalIdRequested { request }).await?;
        receiver.await.map_err(|_| Stopping)
    }

    /// Raises a health check of this monitor, or clears it with `None`.
    pub fn set_local_check(&self, code: &'static str, check: Option<LocalCheck>) {
        let _stopping = self.events.internal(Event::LocalCheck { code, check });
    }

    /// Passes a command's reply to the waiting task, if it still waits.
    pub fn complete_command(&self, request: RequestId, reply: CommandReply) {
        if let Some(waiter) = self.waiting(|waiting| waiting.commands.remove(&request)) {
            let _gone = waiter.send(reply);
        }
    }

    /// Passes a global ID to the waiting handshake.
    pub fn complete_global_id(&self, request: RequestId, id: Option<GlobalId>) {
        if let Some(waiter) = self.waiting(|waiting| waiting.global_ids.remove(&request)) {
            let _gone = waiter.send(id);
        }
    }

    /// Allocates a request ID. Its entry is removed when the task ends, with or without a reply.
    fn register(&self) -> PendingRequest<'_> {
        PendingRequest {
            requests: self,
            request: RequestId(self.shared.last.fetch_add(1, Ordering::Relaxed) + 1),
        }
    }

    fn waiting<T>(&self, access: impl FnOnce(&mut Waiting) -> T) -> T {
        // Insertions and removals leave the maps consistent even if a lock holder panicked.
        access(&mut self.shared.waiting.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// A guard that removes a request's entry on drop, so that a cancelled request leaks nothing.
struct PendingRequest<'a> {
    requests: &'a Requests,
    request: RequestId,
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        self.requests.waiting(|waiting| {
            waiting.commands.remove(&self.request);
            waiting.global_ids.remove(&self.request);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::engine::queue;

    #[tokio::test(start_paused = true)]
    async fn cancelled_requests_are_removed() {
        let (events, mut inbox) = queue::channel(4, 4);
        let requests = Requests::new(events);
        let command = || AdminCommand::Socket { prefix: "ops".into(), arguments: Default::default() };
        let timeout = Duration::from_secs(1);
        assert!(tokio::time::timeout(timeout, requests.command(command())).await.is_err());
        assert!(tokio::time::timeout(timeout, requests.global_id()).await.is_err());
        let left = requests.waiting(|waiting| (waiting.commands.len(), waiting.global_ids.len()));
        assert_eq!(left, (0, 0));
        // The reply arrives after the caller has timed out.
        let Some(Event::Admin { request, .. }) = inbox.next(None).await else { panic!() };
        requests.complete_command(request, CommandReply::default());
    }
}

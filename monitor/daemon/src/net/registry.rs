//! The registry of all connections: handshakes, client sessions and monitor sessions.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mon_core::event::SessionId;
use mon_types::entity::EntityName;
use mon_types::message::Envelope;
use mon_wire::SessionKey;
use tokio::sync::{mpsc, oneshot};

use super::peer::PeerCommand;
use super::socket::Shutdown;

/// The task of a monitor's session.
#[derive(Debug, Clone)]
pub(super) struct PeerEntry {
    /// Distinguishes the task from an earlier one for the same monitor.
    pub(super) generation: u64,
    pub(super) commands: mpsc::UnboundedSender<PeerCommand>,
}

/// The task of a client's session.
pub(super) struct ClientEntry {
    pub(super) entity: EntityName,
    /// Dropping the sender closes the session.
    pub(super) replies: mpsc::Sender<Box<Envelope>>,
    pub(super) shutdown: Shutdown,
    /// The timeout that the client should have, in milliseconds; 0 leaves it its own.
    pub(super) timeout_ms: Arc<AtomicU64>,
}

/// Connection counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Accepted and not yet authenticated.
    pub handshakes: usize,
    /// Client sessions.
    pub clients: usize,
    /// Monitor sessions, connected or not.
    pub peers: usize,
}

/// The connection tables. Locks are held only for a lookup.
pub(super) struct Registry {
    last: AtomicU64,
    handshakes_max: usize,
    /// The file descriptors for handshakes and client sessions together.
    sockets_max: usize,
    /// Oldest first. Dropping the sender aborts the handshake.
    handshakes: Mutex<BTreeMap<u64, oneshot::Sender<()>>>,
    clients: Mutex<HashMap<SessionId, ClientEntry>>,
    peers: Mutex<BTreeMap<SessionKey, PeerEntry>>,
}

/// Locks a mutex, ignoring poisoning. Insertions and removals leave the tables consistent even after a
/// panic.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Registry {
    pub(super) fn new(handshakes_max: usize, sockets_max: usize) -> Self {
        Self {
            last: AtomicU64::new(0),
            handshakes_max,
            sockets_max,
            handshakes: Mutex::default(),
            clients: Mutex::default(),
            peers: Mutex::default(),
        }
    }

    /// Returns an ID that is unique within this process.
    pub(super) fn next_id(&self) -> u64 {
        self.last.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns `mon_unauthenticated_max`, or the number of file descriptors that the sessions leave.
    pub(super) fn handshakes_max(&self) -> usize {
        self.handshakes_max.min(self.sockets_max.saturating_sub(lock(&self.clients).len()))
    }

    /// Adds a handshake, and evicts the oldest if there are too many. The receiver completes when this one is
    /// evicted, and the flag says whether another one was.
    pub(super) fn add_handshake(&self) -> (u64, oneshot::Receiver<()>, bool) {
        let (sender, evicted) = oneshot::channel();
        let max = self.handshakes_max();
        let mut handshakes = lock(&self.handshakes);
        let id = self.next_id();
        handshakes.insert(id, sender);
        let is_over_limit = handshakes.len() > max;
        if is_over_limit {
            handshakes.pop_first();
        }
        (id, evicted, is_over_limit)
    }

    /// Removes a finished handshake.
    pub(super) fn remove_handshake(&self, id: u64) {
        lock(&self.handshakes).remove(&id);
    }

    /// Adds a client session, unless there are too many. The last sixteenth is kept for keys with few sessions, so
    /// that one key cannot lock out daemons and the administrator.
    pub(super) fn add_client(&self, sessions_max: usize, entry: ClientEntry) -> Option<SessionId> {
        let mut clients = lock(&self.clients);
        let has_many =
            || clients.values().filter(|other| other.entity == entry.entity).nth(sessions_max / 64).is_some();
        if clients.len() >= sessions_max || (clients.len() >= sessions_max - sessions_max / 16 && has_many())
        {
            return None;
        }
        let session = SessionId(self.next_id());
        clients.insert(session, entry);
        Some(session)
    }

    /// Passes a message to a client's task, if the session still exists.
    pub(super) fn reply(&self, session: SessionId, message: Box<Envelope>) {
        let mut clients = lock(&self.clients);
        if clients.get(&session).is_some_and(|entry| entry.replies.try_send(message).is_err()) {
            // The client requests more than it reads, or its task has ended.
            clients.remove(&session);
        }
    }

    pub(super) fn set_client_timeout(&self, session: SessionId, timeout: Option<Duration>) {
        if let Some(entry) = lock(&self.clients).get(&session) {
            entry.timeout_ms.store(timeout.map_or(0, |it| it.as_millis() as u64), Ordering::Relaxed);
        }
    }

    /// Removes a client session. Its task exits when it notices.
    pub(super) fn close_client(&self, session: SessionId) {
        lock(&self.clients).remove(&session);
    }

    /// Shuts down the sockets of all clients, without waiting for their tasks.
    pub(super) fn shut_down_clients(&self) {
        lock(&self.clients).values().for_each(|entry| entry.shutdown.run());
    }

    /// Locks the table of monitor sessions.
    pub(super) fn peers(&self) -> MutexGuard<'_, BTreeMap<SessionKey, PeerEntry>> {
        lock(&self.peers)
    }

    /// Waits until the running handshakes have ended. Cancelling this aborts them.
    pub(super) async fn wait_for_handshakes(&self) {
        let running = std::mem::take(&mut *lock(&self.handshakes));
        for mut handshake in running.into_values() {
            handshake.closed().await;
        }
    }

    /// Closes the sessions of all clients and monitors.
    pub(super) fn close_sessions(&self) {
        lock(&self.clients).clear();
        self.peers().clear();
    }

    pub(super) fn counts(&self) -> Counts {
        Counts {
            handshakes: lock(&self.handshakes).len(),
            clients: lock(&self.clients).len(),
            peers: self.peers().len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_key_leaves_sessions_to_others_and_handshakes_get_the_remaining_descriptors() {
        let registry = Registry::new(1024, 140);
        let admitted = ["client.greedy", "client.other", "client.admin", "osd.0", "osd.1"].map(|name| {
            let entry = || ClientEntry {
                entity: name.parse().unwrap(),
                replies: mpsc::channel(1).0,
                shutdown: Shutdown::default(),
                timeout_ms: Arc::default(),
            };
            std::iter::from_fn(|| registry.add_client(128, entry())).count()
        });
        assert_eq!(admitted, [120, 3, 3, 2, 0]);
        (0..100).for_each(|_| drop(registry.add_handshake()));
        assert_eq!(registry.counts().handshakes, 12);
    }
}

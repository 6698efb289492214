//! The core's inbox: separate queues, so that clients never delay the quorum or Ceph's daemons.
//!
//! Internal events (finished writes, timers, admin requests) come first, then events of other monitors. Those of
//! daemons and those of clients then alternate, and a session has only a few places in its queue. Connections wait
//! while their queue is full, by count or by bytes. A flood of messages therefore only slows down its own connections.

use std::sync::Arc;

use mon_core::event::Event;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Instant;

use crate::engine::clock::sleep_until;

/// The sending end, for connections and the store's writer.
#[derive(Debug, Clone)]
pub struct EventSender {
    internal: mpsc::UnboundedSender<Event>,
    peers: Lane,
    daemons: Lane,
    clients: Lane,
}

/// A queue bounded in bytes. Each event has a minimum weight, which also bounds the number of events.
#[derive(Debug, Clone)]
struct Lane {
    events: mpsc::UnboundedSender<WeightedEvent>,
    /// One permit for each byte of free capacity.
    capacity: Arc<Semaphore>,
    weight_min: u32,
}

#[derive(Debug)]
struct LaneReceiver {
    events: mpsc::UnboundedReceiver<WeightedEvent>,
    capacity: Arc<Semaphore>,
}

/// The receiving end, for the event loop.
#[derive(Debug)]
pub struct EventReceiver {
    internal: mpsc::UnboundedReceiver<Event>,
    peers: LaneReceiver,
    /// The queues of daemons and of clients. It is the turn of the first.
    sessions: [LaneReceiver; 2],
}

/// The sending end of one session of a client or daemon.
#[derive(Debug)]
pub(crate) struct SessionSender<'a> {
    lane: &'a Lane,
    places: Arc<Semaphore>,
}

/// An event with its weight in bytes, and the place of its session.
type WeightedEvent = (Event, u32, Option<OwnedSemaphorePermit>);

/// The most events of one session that another one can wait behind.
const SESSION_EVENTS_MAX: usize = 32;

/// Capacity of a queue in bytes. A single message may exceed it.
const QUEUE_BYTES_MAX: u32 = 64 << 20;

#[derive(Debug, thiserror::Error)]
#[error("the monitor is stopping")]
pub struct Stopping;

/// Creates an inbox with the given limits on queued events.
pub(crate) fn channel(peers_max: u32, clients_max: u32) -> (EventSender, EventReceiver) {
    let (internal_tx, internal) = mpsc::unbounded_channel();
    let (peers_tx, peers) = Lane::new(peers_max);
    let (daemons_tx, daemons) = Lane::new(clients_max);
    let (clients_tx, clients) = Lane::new(clients_max);
    (
        EventSender { internal: internal_tx, peers: peers_tx, daemons: daemons_tx, clients: clients_tx },
        EventReceiver { internal, peers, sessions: [daemons, clients] },
    )
}

impl Lane {
    fn new(events_max: u32) -> (Self, LaneReceiver) {
        let (events, receiver) = mpsc::unbounded_channel();
        let room = Arc::new(Semaphore::new(QUEUE_BYTES_MAX as usize));
        let end = LaneReceiver { events: receiver, capacity: room.clone() };
        (Self { events, capacity: room, weight_min: QUEUE_BYTES_MAX / events_max }, end)
    }

    /// Queues an event, waiting until `bytes` of capacity are free.
    async fn put(
        &self,
        event: Event,
        bytes: usize,
        place: Option<OwnedSemaphorePermit>,
    ) -> Result<(), Stopping> {
        let weight = u32::try_from(bytes).unwrap_or(u32::MAX).clamp(self.weight_min, QUEUE_BYTES_MAX);
        self.capacity.acquire_many(weight).await.map_err(|_| Stopping)?.forget();
        self.events.send((event, weight, place)).map_err(|_| Stopping)
    }
}

impl LaneReceiver {
    fn try_take(&mut self) -> Option<Event> {
        let weighed = self.events.try_recv().ok()?;
        Some(self.release(weighed))
    }

    /// Frees the event's capacity. From here on the core's own limits apply.
    fn release(&self, (event, weight, _place): WeightedEvent) -> Event {
        self.capacity.add_permits(weight as usize);
        event
    }
}

impl Drop for LaneReceiver {
    fn drop(&mut self) {
        self.capacity.close();
    }
}

impl SessionSender<'_> {
    /// Like [`EventSender::client_message`], but first waits for one of the session's places.
    pub(crate) async fn send(&self, event: Event, bytes: usize) -> Result<(), Stopping> {
        self.lane.put(event, bytes, self.places.clone().acquire_owned().await.ok()).await
    }
}

impl EventSender {
    pub(crate) fn for_session(&self, is_daemon: bool) -> SessionSender<'_> {
        let lane = if is_daemon { &self.daemons } else { &self.clients };
        SessionSender { lane, places: Semaphore::new(SESSION_EVENTS_MAX).into() }
    }

    /// Sends an internal event. Their number is bounded by the work that the core has started.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub fn internal(&self, event: Event) -> Result<(), Stopping> {
        self.internal.send(event).map_err(|_| Stopping)
    }

    /// Sends an event of another monitor. Waits while the queue is full.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub async fn peer(&self, event: Event) -> Result<(), Stopping> {
        self.peers.put(event, 0, None).await
    }

    /// Like [`EventSender::peer`], but waits until `bytes` of capacity are free.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub async fn peer_message(&self, event: Event, bytes: usize) -> Result<(), Stopping> {
        self.peers.put(event, bytes, None).await
    }

    /// Sends an event of a client. Waits while the queue is full.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub async fn client(&self, event: Event) -> Result<(), Stopping> {
        self.clients.put(event, 0, None).await
    }

    /// Like [`EventSender::client`], but waits until `bytes` of capacity are free.
    ///
    /// # Errors
    /// When the engine has stopped.
    pub async fn client_message(&self, event: Event, bytes: usize) -> Result<(), Stopping> {
        self.clients.put(event, bytes, None).await
    }
}

impl EventReceiver {
    /// Returns whether all queues are empty.
    pub fn is_empty(&self) -> bool {
        self.internal.is_empty()
            && self.peers.events.is_empty()
            && self.sessions.iter().all(|it| it.events.is_empty())
    }

    /// Returns a queued event of another monitor, without waiting.
    pub fn try_peer(&mut self) -> Option<Event> {
        self.peers.try_take()
    }

    /// Returns a queued internal or peer event, which takes priority over any deadline. Cheaper than
    /// [`EventReceiver::next`], because it sets up no wait.
    pub fn try_urgent(&mut self) -> Option<Event> {
        self.internal.try_recv().ok().or_else(|| self.try_peer())
    }

    /// Returns a queued event of a client or daemon without waiting, unless the deadline has passed.
    pub fn try_client(&mut self, now: Instant, deadline: Option<Instant>) -> Option<Event> {
        if deadline.is_some_and(|at| at <= now) {
            return None;
        }
        self.sessions.reverse();
        self.sessions.iter_mut().find_map(LaneReceiver::try_take)
    }

    /// Waits for the next event in priority order. Returns `None` if the deadline comes first.
    pub async fn next(&mut self, deadline: Option<Instant>) -> Option<Event> {
        let [first, second] = &mut self.sessions;
        tokio::select! {
            biased;
            Some(event) = self.internal.recv() => Some(event),
            Some(weighed) = self.peers.events.recv() => Some(self.peers.release(weighed)),
            () = sleep_until(deadline) => None,
            Some(weighed) = first.events.recv() => Some(first.release(weighed)),
            Some(weighed) = second.events.recv() => Some(second.release(weighed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use mon_core::effect::WriteId;
    use mon_core::event::SessionId;

    use super::*;

    /// Queues one event of each kind, in reverse order of priority.
    async fn with_one_of_each() -> EventReceiver {
        let (sender, receiver) = channel(4, 4);
        sender.client(Event::ClientClosed { session: SessionId(1) }).await.unwrap();
        sender.peer(Event::PeerDown { peer: Default::default(), refused: false }).await.unwrap();
        sender.internal(Event::Persisted(WriteId(7))).unwrap();
        receiver
    }

    #[tokio::test]
    async fn internal_events_come_before_peers_and_peers_before_clients() {
        let mut receiver = with_one_of_each().await;
        assert!(matches!(receiver.next(None).await, Some(Event::Persisted(WriteId(7)))));
        assert!(matches!(receiver.next(None).await, Some(Event::PeerDown { .. })));
        assert!(matches!(receiver.next(None).await, Some(Event::ClientClosed { .. })));
    }

    #[tokio::test]
    async fn without_waiting_the_order_is_the_same_and_a_deadline_comes_before_clients() {
        let mut receiver = with_one_of_each().await;
        assert!(matches!(receiver.try_urgent(), Some(Event::Persisted(WriteId(7)))));
        assert!(matches!(receiver.try_urgent(), Some(Event::PeerDown { .. })));
        assert!(receiver.try_urgent().is_none());
        let now = Instant::now();
        let later = Some(now + std::time::Duration::from_millis(1));
        assert!(receiver.try_client(now, Some(now)).is_none());
        assert!(matches!(receiver.try_client(now, later), Some(Event::ClientClosed { .. })));
        assert!(receiver.try_client(now, later).is_none());
    }

    #[tokio::test]
    async fn senders_block_at_the_count_limit_until_the_engine_stops() {
        let (sender, mut receiver) = channel(2, 2);
        let alive = || Box::pin(sender.client(Event::ClientAlive { session: SessionId(1) }));
        assert!(alive().await.is_ok() && alive().await.is_ok());
        let (mut third, mut fourth) = (alive(), alive());
        assert!(poll_once(&mut third).await.is_none() && poll_once(&mut fourth).await.is_none());
        assert!(receiver.try_client(Instant::now(), None).is_some());
        assert!(matches!(poll_once(&mut third).await, Some(Ok(()))));
        assert!(poll_once(&mut fourth).await.is_none());
        drop(receiver);
        assert!(matches!(poll_once(&mut fourth).await, Some(Err(Stopping))));
    }

    #[tokio::test]
    async fn senders_block_at_the_byte_limit() {
        let (sender, mut receiver) = channel(100, 100);
        let half = QUEUE_BYTES_MAX as usize / 2;
        let alive = || Event::ClientAlive { session: SessionId(1) };
        let down = || Event::PeerDown { peer: Default::default(), refused: false };
        sender.client_message(alive(), half).await.unwrap();
        // A message larger than the whole capacity is queued alone.
        let mut huge = Box::pin(sender.client_message(alive(), usize::MAX));
        assert!(poll_once(&mut huge).await.is_none(), "there is no room");
        // Peers have a separate queue of the same capacity.
        sender.peer_message(down(), half).await.unwrap();
        let mut huge_peer = Box::pin(sender.peer_message(down(), usize::MAX));
        assert!(poll_once(&mut huge_peer).await.is_none(), "there is no room");
        assert!(matches!(receiver.next(None).await, Some(Event::PeerDown { .. })));
        assert!(poll_once(&mut huge_peer).await.is_some());
        assert!(poll_once(&mut huge).await.is_none(), "freeing peer capacity must not unblock a client");
        assert!(matches!(receiver.next(None).await, Some(Event::PeerDown { .. })));
        assert!(matches!(receiver.next(None).await, Some(Event::ClientAlive { .. })));
        assert!(poll_once(&mut huge).await.is_some());
        let mut small = Box::pin(sender.client_message(alive(), 1));
        assert!(poll_once(&mut small).await.is_none());
    }

    #[tokio::test]
    async fn one_session_does_not_fill_the_queue_and_a_daemon_overtakes_it() {
        let (sender, mut receiver) = channel(100, 100);
        let (greedy, other) = (sender.for_session(false), sender.for_session(false));
        let alive = || Event::ClientAlive { session: SessionId(1) };
        for _ in 0..SESSION_EVENTS_MAX {
            greedy.send(alive(), 0).await.unwrap();
        }
        let mut further = Box::pin(greedy.send(alive(), 0));
        assert!(poll_once(&mut further).await.is_none());
        other.send(alive(), 0).await.unwrap();
        sender.for_session(true).send(Event::ClientClosed { session: SessionId(2) }, 0).await.unwrap();
        let next = [(); 2].map(|()| receiver.try_client(Instant::now(), None));
        assert!(next.iter().any(|event| matches!(event, Some(Event::ClientClosed { .. }))));
        further.await.unwrap();
    }

    /// Polls a future exactly once.
    async fn poll_once<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
        std::future::poll_fn(|cx| match std::pin::Pin::new(&mut *future).poll(cx) {
            std::task::Poll::Ready(value) => std::task::Poll::Ready(Some(value)),
            std::task::Poll::Pending => std::task::Poll::Ready(None),
        })
        .await
    }
}

//! msgr2 sessions: lossless ones between monitors, which outlive connections, and lossy ones with clients.
//!
//! ```text
//!            poll_dial          attach_outgoing              SERVER_IDENT, RECONNECT_OK
//!   Idle ----------------> Dialing ------------> Identifying --------------------------> Open
//!    ^  ^                     |                      |  RESET, RETRY, RETRY_GLOBAL:        |
//!    |  +-- dial failed ------+                      |  resend an updated ident            |
//!    |                                               | WAIT: Waiting for the peer to dial  |
//!    +------------------- connection lost -----------+-------------------------------------+
//!   any state of a peer session -- attach_incoming, if the incoming side wins ------> Open
//! ```
//! A lossless session numbers its messages, keeps them until they are acknowledged, and after a reconnect resends
//! those that the peer did not receive. The receiver drops duplicates. Two cookies, one from each side, show
//! whether both still refer to the same session. `session/outgoing.rs` handles outgoing connections, and
//! `session/incoming.rs` incoming ones and connection races. Source: msgr2 protocol, "Message flow handshake", and
//! observed Ceph behaviour.

mod error;
mod event;
mod identity;
mod incoming;
mod outgoing;
mod queue;
mod timeout;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::message::RawMessage;

use crate::bug;
use crate::connection::{Connection, ConnectionError, Event};
use crate::limits::Limits;
use crate::session_frame::SessionFrame;
use error::frame_name;
use queue::Queue;

pub use error::SessionError;
pub use event::SessionEvent;
pub use identity::{GlobalSeq, Identity, OpenedPeer, SessionKey};
pub use incoming::Incoming;

/// About how many bytes [`Session::poll_transmit`] encodes at a time.
pub const TRANSMIT_BYTES: usize = 64 << 10;
/// After this many bytes, or 256 messages, an ack is sent without waiting for other outgoing data.
const UNACKNOWLEDGED_MAX: usize = 1 << 20;
const MESSAGE_WEIGHT_MIN: usize = UNACKNOWLEDGED_MAX / 256;

/// The size limit for outgoing messages, in bytes: a sane bound that keeps all segments within 32-bit lengths.
const MESSAGE_BYTES_MAX: usize = 1 << 30;

/// The kind of session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    /// Between monitors: lossless, either side connects.
    Peer,
    /// The client side of a session with a monitor: lossy, closes with its connection.
    Client,
    /// The server side of a session with a client: lossy, closes with its connection.
    Server,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// There is no connection. Dial at `dial_at`, if set.
    Idle { dial_at: Option<Duration> },
    /// The driver is connecting and authenticating.
    Dialing,
    /// The ident was sent, and the reply is pending.
    Identifying,
    /// The peer sent WAIT because it is dialling too. Dial again at `until`.
    Waiting { until: Duration },
    /// Messages flow.
    Open,
    /// Lossy sessions only: closed.
    Closed,
}

/// A session. See the crate's documentation for how to drive it.
pub struct Session {
    policy: Policy,
    identity: Arc<Identity>,
    limits: Arc<Limits>,
    global_seq: GlobalSeq,
    /// The peer's addresses, as configured or as it advertised them.
    peer: AddrVec,
    state: State,
    connection: Option<Connection>,
    events: VecDeque<SessionEvent>,
    queue: Queue,
    in_seq: u64,
    /// Weight of the messages that were received and not acknowledged.
    unacknowledged: usize,
    client_cookie: u64,
    /// The client cookie to use if the peer has lost the session.
    cookie_spare: u64,
    server_cookie: u64,
    peer_global_seq: u64,
    /// The time at which `peer_global_seq` was received.
    peer_global_seq_at: Duration,
    connect_seq: u64,
    /// Whether the session was open since the last dial, so that the next dial counts as a reconnect.
    was_open: bool,
    /// Whether to dial even when there is nothing to send.
    persistent: bool,
    backoff: Duration,
    /// The time since which the session has had no working connection.
    broken_since: Option<Duration>,
    features: u64,
    peer_number: i64,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { policy, peer, state, in_seq, connect_seq, .. } = self;
        write!(f, "Session({policy:?} with {peer}, {state:?}, in_seq {in_seq}, connect_seq {connect_seq})")
    }
}

impl Session {
    /// Creates a session without a connection. `peer` holds the monitor's addresses. For [`Policy::Server`] it may
    /// be empty, and is filled from the ident.
    #[must_use]
    pub fn new(
        policy: Policy,
        identity: Arc<Identity>,
        peer: AddrVec,
        limits: Arc<Limits>,
        global_seq: GlobalSeq,
    ) -> Self {
        Self {
            policy,
            identity,
            backoff: limits.backoff_min,
            limits,
            global_seq,
            peer,
            state: if policy == Policy::Client { State::Dialing } else { State::Idle { dial_at: None } },
            connection: None,
            events: VecDeque::new(),
            queue: Queue::default(),
            in_seq: 0,
            unacknowledged: 0,
            client_cookie: 0,
            cookie_spare: 0,
            server_cookie: 0,
            peer_global_seq: 0,
            peer_global_seq_at: Duration::ZERO,
            connect_seq: 0,
            was_open: false,
            persistent: false,
            broken_since: None,
            features: 0,
            peer_number: -1,
        }
    }

    /// Sets whether a peer session stays connected even when there is nothing to send.
    pub fn set_persistent(&mut self, now: Duration, persistent: bool) {
        self.persistent = persistent;
        if persistent && self.state == (State::Idle { dial_at: None }) {
            self.state = State::Idle { dial_at: Some(now) };
        }
    }

    /// Returns whether the session is open for messages.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// Returns whether a connection is attached. Close the socket when this becomes false.
    #[must_use]
    pub fn is_attached(&self) -> bool {
        self.connection.is_some()
    }

    /// Returns the peer's addresses.
    #[must_use]
    pub fn peer(&self) -> &AddrVec {
        &self.peer
    }

    /// Returns the number of messages and bytes that wait to be sent or acknowledged.
    #[must_use]
    pub fn queued(&self) -> (usize, usize) {
        (self.queue.len(), self.queue.bytes())
    }

    /// Returns whether a message waits to be written.
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        self.queue.has_unsent()
    }

    /// Returns the number of received bytes that do not form a complete frame yet.
    #[must_use]
    pub fn incomplete_bytes(&self) -> usize {
        self.connection.as_ref().map_or(0, Connection::incomplete_bytes)
    }

    /// Queues a message.
    ///
    /// # Errors
    /// Fails without queueing the message if the queue is full or the message is too large. The caller must then
    /// close the session, because a gap would break the delivery guarantee.
    pub fn send(&mut self, now: Duration, message: RawMessage) -> Result<(), SessionError> {
        let payload = message.payload_len();
        if payload > MESSAGE_BYTES_MAX {
            return Err(SessionError::MessageTooLarge(payload));
        }
        let (messages, bytes) = self.queued();
        if messages >= self.limits.queue_messages_max || bytes >= self.limits.queue_bytes_max {
            return Err(SessionError::QueueFull { messages, bytes });
        }
        self.queue.push(message);
        self.trim_unopened();
        if self.policy == Policy::Peer && self.state == (State::Idle { dial_at: None }) {
            self.state = State::Idle { dial_at: Some(now) };
        }
        Ok(())
    }

    /// Drops the selected messages among those that wait to be written, or written again. The peer tolerates the
    /// gap in the sequence numbers.
    pub fn discard_unsent(&mut self, is_selected: impl Fn(&RawMessage) -> bool) {
        self.queue.discard_unsent(is_selected);
    }

    /// Returns whether a peer session should connect now. Respond with [`Self::attach_outgoing`] or
    /// [`Self::handle_dial_failed`]. If an incoming connection was attached meanwhile, drop the attempt.
    pub fn poll_dial(&mut self, now: Duration) -> bool {
        match self.state {
            State::Idle { dial_at: Some(at) } | State::Waiting { until: at } if at <= now => {
                self.state = State::Dialing;
                if std::mem::take(&mut self.was_open) {
                    self.connect_seq += 1;
                }
                true
            }
            _ => false,
        }
    }

    /// Handles a connection attempt that failed before it was authenticated.
    pub fn handle_dial_failed(&mut self, now: Duration) {
        if self.state == State::Dialing {
            self.back_off(now);
            self.reset_if_expired(now);
        }
    }

    /// Buffers bytes from the attached connection. Then call [`Self::poll_event`] until it returns `None`.
    pub fn handle_bytes(&mut self, now: Duration, bytes: &[u8]) {
        let Some(connection) = &mut self.connection else { return };
        if let Err(error) = connection.handle_bytes(now, bytes) {
            self.fail(Some(now), error);
        }
    }

    /// Handles the loss of the attached connection's socket.
    pub fn handle_lost(&mut self, now: Duration, reason: impl Into<String>) {
        if self.connection.is_some() {
            self.fail(Some(now), ConnectionError::Socket(reason.into()));
        }
    }

    /// Closes the connection and the session.
    pub fn close(&mut self) {
        self.connection = None;
        self.state = State::Closed;
    }

    /// Returns the time at which to call [`Self::handle_timeout`] or [`Self::poll_dial`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        match self.state {
            State::Idle { dial_at } => dial_at,
            State::Waiting { until } => Some(until),
            State::Dialing | State::Closed => None,
            State::Identifying | State::Open => self.connection.as_ref().and_then(Connection::poll_timeout),
        }
    }

    /// Handles the expired timers of the attached connection.
    pub fn handle_timeout(&mut self, now: Duration) {
        let Some(connection) = &mut self.connection else { return };
        if let Err(error) = connection.handle_timeout(now) {
            self.fail(Some(now), error);
        }
    }

    /// Returns the next event.
    pub fn poll_event(&mut self, now: Duration) -> Option<SessionEvent> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Some(event);
            }
            let polled = self.connection.as_mut()?.poll_event();
            let result = match polled {
                Ok(None) => return None,
                Ok(Some(Event::Frame(SessionFrame::Message { seq, ack_seq, message }))) if self.is_open() => {
                    if self.record_received(seq, ack_seq, &message) {
                        return Some(SessionEvent::Message(message));
                    }
                    Ok(())
                }
                Ok(Some(Event::Frame(frame))) => self.handle_frame(now, frame),
                Ok(Some(Event::Alive)) => {
                    self.events.push_back(SessionEvent::Alive);
                    Ok(())
                }
                Ok(Some(
                    Event::Hello(_)
                    | Event::AuthRequest(_)
                    | Event::AuthRequestMore(_)
                    | Event::AuthReplyMore(_)
                    | Event::AuthBadMethod(_)
                    | Event::AuthDone(_)
                    | Event::Authenticated,
                )) => Err(ConnectionError::OutOfTurn),
                Err(error) => Err(error),
            };
            if let Err(error) = result {
                self.fail(Some(now), error);
            }
        }
    }

    /// Returns bytes to write to the attached connection's socket, about 64 KiB at a time. Call it again when they
    /// are written. Messages that are not polled stay in the queue and count against its limits.
    pub fn poll_transmit(&mut self, now: Duration) -> Option<Bytes> {
        if self.state == State::Open
            && let Err(error) = self.fill_output()
        {
            self.fail(Some(now), error);
        }
        self.connection.as_mut()?.poll_transmit()
    }

    fn fill_output(&mut self) -> Result<(), ConnectionError> {
        let Some(connection) = &mut self.connection else { return Ok(()) };
        let keep = self.policy == Policy::Peer;
        while connection.out_len() < TRANSMIT_BYTES {
            let Some((seq, message)) = self.queue.next(keep) else { break };
            connection.send_message(seq, self.in_seq, &message)?;
            self.unacknowledged = 0;
        }
        // Every message carries an ack, and a keepalive follows any idle period. A separate ack per message would
        // double the packets.
        if self.unacknowledged >= UNACKNOWLEDGED_MAX || (self.unacknowledged > 0 && connection.out_len() > 0)
        {
            self.unacknowledged = 0;
            connection.send(&SessionFrame::Ack { seq: self.in_seq })?;
        }
        Ok(())
    }

    /// Records a received message and its ack. Returns `false` for a duplicate.
    fn record_received(&mut self, seq: u64, ack_seq: u64, message: &RawMessage) -> bool {
        self.queue.acknowledge(ack_seq);
        if self.policy == Policy::Peer {
            self.unacknowledged += message.payload_len().max(MESSAGE_WEIGHT_MIN);
            if seq <= self.in_seq {
                return false;
            }
        }
        self.in_seq = seq;
        true
    }

    fn handle_frame(&mut self, now: Duration, frame: SessionFrame) -> Result<(), ConnectionError> {
        match (self.state, frame) {
            (State::Open, SessionFrame::Ack { seq }) => {
                self.queue.acknowledge(seq);
                Ok(())
            }
            (State::Identifying, SessionFrame::ServerIdent(ident)) => self.handle_server_ident(now, ident),
            (State::Identifying, SessionFrame::ReconnectOk { msg_seq }) if self.server_cookie != 0 => {
                self.queue.acknowledge_requeued(msg_seq);
                self.open(true);
                Ok(())
            }
            (State::Identifying, SessionFrame::MissingFeatures(features)) => {
                Err(SessionError::WeLack(features).into())
            }
            (State::Identifying, SessionFrame::Wait) => {
                self.connection = None;
                self.state = State::Waiting { until: now + self.limits.backoff_max };
                Ok(())
            }
            (State::Identifying, SessionFrame::Reset { full }) if self.server_cookie != 0 => {
                self.reset(full);
                self.resend_ident(0)
            }
            (State::Identifying, SessionFrame::Retry { connect_seq }) if self.server_cookie != 0 => {
                self.connect_seq = connect_seq.saturating_add(1);
                self.resend_ident(0)
            }
            (State::Identifying, SessionFrame::RetryGlobal { global_seq }) if self.server_cookie != 0 => {
                self.resend_ident(global_seq)
            }
            (_, frame) => Err(SessionError::Unexpected(frame_name(&frame)).into()),
        }
    }

    /// Resets the session after the peer has lost it (`full`), or never saw it established (the peer then still
    /// knows the client cookie).
    fn reset(&mut self, full: bool) {
        if full {
            self.queue.discard_sent();
            // The spare may equal the old cookie when this side abandons the session. The next attempt then
            // supplies a new one.
            self.client_cookie = if self.client_cookie == self.cookie_spare { 0 } else { self.cookie_spare };
            self.peer_global_seq = 0;
        }
        self.server_cookie = 0;
        self.connect_seq = 0;
        self.in_seq = 0;
        self.unacknowledged = 0;
        self.was_open = false;
    }

    fn open(&mut self, resumed: bool) {
        self.state = State::Open;
        self.broken_since = None;
        self.backoff = self.limits.backoff_min;
        self.was_open = true;
        if let Some(connection) = &mut self.connection {
            connection.set_established();
        }
        self.events.push_back(SessionEvent::Opened(OpenedPeer {
            addrs: self.peer.clone(),
            number: self.peer_number,
            features: self.features,
            resumed,
        }));
    }

    /// Drops all but the newest messages while no session is established, because no delivery guarantee applies
    /// yet.
    fn trim_unopened(&mut self) {
        if self.policy != Policy::Peer || self.state == State::Open || self.server_cookie != 0 {
            return;
        }
        while self.queue.len() > self.limits.unopened_messages_max {
            self.queue.drop_oldest();
        }
    }

    /// Resets a session that has been disconnected for longer than the reconnect timeout.
    fn reset_if_expired(&mut self, now: Duration) {
        let Some(since) = self.broken_since else { return };
        if self.server_cookie != 0 && now >= since + self.limits.reconnect_timeout {
            self.reset(true);
            self.trim_unopened();
        }
    }

    /// Drops the connection. If `now` is `None`, the backoff counts from the start of the clock, so the next dial
    /// is immediate.
    fn fail(&mut self, now: Option<Duration>, error: ConnectionError) {
        self.connection = None;
        self.queue.requeue();
        self.unacknowledged = 0;
        if bug::replays() {
            self.in_seq = 0;
        }
        if self.policy != Policy::Peer {
            self.state = State::Closed;
            self.events.push_back(SessionEvent::Closed(error));
            return;
        }
        let now = now.unwrap_or_default();
        if self.state == State::Open {
            self.broken_since = Some(now);
            let wanted = self.persistent || self.queue.has_unsent();
            self.state = State::Idle { dial_at: wanted.then_some(now) };
        } else {
            self.back_off(now);
            self.reset_if_expired(now);
        }
        self.events.push_back(SessionEvent::Down(error));
    }

    fn back_off(&mut self, now: Duration) {
        let wanted = self.persistent || self.queue.has_unsent();
        self.state = State::Idle { dial_at: wanted.then_some(now + self.backoff) };
        self.backoff = (self.backoff * 2).min(self.limits.backoff_max);
    }
}

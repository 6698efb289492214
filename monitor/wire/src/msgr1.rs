//! The monitor's side of msgr1, which the Linux kernel speaks unless it is given `ms_mode`.
//!
//! ```text
//! client                                        monitor
//! "ceph v027" | its address             <->     "ceph v027" | its address | the client's
//! connect                                ->
//!                                       <-      reply
//! frames                                <->     frames
//! ```
//! Sessions are lossy: they close with their connection, and nothing is acknowledged or resent. msgr1 has no
//! authentication of its own. The client logs in with ordinary messages, and the handshake limits apply until the
//! driver calls [`Session::set_authenticated`]. Otherwise a [`Session`] is driven like a msgr2
//! [`Session`](crate::Session).

mod connect;
mod error;
mod frame;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::encode::Decode;
use mon_types::features::Features;
use mon_types::message::RawMessage;
use mon_types::time::UTime;

use crate::session::TRANSMIT_BYTES;
use crate::{ConnectionError, Identity, Limits, OpenedPeer, SessionError, SessionEvent};
pub use connect::{BANNER, Connect, ConnectReply, PROTOCOL, TAG_CHALLENGE, TAG_READY, TAG_SEQ};
use connect::{CONNECT_LEN, GREETING_LEN};
pub use error::Msgr1Error;
pub use frame::{Frame, Signer};

/// The size limit for outgoing messages, in bytes.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
/// Bookkeeping bytes that each queued message is charged besides its payload.
const MESSAGE_OVERHEAD: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Banner,
    Connect,
    Login,
    Open,
    Closed,
}

/// A connection and its session.
pub struct Session {
    identity: Arc<Identity>,
    limits: Arc<Limits>,
    remote: SocketAddr,
    state: State,
    /// The address in the client's banner.
    addr: EntityAddr,
    /// The features that both sides have.
    features: Features,
    /// The entity type in the client's connect request.
    peer_kind: u32,
    input: BytesMut,
    /// Bytes that were received before authentication.
    handshake_bytes: usize,
    /// The banner, the connect reply and keepalive acks. They overtake queued messages.
    control: Vec<u8>,
    queue: VecDeque<RawMessage>,
    queue_bytes: usize,
    events: VecDeque<SessionEvent>,
    in_seq: u64,
    out_seq: u64,
    accepted_at: Duration,
    received_at: Duration,
    signer: Option<Box<Signer>>,
    acks: crate::keepalive::Acks,
}

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "msgr1::Session({}, {:?}, in_seq {})", self.remote, self.state, self.in_seq)
    }
}

impl Session {
    /// Creates a session for a connection from `remote`. Clients disconnect unless `public` is the address that
    /// they dialled.
    #[must_use]
    pub fn new(
        identity: Arc<Identity>,
        public: SocketAddr,
        remote: SocketAddr,
        limits: Arc<Limits>,
        now: Duration,
    ) -> Self {
        // The client adopts this IP, so an IPv4 client of a dual-stack socket must not see a mapped one.
        let remote = SocketAddr::new(remote.ip().to_canonical(), remote.port());
        Self {
            identity,
            limits,
            remote,
            state: State::Banner,
            addr: EntityAddr::default(),
            features: Features(0),
            peer_kind: 0,
            input: BytesMut::new(),
            handshake_bytes: 0,
            control: connect::greeting(public, remote),
            queue: VecDeque::new(),
            queue_bytes: 0,
            events: VecDeque::new(),
            in_seq: 0,
            out_seq: 0,
            accepted_at: now,
            received_at: now,
            signer: None,
            acks: Default::default(),
        }
    }

    /// Creates an open session for an outgoing connection after its handshake, with the features that both sides have.
    #[must_use]
    pub fn connected(
        identity: Arc<Identity>,
        remote: SocketAddr,
        features: Features,
        signer: Option<Box<Signer>>,
        limits: Arc<Limits>,
        now: Duration,
    ) -> Self {
        let signer = signer.filter(|_| features.contains(Features::MSG_AUTH));
        let accepted = Self::new(identity, remote, remote, limits, now);
        let mut session = Self { state: State::Login, control: Vec::new(), features, signer, ..accepted };
        session.set_authenticated(0);
        session
    }

    /// Returns the features that both sides have. They are known before the first message.
    #[must_use]
    pub fn features(&self) -> Features {
        self.features
    }

    /// Returns the entity type in the client's connect request, or 0 before that. It is not authenticated.
    #[must_use]
    pub fn peer_kind(&self) -> u32 {
        self.peer_kind
    }

    /// Returns whether the session is closed. [`Self::poll_transmit`] may still have a connect reply that rejects
    /// the client.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.state == State::Closed
    }

    /// Returns the number of bytes that wait to be sent, or to become a complete frame.
    #[must_use]
    pub fn buffered_bytes(&self) -> usize {
        self.input.len() + self.control.len() + self.queue_bytes
    }

    /// Marks the client as authenticated: lifts the handshake limits and reports [`SessionEvent::Opened`].
    pub fn set_authenticated(&mut self, global_id: u64) {
        if self.state == State::Login {
            self.state = State::Open;
            self.events.push_back(SessionEvent::Opened(OpenedPeer {
                addrs: AddrVec([self.addr].into()),
                number: i64::try_from(global_id).unwrap_or(-1),
                features: self.features.0,
                resumed: false,
            }));
        }
    }

    /// Buffers received bytes. Then call [`Self::poll_event`] until it returns `None`.
    pub fn handle_bytes(&mut self, now: Duration, bytes: &[u8]) {
        match self.state {
            State::Closed => return,
            State::Open => {}
            State::Banner | State::Connect | State::Login => {
                self.handshake_bytes += bytes.len();
                if self.handshake_bytes > self.limits.handshake_bytes_max {
                    return self.fail(ConnectionError::HandshakeTooLong(self.limits.handshake_bytes_max));
                }
            }
        }
        self.received_at = now;
        self.input.extend_from_slice(bytes);
    }

    /// Handles a socket that was closed or failed.
    pub fn handle_lost(&mut self, reason: impl Into<String>) {
        self.fail(ConnectionError::Socket(reason.into()));
    }

    /// Closes the session without an event.
    pub fn close(&mut self) {
        self.state = State::Closed;
        self.input = BytesMut::new();
        self.queue = VecDeque::new();
        self.queue_bytes = 0;
    }

    /// Returns the time at which to call [`Self::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let ack = self.acks.deadline().filter(|_| !self.is_closed());
        self.deadline().map(|(at, _)| at).into_iter().chain(ack).min()
    }

    /// Makes the client reconnect after this time without an ack, from its next keepalive on. `None` leaves it its own
    /// timeout.
    pub fn set_client_timeout(&mut self, timeout: Option<Duration>) {
        self.acks.timeout = timeout;
    }

    /// Closes the session if the handshake timeout or the idle timeout has expired.
    pub fn handle_timeout(&mut self, now: Duration) {
        if let Some((_, error)) = self.deadline().filter(|(at, _)| now >= *at) {
            self.fail(error);
        } else if let Some(stamp) = self.acks.poll_extra(now).filter(|_| self.control.is_empty()) {
            self.queue_ack(stamp);
        }
    }

    /// Returns the next event. Messages before [`SessionEvent::Opened`] come from an unauthenticated client.
    pub fn poll_event(&mut self) -> Option<SessionEvent> {
        while self.events.is_empty() {
            match self.advance() {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => self.fail(error),
            }
        }
        if self.input.is_empty() {
            // Clients are many and mostly idle, so they keep no buffers.
            self.input = BytesMut::new();
        }
        self.events.pop_front()
    }

    /// Queues a message.
    ///
    /// # Errors
    /// Fails if the queue is full or the message is too large. The caller must then close the session.
    pub fn send(&mut self, message: RawMessage) -> Result<(), SessionError> {
        let payload = message.payload_len();
        if payload > MESSAGE_BYTES_MAX {
            return Err(SessionError::MessageTooLarge(payload));
        }
        let (messages, bytes) = (self.queue.len(), self.queue_bytes);
        if messages >= self.limits.queue_messages_max || bytes >= self.limits.queue_bytes_max {
            return Err(SessionError::QueueFull { messages, bytes });
        }
        if matches!(self.state, State::Login | State::Open) {
            self.queue_bytes += MESSAGE_OVERHEAD + payload;
            self.queue.push_back(message);
        }
        Ok(())
    }

    /// Returns bytes to write to the socket, about 64 KiB at a time. Call it again when they are written.
    pub fn poll_transmit(&mut self) -> Option<Bytes> {
        let mut out = std::mem::take(&mut self.control);
        let source = (self.identity.kind as u8, self.identity.number.unwrap_or(-1));
        while out.len() < TRANSMIT_BYTES {
            let Some(message) = self.queue.pop_front() else { break };
            self.queue_bytes -= MESSAGE_OVERHEAD + message.payload_len();
            self.out_seq += 1;
            let start = out.len();
            Frame::Message { seq: self.out_seq, source, message }.encode(self.features, &mut out);
            if let Some(signer) = &self.signer {
                frame::sign(&mut out[start..], signer);
            }
        }
        if self.queue.is_empty() {
            self.queue = VecDeque::new();
        }
        (!out.is_empty()).then(|| out.into())
    }

    fn deadline(&self) -> Option<(Duration, ConnectionError)> {
        match self.state {
            State::Banner | State::Connect | State::Login => {
                let max = self.limits.handshake_timeout;
                Some((self.accepted_at + max, ConnectionError::HandshakeTooSlow(max)))
            }
            State::Open => {
                self.limits.idle_timeout.map(|max| (self.received_at + max, ConnectionError::Silent(max)))
            }
            State::Closed => None,
        }
    }

    /// Consumes the next unit of the input. Returns whether there was a complete one.
    fn advance(&mut self) -> Result<bool, ConnectionError> {
        let bytes_max = match self.state {
            State::Banner => return Ok(self.read_banner()?),
            State::Connect => return Ok(self.read_connect()?),
            State::Closed => return Ok(false),
            State::Login => self.limits.handshake_frame_bytes_max,
            State::Open => self.limits.message_bytes_max,
        };
        let is_trusted = self.signer.as_ref().is_none_or(|signer| frame::is_signed(&self.input, signer));
        let Some(frame) = Frame::decode(&mut self.input, self.features, bytes_max)? else { return Ok(false) };
        match frame {
            Frame::Message { .. } if !is_trusted => return Err(Msgr1Error::Signature.into()),
            // As in ceph-mon, a repeated sequence number is dropped and a gap is accepted.
            Frame::Message { seq, message, .. } if seq > self.in_seq => {
                self.in_seq = seq;
                self.events.push_back(SessionEvent::Message(message));
            }
            Frame::Message { .. } | Frame::Ack(_) | Frame::Keepalive2Ack(_) => {}
            Frame::Keepalive => self.events.push_back(SessionEvent::Alive),
            Frame::Keepalive2(time) => {
                if self.control.len() >= self.limits.control_bytes_max {
                    return Err(ConnectionError::NotReading(self.limits.control_bytes_max));
                }
                let stamp = UTime { sec: time as u32, nsec: (time >> 32) as u32 };
                let stamp = self.acks.answer(self.received_at, stamp);
                self.queue_ack(stamp);
                self.events.push_back(SessionEvent::Alive);
            }
        }
        Ok(true)
    }

    fn queue_ack(&mut self, stamp: UTime) {
        let time = u64::from(stamp.sec) | u64::from(stamp.nsec) << 32;
        Frame::Keepalive2Ack(time).encode(self.features, &mut self.control);
    }

    fn read_banner(&mut self) -> Result<bool, Msgr1Error> {
        let Some(addr) = connect::decode_greeting(&self.input, self.remote)? else { return Ok(false) };
        self.input.advance(GREETING_LEN);
        self.addr = addr;
        self.state = State::Connect;
        Ok(true)
    }

    fn read_connect(&mut self) -> Result<bool, Msgr1Error> {
        let Some(bytes) = self.input.get(..CONNECT_LEN) else { return Ok(false) };
        let connect = Connect::from_bytes(bytes)?;
        self.input.advance(CONNECT_LEN);
        connect.write_reply(&self.identity, &mut self.control)?;
        self.features = Features(connect.features & self.identity.features_supported);
        self.peer_kind = connect.host_type;
        self.state = State::Login;
        Ok(true)
    }

    fn fail(&mut self, error: ConnectionError) {
        if self.state != State::Closed {
            self.close();
            self.events.push_back(SessionEvent::Closed(error));
        }
    }
}

//! The state machine of one msgr2 connection: banner, HELLO, authentication, signatures, then session frames, with
//! keepalives and timeouts.
//!
//! ```text
//! connector                       acceptor
//! banner, HELLO            <->    banner, then HELLO in answer         Event::Hello (connector)
//! AUTH_REQUEST              ->                                         Event::AuthRequest
//!                          <-     AUTH_REPLY_MORE | AUTH_BAD_METHOD    Event::AuthReplyMore, ..
//! AUTH_REQUEST_MORE         ->                                         Event::AuthRequestMore
//!                          <-     AUTH_DONE                            Event::AuthDone
//! AUTH_SIGNATURE           <->    AUTH_SIGNATURE  (first in the new mode)   Event::Authenticated
//! (COMPRESSION_REQUEST      ->    COMPRESSION_DONE: off)
//! idents, messages, ..     <->                                         Event::Frame
//! ```
//! After each event of the exchange, nothing more is read until the application responds.

mod auth_exchange;
mod error;

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use mon_types::addr::EntityAddr;
use mon_types::encode::Encode;
use mon_types::entity::EntityType;
use mon_types::message::RawMessage;
use mon_types::time::UTime;

use crate::auth::{AuthBadMethod, AuthDone, AuthRequest, Hello, Mode};
use crate::banner;
use crate::crypto::{self, Transcript};
use crate::frame::{Frame, FrameReader, FrameWriter};
use crate::limits::Limits;
use crate::session_frame::{MESSAGE_HEADER_LEN, SessionFrame, decode_body, write_message};
use crate::tag::Tag;

pub use error::ConnectionError;

/// An event on a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Connector: the peer's HELLO arrived. Answer with [`Connection::auth_request`].
    Hello(Hello),
    /// Acceptor: answer with [`Connection::auth_reply_more`], [`Connection::auth_done`] or
    /// [`Connection::auth_bad_method`].
    AuthRequest(AuthRequest),
    /// Acceptor: the method's next payload. Answer as for [`Event::AuthRequest`].
    AuthRequestMore(Bytes),
    /// Connector: the method's next payload. Answer with [`Connection::auth_request_more`].
    AuthReplyMore(Bytes),
    /// Connector: the request was rejected. Send another [`Connection::auth_request`], or close the connection.
    AuthBadMethod(AuthBadMethod),
    /// Connector: the request was accepted. If the payload authenticates the peer, call
    /// [`Connection::auth_complete`].
    AuthDone(AuthDone),
    /// Both signatures match. Identification comes next.
    Authenticated,
    Frame(SessionFrame),
    /// The peer sent a keepalive, which was acknowledged.
    Alive,
}

/// The local side of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// This side initiated the connection.
    Connector,
    /// This side accepted the connection.
    Acceptor,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Banner,
    Hello,
    /// Waiting for the application to respond to an event.
    Application,
    /// Waiting for a reply (connector), or for a first or further request (acceptor).
    Auth,
    /// Waiting for AUTH_SIGNATURE.
    Signature,
    Session,
}

/// The state of one connection. See the crate's documentation for how to drive it.
pub struct Connection {
    side: Side,
    phase: Phase,
    limits: Arc<Limits>,
    local_kind: EntityType,
    remote: EntityAddr,
    reader: FrameReader,
    writer: FrameWriter,
    out: BytesMut,
    transcript: Option<Box<Transcript>>,
    /// The signature that the peer must send.
    expected_signature: [u8; 32],
    modes_offered: Vec<u32>,
    first_request_seen: bool,
    peer_kind: u8,
    global_id: u64,
    mode: Option<Mode>,
    /// Whether the session is established. From then on, only the idle timeout applies.
    established: bool,
    opened_at: Duration,
    received_at: Duration,
    keepalive_sent_at: Option<Duration>,
    pub(crate) acks: crate::keepalive::Acks,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { side, phase, remote, mode, .. } = self;
        write!(f, "Connection({side:?}, {remote}, {phase:?}, {mode:?})")
    }
}

impl Connection {
    /// Starts a connection over a socket that was connected (`Connector`) or accepted (`Acceptor`) at `now`.
    /// `remote` is the peer's address, which is sent to it in HELLO.
    #[must_use]
    pub fn new(
        side: Side,
        our_kind: EntityType,
        remote: EntityAddr,
        limits: Arc<Limits>,
        now: Duration,
    ) -> Self {
        let banner = banner::encode();
        let transcript = Transcript { sent: banner.clone(), received: Vec::new() };
        Self {
            side,
            phase: Phase::Banner,
            limits,
            local_kind: our_kind,
            remote,
            reader: FrameReader::default(),
            writer: FrameWriter::default(),
            out: BytesMut::from(banner.as_slice()),
            transcript: Some(Box::new(transcript)),
            expected_signature: [0; 32],
            modes_offered: Vec::new(),
            first_request_seen: false,
            peer_kind: 0,
            global_id: 0,
            mode: None,
            established: false,
            opened_at: now,
            received_at: now,
            keepalive_sent_at: None,
            acks: Default::default(),
        }
    }

    /// Returns the time at which the socket was connected or accepted.
    pub(crate) fn opened_at(&self) -> Duration {
        self.opened_at
    }

    /// Returns the time at which bytes were last received.
    pub(crate) fn received_at(&self) -> Duration {
        self.received_at
    }

    /// Returns the local side.
    #[must_use]
    pub fn side(&self) -> Side {
        self.side
    }

    /// Returns the entity type in the peer's HELLO, or 0 before that. It is not authenticated.
    #[must_use]
    pub fn peer_kind(&self) -> u8 {
        self.peer_kind
    }

    /// Returns the global ID that authentication assigned to the connector.
    #[must_use]
    pub fn global_id(&self) -> u64 {
        self.global_id
    }

    /// Returns the connection mode, once authentication has chosen it.
    #[must_use]
    pub fn mode(&self) -> Option<Mode> {
        self.mode
    }

    /// Returns the peer's address.
    #[must_use]
    pub fn remote(&self) -> EntityAddr {
        self.remote
    }

    /// Returns the number of received bytes that do not form a complete frame yet.
    #[must_use]
    pub fn incomplete_bytes(&self) -> usize {
        self.reader.incomplete_bytes()
    }

    /// Buffers received bytes. Drain [`Self::poll_event`] before passing in more.
    ///
    /// # Errors
    /// Any error is fatal to the connection.
    pub fn handle_bytes(&mut self, now: Duration, bytes: &[u8]) -> Result<(), ConnectionError> {
        self.received_at = now;
        self.keepalive_sent_at = None;
        let bytes_max = self.frame_bytes_max() * 2 + (64 << 10);
        if self.reader.pending().len() > bytes_max {
            return Err(ConnectionError::Ahead);
        }
        self.reader.push(bytes);
        Ok(())
    }

    /// Returns the next event from the bytes received so far.
    ///
    /// # Errors
    /// Any error is fatal to the connection.
    pub fn poll_event(&mut self) -> Result<Option<Event>, ConnectionError> {
        loop {
            let event = match self.phase {
                Phase::Application => return Ok(None),
                Phase::Banner => {
                    let Some(length) = banner::decode(self.reader.pending())? else { return Ok(None) };
                    let banner = self.reader.pending().split_to(length);
                    if let Some(transcript) = &mut self.transcript {
                        transcript.received.extend_from_slice(&banner);
                    }
                    self.phase = Phase::Hello;
                    // The acceptor sends HELLO only in reply. Sent together with the banner, it would reach Ceph's
                    // `ceph ping` before that is ready for it, and crash the client.
                    if self.side == Side::Connector {
                        self.send_hello()?;
                    }
                    None
                }
                Phase::Hello | Phase::Auth | Phase::Signature | Phase::Session => {
                    let Some(frame) = self.next_frame()? else { return Ok(None) };
                    self.handle_frame(frame)?
                }
            };
            if event.is_some() {
                return Ok(event);
            }
        }
    }

    /// Returns bytes to write to the socket. Call it until it returns `None`.
    pub fn poll_transmit(&mut self) -> Option<Bytes> {
        (!self.out.is_empty()).then(|| std::mem::take(&mut self.out).freeze())
    }

    /// Returns the time at which to call [`Self::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let handshake = (!self.established).then(|| self.opened_at + self.limits.handshake_timeout);
        let silence = self.limits.idle_timeout.map(|max| self.received_at + max);
        let keepalive = match self.limits.keepalive_after {
            Some(after) if self.established && self.keepalive_sent_at.is_none() => {
                Some(self.received_at + after)
            }
            _ => None,
        };
        [handshake, silence, keepalive, self.acks.deadline()].into_iter().flatten().min()
    }

    /// Handles expired timers: sends a keepalive to an idle peer, or times the connection out.
    ///
    /// # Errors
    /// Fails if the handshake timeout or the idle timeout has expired.
    pub fn handle_timeout(&mut self, now: Duration) -> Result<(), ConnectionError> {
        let age_max = self.limits.handshake_timeout;
        if !self.established && now >= self.opened_at + age_max {
            return Err(ConnectionError::HandshakeTooSlow(age_max));
        }
        if let Some(max) = self.limits.idle_timeout
            && now >= self.received_at + max
        {
            return Err(ConnectionError::Silent(max));
        }
        if let Some(after) = self.limits.keepalive_after
            && self.established
            && self.keepalive_sent_at.is_none()
            && now >= self.received_at + after
        {
            self.keepalive_sent_at = Some(now);
            self.write(Tag::Keepalive2, &UTime::from_duration(now))?;
        }
        if let Some(stamp) = self.acks.poll_extra(now).filter(|_| self.out.is_empty()) {
            self.write(Tag::Keepalive2Ack, &stamp)?;
        }
        Ok(())
    }

    /// Sends a session frame on behalf of the session's state machine.
    pub(crate) fn send(&mut self, frame: &SessionFrame) -> Result<(), ConnectionError> {
        Ok(frame.write(&mut self.writer, &mut self.out)?)
    }

    pub(crate) fn send_message(
        &mut self,
        seq: u64,
        ack_seq: u64,
        message: &RawMessage,
    ) -> Result<(), ConnectionError> {
        Ok(write_message(&mut self.writer, seq, ack_seq, message, &mut self.out)?)
    }

    /// Returns the number of bytes that are waiting for `poll_transmit`.
    pub(crate) fn out_len(&self) -> usize {
        self.out.len()
    }

    /// Replaces the limits. A listener does not know yet whether a client or a monitor is connecting.
    pub(crate) fn set_limits(&mut self, limits: Arc<Limits>) {
        self.limits = limits;
    }

    /// Marks the session as established, which cancels the handshake timeout.
    pub(crate) fn set_established(&mut self) {
        self.established = true;
    }

    fn frame_bytes_max(&self) -> usize {
        match self.phase {
            Phase::Session => self.limits.message_bytes_max + MESSAGE_HEADER_LEN,
            Phase::Banner | Phase::Hello | Phase::Application | Phase::Auth | Phase::Signature => {
                self.limits.handshake_frame_bytes_max
            }
        }
    }

    fn next_frame(&mut self) -> Result<Option<Frame>, ConnectionError> {
        let bytes_max = self.frame_bytes_max();
        let Some(transcript) = &mut self.transcript else { return Ok(self.reader.next(bytes_max, None)?) };
        let frame = self.reader.next(bytes_max, Some(&mut transcript.received))?;
        if transcript.received.len() > self.limits.handshake_bytes_max {
            return Err(ConnectionError::HandshakeTooLong(self.limits.handshake_bytes_max));
        }
        Ok(frame)
    }

    fn handle_frame(&mut self, frame: Frame) -> Result<Option<Event>, ConnectionError> {
        let tag = frame.tag;
        let first = &frame.segments[0];
        let malformed = |error| ConnectionError::Malformed { tag, error };
        match (self.phase, self.side, tag) {
            (Phase::Hello, side, Tag::Hello) => {
                let hello: Hello = decode_body(first).map_err(malformed)?;
                self.peer_kind = hello.kind;
                match side {
                    Side::Acceptor => {
                        self.send_hello()?;
                        self.phase = Phase::Auth;
                        Ok(None)
                    }
                    Side::Connector => self.yield_to_application(Event::Hello(hello)),
                }
            }
            (Phase::Auth, Side::Acceptor, Tag::AuthRequest) if !self.first_request_seen => {
                let request: AuthRequest = decode_body(first).map_err(malformed)?;
                self.first_request_seen = true;
                self.modes_offered.clone_from(&request.preferred_modes);
                self.yield_to_application(Event::AuthRequest(request))
            }
            (Phase::Auth, Side::Acceptor, Tag::AuthRequestMore) if self.first_request_seen => {
                let payload = decode_body(first).map_err(malformed)?;
                self.yield_to_application(Event::AuthRequestMore(payload))
            }
            (Phase::Auth, Side::Connector, Tag::AuthReplyMore) => {
                let payload = decode_body(first).map_err(malformed)?;
                self.yield_to_application(Event::AuthReplyMore(payload))
            }
            (Phase::Auth, Side::Connector, Tag::AuthBadMethod) => {
                let refusal = decode_body(first).map_err(malformed)?;
                self.yield_to_application(Event::AuthBadMethod(refusal))
            }
            (Phase::Auth, Side::Connector, Tag::AuthDone) => {
                let done: AuthDone = decode_body(first).map_err(malformed)?;
                let offered = self.modes_offered.contains(&done.mode);
                let Some(mode) = Mode::from_number(done.mode).filter(|_| offered) else {
                    return Err(ConnectionError::Mode(done.mode));
                };
                self.global_id = done.global_id;
                self.mode = Some(mode);
                self.yield_to_application(Event::AuthDone(done))
            }
            (Phase::Signature, _, Tag::AuthSignature) => {
                if !crypto::constant_time_eq(first, &self.expected_signature) {
                    return Err(ConnectionError::BadSignature);
                }
                self.phase = Phase::Session;
                Ok(Some(Event::Authenticated))
            }
            (Phase::Session, _, _) => self.handle_session_frame(frame),
            _ => Err(ConnectionError::Unexpected(tag)),
        }
    }

    fn handle_session_frame(&mut self, frame: Frame) -> Result<Option<Event>, ConnectionError> {
        let tag = frame.tag;
        let malformed = |error| ConnectionError::Malformed { tag, error };
        let frame = match SessionFrame::decode(frame).map_err(malformed)? {
            Ok(frame) => return Ok(Some(Event::Frame(frame))),
            Err(other) => other,
        };
        match (tag, self.side) {
            (Tag::Keepalive2, _) => {
                let stamp: UTime = decode_body(&frame.segments[0]).map_err(malformed)?;
                self.check_output_backlog()?;
                let stamp = self.acks.answer(self.received_at, stamp);
                self.write(Tag::Keepalive2Ack, &stamp)?;
                Ok(Some(Event::Alive))
            }
            (Tag::Keepalive2Ack, _) => Ok(None),
            // The banner does not offer compression. A peer that requests it anyway gets the reply "off".
            (Tag::CompressionRequest, Side::Acceptor) if !self.established => {
                self.check_output_backlog()?;
                self.write(Tag::CompressionDone, &(false, 0u32))?;
                Ok(None)
            }
            _ => Err(ConnectionError::Unexpected(tag)),
        }
    }

    fn check_output_backlog(&self) -> Result<(), ConnectionError> {
        // The session's queue is bounded elsewhere, and is moved here in chunks.
        match self.out.len() > self.limits.control_bytes_max + crate::session::TRANSMIT_BYTES {
            true => Err(ConnectionError::NotReading(self.limits.control_bytes_max)),
            false => Ok(()),
        }
    }

    fn send_hello(&mut self) -> Result<(), ConnectionError> {
        self.write(Tag::Hello, &Hello { kind: self.local_kind as u8, seen: self.remote })
    }

    fn yield_to_application(&mut self, event: Event) -> Result<Option<Event>, ConnectionError> {
        self.phase = Phase::Application;
        Ok(Some(event))
    }

    fn write(&mut self, tag: Tag, content: &dyn Encode) -> Result<(), ConnectionError> {
        let mut bytes = Vec::new();
        content.encode(&mut bytes);
        let start = self.out.len();
        self.writer.write(tag, [&bytes, &[], &[], &[]], &mut self.out)?;
        if let Some(transcript) = &mut self.transcript {
            transcript.sent.extend_from_slice(&self.out[start..]);
            if transcript.sent.len() > self.limits.handshake_bytes_max {
                return Err(ConnectionError::HandshakeTooLong(self.limits.handshake_bytes_max));
            }
        }
        Ok(())
    }
}

//! A single connection to a monitor.

use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use mon_cephx::client::{ClientHandshake, ClientSession};
use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::id::GlobalId;
use mon_types::message::{Envelope, RawMessage};
use mon_types::release::Release;
use mon_wire::auth::AuthMethod;
use mon_wire::{
    Connection, ConnectionError, Event, GlobalSeq, Identity, Limits, Policy, Secret, Session, SessionEvent,
    Side,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

use crate::error::LinkError;
use crate::target::Target;

/// An open session with a monitor.
pub(crate) struct Link {
    monitor: SocketAddr,
    stream: TcpStream,
    session: Session,
    clock: Clock,
    /// The time of the last socket or timer event. The session measures its timeouts from these events only.
    now: Duration,
    outgoing: Bytes,
    /// Fires no later than the session's next deadline. It is not reset for each message, which would be costly.
    timer: Pin<Box<Sleep>>,
}

/// The time since the link was created, in the form that the state machines take.
#[derive(Clone, Copy)]
struct Clock(Instant);

impl Clock {
    fn now(self) -> Duration {
        self.0.elapsed()
    }
}

/// The size of one socket read, in bytes.
const READ_BYTES: usize = 16 << 10;

/// How a client presents itself.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Role {
    /// Its address, if it is a daemon.
    pub(crate) daemon: Option<EntityAddr>,
    pub(crate) features: Features,
}

impl Default for Role {
    fn default() -> Self {
        Self { daemon: None, features: Features::all(Release::Tentacle) }
    }
}

impl Link {
    /// Connects, authenticates (keeping the global ID of an earlier session) and identifies.
    pub(crate) async fn open(
        monitor: SocketAddr,
        target: &Target,
        role: Role,
        earlier: Option<&ClientSession>,
    ) -> Result<(Self, Option<ClientSession>), LinkError> {
        let waited = target.connect_timeout;
        match tokio::time::timeout(waited, Self::open_without_timeout(monitor, target, role, earlier)).await {
            Ok(result) => result,
            Err(_) => Err(LinkError::Slow { monitor, waited }),
        }
    }

    async fn open_without_timeout(
        monitor: SocketAddr,
        target: &Target,
        role: Role,
        earlier: Option<&ClientSession>,
    ) -> Result<(Self, Option<ClientSession>), LinkError> {
        let Role { daemon, features } = role;
        let socket_error = |error| LinkError::Socket { monitor, error: Arc::new(error) };
        let protocol_error = |error| LinkError::Protocol { monitor, error: Box::new(error) };
        let clock = Clock(Instant::now());
        let mut stream = TcpStream::connect(monitor).await.map_err(socket_error)?;
        stream.set_nodelay(true).map_err(socket_error)?;

        let limits = Arc::new(limits(target));
        let remote = EntityAddr::msgr2(monitor);
        let kind = if daemon.is_some() { target.entity.kind } else { EntityType::Client };
        let mut connection = Connection::new(Side::Connector, kind, remote, Arc::clone(&limits), clock.now());
        let mut handshake = Handshake { target, monitor, earlier, seen: EntityAddr::default(), cephx: None };
        let mut received = BytesMut::with_capacity(READ_BYTES);
        let auth = loop {
            if let Some(event) = connection.poll_event().map_err(protocol_error)? {
                if matches!(event, Event::Authenticated) {
                    break handshake.cephx.take().and_then(|(_, session)| session);
                }
                handshake.handle(&mut connection, event)?;
                continue;
            }
            while let Some(bytes) = connection.poll_transmit() {
                stream.write_all(&bytes).await.map_err(socket_error)?;
            }
            if stream.read_buf(&mut received).await.map_err(socket_error)? == 0 {
                return Err(protocol_error(ConnectionError::Socket("closed during the handshake".into())));
            }
            connection.handle_bytes(clock.now(), &received.split()).map_err(protocol_error)?;
        };

        let mut addr = handshake.seen;
        addr.kind = AddrType::Any;
        addr.nonce = rand::random();
        if let Some(socket) = &mut addr.socket {
            socket.set_port(0);
        }
        let identity = Arc::new(Identity {
            kind,
            addrs: AddrVec([daemon.unwrap_or(addr)].into()),
            number: daemon.and_then(|_| target.entity.id.parse().ok()),
            features_supported: features.0,
            features_required: 0,
        });
        // Monitors keep no global sequence number from an earlier session that this one would have to exceed.
        let global_seq = GlobalSeq::starting_at(0);
        let mut session = Session::new(Policy::Client, identity, AddrVec::msgr2(monitor), limits, global_seq);
        session.attach_outgoing(connection, rand::random());
        let timer = Box::pin(tokio::time::sleep(Duration::ZERO));
        let mut link =
            Self { monitor, stream, session, clock, now: clock.now(), outgoing: Bytes::new(), timer };
        link.wait_opened().await?;
        Ok((link, auth))
    }

    async fn wait_opened(&mut self) -> Result<(), LinkError> {
        loop {
            while let Some(event) = self.session.poll_event(self.now) {
                match event {
                    SessionEvent::Opened(_) => return Ok(()),
                    SessionEvent::Message(_) | SessionEvent::Alive => {}
                    SessionEvent::Down(error) | SessionEvent::Closed(error) => {
                        return Err(self.protocol_error(error));
                    }
                }
            }
            self.exchange().await?;
        }
    }

    /// Returns the monitor's address.
    pub(crate) fn monitor(&self) -> SocketAddr {
        self.monitor
    }

    /// Queues a message. It is sent while [`Link::next`] is awaited.
    pub(crate) fn send(&mut self, message: &Envelope) -> Result<(), LinkError> {
        self.send_raw(message.to_raw())
    }

    /// Queues a message that is already encoded.
    pub(crate) fn send_raw(&mut self, message: RawMessage) -> Result<(), LinkError> {
        self.session.send(self.now, message).map_err(|error| self.protocol_error(error.into()))
    }

    /// Returns the next message. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<Envelope, LinkError> {
        loop {
            while let Some(event) = self.session.poll_event(self.now) {
                match event {
                    SessionEvent::Message(raw) => return self.decode(&raw),
                    SessionEvent::Opened(_) | SessionEvent::Alive => {}
                    SessionEvent::Down(error) | SessionEvent::Closed(error) => {
                        return Err(self.protocol_error(error));
                    }
                }
            }
            self.exchange().await?;
        }
    }

    fn decode(&self, raw: &RawMessage) -> Result<Envelope, LinkError> {
        let monitor = self.monitor;
        Envelope::decode(raw).map_err(|error| LinkError::Message { monitor, kind: raw.kind, error })
    }

    /// Writes or reads some bytes, or waits for the session's next deadline. Cancel-safe: unwritten bytes stay in
    /// `outgoing`.
    async fn exchange(&mut self) -> Result<(), LinkError> {
        let result = std::future::poll_fn(|cx| self.poll_exchange(cx)).await;
        result.map_err(|error| LinkError::Socket { monitor: self.monitor, error: Arc::new(error) })
    }

    fn poll_exchange(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.poll_write(cx)?.is_ready() || self.poll_read(cx)?.is_ready() {
            return Poll::Ready(Ok(()));
        }
        self.poll_timer(cx).map(Ok)
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.outgoing.is_empty() {
            let Some(bytes) = self.session.poll_transmit(self.now) else { return Poll::Pending };
            self.outgoing = bytes;
        }
        match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.outgoing))? {
            0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            // An empty remainder would keep its allocation alive.
            all if all == self.outgoing.len() => self.outgoing = Bytes::new(),
            some => self.outgoing.advance(some),
        }
        Poll::Ready(Ok(()))
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // The stack is shared by all links, whereas a per-link buffer would seldom be in the CPU cache.
        let mut space = [MaybeUninit::uninit(); READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut space);
        ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer))?;
        self.now = self.clock.now();
        match buffer.filled() {
            [] => self.session.handle_lost(self.now, "closed by the monitor"),
            received => self.session.handle_bytes(self.now, received),
        }
        Poll::Ready(Ok(()))
    }

    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(due) = self.session.poll_timeout() else { return Poll::Pending };
        let due = tokio::time::Instant::from_std(self.clock.0 + due);
        if self.timer.is_elapsed() || due < self.timer.deadline() {
            self.timer.as_mut().reset(due);
        }
        ready!(self.timer.as_mut().poll(cx));
        self.now = self.clock.now();
        self.session.handle_timeout(self.now);
        Poll::Ready(())
    }

    fn protocol_error(&self, error: ConnectionError) -> LinkError {
        LinkError::Protocol { monitor: self.monitor, error: Box::new(error) }
    }
}

fn limits(target: &Target) -> Limits {
    let (ask, leave) = target.keepalive;
    Limits {
        handshake_timeout: target.connect_timeout,
        keepalive_after: Some(ask),
        idle_timeout: Some(leave),
        // The client keeps every unanswered request anyway, and would resend them into the same limit.
        queue_bytes_max: usize::MAX,
        queue_messages_max: usize::MAX,
        ..Limits::client()
    }
}

/// The client side of the authentication handshake.
struct Handshake<'a> {
    target: &'a Target,
    monitor: SocketAddr,
    earlier: Option<&'a ClientSession>,
    seen: EntityAddr,
    cephx: Option<(ClientHandshake, Option<ClientSession>)>,
}

impl Handshake<'_> {
    fn handle(&mut self, connection: &mut Connection, event: Event) -> Result<(), LinkError> {
        let monitor = self.monitor;
        let protocol = |error| LinkError::Protocol { monitor, error: Box::new(error) };
        let cephx = |error| LinkError::Cephx { monitor, error };
        match event {
            Event::Hello(hello) => {
                self.seen = hello.seen;
                self.request(connection).map_err(protocol)?;
            }
            Event::AuthBadMethod(_) if self.earlier.is_some() => {
                // The monitor does not allow reclaiming the global ID (the ticket is too old), so request a new
                // one.
                self.earlier = None;
                self.request(connection).map_err(protocol)?;
            }
            Event::AuthBadMethod(refusal) => {
                let (method, code, allowed) = (refusal.method, refusal.result, refusal.methods);
                return Err(LinkError::Refused { monitor, method, code, allowed });
            }
            Event::AuthReplyMore(payload) => {
                let Some((handshake, _)) = &self.cephx else {
                    return Err(protocol(ConnectionError::OutOfTurn));
                };
                let answer = handshake.respond_to_challenge(&payload, &mut rand::rng()).map_err(cephx)?;
                connection.auth_request_more(&answer).map_err(protocol)?;
            }
            Event::AuthDone(_) if self.target.key.is_empty() => {
                connection.auth_complete(&Secret::default(), &Secret::default()).map_err(protocol)?;
            }
            Event::AuthDone(done) => {
                let Some((handshake, session)) = &mut self.cephx else {
                    return Err(protocol(ConnectionError::OutOfTurn));
                };
                let got = handshake.finish(GlobalId(done.global_id), &done.payload).map_err(cephx)?;
                let (key, secret) = (got.auth.session_key.secret(), got.connection_secret.as_slice());
                connection.auth_complete(&Secret::from(key), &Secret::from(secret)).map_err(protocol)?;
                *session = Some(got);
            }
            Event::AuthRequest(_) | Event::AuthRequestMore(_) | Event::Frame(_) => {
                return Err(protocol(ConnectionError::OutOfTurn));
            }
            Event::Alive | Event::Authenticated => {}
        }
        Ok(())
    }

    fn request(&mut self, connection: &mut Connection) -> Result<(), ConnectionError> {
        let (entity, key) = (self.target.entity.clone(), self.target.key.clone());
        let handshake = match self.earlier {
            Some(session) => ClientHandshake::reclaim(entity, key, session),
            None => ClientHandshake::new(entity, key),
        };
        let payload = handshake.request();
        if self.target.key.is_empty() {
            return connection.auth_request(AuthMethod::NONE, &self.target.modes, payload);
        }
        self.cephx = Some((handshake, None));
        connection.auth_request(AuthMethod::CEPHX, &self.target.modes, payload)
    }
}

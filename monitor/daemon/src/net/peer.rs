//! The session with another monitor. One task maintains it, reconnects when it is down, and accepts incoming
//! connections according to the session's rules.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use mon_core::event::Event;
use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::message::{Envelope, MMonPing, MPing, Message, MonPingOp, RawMessage};
use mon_wire::{
    Connection, Identity, Incoming, Policy, Session, SessionError, SessionEvent, SessionFrame, SessionKey,
};
use tokio::sync::{mpsc, oneshot};
use tracing::{debug, error, warn};

use super::Shared;
use super::diagnose::{self, Answer};
use super::dial::dial;
use super::handshake::{self, HandshakeError};
use super::registry::PeerEntry;
use super::socket::Socket;
use super::throttled_log::{self, Reason};
use crate::engine::clock::sleep_until;
use crate::engine::queue::Stopping;

/// Commands for a session's task. Dropping the sender closes the session.
#[derive(Debug)]
pub(super) enum PeerCommand {
    /// A message, and how long it may be delayed to be batched with the next one.
    Send(Box<Envelope>, Duration),
    /// The monitor is in the monmap: stay connected. Sent after every change of this monitor's rank.
    Keep,
    /// The monitor has opened a connection to this one.
    Incoming(Box<IncomingConnection>),
    /// Send an `MPing`, and pass on the answer.
    Ping(oneshot::Sender<Answer>),
}

/// An authenticated incoming connection and its ident frame.
pub(super) struct IncomingConnection {
    connection: Connection,
    socket: Socket,
    ident: SessionFrame,
    /// Returns the connection if the other monitor was not accepted.
    answered: oneshot::Sender<(Box<Connection>, Socket)>,
}

impl std::fmt::Debug for IncomingConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "IncomingConnection({:?})", self.connection)
    }
}

/// Failed connection attempts after which a session with a monitor outside the monmap is dropped.
const NON_MEMBER_FAILURES_MAX: u32 = 10;

/// Maximum number of commands taken from the engine at a time.
const BATCH: usize = 256;

/// Queues a message, and starts a session if there is none.
pub(super) fn send(shared: &Arc<Shared>, to: &AddrVec, message: Box<Envelope>, linger: Duration) {
    let Some(key) = SessionKey::of(to) else {
        debug!("no msgr2 address in {to}, message dropped");
        return;
    };
    if *to == shared.config.addrs {
        // The core never does this on purpose. A session with itself would look like a flapping peer.
        error!(kind = message.message.kind(), "dropped a message from this monitor to itself");
        return;
    }
    command(shared, key, to, PeerCommand::Send(message, linger));
}

/// Asks a monitor for its state.
pub(super) async fn ping(shared: &Arc<Shared>, to: &AddrVec) -> Option<Answer> {
    let (sender, answer) = oneshot::channel();
    command(shared, SessionKey::of(to)?, to, PeerCommand::Ping(sender));
    answer.await.ok()
}

pub(super) fn set(shared: &Arc<Shared>, peers: &[AddrVec]) {
    let keys: Vec<_> = peers.iter().filter_map(SessionKey::of).collect();
    shared.registry.peers().retain(|key, _| keys.contains(key));
    for (key, peer) in keys.into_iter().zip(peers.iter().filter(|peer| SessionKey::of(peer).is_some())) {
        command(shared, key, peer, PeerCommand::Keep);
    }
}

/// Closes a session and starts a new one.
pub(super) fn renew(shared: &Arc<Shared>, peer: &AddrVec) {
    if let Some(key) = SessionKey::of(peer) {
        shared.registry.peers().remove(&key);
        command(shared, key, peer, PeerCommand::Keep);
    }
}

fn command(shared: &Arc<Shared>, key: SessionKey, addrs: &AddrVec, command: PeerCommand) {
    let mut peers = shared.registry.peers();
    let entry = peers.entry(key).or_insert_with(|| spawn(shared, key, addrs));
    if let Err(mpsc::error::SendError(command)) = entry.commands.send(command) {
        // The task has exited, so start a new one.
        *entry = spawn(shared, key, addrs);
        let _sent = entry.commands.send(command);
    }
}

/// Passes an incoming connection to the session that it belongs to, again if the monitor identifies itself differently
/// on the same connection.
pub(super) async fn incoming(
    shared: &Arc<Shared>,
    mut connection: Connection,
    mut socket: Socket,
    mut ident: SessionFrame,
) {
    let limit = shared.config.client_limits.handshake_timeout;
    loop {
        let addrs = match &ident {
            SessionFrame::ClientIdent(ident) => &ident.addrs,
            SessionFrame::Reconnect(reconnect) => &reconnect.addrs,
            _ => return,
        };
        let Some(key) = SessionKey::of(addrs) else {
            let remote = connection.remote();
            let text = format_args!("monitor at {remote} has no msgr2 address, refused");
            shared.throttled_log.log(throttled_log::host(&remote), Reason::Session, text);
            return;
        };
        let (answered, answer) = oneshot::channel();
        let addrs = addrs.clone();
        let call = IncomingConnection { connection, socket, ident, answered };
        command(shared, key, &addrs, PeerCommand::Incoming(Box::new(call)));
        let Ok((back, back_socket)) = answer.await else { return };
        (connection, socket) = (*back, back_socket);
        let again = handshake::next_frame(&mut connection, &mut socket, shared);
        ident = match tokio::time::timeout(limit, again).await {
            Ok(Ok(ident)) => ident,
            Ok(Err(error)) => return debug!("monitor at {}: {error}", connection.remote()),
            Err(_) => return,
        };
    }
}

fn spawn(shared: &Arc<Shared>, key: SessionKey, addrs: &AddrVec) -> PeerEntry {
    let generation = shared.registry.next_id();
    let (commands, receiver) = mpsc::unbounded_channel();
    let session = new_session(shared, addrs);
    let peer = Peer {
        shared: shared.clone(),
        key,
        session,
        socket: None,
        dialing: None,
        in_monmap: false,
        failures: 0,
        held_until: None,
        is_moncluster: None,
        pinged: None,
        clock_offset: None,
    };
    let _stopping = shared.peer_tasks.send(Box::pin(peer.run_to_end(receiver, generation)));
    PeerEntry { generation, commands }
}

/// Creates a session that is not connected yet.
fn new_session(shared: &Shared, addrs: &AddrVec) -> Session {
    let identity = Identity {
        features_required: Features::REQUIRED_OF_MONS.0,
        ..Identity::clone(&shared.identity.load())
    };
    let limits = shared.config.peer_limits.clone();
    Session::new(Policy::Peer, Arc::new(identity), addrs.clone(), limits, shared.global_seq.clone())
}

type Dialing = Pin<Box<dyn Future<Output = Result<(Connection, Socket), HandshakeError>> + Send>>;

struct Peer {
    shared: Arc<Shared>,
    key: SessionKey,
    session: Session,
    socket: Option<Socket>,
    /// The outgoing connection attempt in progress.
    dialing: Option<Dialing>,
    /// Whether the peer is in the monmap.
    in_monmap: bool,
    failures: u32,
    /// Time until which pending output may be held back to be batched with the next message.
    held_until: Option<Duration>,
    /// Whether the peer has sent a private message in this session. `None` until the first session opens.
    is_moncluster: Option<bool>,
    /// Who waits for the answer to the last `MPing`, and since when.
    pinged: Option<(oneshot::Sender<Answer>, Duration)>,
    /// The peer's clock minus the monotonic one, in seconds, by its last `MMonPing` of this connection.
    clock_offset: Option<f64>,
}

impl Peer {
    async fn run_to_end(mut self, commands: mpsc::UnboundedReceiver<PeerCommand>, generation: u64) {
        // An error means that the engine has stopped, so there is nothing to report.
        let _stopping = self.run(commands).await;
        let mut peers = self.shared.registry.peers();
        if peers.get(&self.key).is_some_and(|entry| entry.generation == generation) {
            peers.remove(&self.key);
        }
    }

    async fn run(&mut self, mut commands: mpsc::UnboundedReceiver<PeerCommand>) -> Result<(), Stopping> {
        let mut batch = Vec::with_capacity(BATCH);
        loop {
            let now = self.shared.clock.mono();
            while let Some(event) = self.session.poll_event(now) {
                self.deliver(event).await?;
            }
            if !self.session.is_attached() {
                self.socket = None;
            }
            if self.session.poll_dial(now) {
                let to = self.key.addr().socket;
                self.dialing = to.map(|to| Box::pin(dial(self.shared.clone(), to)) as Dialing);
            }
            self.held_until.take_if(|until| *until <= now);
            if let Some(socket) = &mut self.socket
                && socket.is_written()
                && self.held_until.is_none()
                && let Some(bytes) = self.session.poll_transmit(now)
            {
                socket.write(bytes);
            }
            if !self.in_monmap && self.failures >= NON_MEMBER_FAILURES_MAX {
                return Ok(());
            }
            let deadline = self.session.poll_timeout().into_iter().chain(self.held_until).min();
            tokio::select! {
                turn = socket_io(&mut self.socket, |bytes| self.session.handle_bytes(self.shared.clock.mono(), bytes)) => {
                    if let Err(error) = turn {
                        self.session.handle_lost(self.shared.clock.mono(), error.to_string());
                    }
                }
                result = wait_for_dial(&mut self.dialing) => {
                    self.dialing = None;
                    self.handle_dial_result(result).await?;
                }
                count = commands.recv_many(&mut batch, BATCH) => {
                    if count == 0 {
                        // The engine dropped the peer. Its earlier messages are still sent.
                        if let Some(socket) = &mut self.socket {
                            socket.finish(&mut self.session, now).await;
                        }
                        return Ok(());
                    }
                    let now = self.shared.clock.mono();
                    for command in batch.drain(..) {
                        self.handle_command(now, command).await?;
                    }
                }
                () = sleep_until(deadline.map(|at| self.shared.clock.instant(at))) => {
                    self.session.handle_timeout(self.shared.clock.mono());
                }
            }
        }
    }

    async fn handle_command(&mut self, now: Duration, command: PeerCommand) -> Result<(), Stopping> {
        match command {
            PeerCommand::Send(message, linger) => {
                self.held_until = (!linger.is_zero() && !self.session.has_unsent()).then_some(now + linger);
                if let Err(error) = self.session.send(now, message.to_raw()) {
                    // A lossless session must not have gaps, so start a new one.
                    warn!("resetting the session with monitor {}: {error}", self.session.peer());
                    self.session = new_session(&self.shared, self.session.peer());
                    self.session.set_persistent(now, self.in_monmap);
                    self.dialing = None;
                    self.report_down(false).await?;
                }
            }
            PeerCommand::Keep => {
                self.in_monmap = true;
                // The next process at that address may be a ceph-mon, which identifies this monitor by the rank in
                // its ident.
                self.session.set_number(self.shared.identity.load().number);
                self.session.set_persistent(now, true);
            }
            PeerCommand::Incoming(call) => self.handle_incoming(*call),
            PeerCommand::Ping(sender) => {
                self.pinged = Some((sender, now));
                self.send_ping(None);
            }
        }
        Ok(())
    }

    fn send_ping(&mut self, report: Option<String>) {
        // A full queue is the next message's concern.
        let _full = self.session.send(self.shared.clock.mono(), Message::from(MPing { report }).to_raw());
    }

    fn handle_ping(&mut self, ping: MPing) {
        let Some(report) = ping.report else { return self.send_ping(Some(diagnose::report(&self.shared))) };
        let Some((sender, sent)) = self.pinged.take() else { return };
        let now = self.shared.clock.now();
        let own_offset = now.wall.to_duration().as_secs_f64() - now.mono.as_secs_f64();
        let _gone = sender.send(Answer {
            report: serde_json::from_str(&report).unwrap_or_default(),
            clock_offset: self.clock_offset.map(|offset| offset - own_offset),
            round_trip: now.mono - sent,
        });
    }

    fn handle_incoming(&mut self, call: IncomingConnection) {
        let IncomingConnection { connection, mut socket, ident, answered } = call;
        match self.session.attach_incoming(connection, &ident, rand::random()) {
            Ok(Incoming::Attached) => {
                self.socket = Some(socket);
                self.dialing = None;
                self.failures = 0;
            }
            Ok(Incoming::Answered(connection)) => drop(answered.send((connection, socket))),
            Ok(Incoming::Rejected(_, error @ SessionError::Replaced)) => {
                debug!("connection from monitor {}: {error}", self.session.peer());
            }
            Ok(Incoming::Rejected(mut connection, error)) => {
                let text = format_args!("monitor {} refused: {error}", self.session.peer());
                self.shared.throttled_log.log(self.host(), Reason::Session, text);
                if let Some(answer) = connection.poll_transmit() {
                    socket.write_last(&answer);
                }
            }
            Err(error) => {
                let text = format_args!("monitor {}: {error}", self.session.peer());
                self.shared.throttled_log.log(self.host(), Reason::Session, text);
            }
        }
    }

    async fn handle_dial_result(
        &mut self,
        result: Result<(Connection, Socket), HandshakeError>,
    ) -> Result<(), Stopping> {
        match result {
            Ok((connection, socket)) => {
                if self.session.attach_outgoing(connection, rand::random()) {
                    self.socket = Some(socket);
                }
                Ok(())
            }
            Err(error) => {
                self.log_dial_error(&error);
                self.failures = self.failures.saturating_add(1);
                self.session.handle_dial_failed(self.shared.clock.mono());
                self.report_down(error.is_refused_connection()).await
            }
        }
    }

    async fn deliver(&mut self, event: SessionEvent) -> Result<(), Stopping> {
        match event {
            SessionEvent::Opened(opened) => {
                (self.failures, self.clock_offset) = (0, None);
                self.discard_private_messages(opened.resumed);
                let event = Event::PeerConnected { peer: opened.addrs, features: opened.features };
                self.shared.events.peer(event).await
            }
            SessionEvent::Message(raw) => match Envelope::decode(&raw) {
                Ok(Envelope { message: Message::Ping(ping), .. }) => {
                    self.handle_ping(ping);
                    Ok(())
                }
                Ok(message) => {
                    if let Message::MonPing(MMonPing { op: MonPingOp::Ping, stamp, .. }) = &message.message {
                        let mono = self.shared.clock.mono();
                        self.clock_offset = Some(stamp.to_duration().as_secs_f64() - mono.as_secs_f64());
                    }
                    if raw.is_private() {
                        self.is_moncluster = Some(true);
                    }
                    let peer = self.session.peer().clone();
                    let event = Event::from_peer(peer, message.into(), self.shared.config.release);
                    self.shared.events.peer_message(event, raw.payload_len()).await
                }
                Err(error) => {
                    // The same bytes would arrive again after a reconnect: skip them, and log an error.
                    let peer = self.session.peer();
                    let text =
                        format_args!("cannot decode message {} from monitor {peer}: {error}", raw.kind);
                    self.shared.throttled_log.log(self.host(), Reason::Unreadable, text);
                    Ok(())
                }
            },
            SessionEvent::Alive => Ok(()),
            SessionEvent::Down(error) | SessionEvent::Closed(error) => {
                debug!("connection with monitor {}: {error}", self.session.peer());
                self.report_down(false).await
            }
        }
    }

    /// After a reconnect, drops the queued private messages unless the peer is known to read them. A ceph-mon may have
    /// replaced the moncluster that they were meant for. It closes the connection at such a message without
    /// acknowledging it, so the session would resend it forever, and deliver nothing else.
    fn discard_private_messages(&mut self, resumed: bool) {
        let is_known = resumed && self.is_moncluster == Some(true);
        if self.is_moncluster.replace(is_known).is_some() && !is_known {
            self.session.discard_unsent(RawMessage::is_private);
        }
    }

    /// Logs a failed connection attempt. The core handles unreachable monitors, but a monitor with a different key
    /// stays out until an administrator intervenes.
    fn log_dial_error(&self, error: &HandshakeError) {
        let text = format_args!("cannot reach monitor {}: {error}", self.session.peer());
        match error {
            HandshakeError::RejectedByPeer(_) | HandshakeError::Crypto(_) => {
                self.shared.throttled_log.log(self.host(), Reason::RejectedByPeer, text);
            }
            HandshakeError::Socket(_)
            | HandshakeError::Connection(_)
            | HandshakeError::TooManyFailures(_)
            | HandshakeError::Unavailable(_)
            | HandshakeError::Evicted
            | HandshakeError::TimedOut
            | HandshakeError::DiskHung
            | HandshakeError::Stopping => debug!("{text}"),
        }
    }

    fn host(&self) -> std::net::IpAddr {
        throttled_log::host(&self.key.addr())
    }

    /// Notifies the core that the peer is down. `refused` means that the TCP connection was refused.
    async fn report_down(&mut self, refused: bool) -> Result<(), Stopping> {
        self.shared.events.peer(Event::PeerDown { peer: self.session.peer().clone(), refused }).await
    }
}

/// Performs one read or write on the socket, or waits forever if there is none.
async fn socket_io(socket: &mut Option<Socket>, receive: impl FnMut(&[u8])) -> std::io::Result<()> {
    match socket {
        Some(socket) => socket.read_or_write(receive).await.map(drop),
        None => std::future::pending().await,
    }
}

/// Waits for the outgoing connection attempt, or forever if there is none.
async fn wait_for_dial(call: &mut Option<Dialing>) -> Result<(Connection, Socket), HandshakeError> {
    match call {
        Some(call) => call.await,
        None => std::future::pending().await,
    }
}

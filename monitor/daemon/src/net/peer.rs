//! The session with another monitor: a task that keeps it, connects when it is down, and accepts the monitor's own
//! connections according to the session's rules.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use mon_core::event::Event;
use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::message::Envelope;
use mon_wire::{Connection, Identity, Incoming, Policy, Session, SessionEvent, SessionFrame, SessionKey};
use tokio::sync::{mpsc, oneshot};
use tracing::{debug, error, warn};

use super::Shared;
use super::complaints::{self, Reason};
use super::dial::dial;
use super::handshake::{self, HandshakeError};
use super::registry::PeerEntry;
use super::socket::Socket;
use crate::engine::alarm::Alarm;
use crate::engine::queue::Stopping;

/// Messages to the task of a session. Dropping the sender ends the session.
#[derive(Debug)]
pub(super) enum PeerCommand {
    /// With how long it may wait for a further message.
    Send(Box<Envelope>, Duration),
    /// The monitor is in the monmap: stay connected. Follows every change of our rank.
    Keep,
    /// The monitor has connected by itself.
    Incoming(Box<Call>),
}

/// An authenticated incoming connection with the ident that it brought.
pub(super) struct Call {
    connection: Connection,
    socket: Socket,
    ident: SessionFrame,
    /// Returns the connection if the other monitor was not accepted.
    answered: oneshot::Sender<(Box<Connection>, Socket)>,
}

impl std::fmt::Debug for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Call({:?})", self.connection)
    }
}

/// After so many failed connections a session with a monitor that is not in the map is given up.
const STRANGER_FAILURES_MAX: u32 = 10;

/// Commands that are taken over from the engine at a time.
const BATCH: usize = 256;

/// Queues a message, and starts a session if there is none.
pub(super) fn send(shared: &Arc<Shared>, to: &AddrVec, message: Box<Envelope>, linger: Duration) {
    let Some(key) = SessionKey::of(to) else {
        debug!("no msgr2 address in {to}, message dropped");
        return;
    };
    if *to == shared.config.addrs {
        // The core never does this on purpose. A session with this monitor itself would look like a monitor that comes
        // and goes.
        error!(kind = message.message.kind(), "dropped a message from this monitor to itself");
        return;
    }
    command(shared, key, to, PeerCommand::Send(message, linger));
}

pub(super) fn set(shared: &Arc<Shared>, peers: &[AddrVec]) {
    let keys: Vec<_> = peers.iter().filter_map(SessionKey::of).collect();
    shared.registry.peers().retain(|key, _| keys.contains(key));
    for (key, peer) in keys.into_iter().zip(peers.iter().filter(|peer| SessionKey::of(peer).is_some())) {
        command(shared, key, peer, PeerCommand::Keep);
    }
}

/// Ends a session and begins another.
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
        // The task ended by itself: a new one takes its place.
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
    let limit = shared.config.client_limits.handshake_age_max;
    loop {
        let addrs = match &ident {
            SessionFrame::ClientIdent(ident) => &ident.addrs,
            SessionFrame::Reconnect(reconnect) => &reconnect.addrs,
            _ => return,
        };
        let Some(key) = SessionKey::of(addrs) else {
            let remote = connection.remote();
            let text = format_args!("monitor at {remote} shows no msgr2 address, refused");
            shared.complaints.tell(complaints::host(&remote), Reason::Session, text);
            return;
        };
        let (answered, answer) = oneshot::channel();
        let addrs = addrs.clone();
        let call = Call { connection, socket, ident, answered };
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
    let session = session(shared, addrs);
    let peer = Peer {
        shared: shared.clone(),
        key,
        session,
        socket: None,
        call: None,
        kept: false,
        failures: 0,
        held_until: None,
    };
    tokio::spawn(peer.run_to_end(receiver, generation));
    PeerEntry { generation, commands }
}

/// A session that has not stood yet.
fn session(shared: &Shared, addrs: &AddrVec) -> Session {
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
    /// Our own call, while it is made.
    call: Option<Dialing>,
    /// The monmap has it.
    kept: bool,
    failures: u32,
    /// All that waits to be written can wait so long for a further message.
    held_until: Option<Duration>,
}

impl Peer {
    async fn run_to_end(mut self, commands: mpsc::UnboundedReceiver<PeerCommand>, generation: u64) {
        // An error means that the engine has ended; then nobody needs to know more.
        let _stopping = self.run(commands).await;
        let mut peers = self.shared.registry.peers();
        if peers.get(&self.key).is_some_and(|entry| entry.generation == generation) {
            peers.remove(&self.key);
        }
    }

    async fn run(&mut self, mut commands: mpsc::UnboundedReceiver<PeerCommand>) -> Result<(), Stopping> {
        let mut batch = Vec::with_capacity(BATCH);
        let mut alarm = Alarm::default();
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
                self.call = to.map(|to| Box::pin(dial(self.shared.clone(), to)) as Dialing);
            }
            self.held_until.take_if(|until| *until <= now);
            if let Some(socket) = &mut self.socket
                && socket.is_written()
                && self.held_until.is_none()
                && let Some(bytes) = self.session.poll_transmit(now)
            {
                socket.write(bytes);
            }
            if !self.kept && self.failures >= STRANGER_FAILURES_MAX {
                return Ok(());
            }
            let deadline = self.session.poll_timeout().into_iter().chain(self.held_until).min();
            tokio::select! {
                turn = turn(&mut self.socket, |bytes| self.session.handle_bytes(self.shared.clock.mono(), bytes)) => {
                    if let Err(error) = turn {
                        self.session.handle_lost(self.shared.clock.mono(), error.to_string());
                    }
                }
                made = call(&mut self.call) => {
                    self.call = None;
                    self.called(made).await?;
                }
                count = commands.recv_many(&mut batch, BATCH) => {
                    if count == 0 {
                        // The engine forgot the peer; what it said before still goes out.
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
                () = alarm.until(deadline.map(|at| self.shared.clock.instant(at))) => {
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
                    // A lossless session must not have gaps: begin another.
                    warn!("giving up the session with monitor {}: {error}", self.session.peer());
                    self.session = session(&self.shared, self.session.peer());
                    self.session.set_persistent(now, self.kept);
                    self.call = None;
                    self.down(false).await?;
                }
            }
            PeerCommand::Keep => {
                self.kept = true;
                // The next process at that address may be a ceph-mon, which identifies us by the rank in our ident.
                self.session.set_number(self.shared.identity.load().number);
                self.session.set_persistent(now, true);
            }
            PeerCommand::Incoming(call) => self.take_call(*call),
        }
        Ok(())
    }

    fn take_call(&mut self, call: Call) {
        let Call { connection, mut socket, ident, answered } = call;
        match self.session.attach_incoming(connection, &ident, rand::random()) {
            Ok(Incoming::Attached) => {
                self.socket = Some(socket);
                self.call = None;
                self.failures = 0;
            }
            Ok(Incoming::Answered(connection)) => drop(answered.send((connection, socket))),
            Ok(Incoming::Refused(mut connection, error)) => {
                let text = format_args!("monitor {} refused: {error}", self.session.peer());
                self.shared.complaints.tell(self.host(), Reason::Session, text);
                if let Some(answer) = connection.poll_transmit() {
                    socket.write_last(&answer);
                }
            }
            Err(error) => {
                let text = format_args!("monitor {}: {error}", self.session.peer());
                self.shared.complaints.tell(self.host(), Reason::Session, text);
            }
        }
    }

    async fn called(&mut self, made: Result<(Connection, Socket), HandshakeError>) -> Result<(), Stopping> {
        match made {
            Ok((connection, socket)) => {
                if self.session.attach_outgoing(connection, rand::random()) {
                    self.socket = Some(socket);
                }
                Ok(())
            }
            Err(error) => {
                self.cannot_reach(&error);
                self.failures = self.failures.saturating_add(1);
                self.session.handle_dial_failed(self.shared.clock.mono());
                self.down(error.is_refused_connection()).await
            }
        }
    }

    async fn deliver(&mut self, event: SessionEvent) -> Result<(), Stopping> {
        match event {
            SessionEvent::Opened(opened) => {
                self.failures = 0;
                let event = Event::PeerConnected { peer: opened.addrs, features: opened.features };
                self.shared.events.peer(event).await
            }
            SessionEvent::Message(raw) => match Envelope::decode(&raw) {
                Ok(message) => {
                    let peer = self.session.peer().clone();
                    let event = Event::from_peer(peer, message.into(), self.shared.config.release);
                    self.shared.events.peer_message(event, raw.payload_len()).await
                }
                Err(error) => {
                    // The same bytes would arrive again after a reconnect: skip them, and log an error.
                    let peer = self.session.peer();
                    let text = format_args!("message {} of monitor {peer} cannot be read: {error}", raw.kind);
                    self.shared.complaints.tell(self.host(), Reason::Unreadable, text);
                    Ok(())
                }
            },
            SessionEvent::Alive => Ok(()),
            SessionEvent::Down(error) | SessionEvent::Closed(error) => {
                debug!("connection with monitor {}: {error}", self.session.peer());
                self.down(false).await
            }
        }
    }

    /// The core handles monitors that do not answer. One that answers but has another key stays away until an
    /// administrator does something.
    fn cannot_reach(&self, error: &HandshakeError) {
        let text = format_args!("cannot reach monitor {}: {error}", self.session.peer());
        match error {
            HandshakeError::RefusedUs(_) | HandshakeError::Seal(_) => {
                self.shared.complaints.tell(self.host(), Reason::RefusedUs, text);
            }
            HandshakeError::Socket(_)
            | HandshakeError::Connection(_)
            | HandshakeError::Refused(_)
            | HandshakeError::NotNow(_)
            | HandshakeError::Crowded
            | HandshakeError::TooSlow
            | HandshakeError::Stopping => debug!("{text}"),
        }
    }

    fn host(&self) -> std::net::IpAddr {
        complaints::host(&self.key.addr())
    }

    /// `refused`: its host answered that nobody listens there.
    async fn down(&mut self, refused: bool) -> Result<(), Stopping> {
        self.shared.events.peer(Event::PeerDown { peer: self.session.peer().clone(), refused }).await
    }
}

/// A turn of the socket, if there is one.
async fn turn(socket: &mut Option<Socket>, receive: impl FnMut(&[u8])) -> std::io::Result<()> {
    match socket {
        Some(socket) => socket.turn(receive).await.map(drop),
        None => std::future::pending().await,
    }
}

/// The end of our call, if one is made.
async fn call(call: &mut Option<Dialing>) -> Result<(Connection, Socket), HandshakeError> {
    match call {
        Some(call) => call.await,
        None => std::future::pending().await,
    }
}

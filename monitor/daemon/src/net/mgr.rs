//! One connection to the active manager. The core decides when to open the next.

use std::sync::Arc;
use std::time::Duration;

use mon_core::event::Event;
use mon_core::mgr_client::{ConnectionId, MgrEvent};
use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::message::Envelope;
use mon_wire::{Identity, Limits, Policy, Session, SessionEvent};
use tokio::sync::mpsc;
use tracing::debug;

use super::dial::dial_mgr;
use super::handshake::HandshakeError;
use super::socket::Socket;
use super::throttled_log::Reason;
use super::transport::Transport;
use super::{Shared, dial_msgr1};
use crate::engine::clock::sleep_until;

/// Messages for the manager. Dropping it closes the connection.
pub(super) type Outbox = mpsc::UnboundedSender<Box<Envelope>>;

/// The reason that a connection closed, for the debug log.
pub(super) type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(super) fn connect(shared: Arc<Shared>, connection: ConnectionId, addrs: AddrVec) -> Outbox {
    let (outbox, messages) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        if let Err(error) = run(&shared, connection, &addrs, messages).await {
            debug!("connection to the manager at {addrs}: {error}");
            let _stopping = shared.events.client(Event::Mgr { connection, event: MgrEvent::Closed }).await;
        }
    });
    outbox
}

async fn run(
    shared: &Shared,
    id: ConnectionId,
    addrs: &AddrVec,
    messages: mpsc::UnboundedReceiver<Box<Envelope>>,
) -> Result<(), Failure> {
    let explain = |error| match error {
        HandshakeError::RejectedByPeer(_) | HandshakeError::Crypto(_) => {
            let problem = "authentication failed; check the clocks and auth_cluster_required";
            log_failure(shared, addrs, Reason::RejectedByPeer, &problem)
        }
        other => other.into(),
    };
    let limits = limits(&shared.config.peer_limits);
    if let Some(to) = addrs.msgr2_socket() {
        let limits = Arc::new(limits);
        let (connection, socket) = dial_mgr(shared, to, limits.clone()).await.map_err(explain)?;
        let global_seq = shared.global_seq.clone();
        let mut session =
            Session::new(Policy::Client, identity(shared).into(), addrs.clone(), limits, global_seq);
        session.attach_outgoing(connection, rand::random());
        return exchange(shared, id, addrs, messages, session, socket).await;
    }
    let to = addrs.legacy().and_then(|addr| addr.socket);
    let to = to.ok_or_else(|| log_failure(shared, addrs, Reason::Session, &"it has no address"))?;
    // A msgr1 session sends no keepalives, so a healthy manager may be silent.
    let (timeout, limits) = (limits.handshake_timeout, Limits { idle_timeout: None, ..limits });
    let dialing = dial_msgr1::dial_mgr(shared, to, identity(shared), limits.into());
    let (session, socket) = tokio::time::timeout(timeout, dialing).await?.map_err(explain)?;
    exchange(shared, id, addrs, messages, session, socket).await
}

fn log_failure(shared: &Shared, addrs: &AddrVec, reason: Reason, problem: &dyn std::fmt::Display) -> Failure {
    let host = addrs.0.first().map_or_else(|| [0; 4].into(), super::throttled_log::host);
    shared.throttled_log.log(host, reason, format_args!("cannot use the manager at {addrs}: {problem}"));
    Failure::from(problem.to_string())
}

/// Passes messages between the core and the manager until either closes the connection.
async fn exchange(
    shared: &Shared,
    id: ConnectionId,
    addrs: &AddrVec,
    mut messages: mpsc::UnboundedReceiver<Box<Envelope>>,
    mut session: impl Transport,
    mut socket: Socket,
) -> Result<(), Failure> {
    loop {
        let now = shared.clock.mono();
        while let Some(event) = session.poll_event(now) {
            let (event, bytes) = match event {
                SessionEvent::Opened(_) => (MgrEvent::Connected, 0),
                SessionEvent::Message(raw) => {
                    let message = Envelope::decode(&raw)
                        .map_err(|error| log_failure(shared, addrs, Reason::Unreadable, &error))?;
                    (MgrEvent::Message(message.into()), raw.payload_len())
                }
                SessionEvent::Alive => continue,
                SessionEvent::Down(error) | SessionEvent::Closed(error) => return Err(error.into()),
            };
            if shared.events.client_message(Event::Mgr { connection: id, event }, bytes).await.is_err() {
                return Ok(());
            }
        }
        if socket.is_written()
            && let Some(bytes) = session.poll_transmit(now)
        {
            socket.write(bytes);
        }
        let deadline = session.poll_timeout().map(|at| shared.clock.instant(at));
        tokio::select! {
            turn = socket.read_or_write(|bytes| session.handle_bytes(shared.clock.mono(), bytes)) => {
                turn?;
            }
            message = messages.recv() => match message {
                Some(message) => session.send(shared.clock.mono(), message.to_raw())?,
                None => return Ok(()),
            },
            () = sleep_until(deadline) => session.handle_timeout(shared.clock.mono()),
        }
    }
}

/// Returns the identity that ceph-mon uses: this monitor's rank, but a client address with port 0 and a nonce.
pub(super) fn identity(shared: &Shared) -> Identity {
    let socket = shared.config.addrs.msgr2_socket().map(|socket| (socket.ip(), 0).into());
    let addr = EntityAddr { kind: AddrType::Any, nonce: rand::random(), socket };
    Identity { addrs: AddrVec([addr].into()), ..Identity::clone(&shared.identity.load()) }
}

/// Returns the limits of a mgr connection. Replies such as `pg dump` are large. A mgr may stall for a long time,
/// and a new connection would repeat its commands, so mgr failures are left to the MgrMap.
fn limits(peer: &Limits) -> Limits {
    Limits {
        message_bytes_max: peer.message_bytes_max,
        // The core limits the bytes of commands.
        queue_bytes_max: usize::MAX / 2,
        queue_messages_max: usize::MAX / 2,
        keepalive_after: Some(Duration::from_secs(30)),
        ..Limits::client()
    }
}

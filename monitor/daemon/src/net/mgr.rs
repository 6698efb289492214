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

use super::Shared;
use super::dial::dial_mgr;
use super::handshake::HandshakeError;
use super::throttled_log::Reason;
use crate::engine::clock::sleep_until;

/// Messages for the manager. Dropping it closes the connection.
pub(super) type Outbox = mpsc::UnboundedSender<Box<Envelope>>;

/// The reason that a connection closed, for the debug log.
type Failure = Box<dyn std::error::Error + Send + Sync>;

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
    mut messages: mpsc::UnboundedReceiver<Box<Envelope>>,
) -> Result<(), Failure> {
    let log_failure = |reason, problem: &dyn std::fmt::Display| {
        let host = addrs.0.first().map_or_else(|| [0; 4].into(), super::throttled_log::host);
        shared.throttled_log.log(host, reason, format_args!("cannot use the manager at {addrs}: {problem}"));
        Failure::from(problem.to_string())
    };
    let to = addrs.msgr2_socket().ok_or_else(|| log_failure(Reason::Session, &"it has no msgr2 address"))?;
    let limits = Arc::new(limits(&shared.config.peer_limits));
    let (connection, mut socket) =
        dial_mgr(shared, to, limits.clone()).await.map_err(|error| match error {
            HandshakeError::RejectedByPeer(_) | HandshakeError::Crypto(_) => log_failure(
                Reason::RejectedByPeer,
                &"authentication failed; check the clocks and auth_cluster_required",
            ),
            other => other.into(),
        })?;
    let global_seq = shared.global_seq.clone();
    let mut session =
        Session::new(Policy::Client, identity(shared).into(), addrs.clone(), limits, global_seq);
    session.attach_outgoing(connection, rand::random());
    loop {
        let now = shared.clock.mono();
        while let Some(event) = session.poll_event(now) {
            let (event, bytes) = match event {
                SessionEvent::Opened(_) => (MgrEvent::Connected, 0),
                SessionEvent::Message(raw) => {
                    let message =
                        Envelope::decode(&raw).map_err(|error| log_failure(Reason::Unreadable, &error))?;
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
fn identity(shared: &Shared) -> Identity {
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
        keepalive_after: Some(Duration::from_secs(30)),
        ..Limits::client()
    }
}

//! A client session: passes its messages to the core, and the core's replies back.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use mon_cephx::server::Authenticated;
use mon_core::event::{ClientInfo, Event, LocalCheck, SessionId};
use mon_core::intake;
use mon_types::addr::AddrVec;
use mon_types::caps::MonCap;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::health::Severity;
use mon_types::message::{Envelope, RawMessage};
use mon_wire::frame::FrameError;
use mon_wire::{ConnectionError, Incoming, Policy, Session, SessionError, SessionEvent, SessionFrame};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;
use tracing::debug;

use super::Shared;
use super::bulk::Replies;
use super::handshake::Established;
use super::registry::{ClientEntry, lock};
use super::socket::Socket;
use super::throttled_log::Reason;
use super::transport::Transport;
use super::window::Window;
use crate::engine::clock::sleep_until;
use crate::engine::queue::{SessionSender, Stopping};

/// Maximum number of replies taken from the engine at a time.
const BATCH: usize = 256;
/// While buffer space is scarce, a client that reads nothing for this long is closed.
const BLOCKED_TIME_MAX: Duration = Duration::from_secs(3);
/// The same for a daemon. It reads slowly while all start at once, and would only fetch its maps again. A daemon
/// leaves a silent monitor after this time too (`mon_client_ping_timeout`).
const DAEMON_BLOCKED_TIME_MAX: Duration = Duration::from_secs(30);
const DECODE_INLINE_BYTES_MAX: usize = 64 << 10;

struct Client<'a, T> {
    shared: &'a Shared,
    id: SessionId,
    session: T,
    authenticated: Box<Authenticated>,
    con_type: Option<EntityType>,
    remote: SocketAddr,
    opened: bool,
    events: SessionSender<'a>,
    window: Window,
    timeout_ms: Arc<AtomicU64>,
    blocked_time_max: Duration,
}

/// Serves an authenticated msgr2 client until its session ends.
pub(super) async fn serve(
    shared: &Arc<Shared>,
    established: Established,
    mut socket: Socket,
    ident: &SessionFrame,
    remote: SocketAddr,
) {
    let limits = shared.config.client_limits.clone();
    let identity = shared.identity_for_client(Features::REQUIRED_OF_CLIENTS);
    let global_seq = shared.global_seq.clone();
    let mut session =
        Session::new(Policy::Server, Arc::new(identity), AddrVec::default(), limits, global_seq);
    let con_type = EntityType::from_number(established.connection.peer_kind().into());
    match session.attach_incoming(established.connection, ident, 0) {
        Ok(Incoming::Attached) => {}
        Ok(Incoming::Rejected(mut connection, error)) => {
            let remedy =
                if matches!(error, SessionError::PeerLacks(_)) { "; upgrade the client" } else { "" };
            let entity = &established.authenticated.entity;
            let text = format_args!("client {entity} from {remote} refused: {error}{remedy}");
            shared.throttled_log.log(remote.ip(), Reason::Session, text);
            if let Some(answer) = connection.poll_transmit() {
                socket.write_last(&answer);
            }
            return;
        }
        Ok(Incoming::Answered(_)) | Err(_) => return,
    }
    run(shared, session, socket, established.authenticated, con_type, remote).await;
}

/// Serves an open session of either protocol until it ends. Without `con_type`, it has the type of its key.
pub(super) async fn run(
    shared: &Shared,
    session: impl Transport,
    mut socket: Socket,
    authenticated: Box<Authenticated>,
    con_type: Option<EntityType>,
    remote: SocketAddr,
) {
    socket.limit_unsent_bytes();
    let replies_max = shared.config.client_limits.queue_messages_max.clamp(1, Semaphore::MAX_PERMITS);
    let (sender, replies) = mpsc::channel(replies_max);
    let max = shared.sessions_max;
    let timeout_ms = Arc::new(AtomicU64::new(0));
    let entry = ClientEntry {
        entity: authenticated.entity.clone(),
        replies: sender,
        shutdown: socket.shutdown(),
        timeout_ms: timeout_ms.clone(),
    };
    let Some(id) = shared.registry.add_client(max, entry) else {
        let limit = if max < shared.config.client_limits.sessions_max {
            "the open file limit"
        } else {
            "mon_sessions_max"
        };
        let text = format_args!(
            "client {} from {remote} refused: session limit of {max} reached; raise {limit} and restart",
            authenticated.entity
        );
        report_full(shared, Some(text.to_string()));
        shared.throttled_log.log(remote.ip(), Reason::Full, text);
        return;
    };
    let is_daemon = authenticated.entity.kind != EntityType::Client;
    let throttle = if is_daemon { shared.daemon_maps.clone() } else { shared.client_maps.clone() };
    let mut client = Client {
        shared,
        id,
        session,
        authenticated,
        con_type,
        remote,
        opened: false,
        events: shared.events.for_session(is_daemon),
        window: Window::default(),
        timeout_ms,
        blocked_time_max: if is_daemon { DAEMON_BLOCKED_TIME_MAX } else { BLOCKED_TIME_MAX },
    };
    if let Err(Stopping) = client.run(&mut socket, Replies::new(replies, throttle)).await
        && let Some(bytes) = client.session.poll_transmit(shared.clock.mono())
    {
        // This may be the end of the handshake. See `NetHandle::stop`.
        socket.write_last(&bytes);
    }
    shared.registry.close_client(id);
    if shared.registry.counts().clients < max - max / 8 {
        report_full(shared, None);
    }
    if client.opened {
        let _stopping = client.events.send(Event::ClientClosed { session: id }, 0).await;
    }
}

/// Raises the health check with the first refusal, or clears it.
fn report_full(shared: &Shared, refusal: Option<String>) {
    let mut is_full = lock(&shared.is_full);
    if std::mem::replace(&mut *is_full, refusal.is_some()) != refusal.is_some() {
        let summary = "mon%plurals% %names% %isorare% refusing clients at the session limit";
        let check = refusal.map(|detail| LocalCheck { severity: Severity::Warning, summary, detail });
        shared.requests.set_local_check("MON_SESSIONS_FULL", check);
    }
}

impl<T: Transport> Client<'_, T> {
    async fn run(&mut self, socket: &mut Socket, mut replies: Replies) -> Result<(), Stopping> {
        let mut share = self.shared.budget.share();
        // Since when the socket has had output, and has accepted none of it.
        let mut blocked_since: Option<Instant> = None;
        loop {
            let now = self.shared.clock.mono();
            let timeout = Duration::from_millis(self.timeout_ms.load(Ordering::Relaxed));
            self.session.set_client_timeout(Some(timeout).filter(|timeout| !timeout.is_zero()));
            let may_read = self.deliver_received(now, &mut replies).await?;
            let buffered = self.session.buffered_bytes() + socket.unwritten_bytes();
            if let Err(error) = share.set(buffered) {
                self.log_close(Reason::Budget, &error);
                return Ok(());
            }
            if socket.is_written()
                && let Some(bytes) = self.session.poll_transmit(now)
            {
                socket.write(bytes);
            }
            if socket.is_written() {
                replies.written();
            } else if blocked_since.get_or_insert_with(Instant::now).elapsed() >= self.blocked_time_max
                && share.is_needed_by_others()
            {
                if socket.try_write() {
                    blocked_since = None;
                    continue;
                }
                self.log_close(
                    Reason::Budget,
                    &"it does not read, and client buffers are close to mon_client_bytes_max",
                );
                return Ok(());
            }
            if self.session.is_closed() {
                return Ok(());
            }
            let deadline = self.session.poll_timeout().map(|at| self.shared.clock.instant(at));
            let recheck = blocked_since.map(|_| self.shared.clock.instant(now + BLOCKED_TIME_MAX));
            let deadline = deadline.into_iter().chain(recheck).min();
            tokio::select! {
                turn = socket.write_or_read_if(may_read, |bytes| {
                    self.session.handle_bytes(self.shared.clock.mono(), bytes);
                }) => {
                    match turn {
                        Ok(None) => blocked_since = None,
                        Ok(Some(())) => {}
                        Err(error) => self.session.handle_lost(now, error.to_string()),
                    }
                }
                first = replies.next(blocked_since) => {
                    if first.is_none() {
                        // The engine closed the session. Its earlier replies are still sent.
                        socket.finish(&mut self.session, now).await;
                        return Ok(());
                    }
                    for reply in first.into_iter().chain(std::iter::from_fn(|| replies.try_next())).take(BATCH) {
                        self.window.replied(&reply);
                        if let Err(error) = self.session.send(now, reply.to_raw()) {
                            self.log_close(Reason::Budget, &error);
                            return Ok(());
                        }
                    }
                }
                () = sleep_until(deadline) => {
                    self.session.handle_timeout(self.shared.clock.mono());
                }
            }
        }
    }

    /// Passes on the received messages, and returns whether that were all. It stops when a reply is waiting, because
    /// only the replies in the session's own queue count against the limits of memory.
    async fn deliver_received(&mut self, now: Duration, replies: &mut Replies) -> Result<bool, Stopping> {
        while self.window.is_open() {
            let Some(event) = self.session.poll_event(now) else { return Ok(true) };
            self.deliver(event).await?;
            if replies.has_next() {
                break;
            }
        }
        Ok(false)
    }

    async fn deliver(&mut self, event: SessionEvent) -> Result<(), Stopping> {
        let session = self.id;
        let event = match event {
            SessionEvent::Opened(peer) => {
                self.opened = true;
                Event::ClientOpened { session, client: self.info(peer.addrs, peer.features).into() }
            }
            SessionEvent::Message(raw) => {
                let (kind, bytes) = (raw.kind, raw.payload_len());
                self.window.received(&raw);
                match decode(raw).await {
                    Ok(parts) => {
                        let bytes = bytes / parts.len();
                        for part in parts {
                            let event = Event::from_client(session, part.into(), self.shared.config.release);
                            self.events.send(event, bytes).await?;
                        }
                    }
                    Err(error) => {
                        self.log_close(Reason::Message, &format_args!("message {kind}: {error}"));
                        self.session.close();
                    }
                }
                return Ok(());
            }
            SessionEvent::Alive => Event::ClientAlive { session },
            SessionEvent::Down(error) | SessionEvent::Closed(error) => {
                if matches!(error, ConnectionError::Frame(FrameError::TooLarge { .. })) {
                    self.log_close(Reason::Message, &error);
                }
                debug!("client {} from {}: {error}", self.authenticated.entity, self.remote);
                return Ok(());
            }
        };
        self.events.send(event, 0).await
    }

    fn log_close(&self, reason: Reason, error: &dyn std::fmt::Display) {
        let text = format_args!("closing client {} from {}: {error}", self.authenticated.entity, self.remote);
        self.shared.throttled_log.log(self.remote.ip(), reason, text);
    }

    fn info(&self, addrs: AddrVec, features: u64) -> ClientInfo {
        let Authenticated { entity, global_id, origin, caps, used_pending_key, challenge, .. } =
            &*self.authenticated;
        let caps = caps.parse().unwrap_or_else(|error| {
            let text = format_args!("{entity} has invalid mon caps and is denied all access: {error}");
            self.shared.throttled_log.log(self.remote.ip(), Reason::Caps, text);
            MonCap::default()
        });
        ClientInfo {
            entity: entity.clone(),
            con_type: self.con_type.unwrap_or(entity.kind),
            global_id: *global_id,
            id_origin: *origin,
            caps,
            addrs,
            socket: Some(self.remote),
            features,
            used_pending_key: used_pending_key.clone(),
            challenge: *challenge,
        }
    }
}

/// Decodes a message into one or more parts. A large one is decoded on another thread, because this one may also run
/// the event loop.
async fn decode(raw: RawMessage) -> Result<Vec<Envelope>, Box<dyn Error + Send + Sync>> {
    intake::check_size(&raw)?;
    let is_large = raw.front.len() > DECODE_INLINE_BYTES_MAX;
    let decode = move || Envelope::decode(&raw).map(intake::split);
    Ok(if is_large { tokio::task::spawn_blocking(decode).await? } else { decode() }?)
}

//! Runs a connection's handshake over a socket. Each step is checked against the current auth database.

use std::io;

use mon_cephx::rejection::Rejection;
use mon_cephx::server::{Authenticated, Context, ServerHandshake, Step};
use mon_types::entity::EntityType;
use mon_wire::auth::{AuthBadMethod, AuthMethod, AuthRequest, Mode};
use mon_wire::{Connection, ConnectionError, Event, Secret, SessionFrame};

use super::Shared;
use super::socket::Socket;
use super::throttled_log::{self, Reason};

/// A failure to establish a session.
#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    /// The socket failed.
    #[error(transparent)]
    Socket(#[from] io::Error),
    /// The peer violated the protocol.
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    /// The peer failed to authenticate too many times.
    #[error("gave up after {0} failed authentications")]
    TooManyFailures(u32),
    /// No client can be authenticated right now, so the connection is closed, as ceph-mon does. A client treats a
    /// rejection as final, but after a closed connection it retries, also at other monitors, until its own timeout.
    #[error("{0}; the client will retry")]
    Unavailable(Rejection),
    /// This monitor's disk is hung, so the client should use another one.
    #[error("refused because the disk is hung; the client will retry")]
    DiskHung,
    /// The peer rejected this monitor's authentication.
    #[error(
        "authentication refused with error {0}; check that the mon. keys are the same, and auth_cluster_required"
    )]
    RejectedByPeer(i32),
    /// The peer's reply cannot be decrypted with this monitor's key.
    #[error("{0}; check that the mon. keys are the same")]
    Crypto(#[from] mon_cephx::seal::SealError),
    /// The handshake was evicted by too many newer ones.
    #[error("evicted by newer connections before it was authenticated")]
    Evicted,
    /// The handshake timed out.
    #[error("handshake timed out")]
    TimedOut,
    /// The process is shutting down.
    #[error("the monitor is stopping")]
    Stopping,
}

impl HandshakeError {
    /// Returns whether the TCP connection was refused.
    pub(super) fn is_refused_connection(&self) -> bool {
        matches!(self, Self::Socket(error) if error.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// An authenticated connection that was accepted.
pub(super) struct Established {
    pub(super) connection: Connection,
    pub(super) authenticated: Box<Authenticated>,
}

/// Failed authentications on one connection before it is closed. A client may try another method.
const AUTH_FAILURES_MAX: u32 = 3;

/// Reads and writes until the connection has an event.
pub(super) async fn next_event(
    connection: &mut Connection,
    socket: &mut Socket,
    shared: &Shared,
) -> Result<Event, HandshakeError> {
    loop {
        let event = connection.poll_event()?;
        flush(connection, socket, shared).await?;
        if let Some(event) = event {
            return Ok(event);
        }
        socket
            .read_or_write(|bytes| connection.handle_bytes(shared.clock.mono(), bytes))
            .await?
            .transpose()?;
    }
}

/// Writes all pending output of the connection. In a handshake each side waits for the other, so there is nothing
/// else to do meanwhile.
async fn flush(
    connection: &mut Connection,
    socket: &mut Socket,
    shared: &Shared,
) -> Result<(), HandshakeError> {
    loop {
        if socket.is_written() {
            let Some(bytes) = connection.poll_transmit() else { return Ok(()) };
            socket.write(bytes);
        }
        socket
            .read_or_write(|bytes| connection.handle_bytes(shared.clock.mono(), bytes))
            .await?
            .transpose()?;
    }
}

/// Waits for the next frame of the session being established.
pub(super) async fn next_frame(
    connection: &mut Connection,
    socket: &mut Socket,
    shared: &Shared,
) -> Result<SessionFrame, HandshakeError> {
    loop {
        match next_event(connection, socket, shared).await? {
            Event::Frame(frame) => return Ok(frame),
            Event::Alive | Event::Authenticated => {}
            Event::Hello(_)
            | Event::AuthRequest(_)
            | Event::AuthRequestMore(_)
            | Event::AuthReplyMore(_)
            | Event::AuthBadMethod(_)
            | Event::AuthDone(_) => return Err(ConnectionError::OutOfTurn.into()),
        }
    }
}

/// Runs the accepting side of the handshake, until both signatures are exchanged.
pub(super) async fn accept(
    mut connection: Connection,
    socket: &mut Socket,
    shared: &Shared,
) -> Result<Established, HandshakeError> {
    let mut server = ServerHandshake::new();
    let mut request = None;
    // Chosen once for each request, because the allowed modes may change during the handshake.
    let mut mode = None;
    let mut refusals = 0;
    let mut done = None;
    loop {
        let event = next_event(&mut connection, socket, shared).await?;
        if done.is_none() && connection.peer_kind() != EntityType::Mon as u8 {
            shared.admit_client()?;
        }
        let mut authenticator = Authenticator { shared, server: &mut server };
        let mut step = match event {
            Event::AuthRequest(received) => {
                mode = choose_mode(shared, &connection, &received);
                let step = authenticator.request(mode, &received);
                request = Some(received);
                step
            }
            Event::AuthRequestMore(payload) => authenticator.more(mode, &payload),
            Event::Authenticated => {
                let authenticated = done.ok_or(ConnectionError::OutOfTurn)?;
                return Ok(Established { connection, authenticated });
            }
            Event::Alive => continue,
            Event::Hello(_)
            | Event::AuthReplyMore(_)
            | Event::AuthBadMethod(_)
            | Event::AuthDone(_)
            | Event::Frame(_) => return Err(ConnectionError::OutOfTurn.into()),
        };
        if let Step::NeedGlobalId = step {
            let id = shared.requests.global_id().await.map_err(|_| HandshakeError::Stopping)?;
            step = Authenticator { shared, server: &mut server }.global_id(mode, id);
        }
        match step {
            Step::More(payload) => connection.auth_reply_more(&payload)?,
            Step::Done(authenticated) => {
                let session_key = authenticated
                    .session_key
                    .as_ref()
                    .map_or_else(Secret::default, |key| key.secret().into());
                let secret = Secret::from(authenticated.connection_secret.as_slice());
                let payload = authenticated.payload.clone();
                let mode = mode.unwrap_or(Mode::Crc);
                connection.auth_done(authenticated.global_id.0, mode, payload, &session_key, &secret)?;
                done = Some(authenticated);
            }
            Step::Rejected(refusal @ (Rejection::NotReady | Rejection::NoGlobalId)) => {
                return Err(HandshakeError::Unavailable(refusal));
            }
            Step::Rejected(refusal) => {
                refusals += 1;
                log_rejection(shared, &connection, &server, &refusal);
                reject(&mut connection, shared, request.as_ref(), &refusal)?;
                if refusals >= AUTH_FAILURES_MAX {
                    flush(&mut connection, socket, shared).await?;
                    return Err(HandshakeError::TooManyFailures(refusals));
                }
            }
            Step::NeedGlobalId => return Err(ConnectionError::OutOfTurn.into()),
        }
    }
}

/// Returns the peer's preferred mode among those allowed for its entity type. Without authentication there is no
/// key to encrypt with.
fn choose_mode(shared: &Shared, connection: &Connection, request: &AuthRequest) -> Option<Mode> {
    let allowed = allowed_modes(shared, connection);
    match request.method {
        AuthMethod::NONE => {
            Mode::choose(&request.preferred_modes, &[Mode::Crc]).filter(|mode| allowed.contains(mode))
        }
        _ => Mode::choose(&request.preferred_modes, &allowed),
    }
}

fn allowed_modes(shared: &Shared, connection: &Connection) -> Vec<Mode> {
    let modes = shared.modes.load();
    if is_cluster_peer(connection) { modes.cluster.clone() } else { modes.service.clone() }
}

/// Whether the options for connections within the cluster apply (`AuthRegistry::get_supported_methods`).
fn is_cluster_peer(connection: &Connection) -> bool {
    [EntityType::Mon as u8, EntityType::Mgr as u8].contains(&connection.peer_kind())
}

/// Runs the authentication steps of one handshake. The RNG does not outlive a step, so that the task stays `Send`.
pub(super) struct Authenticator<'a> {
    pub(super) shared: &'a Shared,
    pub(super) server: &'a mut ServerHandshake,
}

impl Authenticator<'_> {
    pub(super) fn step(
        &mut self,
        mode: Option<Mode>,
        step: impl FnOnce(&mut ServerHandshake, &mut Context<'_>) -> Step,
    ) -> Step {
        let Some(mode) = mode else { return Step::Rejected(Rejection::Method(0)) };
        let view = self.shared.auth.load();
        let mut context = Context {
            view: &view,
            wall: self.shared.wall(),
            secure: mode == Mode::Secure,
            methods: self.shared.config.methods,
            rng: &mut rand::rng(),
        };
        step(self.server, &mut context)
    }

    fn request(&mut self, mode: Option<Mode>, request: &AuthRequest) -> Step {
        self.step(mode, |server, context| server.request(context, request.method.0, &request.payload))
    }

    fn more(&mut self, mode: Option<Mode>, payload: &[u8]) -> Step {
        self.step(mode, |server, context| server.more(context, payload))
    }

    fn global_id(&mut self, mode: Option<Mode>, id: Option<mon_types::id::GlobalId>) -> Step {
        self.step(mode, |server, context| server.global_id(context, id))
    }
}

fn reject(
    connection: &mut Connection,
    shared: &Shared,
    request: Option<&AuthRequest>,
    refusal: &Rejection,
) -> Result<(), ConnectionError> {
    let required = shared.config.methods;
    let methods = if is_cluster_peer(connection) { required.cluster } else { required.service };
    let modes = allowed_modes(shared, connection).iter().map(|&mode| mode as u32).collect();
    connection.auth_bad_method(&AuthBadMethod {
        method: request.map_or(AuthMethod::CEPHX, |request| request.method),
        result: refusal.code(),
        methods: methods.numbers().map(AuthMethod).collect(),
        modes,
    })
}

fn log_rejection(shared: &Shared, connection: &Connection, server: &ServerHandshake, refusal: &Rejection) {
    let remote = connection.remote();
    let who = server.claimant().map(|entity| format!("{entity} from ")).unwrap_or_default();
    let reason = Reason::Login(std::mem::discriminant(refusal));
    let text = format_args!("{who}{remote} refused: {refusal}");
    shared.throttled_log.log(throttled_log::host(&remote), reason, text);
}

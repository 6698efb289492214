//! The msgr1 port: authenticates clients, then serves them like msgr2 clients.
//!
//! The port also listens where msgr1 is not served. librados with plain addresses in `mon_host` tries both ports, and a client
//! with a wrong key waits for its timeout (300 s) unless both reject it.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use mon_cephx::msgr1::Hello;
use mon_cephx::rejection::Rejection;
use mon_cephx::server::{Authenticated, ServerHandshake, Step};
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, DecodeError, Reader};
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::id::GlobalId;
use mon_types::message::{Envelope, MAuth, MAuthReply, Message, Payload};
use mon_wire::auth::Mode;
use mon_wire::msgr1::{Msgr1Error, Session};
use mon_wire::{ConnectionError, SessionEvent};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tracing::debug;

use super::handshake::{Authenticator, HandshakeError};
use super::socket::Socket;
use super::throttled_log::Reason;
use super::{Shared, client};

/// The error code for a kernel client if msgr1 is not served.
const NOT_SUPPORTED: i32 = -95;

/// A failure to establish a session.
#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("malformed MAuth: {0}")]
    Malformed(#[from] DecodeError),
    #[error("rejected")]
    Rejected,
}

/// A connection whose client is not authenticated yet.
struct Login<'a> {
    shared: &'a Shared,
    socket: Socket,
    session: Session,
    remote: SocketAddr,
    /// The header fields of the next reply.
    reply: MAuthReply,
}

/// Serves an accepted connection until it closes. `id` and `evicted` belong to its entry in the handshake registry.
pub(super) async fn serve(
    stream: TcpStream,
    remote: SocketAddr,
    id: u64,
    evicted: oneshot::Receiver<()>,
    shared: Arc<Shared>,
) {
    let age_max = shared.config.client_limits.handshake_timeout;
    let log_in = async {
        let mut login = Login::new(&shared, stream, remote).map_err(HandshakeError::from)?;
        login.run().await.map(|authenticated| (login, authenticated))
    };
    let result = tokio::select! {
        result = tokio::time::timeout(age_max, log_in) => result.unwrap_or(Err(HandshakeError::TimedOut.into())),
        _ = evicted => Err(HandshakeError::Evicted.into()),
    };
    shared.registry.remove_handshake(id);
    match result {
        Ok((Login { session, socket, .. }, authenticated)) => {
            let con_type = EntityType::from_number(session.peer_kind());
            client::run(&shared, session, socket, authenticated, con_type, remote).await;
        }
        Err(error) => debug!("msgr1 connection from {remote}: {error}"),
    }
}

/// Returns why this monitor does not serve msgr1, with the remedy, or `None` if it does.
fn why_not_served(shared: &Shared) -> Option<&'static str> {
    if !shared.modes.load().service.contains(&Mode::Crc) {
        Some(
            "ms_mon_service_mode allows only secure, and msgr1 is not encrypted; use the v2 address, with ms_mode=secure for \
             kernel clients",
        )
    } else if shared.config.addrs.legacy().is_none() {
        Some(
            "the monmap has no v1 address for this monitor; use the v2 address, with ms_mode=prefer-crc for kernel clients, \
             or add a v1 address with `ceph mon set-addrs` and restart the monitor",
        )
    } else {
        None
    }
}

/// Returns the address that clients connect to. Behind a Service it differs from the socket's.
fn public_address(addrs: &AddrVec, local: SocketAddr) -> SocketAddr {
    let beside_msgr2 = || addrs.msgr2_socket().map(|msgr2| (msgr2.ip(), local.port()).into());
    if addrs
        .0
        .iter()
        .any(|addr| addr.socket.is_some_and(|it| (it.ip(), it.port()) == (local.ip(), local.port())))
    {
        return local;
    }
    addrs.legacy().and_then(|addr| addr.socket).or_else(beside_msgr2).unwrap_or(local)
}

impl<'a> Login<'a> {
    fn new(shared: &'a Shared, stream: TcpStream, remote: SocketAddr) -> std::io::Result<Self> {
        let identity = shared.identity_for_client(Features::REQUIRED_OF_MSGR1_CLIENTS);
        let public = public_address(&shared.config.addrs, stream.local_addr()?);
        let limits = shared.config.client_limits.clone();
        let session = Session::new(identity.into(), public, remote, limits, shared.clock.mono());
        Ok(Self { shared, socket: Socket::new(stream)?, session, remote, reply: MAuthReply::default() })
    }

    async fn run(&mut self) -> Result<Box<Authenticated>, LoginError> {
        let hello = Hello::decode(&mut Reader::new(&self.next_auth().await?.auth_payload))?;
        self.shared.admit_client()?;
        let (entity, remote) = (&hello.entity, self.remote);
        let not_served = why_not_served(self.shared);
        let (reason, result, why) = match (self.authenticate(&hello, not_served.is_none()).await?, not_served)
        {
            (Ok(authenticated), None) => {
                self.send_auth_reply(0, authenticated.payload.clone())?;
                self.session.set_authenticated(authenticated.global_id.0);
                return Ok(authenticated);
            }
            (Err(refusal @ (Rejection::NotReady | Rejection::NoGlobalId)), _) => {
                return Err(HandshakeError::Unavailable(refusal).into());
            }
            (Err(refusal), _) => {
                (Reason::Login(std::mem::discriminant(&refusal)), Some(refusal.code()), refusal.to_string())
            }
            // librados would give up at an error although msgr2 may serve it. The kernel does not try msgr2 by itself.
            (Ok(_), Some(why)) => {
                (Reason::Protocol, self.session.features().is_kernel().then_some(NOT_SUPPORTED), why.into())
            }
        };
        self.shared.throttled_log.log(
            remote.ip(),
            reason,
            format_args!("{entity} from v1:{remote} refused: {why}"),
        );
        if let Some(result) = result {
            self.send_auth_reply(result, Bytes::new())?;
            self.linger().await;
        }
        Err(LoginError::Rejected)
    }

    /// Runs the login up to its last reply, which is not sent yet.
    async fn authenticate(
        &mut self,
        hello: &Hello,
        is_served: bool,
    ) -> Result<Result<Box<Authenticated>, Rejection>, LoginError> {
        let shared = self.shared;
        let method = match hello.method(&shared.auth.load(), shared.config.methods, self.session.features()) {
            Ok(method) => method,
            Err(refusal) => return Ok(Err(refusal)),
        };
        // librados restarts its login when the global id changes, so the id is allocated before the challenge.
        let global_id = match hello.global_id {
            GlobalId(0) if is_served => {
                let allocated = shared.requests.global_id().await.map_err(|_| HandshakeError::Stopping)?;
                let Some(global_id) = allocated else { return Ok(Err(Rejection::NoGlobalId)) };
                global_id
            }
            claimed => claimed,
        };
        self.reply = MAuthReply { protocol: method, global_id, ..MAuthReply::default() };
        let server = &mut ServerHandshake::new();
        let mode = Some(Mode::Crc);
        let mut step = Authenticator { shared, server }
            .step(mode, |server, context| server.hello(context, method, hello));
        loop {
            step = match step {
                Step::More(challenge) => {
                    self.send_auth_reply(0, challenge)?;
                    let proof = self.next_auth().await?.auth_payload;
                    Authenticator { shared, server }
                        .step(mode, |server, context| server.more(context, &proof))
                }
                Step::NeedGlobalId => {
                    // A client that is not served never gets its tickets, so any ID is enough to check its caps.
                    let id = if is_served { global_id } else { GlobalId(u64::MAX) };
                    Authenticator { shared, server }
                        .step(mode, |server, context| server.global_id(context, Some(id)))
                }
                Step::Done(authenticated) => return Ok(Ok(authenticated)),
                Step::Rejected(refusal) => return Ok(Err(refusal)),
            };
        }
    }

    /// Waits for the next `MAuth`. As in ceph-mon, other messages before the login are dropped.
    async fn next_auth(&mut self) -> Result<MAuth, LoginError> {
        loop {
            match self.session.poll_event() {
                Some(SessionEvent::Message(raw)) if raw.kind == MAuth::KIND => {
                    if let Message::Auth(auth) = Envelope::decode(&raw)?.message {
                        return Ok(auth);
                    }
                }
                Some(SessionEvent::Message(_) | SessionEvent::Alive | SessionEvent::Opened(_)) => {}
                Some(SessionEvent::Closed(error) | SessionEvent::Down(error)) => {
                    if let ConnectionError::Msgr1(
                        error @ (Msgr1Error::Msgr2Banner
                        | Msgr1Error::Monitor
                        | Msgr1Error::Protocol(_)
                        | Msgr1Error::Features { .. }),
                    ) = &error
                    {
                        let text = format!("connection from v1:{} refused: {error}", self.remote);
                        self.shared.throttled_log.log(self.remote.ip(), Reason::Protocol, text);
                        self.linger().await;
                    }
                    return Err(error.into());
                }
                None => {
                    self.fill_socket();
                    let turn = self
                        .socket
                        .read_or_write(|bytes| self.session.handle_bytes(self.shared.clock.mono(), bytes));
                    turn.await.map_err(HandshakeError::from)?;
                }
            }
        }
    }

    fn send_auth_reply(&mut self, result: i32, result_bl: Bytes) -> Result<(), ConnectionError> {
        let reply = MAuthReply { result, result_bl, ..self.reply.clone() };
        Ok(self.session.send(Envelope::from(reply).to_raw())?)
    }

    fn fill_socket(&mut self) {
        if self.socket.is_written()
            && let Some(bytes) = self.session.poll_transmit()
        {
            self.socket.write(bytes);
        }
    }

    /// Writes a rejection and waits until the client closes, or the handshake times out. Linux discards unread bytes when
    /// the monitor closes first.
    async fn linger(&mut self) {
        let mut discarded = 0;
        while discarded <= self.shared.config.client_limits.handshake_bytes_max {
            self.fill_socket();
            let Ok(read) = self.socket.read_or_write(<[u8]>::len).await else { return };
            discarded += read.unwrap_or(0);
        }
    }
}

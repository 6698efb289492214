//! Outgoing connections to another monitor, the mgr or an OSD, authenticated as `mon.`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_cephx::authorizer::{Authorizer, unauthenticated_request};
use mon_types::addr::EntityAddr;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityType;
use mon_wire::auth::{AuthMethod, Mode};
use mon_wire::{Connection, ConnectionError, Event, Limits, Secret, Side};
use tokio::net::TcpStream;

use super::Shared;
use super::handshake::{self, HandshakeError};
use super::socket::Socket;

/// Timeout for connecting and authenticating. Monitors are close to each other, so a longer wait would only hide
/// that one is down.
pub(super) const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Connects and authenticates.
pub(super) async fn dial(
    shared: Arc<Shared>,
    to: SocketAddr,
) -> Result<(Connection, Socket), HandshakeError> {
    let view = shared.auth.load_full();
    let with_either_key = async {
        match (connect(&shared, to, &view.mon.key, view.ttl.service).await, &view.mon_fallback) {
            (Err(HandshakeError::RejectedByPeer(_)), Some(key)) => {
                connect(&shared, to, key, view.ttl.service).await
            }
            (result, _) => result,
        }
    };
    tokio::time::timeout(DIAL_TIMEOUT, with_either_key).await.map_err(|_| HandshakeError::TimedOut)?
}

/// Connects to the active mgr and authenticates, within the handshake timeout of `limits`.
pub(super) async fn dial_mgr(
    shared: &Shared,
    to: SocketAddr,
    limits: Arc<Limits>,
) -> Result<(Connection, Socket), HandshakeError> {
    let proof = mgr_authorizer(shared)?;
    let timeout = limits.handshake_timeout;
    tokio::time::timeout(timeout, authenticate(shared, to, limits, proof))
        .await
        .map_err(|_| HandshakeError::TimedOut)?
}

/// Authenticates to an OSD as a manager, with a ticket that has these caps.
pub(super) async fn authenticate_to_osd(
    shared: &Shared,
    stream: TcpStream,
    caps: &str,
    limits: Arc<Limits>,
) -> Result<(Connection, Socket), HandshakeError> {
    let create = || Authorizer::for_osd(&shared.auth.load(), caps, shared.wall(), &mut rand::rng());
    let proof = shared.config.auth_none_name.is_none().then(create).transpose();
    let to = stream.peer_addr()?;
    run_handshake(shared, EntityType::Mgr, (stream, to), limits, proof.map_err(HandshakeError::Unavailable)?)
        .await
}

/// Returns the authorizer for the manager, or `None` without cephx.
pub(super) fn mgr_authorizer(shared: &Shared) -> Result<Option<Authorizer>, HandshakeError> {
    let create = || Authorizer::for_manager(&shared.auth.load(), shared.wall(), &mut rand::rng());
    shared.config.auth_none_name.is_none().then(create).transpose().map_err(HandshakeError::Unavailable)
}

async fn connect(
    shared: &Shared,
    to: SocketAddr,
    key: &CryptoKey,
    ttl: Duration,
) -> Result<(Connection, Socket), HandshakeError> {
    let proof = match &shared.config.auth_none_name {
        Some(_) => None,
        None => Some(Authorizer::for_monitor(key, ttl, shared.wall(), &mut rand::rng())?),
    };
    authenticate(shared, to, shared.config.peer_limits.clone(), proof).await
}

async fn authenticate(
    shared: &Shared,
    to: SocketAddr,
    limits: Arc<Limits>,
    proof: Option<Authorizer>,
) -> Result<(Connection, Socket), HandshakeError> {
    run_handshake(shared, EntityType::Mon, (TcpStream::connect(to).await?, to), limits, proof).await
}

async fn run_handshake(
    shared: &Shared,
    kind: EntityType,
    (stream, to): (TcpStream, SocketAddr),
    limits: Arc<Limits>,
    proof: Option<Authorizer>,
) -> Result<(Connection, Socket), HandshakeError> {
    let mut socket = Socket::new(stream)?;
    let remote = EntityAddr::msgr2(to);
    let mut connection = Connection::new(Side::Connector, kind, remote, limits, shared.clock.mono());
    loop {
        match handshake::next_event(&mut connection, &mut socket, shared).await? {
            Event::Hello(_) => match (&proof, &shared.config.auth_none_name) {
                (Some(authorizer), _) => {
                    let payload = authorizer.request(&mut rand::rng())?;
                    connection.auth_request(AuthMethod::CEPHX, &shared.modes.load().cluster, payload)?;
                }
                (None, Some(name)) => {
                    connection.auth_request(AuthMethod::NONE, &[Mode::Crc], unauthenticated_request(name))?;
                }
                (None, None) => return Err(ConnectionError::OutOfTurn.into()),
            },
            Event::AuthReplyMore(challenge) => {
                let authorizer = proof.as_ref().ok_or(ConnectionError::OutOfTurn)?;
                let answer = authorizer.respond_to_challenge(&challenge, &mut rand::rng())?;
                connection.auth_request_more(&answer)?;
            }
            Event::AuthBadMethod(refusal) => return Err(HandshakeError::RejectedByPeer(refusal.result)),
            Event::AuthDone(done) => {
                let Some(authorizer) = &proof else {
                    connection.auth_complete(&Secret::default(), &Secret::default())?;
                    continue;
                };
                let secret = Secret::from(authorizer.verify(&done.payload)?.as_slice());
                let session_key = Secret::from(authorizer.session_key().secret());
                connection.auth_complete(&session_key, &secret)?;
            }
            Event::Authenticated => return Ok((connection, socket)),
            Event::Alive => {}
            Event::AuthRequest(_) | Event::AuthRequestMore(_) | Event::Frame(_) => {
                return Err(ConnectionError::OutOfTurn.into());
            }
        }
    }
}

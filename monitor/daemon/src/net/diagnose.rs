//! Examines the way to another monitor, for `mon doctor`. It needs no quorum, and changes nothing at the peer.
//!
//! First a connection of its own authenticates, and another sends a large request. Then the usual session carries an `MPing`,
//! which ceph-mon answers with its `mon_status`, and moncluster with the same fields.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_cephx::authorizer::Authorizer;
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::entity::EntityType;
use mon_wire::auth::AuthMethod;
use mon_wire::{Connection, Event, Side};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::dial::{DIAL_TIMEOUT, dial};
use super::handshake::{self, HandshakeError};
use super::socket::Socket;
use super::{Shared, peer};

/// How far an attempt to reach a monitor gets.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Contact {
    Refused,
    /// The TCP connection times out or fails, with this error.
    Unreachable(String),
    /// The TCP connection opens, but the handshake fails with this error.
    NoHandshake(String),
    WrongKey,
    LargePacketsLost,
    /// Some of the TCP handshakes have lost a packet.
    Lossy {
        lost: usize,
        samples: usize,
    },
    /// The peer authenticates, but does not answer in its session.
    NoAnswer,
    Answered(Answer),
}

/// A monitor's answer to an `MPing`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Answer {
    pub(crate) report: Value,
    /// Seconds by which the peer's clock is ahead of this host's, by its last ping.
    pub(crate) clock_offset: Option<f64>,
    pub(crate) round_trip: Duration,
}

/// More than a jumbo frame, and less than the limit of a handshake frame.
const LARGE_BYTES: usize = 32 << 10;
const ANSWER_TIMEOUT: Duration = Duration::from_millis(2500);

const LOSS_SAMPLES: usize = 32;
/// Linux repeats a lost SYN after one second.
const LOSS_TIMEOUT: Duration = Duration::from_millis(900);

/// Takes at most 7.5 s.
pub(super) async fn examine(shared: &Arc<Shared>, addrs: &AddrVec) -> Contact {
    let Some(to) = addrs.msgr2_socket() else {
        return Contact::Unreachable("it has no msgr2 address".into());
    };
    let contact = contact(shared, addrs, to).await;
    // On a lossy link, any single attempt can look like another fault. A stopped process gets few connections, because
    // they stay in its listen queue.
    let samples = if matches!(contact, Contact::NoHandshake(_)) { LOSS_SAMPLES / 4 } else { LOSS_SAMPLES };
    match count_lost_handshakes(to, samples).await {
        lost if (2..samples).contains(&lost) => Contact::Lossy { lost, samples },
        _ => contact,
    }
}

async fn count_lost_handshakes(to: SocketAddr, samples: usize) -> usize {
    let attempts =
        (0..samples).map(|_| timeout(LOSS_TIMEOUT, async move { drop(TcpStream::connect(to).await) }));
    futures::future::join_all(attempts).await.iter().filter(|result| result.is_err()).count()
}

async fn contact(shared: &Arc<Shared>, addrs: &AddrVec, to: SocketAddr) -> Contact {
    if let Some(failure) = try_handshake(shared, to).await {
        return failure;
    }
    let (large, answer) = tokio::join!(
        timeout(ANSWER_TIMEOUT, send_large(shared, to)),
        timeout(ANSWER_TIMEOUT, peer::ping(shared, addrs))
    );
    match (large, answer) {
        // The peer may have stopped meanwhile.
        (Err(_), _) if dial(shared.clone(), to).await.is_ok() => Contact::LargePacketsLost,
        (_, Ok(Some(answer))) => Contact::Answered(answer),
        (_, Ok(None) | Err(_)) => Contact::NoAnswer,
    }
}

async fn try_handshake(shared: &Arc<Shared>, to: SocketAddr) -> Option<Contact> {
    let error = dial(shared.clone(), to).await.err()?;
    if matches!(error, HandshakeError::RejectedByPeer(_) | HandshakeError::Crypto(_)) {
        return Some(Contact::WrongKey);
    }
    Some(match timeout(DIAL_TIMEOUT, TcpStream::connect(to)).await {
        Ok(Ok(_)) => Contact::NoHandshake(error.to_string()),
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => Contact::Refused,
        Ok(Err(error)) => Contact::Unreachable(error.to_string()),
        Err(_) => Contact::Unreachable("the connection timed out".into()),
    })
}

/// Sends a padded request to authenticate, and returns at any reaction.
async fn send_large(shared: &Shared, to: SocketAddr) -> Result<(), HandshakeError> {
    let (mut socket, limits) =
        (Socket::new(TcpStream::connect(to).await?)?, shared.config.peer_limits.clone());
    let mut connection =
        Connection::new(Side::Connector, EntityType::Mon, EntityAddr::msgr2(to), limits, shared.clock.mono());
    while !matches!(handshake::next_event(&mut connection, &mut socket, shared).await?, Event::Hello(_)) {}
    let (method, request) = match &shared.config.auth_none_name {
        Some(name) => (AuthMethod::NONE, mon_cephx::authorizer::unauthenticated_request(name)),
        None => {
            let view = shared.auth.load();
            let proof =
                Authorizer::for_monitor(&view.mon.key, view.ttl.service, shared.wall(), &mut rand::rng())?;
            (AuthMethod::CEPHX, proof.request(&mut rand::rng())?)
        }
    };
    let mut padded = request.to_vec();
    padded.resize(LARGE_BYTES, 0);
    connection.auth_request(method, &shared.modes.load().cluster, padded.into())?;
    handshake::next_event(&mut connection, &mut socket, shared).await.map(drop)
}

/// Returns this monitor's answer to a peer's `MPing`. It does not wait for the core.
pub(super) fn report(shared: &Shared) -> String {
    let status = shared.status.load();
    let mons = status.members.iter().map(|member| {
        let addrs: AddrVec = member.addrs.parse().unwrap_or_default();
        let sockets: Vec<Value> = addrs.0.iter().map(|addr| json!({"addr": addr.socket})).collect();
        json!({"name": member.name, "public_addrs": {"addrvec": sockets}})
    });
    let monmap = json!({"epoch": status.monmap_epoch, "fsid": status.fsid, "mons": mons.collect::<Vec<_>>()});
    let report = json!({
        "mon_status": {"name": status.name, "state": status.state.as_str(), "monmap": monmap},
        "is_disk_hung": shared.is_disk_hung(),
        "is_disk_full": status.is_disk_full,
        "untrimmed": status.overview.untrimmed,
    });
    report.to_string()
}

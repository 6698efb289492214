//! Accepts connections and runs their handshakes, a limited number at a time.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use mon_core::event::LocalCheck;
use mon_types::addr::EntityAddr;
use mon_types::entity::EntityType;
use mon_types::health::Severity;
use mon_wire::{BannerError, Connection, ConnectionError, SessionFrame, Side};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use super::handshake::{self, Established, HandshakeError};
use super::socket::Socket;
use super::throttled_log::Reason;
use super::{Shared, client, peer};

/// The listen backlog.
const BACKLOG: u32 = 1024;

/// Delay after `accept` fails, most likely for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Interval of the attempts to bind an address that is in use, or that the host does not have yet.
const BIND_RETRY: Duration = Duration::from_millis(250);

/// Binds an address, with `SO_REUSEADDR` so that a restarted monitor gets it back immediately.
pub(super) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Binds an address, and retries for `timeout`. At boot the monitor may start before the host has its address.
pub(super) async fn bind_within(address: SocketAddr, timeout: Duration) -> io::Result<TcpListener> {
    let start = Instant::now();
    let mut bound = bind(address);
    if let Err(error) = &bound
        && !timeout.is_zero()
    {
        warn!(
            "cannot listen on {address}: {error}; retrying for {} s (ms_bind_retry_count)",
            timeout.as_secs()
        );
    }
    while bound.is_err() && start.elapsed() < timeout {
        tokio::time::sleep(BIND_RETRY).await;
        bound = bind(address);
    }
    bound.map_err(|error| {
        let text = format!(
            "cannot listen on {address}: {error}; stop the process that has the port, or correct the address in the \
             monmap or public_bind_addr"
        );
        io::Error::new(error.kind(), text)
    })
}

/// Serves an address that the quorum does not need, as soon as it can be bound.
pub(super) fn spawn<F: Future<Output = ()> + Send + 'static>(
    address: SocketAddr,
    shared: Arc<Shared>,
    serve: impl Fn(TcpStream, SocketAddr, u64, oneshot::Receiver<()>, Arc<Shared>) -> F + Send + 'static,
) -> JoinHandle<()> {
    let bound = bind(address);
    tokio::spawn(async move {
        let listener = match bound {
            Ok(listener) => listener,
            Err(error) => {
                warn!(
                    "cannot listen on {address}: {error}; clients cannot use that address until it is available"
                );
                report_unbound(&shared, address, Some(error.to_string()));
                let listener = loop {
                    tokio::time::sleep(BIND_RETRY).await;
                    if let Ok(listener) = bind(address) {
                        break listener;
                    }
                };
                info!("listening on {address}");
                report_unbound(&shared, address, None);
                listener
            }
        };
        run(listener, shared, serve).await;
    })
}

/// Records why an address is not bound, or that it is now, and updates the health check.
fn report_unbound(shared: &Shared, address: SocketAddr, why: Option<String>) {
    let mut unbound = shared.unbound.lock().unwrap_or_else(PoisonError::into_inner);
    match why {
        Some(why) => unbound.insert(address, format!("cannot listen on {address}: {why}")),
        None => unbound.remove(&address),
    };
    let check = (!unbound.is_empty()).then(|| LocalCheck {
        severity: Severity::Warning,
        summary: "mon%plurals% %names% %isorare% not listening on every address in the monmap",
        detail: unbound.values().cloned().collect::<Vec<_>>().join("; "),
    });
    shared.requests.set_local_check("MON_ADDRESS_UNAVAILABLE", check);
}

/// Accepts connections forever, and runs `serve` for each.
pub(super) async fn run<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    shared: Arc<Shared>,
    serve: impl Fn(TcpStream, SocketAddr, u64, oneshot::Receiver<()>, Arc<Shared>) -> F,
) {
    loop {
        match listener.accept().await {
            Ok((stream, remote)) => {
                // With too many handshakes the oldest is evicted, so a flood of idle connections cannot keep out
                // active clients.
                let (id, evicted, has_evicted) = shared.registry.add_handshake();
                if has_evicted {
                    let max = shared.registry.handshakes_max();
                    let text = format_args!(
                        "closing the oldest of {max} connections that have not authenticated yet, for one from \
                         {remote}; see mon_unauthenticated_max"
                    );
                    // Not throttled by address: the thousands of clients of a failed monitor come at once.
                    shared.throttled_log.log(Ipv4Addr::UNSPECIFIED.into(), Reason::Evicted, text);
                }
                tokio::spawn(serve(stream, remote, id, evicted, shared.clone()));
                if has_evicted {
                    // The evicted task must run to close its socket.
                    tokio::task::yield_now().await;
                }
            }
            Err(error) => {
                let peer = Ipv4Addr::UNSPECIFIED.into();
                shared.throttled_log.log(
                    peer,
                    Reason::Accept,
                    format_args!("cannot accept connections: {error}"),
                );
                tokio::time::sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

/// Serves a msgr2 connection. `id` and `evicted` belong to its entry in the handshake registry.
pub(super) async fn serve(
    stream: TcpStream,
    remote: SocketAddr,
    id: u64,
    evicted: oneshot::Receiver<()>,
    shared: Arc<Shared>,
) {
    let established = tokio::select! {
        established = handshake(stream, remote, &shared) => established,
        _ = evicted => Err(HandshakeError::Evicted),
    };
    shared.registry.remove_handshake(id);
    match established {
        Ok((established, socket, ident)) if established.authenticated.is_monitor => {
            peer::incoming(&shared, established.connection, socket, ident).await;
        }
        Ok((established, socket, ident)) => client::serve(&shared, established, socket, &ident, remote).await,
        Err(HandshakeError::Connection(ConnectionError::Banner(BannerError::NotMsgr2))) => {
            let text = format_args!(
                "connection from {remote} refused: it does not speak msgr2 on the msgr2 port; kernel clients need the option \
                 ms_mode, or the monitor's v1 address (port 6789 by default)"
            );
            shared.throttled_log.log(remote.ip(), Reason::Protocol, text);
        }
        Err(HandshakeError::Connection(ConnectionError::Banner(error @ BannerError::Features { .. }))) => {
            let text = format_args!(
                "connection from {remote} refused: {error}; upgrade the client to one with msgr2.1, or use msgr1"
            );
            shared.throttled_log.log(remote.ip(), Reason::Protocol, text);
        }
        Err(error) => debug!("connection from {remote}: {error}"),
    }
}

async fn handshake(
    stream: TcpStream,
    remote: SocketAddr,
    shared: &Shared,
) -> Result<(Established, Socket, SessionFrame), HandshakeError> {
    let limits = shared.config.client_limits.clone();
    let age_max = limits.handshake_timeout;
    let mut socket = Socket::new(stream)?;
    let now = shared.clock.now().mono;
    let remote = EntityAddr::msgr2(remote);
    let connection = Connection::new(Side::Acceptor, EntityType::Mon, remote, limits, now);
    let whole = async {
        let mut established = handshake::accept(connection, &mut socket, shared).await?;
        let ident = handshake::next_frame(&mut established.connection, &mut socket, shared).await?;
        Ok::<_, HandshakeError>((established, ident))
    };
    let (established, ident) =
        tokio::time::timeout(age_max, whole).await.map_err(|_| HandshakeError::TimedOut)??;
    Ok((established, socket, ident))
}

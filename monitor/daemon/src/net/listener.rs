//! Accepts connections and runs their handshakes, a limited number at a time.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use mon_types::addr::EntityAddr;
use mon_types::entity::EntityType;
use mon_wire::{BannerError, Connection, ConnectionError, SessionFrame, Side};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tracing::debug;

use super::handshake::{self, Established, HandshakeError};
use super::socket::Socket;
use super::throttled_log::Reason;
use super::{Shared, client, peer};

/// The listen backlog.
const BACKLOG: u32 = 1024;

/// Delay after `accept` fails, most likely for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Binds an address, with `SO_REUSEADDR` so that a restarted monitor gets it back immediately.
pub(super) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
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
                    let max = shared.config.client_limits.unauthenticated_max;
                    let text = format_args!(
                        "closing the oldest of {max} connections that have not authenticated yet, for one from \
                         {remote}; see mon_unauthenticated_max"
                    );
                    // Not throttled by address: the thousands of clients of a failed monitor come at once.
                    shared.throttled_log.log(Ipv4Addr::UNSPECIFIED.into(), Reason::Evicted, text);
                }
                tokio::spawn(serve(stream, remote, id, evicted, shared.clone()));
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

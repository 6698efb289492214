//! The client of an HTTP connection: its address and, on loopback, its uid.
//!
//! TCP has no `SO_PEERCRED`, but the kernel lists the owner of every socket in `/proc/net/tcp` and `tcp6`. Netlink's
//! `sock_diag` would be faster, but the systemd unit of ceph-mon does not allow that address family.

use std::fs::File;
use std::future::{Ready, ready};
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Extension;
use axum::middleware::AddExtension;
use axum_server::accept::Accept;
use tokio::net::TcpStream;
use tokio::sync::{OnceCell, Semaphore};
use tower::Layer;

/// One connection. All its requests carry it as an extension.
#[derive(Debug)]
pub(super) struct Peer {
    connection: Endpoints,
    /// Looked up at the first request that needs it, so probes and scrapes never pay for it.
    uid: OnceCell<u32>,
}

#[derive(Debug, Clone, Copy)]
struct Endpoints {
    client: SocketAddr,
    server: SocketAddr,
    /// The inode of the accepted socket.
    inode: u64,
}

/// Attaches a [`Peer`] to each accepted connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct PeerAcceptor;

/// One line of a socket table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Row {
    local: SocketAddr,
    remote: SocketAddr,
    state: u8,
    uid: u32,
    inode: u64,
}

/// `ESTABLISHED`, and `FIN_WAIT1` and `FIN_WAIT2` of a client that has shut down its sending side.
const CONNECTED_STATES: [u8; 3] = [1, 4, 5];
/// A table is not read atomically, and may lack a row while other sockets are opened and closed.
const LOOKUP_ATTEMPTS: usize = 3;
/// Any local user can cause lookups. One at a time limits them to one CPU.
static LOOKUPS: Semaphore = Semaphore::const_new(1);

impl<S> Accept<TcpStream, S> for PeerAcceptor {
    type Stream = TcpStream;
    type Service = AddExtension<S, Arc<Peer>>;
    type Future = Ready<io::Result<(TcpStream, Self::Service)>>;

    fn accept(&self, stream: TcpStream, service: S) -> Self::Future {
        ready(Peer::from_stream(&stream).map(|peer| (stream, Extension(Arc::new(peer)).layer(service))))
    }
}

impl Peer {
    fn from_stream(stream: &TcpStream) -> io::Result<Self> {
        let connection = Endpoints {
            client: canonical(stream.peer_addr()?),
            server: canonical(stream.local_addr()?),
            inode: rustix::fs::fstat(stream)?.st_ino,
        };
        Ok(Self { connection, uid: OnceCell::new() })
    }

    /// Returns a connection that no socket table lists, with or without a known owner.
    #[cfg(test)]
    pub(super) fn with_uid(uid: Option<u32>) -> Arc<Self> {
        let address = SocketAddr::from(([127, 0, 0, 1], 0));
        let connection = Endpoints { client: address, server: address, inode: 0 };
        Arc::new(Self { connection, uid: OnceCell::new_with(uid) })
    }

    pub(super) fn ip(&self) -> IpAddr {
        self.connection.client.ip()
    }

    /// Returns the uid that owns the client's socket.
    ///
    /// # Errors
    /// When the owner cannot be established beyond doubt.
    pub(super) async fn uid(&self) -> io::Result<u32> {
        let connection = self.connection;
        let lookup = async || {
            let permit = LOOKUPS.acquire().await.map_err(io::Error::other)?;
            let blocking = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                connection.client_uid()
            });
            blocking.await.map_err(io::Error::other)?
        };
        self.uid.get_or_try_init(lookup).await.copied()
    }
}

impl Endpoints {
    fn client_uid(&self) -> io::Result<u32> {
        for _ in 0..LOOKUP_ATTEMPTS {
            let Some(uid) = owner(&find_rows(self.client, self.server)?) else { continue };
            // After a reset another process may connect from the same port. The row is this connection's only if the
            // accepted socket is still connected afterwards.
            if find_rows(self.server, self.client)?.iter().any(|row| row.inode == self.inode) {
                return check_mapped(uid);
            }
        }
        Err(io::Error::other("the client has no open socket in this network namespace"))
    }
}

/// Returns the single uid that owns these sockets. A closed socket has no inode, and the kernel may list it with
/// uid 0.
fn owner(rows: &[Row]) -> Option<u32> {
    let uid = rows.first()?.uid;
    let is_open = |row: &Row| row.inode != 0 && CONNECTED_STATES.contains(&row.state);
    rows.iter().all(|row| is_open(row) && row.uid == uid).then_some(uid)
}

/// In a user namespace all users without a mapping appear as the overflow uid, which may be the monitor's own.
fn check_mapped(uid: u32) -> io::Result<u32> {
    let read = |path| std::fs::read_to_string(path).ok();
    let overflow = read("/proc/sys/kernel/overflowuid").and_then(|text| text.trim().parse().ok());
    let maps_all = |map: String| map.split_whitespace().eq(["0", "0", "4294967295"]);
    if uid != overflow.unwrap_or(65_534) || read("/proc/self/uid_map").is_none_or(maps_all) {
        return Ok(uid);
    }
    Err(io::Error::other("the client may be a user from outside the monitor's user namespace"))
}

/// Searches both socket tables, because an IPv6 socket reaches an IPv4 listener through a mapped address.
fn find_rows(local: SocketAddr, remote: SocketAddr) -> io::Result<Vec<Row>> {
    let mut rows = Vec::new();
    for path in ["/proc/self/net/tcp", "/proc/self/net/tcp6"] {
        let table = match File::open(path) {
            Ok(table) => table,
            // A kernel without IPv6.
            Err(error) if error.kind() == io::ErrorKind::NotFound && path.ends_with('6') => continue,
            Err(error) => return Err(io::Error::new(error.kind(), format!("{path}: {error}"))),
        };
        for line in BufReader::new(table).lines() {
            rows.extend(parse_row(&line?).filter(|row| (row.local, row.remote) == (local, remote)));
        }
    }
    Ok(rows)
}

/// Columns: `sl local remote st tx:rx tr:when retransmits uid timeout inode`.
fn parse_row(line: &str) -> Option<Row> {
    let mut columns = line.split_whitespace();
    Some(Row {
        local: parse_address(columns.nth(1)?)?,
        remote: parse_address(columns.next()?)?,
        state: u8::from_str_radix(columns.next()?, 16).ok()?,
        uid: columns.nth(3)?.parse().ok()?,
        inode: columns.nth(1)?.parse().ok()?,
    })
}

/// The kernel prints an IP address as 32-bit words in host byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let word =
        |index: usize| u32::from_str_radix(ip.get(index * 8..index * 8 + 8)?, 16).ok().map(u32::to_ne_bytes);
    let ip = match ip.len() {
        8 => IpAddr::from(word(0)?),
        32 => {
            IpAddr::from(<[u8; 16]>::try_from([word(0)?, word(1)?, word(2)?, word(3)?].as_flattened()).ok()?)
        }
        _ => return None,
    };
    Some(canonical(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?)))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    async fn accept(listener: &TcpListener) -> (TcpStream, Peer) {
        let (stream, _) = listener.accept().await.unwrap();
        let peer = Peer::from_stream(&stream).unwrap();
        (stream, peer)
    }

    async fn check_uid(listen: &str, connect: &str) {
        let listener = TcpListener::bind(format!("{listen}:0")).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut client = TcpStream::connect(format!("{connect}:{port}")).await.unwrap();
        let (_stream, peer) = accept(&listener).await;
        let own = rustix::process::geteuid().as_raw();
        assert_eq!(peer.uid().await.unwrap(), own, "{connect}");
        client.shutdown().await.unwrap();
        assert_eq!(peer.connection.client_uid().unwrap(), own, "{connect}, half closed");
    }

    #[tokio::test]
    async fn the_uid_is_found_over_ipv4() {
        check_uid("127.0.0.1", "127.0.0.1").await;
    }

    /// Many containers have no IPv6 on loopback.
    mod system_tier {
        #[tokio::test]
        async fn the_uid_is_found_over_ipv6_and_mapped_addresses() {
            super::check_uid("[::1]", "[::1]").await;
            super::check_uid("127.0.0.1", "[::ffff:127.0.0.1]").await;
        }
    }

    #[tokio::test]
    async fn a_closed_socket_has_no_owner() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (_stream, peer) = accept(&listener).await;
        drop(client);
        assert!(peer.uid().await.is_err());
    }

    #[tokio::test]
    async fn a_later_connection_from_the_same_port_is_not_the_client() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = listener.local_addr().unwrap();
        // Use a separate address: on 127.0.0.1, other tests' connections may share the port.
        let first = TcpSocket::new_v4().unwrap();
        first.bind(([127, 0, 77, 9], 0).into()).unwrap();
        let first = first.connect(server).await.unwrap();
        let port = first.local_addr().unwrap();
        let (_reset, earlier) = accept(&listener).await;
        rustix::net::sockopt::set_socket_linger(&first, Some(std::time::Duration::ZERO)).unwrap();
        drop(first);
        let second = TcpSocket::new_v4().unwrap();
        // A child process that another test is starting holds the first socket until its exec.
        let timeout = std::time::Duration::from_secs(30);
        moncluster_wait::until("the port to be free", timeout, || Ok(second.bind(port).ok())).unwrap();
        let _second = second.connect(server).await.unwrap();
        let (_stream, later) = accept(&listener).await;
        assert!(later.uid().await.is_ok());
        assert!(earlier.uid().await.is_err());
    }

    #[test]
    fn only_open_sockets_of_one_user_have_an_owner() {
        let line = "1: 0100007F:E706 0100007F:0050 01 00000000:00000000 00:00000000 00000000 1000 0 5784 1";
        let open = parse_row(line).unwrap();
        assert_eq!(owner(&[open]), Some(1000));
        assert_eq!(owner(&[Row { state: 5, uid: 0, inode: 0, ..open }]), None, "closed");
        assert_eq!(owner(&[Row { state: 2, uid: 0, ..open }]), None, "still connecting");
        assert_eq!(owner(&[Row { uid: 0, ..open }, open]), None, "the same ports on two devices");
        assert_eq!(owner(&[]), None);
    }
}

//! Holds a connection to each manager and MDS, and reports when one no longer listens. Only its banner is read; nothing is sent.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_core::event::{Event, ProbeResult};
use mon_core::host_probe::DaemonWatch;
use mon_types::addr::AddrVec;
use mon_types::id::GlobalId;
use rustix::net::sockopt;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::engine::queue::EventSender;

const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between attempts doubles. A process that is exiting closes its sockets one by one, and resets connections that
/// it had not accepted yet.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Keepalives end the connection to a host that has restarted.
const KEEPALIVE: Duration = Duration::from_secs(5);

const MSGR2_BANNER: &[u8] = b"ceph v2\n";
/// The server's address follows: four bytes of type, then the nonce.
const MSGR1_BANNER: &[u8] = b"ceph v027";

/// Runs a task for each daemon of the current watch.
pub(super) async fn run(mut wanted: watch::Receiver<Arc<DaemonWatch>>, events: EventSender) {
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<GlobalId, (AddrVec, AbortHandle)>::new());
    while wanted.changed().await.is_ok() {
        let current = wanted.borrow_and_update().clone();
        let removed = running.extract_if(.., |gid, (addrs, _)| current.get(gid) != Some(addrs));
        removed.for_each(|(_, (_, task))| task.abort());
        while tasks.try_join_next().is_some() {}
        for (gid, addrs) in current.iter() {
            let start = || (addrs.clone(), tasks.spawn(follow(*gid, addrs.clone(), events.clone())));
            running.entry(*gid).or_insert_with(start);
        }
    }
}

async fn follow(gid: GlobalId, addrs: AddrVec, events: EventSender) {
    let report = |result| _ = events.internal(Event::DaemonProbed { gid, addrs: addrs.clone(), result });
    let mut pause = Duration::ZERO;
    loop {
        match timeout(TIMEOUT, connect(&addrs)).await.unwrap_or(Err(ProbeResult::Unknown)) {
            Ok(stream) => {
                let connected_at = Instant::now();
                report(ProbeResult::Alive);
                let _ended = hold(stream).await;
                report(ProbeResult::Unknown);
                if connected_at.elapsed() >= PAUSE_MAX {
                    pause = Duration::ZERO;
                }
            }
            Err(result) => report(result),
        }
        sleep(pause).await;
        pause = (pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
    }
}

async fn hold(mut stream: TcpStream) -> io::Result<()> {
    sockopt::set_tcp_keepidle(&stream, KEEPALIVE)?;
    sockopt::set_tcp_keepintvl(&stream, KEEPALIVE)?;
    sockopt::set_socket_keepalive(&stream, true)?;
    while stream.read(&mut [0; 256]).await? > 0 {}
    Ok(())
}

/// Connects once. msgr2 identifies the listener only after authentication, but msgr1 does so in its banner.
async fn connect(addrs: &AddrVec) -> Result<TcpStream, ProbeResult> {
    let classify = |error: io::Error| match error.kind() {
        io::ErrorKind::ConnectionRefused => ProbeResult::Gone,
        _ => ProbeResult::Unknown,
    };
    let legacy = addrs.legacy().and_then(|addr| Some((addr.socket?, addr.nonce)));
    let Some(socket) = addrs.msgr2_socket() else {
        let (socket, nonce) = legacy.ok_or(ProbeResult::Unknown)?;
        return check_nonce(socket, nonce).await.map_err(classify)?;
    };
    let (stream, banner) = read::<8>(socket).await.map_err(classify)?;
    if banner != MSGR2_BANNER {
        return Err(ProbeResult::Unknown);
    }
    let Some((socket, nonce)) = legacy else { return Ok(stream) };
    // The msgr1 port may be filtered.
    match timeout(TIMEOUT / 4, check_nonce(socket, nonce)).await {
        Ok(Ok(Err(ProbeResult::Gone))) => Err(ProbeResult::Gone),
        _ => Ok(stream),
    }
}

async fn check_nonce(socket: SocketAddr, nonce: u32) -> io::Result<Result<TcpStream, ProbeResult>> {
    let (stream, bytes) = read::<17>(socket).await?;
    Ok(match (bytes.starts_with(MSGR1_BANNER), bytes.ends_with(&nonce.to_le_bytes())) {
        (true, true) => Ok(stream),
        (true, false) => Err(ProbeResult::Gone),
        (false, _) => Err(ProbeResult::Unknown),
    })
}

async fn read<const N: usize>(socket: SocketAddr) -> io::Result<(TcpStream, [u8; N])> {
    let (mut stream, mut bytes) = (TcpStream::connect(socket).await?, [0; N]);
    stream.read_exact(&mut bytes).await?;
    Ok((stream, bytes))
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    async fn listen(banner: &'static [u8]) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                stream.write_all(banner).await.unwrap();
            }
        });
        socket
    }

    #[tokio::test]
    async fn only_a_refusal_or_another_nonce_means_gone() {
        let (v2, v1) = (listen(b"ceph v2\n").await, listen(b"ceph v027\0\0\0\0\x07\0\0\0").await);
        let (closes, foreign) = (listen(b"").await, listen(b"SSH-2.0-OpenSSH_9.2").await);
        // Bound so that no other process gets the port, but not listening.
        let bound = TcpSocket::new_v4().unwrap();
        bound.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let refuses = bound.local_addr().unwrap();
        for (addrs, expected) in [
            (format!("v2:{v2}/7"), ProbeResult::Alive),
            (format!("v1:{v1}/7"), ProbeResult::Alive),
            (format!("[v2:{v2}/7,v1:{v1}/7]"), ProbeResult::Alive),
            (format!("[v2:{v2}/7,v1:{refuses}/7]"), ProbeResult::Alive),
            (format!("[v2:{v2}/8,v1:{v1}/8]"), ProbeResult::Gone),
            (format!("v2:{refuses}/7"), ProbeResult::Gone),
            (format!("v2:{closes}/7"), ProbeResult::Unknown),
            (format!("v2:{foreign}/7"), ProbeResult::Unknown),
        ] {
            let result = connect(&addrs.parse().unwrap()).await.err().unwrap_or(ProbeResult::Alive);
            assert_eq!(result, expected, "{addrs}");
        }
    }

    #[tokio::test]
    async fn a_daemon_that_exits_is_reported_again_and_again() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (wanted, (sender, mut events)) = (watch::Sender::default(), crate::engine::queue::channel(8, 8));
        tokio::spawn(run(wanted.subscribe(), sender));
        wanted.send_replace(Arc::new([(GlobalId(1), AddrVec::msgr2(listener.local_addr().unwrap()))].into()));
        let mut next = async || match events.next(None).await {
            Some(Event::DaemonProbed { result, .. }) => result,
            other => panic!("unexpected {other:?}"),
        };
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(MSGR2_BANNER).await.unwrap();
        assert_eq!(next().await, ProbeResult::Alive);
        drop((listener, stream));
        assert_eq!(
            [next().await, next().await, next().await],
            [ProbeResult::Unknown, ProbeResult::Gone, ProbeResult::Gone]
        );
    }
}

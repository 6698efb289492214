//! Checks whether a mgr or MDS still listens at its address. Only its banner is read; nothing is sent.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_core::event::{Event, ProbeResult};
use mon_types::addr::AddrVec;
use mon_types::message::DaemonProbe;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

use super::Shared;

/// Maximum number of concurrent probes. Further probes report an unknown result.
pub(super) const PROBES_MAX: usize = 256;
const TIMEOUT: Duration = Duration::from_secs(2);
/// A process that is exiting closes its sockets one by one, and resets connections that it had not accepted yet.
const ATTEMPTS: usize = 5;
const RETRY_DELAY: Duration = Duration::from_millis(20);

const MSGR2_BANNER: &[u8] = b"ceph v2\n";
/// The server's address follows: four bytes of type, then the nonce.
const MSGR1_BANNER: &[u8] = b"ceph v027";

pub(super) async fn run(shared: Arc<Shared>, probe: DaemonProbe) {
    let result = match shared.probes.try_acquire() {
        Ok(_permit) => tokio::time::timeout(TIMEOUT, probe_with_retries(&probe.addrs))
            .await
            .unwrap_or(ProbeResult::Unknown),
        Err(_) => ProbeResult::Unknown,
    };
    let _stopping = shared.events.internal(Event::DaemonProbed { probe, result });
}

async fn probe_with_retries(addrs: &AddrVec) -> ProbeResult {
    for _ in 0..ATTEMPTS {
        match connect(addrs).await {
            Ok(result) => return result,
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => return ProbeResult::Gone,
            Err(_) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
    ProbeResult::Unknown
}

/// Probes once. msgr2 identifies the listener only after authentication, but msgr1 does so in its banner.
async fn connect(addrs: &AddrVec) -> io::Result<ProbeResult> {
    let legacy = addrs.legacy().and_then(|addr| Some((addr.socket?, addr.nonce)));
    let Some(socket) = addrs.msgr2_socket() else {
        let Some((socket, nonce)) = legacy else { return Ok(ProbeResult::Unknown) };
        return check_nonce(socket, nonce).await;
    };
    if read::<8>(socket).await? != MSGR2_BANNER {
        return Ok(ProbeResult::Unknown);
    }
    let Some((socket, nonce)) = legacy else { return Ok(ProbeResult::Alive) };
    // The msgr1 port may be filtered.
    match tokio::time::timeout(TIMEOUT / 4, check_nonce(socket, nonce)).await {
        Ok(Ok(ProbeResult::Gone)) => Ok(ProbeResult::Gone),
        _ => Ok(ProbeResult::Alive),
    }
}

async fn check_nonce(socket: SocketAddr, nonce: u32) -> io::Result<ProbeResult> {
    let bytes = read::<17>(socket).await?;
    Ok(match (bytes.starts_with(MSGR1_BANNER), bytes.ends_with(&nonce.to_le_bytes())) {
        (true, true) => ProbeResult::Alive,
        (true, false) => ProbeResult::Gone,
        (false, _) => ProbeResult::Unknown,
    })
}

async fn read<const N: usize>(socket: SocketAddr) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    TcpStream::connect(socket).await?.read_exact(&mut bytes).await?;
    Ok(bytes)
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
            assert_eq!(probe_with_retries(&addrs.parse().unwrap()).await, expected, "{addrs}");
        }
    }
}

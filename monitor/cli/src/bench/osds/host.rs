//! A fake OSD's host: a loopback address of its own, at which the monitors' probes are answered.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use mon_osdmap::OsdId;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// An OSD closes a connection without a handshake after this time (`ms_connection_ready_timeout`).
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// Listens like an OSD, until `tasks` is dropped. Returns the address.
pub(super) async fn listen(id: OsdId, tasks: &mut JoinSet<()>) -> std::io::Result<SocketAddr> {
    let ip = Ipv4Addr::from(u32::from(Ipv4Addr::new(127, 1, 0, 1)) + id.0.unsigned_abs());
    let listener = TcpListener::bind((ip, 0)).await?;
    let address = listener.local_addr()?;
    tasks.spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                if stream.write_all(b"ceph v2\n").await.is_ok() {
                    tokio::time::sleep(READY_TIMEOUT).await;
                }
            });
        }
    });
    Ok(address)
}

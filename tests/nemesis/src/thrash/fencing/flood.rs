//! Keeps monitors at their limit of pending operations, where they close the session that submits another one.
//!
//! A monitor closes a greedy client earlier, and keeps the last quarter of the limit for the others. So the flood has
//! many clients, each with too few commands to count as greedy.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use futures::future::try_join_all;
use mon_client::{Client, ClientError, Mode, Target};
use moncluster_wait as wait;
use serde_json::json;
use tokio::task::JoinSet;

use crate::cluster::Cluster;

/// The value of `mon_client_bytes_max`, which limits the bytes of pending operations.
const PENDING_BYTES_MAX: usize = 1 << 20;
/// A client with over 16 pending operations counts as greedy.
const IN_FLIGHT: usize = 8;
const VALUE_BYTES: usize = 16 << 10;
/// The clients of one monitor. They send twice the limit.
const CLIENTS: usize = 2 * PENDING_BYTES_MAX / (IN_FLIGHT * VALUE_BYTES);
/// A closed client waits this long, which leaves CPU time to the daemons.
const BACKOFF: Duration = Duration::from_millis(300);
/// A monitor that closes no session for this long is not overloaded.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(20);
/// What a monitor logs when it closes a session at the limit.
const WARNING: &str = "pending operations";

/// Dropping this stops the clients.
pub(super) struct Flood {
    /// The index of each monitor, and the number of sessions that it has closed since the last observation.
    closed: Vec<(usize, Arc<AtomicU64>)>,
    _clients: JoinSet<()>,
}

/// Returns the lines of ceph.conf that bring the limit within reach.
pub(super) fn settings() -> String {
    format!("mon client bytes max = {PENDING_BYTES_MAX}\n")
}

impl Flood {
    pub(super) fn start(cluster: &Cluster, monitors: &[usize]) -> Self {
        let closed: Vec<(usize, Arc<AtomicU64>)> =
            monitors.iter().map(|index| (*index, Arc::default())).collect();
        let mut clients = JoinSet::new();
        for (index, count) in &closed {
            let target = Target {
                monitors: vec![cluster.address(&cluster.monitors[*index])],
                modes: vec![Mode::Crc],
                keepalive: (Duration::from_secs(10), Duration::from_secs(30)),
                resend: false,
                ..cluster.admin.target.clone()
            };
            for _ in 0..CLIENTS {
                clients.spawn_on(flood(target.clone(), Arc::clone(count)), &cluster.admin.runtime);
            }
        }
        Self { closed, _clients: clients }
    }

    /// Fails unless every monitor has closed a session since the last call or does so soon, and has logged the limit.
    pub(super) fn observe(&self, cluster: &Cluster) -> Result<()> {
        for (index, count) in &self.closed {
            let name = cluster.describe(*index);
            wait::until(&format!("{name} to close a session"), CLOSE_TIMEOUT, || {
                Ok((count.swap(0, Ordering::Relaxed) > 0).then_some(()))
            })?;
            let log = cluster.folder.join(format!("log/mon.{}.log", cluster.monitors[*index].name));
            ensure!(
                String::from_utf8_lossy(&fs::read(log)?).contains(WARNING),
                "{name} has not logged {WARNING}"
            );
        }
        Ok(())
    }
}

async fn flood(target: Target, closed: Arc<AtomicU64>) {
    loop {
        if let Ok(client) = Client::open(target.clone()).await {
            let writers: Vec<_> = (0..IN_FLIGHT).map(|_| write_forever(client.clone())).collect();
            if let Err(ClientError::Lost) = try_join_all(writers).await {
                closed.fetch_add(1, Ordering::Relaxed);
            }
        }
        tokio::time::sleep(BACKOFF).await;
    }
}

async fn write_forever(client: Client) -> Result<(), ClientError> {
    let command = json!({"prefix": "config-key set", "key": "flood"}).to_string();
    loop {
        // A value that does not change would need no commit.
        let value = Bytes::from(rand::random::<[u8; 8]>().repeat(VALUE_BYTES / 8));
        client.command(command.clone(), value).await?;
    }
}

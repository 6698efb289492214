//! Clients that write config keys and read the health through each monitor, all the time.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use mon_client::{Client, Target};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::admin::Admin;

/// The running probes. They stop when this is dropped.
#[derive(Debug)]
pub(super) struct Probes {
    writes: Replies,
    health: Replies,
    _tasks: JoinSet<()>,
}

type Replies = Arc<Mutex<Vec<Reply>>>;

/// A successful command.
#[derive(Debug)]
struct Reply {
    monitor: usize,
    command: Value,
    sent: Instant,
    received: Instant,
    output: Bytes,
}

const HEALTH_INTERVAL: Duration = Duration::from_secs(2);
const OPEN_TIMEOUT: Duration = Duration::from_secs(2);
/// A probe opens a new session after waiting this long for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(20);
/// After writes have stalled for this long, health must report it. A ceph-mon's lease and election take as long.
const HEALTH_GRACE: Duration = Duration::from_secs(15);

impl Probes {
    /// Starts the probes. Each pauses for `write_interval` between its writes.
    pub(super) fn start(admin: &Admin, write_interval: Duration) -> Self {
        let (writes, health, mut tasks) = (Replies::default(), Replies::default(), JoinSet::new());
        let _runtime = admin.runtime.enter();
        for (monitor, address) in admin.target.monitors.iter().enumerate() {
            let probe = |interval, replies: &Replies| Probe {
                monitor,
                address: *address,
                target: admin.target.clone(),
                interval,
                replies: Arc::clone(replies),
            };
            tasks.spawn(probe(write_interval, &writes).run(move |number| {
                json!({"prefix": "config-key set", "key": format!("probe/{monitor}/{number}"), "val": "1"})
            }));
            tasks.spawn(
                probe(HEALTH_INTERVAL, &health).run(|_| json!({"prefix": "health", "format": "json"})),
            );
        }
        Self { writes, health, _tasks: tasks }
    }

    /// Returns whether a write that was sent after `start` has been acknowledged.
    pub(super) fn has_written_since(&self, start: Instant) -> bool {
        lock(&self.writes).iter().rev().any(|write| write.sent > start)
    }

    /// Returns the times at which writes were acknowledged, through any monitor.
    pub(super) fn write_times(&self) -> Vec<Instant> {
        lock(&self.writes).iter().map(|write| write.received).collect()
    }

    /// Returns the keys of all acknowledged writes.
    pub(super) fn written_keys(&self) -> Vec<String> {
        lock(&self.writes)
            .iter()
            .filter_map(|write| write.command["key"].as_str().map(str::to_owned))
            .collect()
    }

    /// Fails if, since `start`, one of these monitors reported no problem with the monitors while all writes stalled.
    pub(super) fn check_health(&self, start: Instant, monitors: &[usize]) -> Result<()> {
        let writes = self.write_times();
        for read in
            lock(&self.health).iter().filter(|read| read.sent > start && monitors.contains(&read.monitor))
        {
            // A quorum that has just formed answers reads a moment before writes.
            let next = writes.partition_point(|write| *write < read.received + 2 * HEALTH_INTERVAL);
            let stalled = writes[..next].last().map_or(Duration::ZERO, |last| read.sent - *last);
            let health: Value = serde_json::from_slice(&read.output)?;
            let mut checks = health["checks"].as_object().into_iter().flat_map(|checks| checks.keys());
            ensure!(
                stalled < HEALTH_GRACE || checks.any(|code| code.starts_with("MON_") || code == "SLOW_OPS"),
                "writes had stalled for {stalled:.1?}, but the monitor of rank {} reported {health}",
                read.monitor
            );
        }
        Ok(())
    }
}

/// A client that stays with one monitor.
struct Probe {
    monitor: usize,
    address: SocketAddr,
    target: Target,
    interval: Duration,
    replies: Replies,
}

impl Probe {
    async fn run(self, command: impl Fn(u64) -> Value) {
        let target =
            Target { monitors: vec![self.address], resend: false, open_timeout: OPEN_TIMEOUT, ..self.target };
        let mut session = None;
        for number in 0.. {
            tokio::time::sleep(self.interval).await;
            // A client that lost its monitor has moved to another.
            let client = match session.take().filter(|client: &Client| client.monitor() == Some(self.address))
            {
                Some(client) => Ok(client),
                None => Client::open(target.clone()).await,
            };
            let Ok(client) = client else { continue };
            let (command, sent) = (command(number), Instant::now());
            let reply =
                tokio::time::timeout(REPLY_TIMEOUT, client.command(command.to_string(), Bytes::new()));
            if let Ok(Ok(reply)) = reply.await
                && reply.code == 0
            {
                let mut replies = lock(&self.replies);
                let received = Instant::now();
                replies.push(Reply { monitor: self.monitor, command, sent, received, output: reply.output });
                session = Some(client);
            }
        }
    }
}

/// Locks a list that a panicking thread cannot have left inconsistent.
pub(super) fn lock<T>(list: &Mutex<Vec<T>>) -> MutexGuard<'_, Vec<T>> {
    list.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the longest time between `start` and now without one of these sorted times.
pub(super) fn longest_gap(times: &[Instant], start: Instant) -> Duration {
    let later = times.iter().copied().filter(|time| *time > start);
    let bounds: Vec<Instant> = [start].into_iter().chain(later).chain([Instant::now()]).collect();
    bounds.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a reply of monitor 0 with this health check, 20 s after the start.
    fn check(write_seconds: &[u64], code: &str, monitors: &[usize]) -> Result<()> {
        let start = Instant::now();
        let reply = |seconds, output: Value| {
            let sent = start + Duration::from_secs(seconds);
            Reply {
                monitor: 0,
                command: Value::Null,
                sent,
                received: sent,
                output: output.to_string().into(),
            }
        };
        let writes = write_seconds.iter().map(|seconds| reply(*seconds, Value::Null)).collect();
        let health = vec![reply(20, json!({"checks": {code: {}}}))];
        let [writes, health] = [writes, health].map(|replies| Arc::new(Mutex::new(replies)));
        Probes { writes, health, _tasks: JoinSet::new() }.check_health(start, monitors)
    }

    #[test]
    fn health_must_name_the_monitors_while_writes_stall() {
        let error = check(&[1, 40], "OSD_DOWN", &[0]).unwrap_err().to_string();
        assert!(error.starts_with("writes had stalled for 19.0s"), "{error}");
        check(&[1, 40], "MON_DOWN", &[0]).unwrap();
        check(&[1, 10, 40], "OSD_DOWN", &[0]).unwrap();
        check(&[1, 21], "OSD_DOWN", &[0]).unwrap();
        check(&[1, 40], "OSD_DOWN", &[1]).unwrap();
    }
}

//! Failover benchmark: how long writes stall when a monitor fails and when it rejoins.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use mon_client::{Client, Target};
use rustix::process::{Signal, kill_process};
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::load::{connect, set_command};
use super::{BenchError, Restarter, SignalArg, Victim, listener};

/// Benchmark parameters.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) victim: Victim,
    pub(super) signal: SignalArg,
    pub(super) clients: usize,
}

/// Benchmark result.
#[derive(Debug, Clone)]
pub(super) struct Gap {
    /// The monitor that was signalled.
    pub(super) monitor: String,
    /// The longest interval between two acknowledged writes, across all clients, around and after the signal.
    pub(super) longest: Duration,
    /// The longest interval between two acknowledged writes before the signal.
    pub(super) steady: Duration,
    /// The highest write latency after the signal.
    pub(super) slowest_write: Duration,
    /// The longest interval between two acknowledged writes around and after the monitor's return. `None` if the
    /// benchmark cannot restart the monitor.
    pub(super) at_return: Option<Duration>,
    /// Total number of acknowledged writes.
    pub(super) writes: usize,
}

/// Progress ticks in a measurement of maximum length.
pub(super) const TICKS: u64 = 200;

/// How long clients write before the signal.
const TIME_BEFORE_SIGNAL: Duration = Duration::from_secs(2);
/// Minimum measurement time after the signal. An outage may begin late, when a lease or a session expires.
const AFTER_MIN: Duration = Duration::from_secs(10);
/// Maximum measurement time after the signal.
const AFTER_MAX: Duration = Duration::from_secs(90);
/// Interval of quorum checks while a monitor rejoins.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The measurement ends once writes have flowed for this long with no gap above a tenth of it.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// Keepalive interval and timeout. Shorter than usual, because a stopped monitor sends nothing.
const KEEPALIVE: (Duration, Duration) = (Duration::from_millis(300), Duration::from_millis(1000));

/// An acknowledged write: the time of the request and the time of the reply.
type Ack = (Instant, Instant);

/// Measures one failover and the monitor's return.
///
/// # Errors
/// The monitor's process cannot be found or signalled, or it does not rejoin.
pub(super) async fn measure(
    target: &Target,
    plan: &Plan,
    restarter: &mut Restarter,
    progress: &ProgressBar,
) -> Result<Gap, BenchError> {
    let target = Target { keepalive: KEEPALIVE, connect_timeout: KEEPALIVE.1, ..target.clone() };
    let observer = Client::open(target.clone()).await?;
    let (monitor, addr) = choose_victim(&observer, plan.victim).await?;
    let pid = listener::find_process(addr).ok_or(BenchError::NoProcess(addr))?;
    let signal = |signal| {
        kill_process(pid, signal)
            .map_err(|error| BenchError::Signal { pid: pid.as_raw_nonzero().get(), error: error.into() })
    };

    let (acks_in, mut acks) = mpsc::unbounded_channel();
    let mut writers = tokio::task::JoinSet::new();
    for (index, client) in connect(&target, plan.clients).await?.into_iter().enumerate() {
        writers.spawn(write_forever(client, index, acks_in.clone()));
    }
    progress.set_message(format!("writing, then {:?} for mon.{monitor}", plan.signal));
    let mut log = Vec::new();
    collect_acks(&mut acks, &mut log, Instant::now() + TIME_BEFORE_SIGNAL, progress).await;

    signal(match plan.signal {
        SignalArg::Kill => Signal::KILL,
        SignalArg::Term => Signal::TERM,
        SignalArg::Stop => Signal::STOP,
    })?;
    let signalled = Instant::now();
    loop {
        let now = Instant::now();
        collect_acks(&mut acks, &mut log, now + POLL_INTERVAL, progress).await;
        let after = signalled.elapsed();
        if after >= AFTER_MAX || (after >= AFTER_MIN && is_settled(&log)) {
            break;
        }
    }
    let mut gap = summarize(monitor, &log, signalled);
    progress.set_message(format!("mon.{} rejoins", gap.monitor));
    let returned = Instant::now();
    let returns = match plan.signal {
        SignalArg::Kill | SignalArg::Term => restarter.start(addr)?,
        SignalArg::Stop => {
            signal(Signal::CONT)?;
            true
        }
    };
    if returns {
        let mut complete_since = None;
        while complete_since.is_none_or(|since: Instant| since.elapsed() < SETTLE_TIME) || !is_settled(&log) {
            if returned.elapsed() >= AFTER_MAX {
                return Err(BenchError::NotRejoined(gap.monitor, AFTER_MAX));
            }
            collect_acks(&mut acks, &mut log, Instant::now() + POLL_INTERVAL, progress).await;
            let asked = tokio::time::timeout(POLL_INTERVAL, Quorum::query(&observer)).await;
            // The monitor may be in an election, which counts as an incomplete quorum.
            if !matches!(asked, Ok(Ok(quorum)) if quorum.is_complete()) {
                complete_since = None;
            } else {
                complete_since.get_or_insert_with(Instant::now);
            }
        }
        gap.at_return = Some(longest_around(&log, returned));
        gap.writes = log.len();
    }
    writers.abort_all();
    Ok(gap)
}

/// Writes continuously until aborted.
async fn write_forever(client: Client, index: usize, acks: mpsc::UnboundedSender<Ack>) {
    const VALUE_SIZE: usize = 64;
    let command = set_command(index, VALUE_SIZE);
    loop {
        let sent = Instant::now();
        let Ok(reply) = client.command(command.clone(), Bytes::new()).await else { return };
        if reply.code == 0 && acks.send((sent, Instant::now())).is_err() {
            return;
        }
    }
}

async fn collect_acks(
    acks: &mut mpsc::UnboundedReceiver<Ack>,
    log: &mut Vec<Ack>,
    until: Instant,
    progress: &ProgressBar,
) {
    while let Ok(Some(ack)) = tokio::time::timeout_at(until, acks.recv()).await {
        log.push(ack);
        if ack.1 >= until {
            break;
        }
    }
    progress.inc(1);
}

fn is_settled(log: &[Ack]) -> bool {
    let now = Instant::now();
    let from = now - SETTLE_TIME;
    gap(log, from, now) < SETTLE_TIME / 10
}

/// Returns the longest interval without an acknowledgement between `from` and `until`.
fn gap(log: &[Ack], from: Instant, until: Instant) -> Duration {
    let mut ends: Vec<Instant> =
        log.iter().map(|ack| ack.1).filter(|end| (from..until).contains(end)).collect();
    ends.sort_unstable();
    let (mut longest, mut last) = (Duration::ZERO, from);
    for end in ends.into_iter().chain([until]) {
        longest = longest.max(end - last);
        last = end;
    }
    longest
}

fn summarize(monitor: String, log: &[Ack], signalled: Instant) -> Gap {
    let ends = || log.iter().map(|ack| ack.1);
    let first = ends().min().unwrap_or(signalled);
    let before = last_before(log, signalled);
    let after = log.iter().filter(|ack| ack.1 > signalled);
    Gap {
        monitor,
        longest: longest_around(log, signalled),
        steady: gap(log, first, before),
        slowest_write: after.map(|(asked, answered)| *answered - *asked).max().unwrap_or_default(),
        at_return: None,
        writes: log.len(),
    }
}

/// Returns the time of the last acknowledgement before `happened`.
fn last_before(log: &[Ack], happened: Instant) -> Instant {
    log.iter().map(|ack| ack.1).filter(|end| *end <= happened).max().unwrap_or(happened)
}

/// Returns the longest interval without an acknowledgement, starting at the last one before `happened`.
fn longest_around(log: &[Ack], happened: Instant) -> Duration {
    let last = log.iter().map(|ack| ack.1).max().unwrap_or(happened).max(happened);
    gap(log, last_before(log, happened), last)
}

pub(super) async fn choose_victim(
    client: &Client,
    victim: Victim,
) -> Result<(String, SocketAddr), BenchError> {
    let quorum = Quorum::query(client).await?;
    let map = client.monmap().await?;
    let addrs: BTreeMap<String, SocketAddr> = map
        .by_rank()
        .filter_map(|(_, info)| info.addrs.msgr2_socket().map(|addr| (info.name.clone(), addr)))
        .collect();
    let count = quorum.quorum_names.len();
    let fits = |name: &String| match victim {
        Victim::Leader => *name == quorum.quorum_leader_name,
        Victim::Peon => *name != quorum.quorum_leader_name,
    };
    let name = quorum.quorum_names.into_iter().find(fits).ok_or(BenchError::NoVictim(count))?;
    let addr = addrs.get(&name).copied().ok_or(BenchError::NoVictim(count))?;
    Ok((name, addr))
}

/// The output of `quorum_status`.
#[derive(Debug, Deserialize)]
pub(super) struct Quorum {
    quorum_names: Vec<String>,
    quorum_leader_name: String,
    monmap: Members,
}

#[derive(Debug, Deserialize)]
struct Members {
    mons: Vec<serde::de::IgnoredAny>,
}

impl Quorum {
    /// Runs `quorum_status`.
    ///
    /// # Errors
    /// The command fails, or its output cannot be parsed.
    pub(super) async fn query(client: &Client) -> Result<Self, BenchError> {
        const COMMAND: &str = "quorum_status";
        let reply = client.command(r#"{"prefix": "quorum_status", "format": "json"}"#, Bytes::new()).await?;
        let refused = |message| BenchError::CommandFailed { command: COMMAND, code: reply.code, message };
        if reply.code != 0 {
            return Err(refused(reply.message));
        }
        serde_json::from_slice(&reply.output).map_err(|error| refused(error.to_string()))
    }

    /// Returns whether all monmap members are in the quorum.
    pub(super) fn is_complete(&self) -> bool {
        self.quorum_names.len() == self.monmap.mons.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gap_spans_the_signal() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let log: Vec<Ack> = [(0, 10), (5, 40), (20, 60), (40, 700), (60, 705), (700, 720)]
            .map(|(a, b)| (at(a), at(b)))
            .into();
        let gap = summarize("a".into(), &log, at(100));
        assert_eq!(gap.longest, Duration::from_millis(640));
        assert_eq!(gap.steady, Duration::from_millis(30));
        assert_eq!(gap.slowest_write, Duration::from_millis(660));
        assert_eq!(gap.writes, 6);
        // Earlier gaps do not count towards the gap around the return.
        assert_eq!(longest_around(&log, at(705)), Duration::from_millis(15));
    }

    #[test]
    fn parses_quorum_status_of_ceph_mon() {
        let json = r#"{"election_epoch": 6, "quorum": [0, 1], "quorum_names": ["a", "b"],
            "quorum_leader_name": "a", "quorum_age": 4,
            "monmap": {"epoch": 1, "mons": [{"rank": 0, "name": "a"}, {"rank": 1, "name": "b"}, {}]}}"#;
        let quorum: Quorum = serde_json::from_str(json).unwrap();
        assert!(!quorum.is_complete());
    }
}

//! Clients that continuously write and read over Ceph's protocol, and record every reply.
//!
//! Each writer has its own register and its own preferred monitor, so that at most one writer is connected to a
//! failing monitor. A reader reads all registers. At the end the history must be linearizable, which implies that
//! no acknowledged write is lost.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use mon_client::{Client, ClientError, Target};
use mon_sim::history::{Action, History, Key, Operation, Outcome, Value};
use serde_json::json;
use tokio::sync::watch;

/// Number of writers: one for each monitor of the usual cluster.
const WRITERS: u64 = 3;
/// Pause between two operations of a client: short enough to detect gaps of 0.1 s, long enough to leave a small
/// machine time for everything else.
const PAUSE: Duration = Duration::from_millis(20);
/// Keepalive interval and timeout. They are shorter than usual, because a dead node sends no reset.
const KEEPALIVE: (Duration, Duration) = (Duration::from_millis(300), Duration::from_millis(1000));
/// Timeout for the last operations, once the cluster is healthy again.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The running clients.
#[derive(Debug)]
pub(crate) struct Load {
    stop: watch::Sender<bool>,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<Result<()>>>,
}

/// State shared by the clients.
#[derive(Debug)]
struct Shared {
    /// Prefix of the register names, unique to each load.
    registers: String,
    start: Instant,
    /// `start` as wall-clock time.
    started: SystemTime,
    seen: Mutex<Seen>,
}

impl Shared {
    fn name(&self, key: u64) -> String {
        format!("{}/{key}", self.registers)
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The clients' observations.
#[derive(Debug, Default)]
struct Seen {
    history: Vec<Operation>,
    /// Arrival times of the write acknowledgements of all clients.
    acks: Vec<Duration>,
    /// Counts of the monitors' error replies, by text.
    errors: BTreeMap<String, usize>,
}

/// The result of a load.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Summary {
    /// Acknowledged writes.
    pub(crate) writes: usize,
    /// Operations in the history that was checked.
    pub(crate) operations: usize,
}

impl Load {
    /// Starts the clients; returns when the first write is acknowledged.
    pub(crate) fn start(target: Target) -> Result<Self> {
        let (stop, stopped) = watch::channel(false);
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let registers = format!("load/{}.{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let shared = Arc::new(Shared {
            registers,
            start: Instant::now(),
            started: SystemTime::now(),
            seen: Mutex::default(),
        });
        let theirs = shared.clone();
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(clients(target, theirs, stopped))
        });
        let mut load = Self { stop, shared, thread: Some(thread) };
        load.wait_for_write(Duration::ZERO, TIMEOUT)?;
        Ok(load)
    }

    /// Returns the current time, for [`Load::longest_gap`] and [`Load::wait_for_write`].
    pub(crate) fn now(&self) -> Duration {
        self.shared.start.elapsed()
    }

    /// Returns the longest time between two acknowledged writes after `since`, including a gap that is still open.
    pub(crate) fn longest_gap(&self, since: Duration) -> Duration {
        let seen = self.shared.seen();
        let after = seen.acks.iter().copied().filter(|ack| *ack >= since);
        let moments: Vec<Duration> =
            std::iter::once(since).chain(after).chain([self.shared.start.elapsed()]).collect();
        moments.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max().unwrap_or_default()
    }

    /// Returns the sum of the write gaps after `since` that were longer than `least`.
    pub(crate) fn gaps_over(&self, since: Duration, least: Duration) -> Duration {
        let seen = self.shared.seen();
        let after: Vec<Duration> = seen.acks.iter().copied().filter(|ack| *ack >= since).collect();
        after.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).filter(|gap| *gap > least).sum()
    }

    /// Formats the write gaps after `since` that were longer than `least`, each with its length and its start in
    /// the time format of the pod logs.
    pub(crate) fn gaps(&self, since: Duration, least: Duration) -> Vec<String> {
        let seen = self.shared.seen();
        let after: Vec<Duration> = seen.acks.iter().copied().filter(|ack| *ack >= since).collect();
        let began = |moment: Duration| {
            let wall = self.shared.started + moment;
            let day = wall.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() % 86_400_000;
            let (hours, minutes, millis) = (day / 3_600_000, day / 60_000 % 60, day % 60_000);
            format!("{hours:02}:{minutes:02}:{:02}.{:03}", millis / 1000, millis % 1000)
        };
        let gaps = after.windows(2).map(|pair| (pair[0], pair[1].saturating_sub(pair[0])));
        let long = gaps.filter(|(_, gap)| *gap > least);
        long.map(|(moment, gap)| format!("{:.2} s from {}", gap.as_secs_f64(), began(moment))).collect()
    }

    /// Waits for the acknowledgement of a write that was sent after `moment`, and returns the time since `moment`.
    pub(crate) fn wait_for_write(&mut self, moment: Duration, timeout: Duration) -> Result<Duration> {
        moncluster_wait::until("an acknowledged write", timeout, || {
            if self.thread.as_ref().is_some_and(JoinHandle::is_finished) {
                self.join()?;
                bail!("the clients have exited");
            }
            Ok(self.first_write_after(moment))
        })
    }

    fn first_write_after(&self, moment: Duration) -> Option<Duration> {
        let seen = self.shared.seen();
        let later =
            seen.history.iter().filter(|it| it.invoked > moment && matches!(it.outcome, Outcome::Written));
        later.map(|write| write.returned - moment).min()
    }

    fn join(&mut self) -> Result<()> {
        let thread = self.thread.take().context("the load was already stopped")?;
        thread.join().map_err(|_| anyhow::anyhow!("a client panicked"))?
    }

    /// Stops the clients after a final read of all registers, and checks their history.
    pub(crate) fn finish(mut self) -> Result<Summary> {
        self.stop.send_replace(true);
        self.join()?;
        let seen = self.shared.seen();
        let history: History = seen.history.iter().copied().collect();
        match history.check(|_| false) {
            Ok(undecided) => ensure!(
                undecided.is_empty(),
                "too many unknown outcomes to tell whether the histories of {undecided:?} are linearizable"
            ),
            Err((key, found)) => bail!(
                "the history of register {key:?} is not linearizable: {found:?}\n{}",
                format_context(&seen.history, &found.stuck)
            ),
        }
        ensure!(seen.errors.is_empty(), "monitors answered with errors: {:?}", seen.errors);
        Ok(Summary { writes: seen.acks.len(), operations: seen.history.len() })
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.send_replace(true);
    }
}

/// Runs all clients until they are stopped, then reads every register once more.
async fn clients(target: Target, shared: Arc<Shared>, stopped: watch::Receiver<bool>) -> Result<()> {
    let mut tasks = tokio::task::JoinSet::new();
    for key in 0..WRITERS {
        let first = usize::try_from(key)? % target.monitors.len();
        let client = open(&target, Some(first)).await?;
        tasks.spawn(write(client, key, shared.clone(), stopped.clone()));
    }
    let reader = open(&target, None).await?;
    tasks.spawn(read(reader.clone(), shared.clone(), stopped));
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    for key in 0..WRITERS {
        let looked = tokio::time::timeout(TIMEOUT, read_register(&reader, key, &shared)).await;
        looked.context("the last read is not answered")??;
    }
    Ok(())
}

async fn open(target: &Target, first: Option<usize>) -> Result<Client> {
    // Unanswered requests are resent after a reconnect, as Ceph's clients do.
    let target = Target { keepalive: KEEPALIVE, connect_timeout: KEEPALIVE.1, first, ..target.clone() };
    Ok(Client::open(target).await?)
}

async fn write(client: Client, key: u64, shared: Arc<Shared>, stopped: watch::Receiver<bool>) -> Result<()> {
    let mut pace = pace();
    // Every write of every writer has a unique value.
    for count in 0_u64.. {
        if *stopped.borrow() {
            break;
        }
        pace.tick().await;
        let value = key * 1_000_000_000 + count;
        let command = json!({"prefix": "config-key set", "key": shared.name(key), "val": value.to_string()});
        let invoked = shared.start.elapsed();
        let reply =
            tokio::time::timeout(TIMEOUT * 4, client.command(command.to_string(), Bytes::new())).await;
        let returned = shared.start.elapsed();
        let mut seen = shared.seen();
        let outcome = match reply.context("a write was not answered for minutes")? {
            Ok(reply) if reply.code == 0 => {
                seen.acks.push(returned);
                Outcome::Written
            }
            // The client has a new global ID and could not resend the write.
            Err(ClientError::Lost) => Outcome::Unknown,
            Err(error) => return Err(error.into()),
            Ok(reply) => {
                *seen.errors.entry(format!("{} {}", reply.code, reply.message)).or_default() += 1;
                Outcome::Unknown
            }
        };
        let action = Action::Write(Value(value));
        seen.history.push(Operation {
            client: usize::try_from(key)?,
            key: Key(key),
            action,
            invoked,
            returned,
            outcome,
        });
    }
    Ok(())
}

async fn read(client: Client, shared: Arc<Shared>, stopped: watch::Receiver<bool>) -> Result<()> {
    let mut pace = pace();
    for key in (0..WRITERS).cycle() {
        if *stopped.borrow() {
            break;
        }
        pace.tick().await;
        read_register(&client, key, &shared).await?;
    }
    Ok(())
}

async fn read_register(client: &Client, key: u64, shared: &Shared) -> Result<()> {
    const MISSING: i32 = -2;
    let command = json!({"prefix": "config-key get", "key": shared.name(key)});
    let (invoked, reply) = loop {
        let invoked = shared.start.elapsed();
        match client.command(command.to_string(), Bytes::new()).await {
            Err(ClientError::Lost) => {}
            reply => break (invoked, reply?),
        }
    };
    let returned = shared.start.elapsed();
    let held = match reply.code {
        0 => Some(Value(std::str::from_utf8(&reply.output)?.trim().parse()?)),
        MISSING => None,
        code => {
            *shared.seen().errors.entry(format!("{code} {}", reply.message)).or_default() += 1;
            return Ok(());
        }
    };
    shared.seen().history.push(Operation {
        client: usize::try_from(WRITERS)?,
        key: Key(key),
        action: Action::Read,
        invoked,
        returned,
        outcome: Outcome::Held(held),
    });
    Ok(())
}

/// Formats the operations on a register in the seconds before `stuck` returned, and the write of the value that it
/// read.
fn format_context(history: &[Operation], stuck: &Operation) -> String {
    const RECENT: Duration = Duration::from_secs(2);
    let wrote_value = |operation: &Operation| match (operation.action, stuck.outcome) {
        (Action::Write(value), Outcome::Held(Some(held))) => value == held,
        _ => false,
    };
    let recent = |operation: &Operation| {
        operation.invoked <= stuck.returned && operation.returned + RECENT >= stuck.invoked
    };
    let of_it = history.iter().filter(|operation| operation.key == stuck.key);
    let lines = of_it.filter(|operation| wrote_value(operation) || recent(operation));
    lines.map(|operation| format!("    {operation:?}\n")).collect()
}

fn pace() -> tokio::time::Interval {
    let mut pace = tokio::time::interval(PAUSE);
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    pace
}

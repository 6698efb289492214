//! Closed-loop load: each client waits for a reply before it sends the next request.

use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use mon_client::{Client, Target};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::BenchError;
use super::latency::Latencies;

/// The operation that clients repeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    /// `config-key set`.
    Put,
    /// `config-key get`.
    Get,
}

/// Benchmark parameters.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) operation: Operation,
    /// Client count of each step.
    pub(super) clients: Vec<usize>,
    /// Duration of each step.
    pub(super) duration: Duration,
    /// Size of each value, in bytes.
    pub(super) value_size: usize,
}

/// A client with the operation that it repeats.
pub(super) trait LoadClient: Clone + Send + 'static {
    /// Runs the operation once. Returns whether it succeeded.
    fn run_once(&mut self) -> impl Future<Output = Result<bool, BenchError>> + Send;
}

impl LoadClient for (Client, String) {
    async fn run_once(&mut self) -> Result<bool, BenchError> {
        let (client, command) = self;
        Ok(client.command(command.clone(), Bytes::new()).await?.code == 0)
    }
}

/// The result of one step.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub(super) clients: usize,
    pub(super) duration: Duration,
    pub(super) latencies: Latencies,
    /// Number of operations that returned an error.
    pub(super) errors: usize,
}

impl Step {
    /// Returns operations per second.
    pub(super) fn throughput(&self) -> f64 {
        self.latencies.count() as f64 / self.duration.as_secs_f64()
    }
}

/// Results accumulated over the turns of a step.
#[derive(Default)]
struct Tally {
    latencies: Vec<Duration>,
    errors: usize,
}

/// Interval of progress updates.
const TICK: Duration = Duration::from_millis(100);
/// Replies during this initial part of a step are not counted.
const WARM_UP: Duration = Duration::from_millis(500);
/// Length of one turn when two clusters are compared, not counting the shorter warm-up.
const TURN: Duration = Duration::from_millis(500);
const WARM_UP_AGAIN: Duration = Duration::from_millis(100);
/// Timeout for outstanding replies after a turn. ceph-mon replies to 256 clients within a few seconds.
const LAST_REPLY_TIMEOUT: Duration = Duration::from_secs(60);

impl Plan {
    pub(super) fn clients_max(&self) -> usize {
        self.clients.iter().copied().max().unwrap_or(0)
    }

    /// Returns the number of progress ticks in a measurement.
    pub(super) fn ticks(&self) -> u64 {
        self.clients.len() as u64 * (self.duration.as_millis() / TICK.as_millis()) as u64
    }
}

/// Connects the clients of the largest step, each with its command.
///
/// # Errors
/// When the clients cannot connect, or cannot write at all.
pub(super) async fn prepare(target: &Target, plan: &Plan) -> Result<Vec<(Client, String)>, BenchError> {
    let count = plan.clients_max();
    let clients = connect(target, count).await?;
    for (index, client) in
        clients.iter().enumerate().take(if plan.operation == Operation::Get { count } else { 1 })
    {
        set(client, index, plan.value_size).await?;
    }
    let command = |index| match plan.operation {
        Operation::Put => set_command(index, plan.value_size),
        Operation::Get => json!({ "prefix": "config-key get", "key": key(index) }).to_string(),
    };
    Ok(clients.into_iter().zip((0..).map(command)).collect())
}

/// Removes the clients' keys.
pub(super) async fn clean_up(clients: Vec<(Client, String)>) -> Result<(), BenchError> {
    for (index, (client, _)) in clients.iter().enumerate() {
        let command = json!({ "prefix": "config-key rm", "key": key(index) }).to_string();
        client.command(command, Bytes::new()).await?;
    }
    Ok(())
}

/// Opens clients spread evenly over the monitors, the first at the first.
///
/// # Errors
/// When one cannot connect.
pub(super) async fn connect(target: &Target, count: usize) -> Result<Vec<Client>, BenchError> {
    let mut opening = JoinSet::new();
    let mut clients = Vec::new();
    for index in 0..count {
        // Limit concurrent handshakes, which are not part of the measurement.
        if opening.len() >= 16 {
            clients.extend(opening.join_next().await.and_then(Result::ok).transpose()?);
        }
        let target = Target { first: Some(index % target.monitors.len()), ..target.clone() };
        opening.spawn(async move { Client::open(target).await.map(|client| (index, client)) });
    }
    while let Some(joined) = opening.join_next().await {
        clients.extend(joined.ok().transpose()?);
    }
    clients.sort_by_key(|(index, _)| *index);
    Ok(clients.into_iter().map(|(_, client)| client).collect())
}

/// Returns a client's key. Each client overwrites one key, so that the store does not grow during the benchmark.
pub(super) fn key(client: usize) -> String {
    format!("mon-bench/{client}")
}

/// Returns the command that writes a client's key.
pub(super) fn set_command(client: usize, value_size: usize) -> String {
    json!({ "prefix": "config-key set", "key": key(client), "val": "x".repeat(value_size) }).to_string()
}

/// Writes a client's key.
///
/// # Errors
/// When the monitors reject the write.
pub(super) async fn set(client: &Client, index: usize, value_size: usize) -> Result<(), BenchError> {
    let reply = client.command(set_command(index, value_size), Bytes::new()).await?;
    if reply.code == 0 {
        return Ok(());
    }
    Err(BenchError::CommandFailed { command: "config-key set", code: reply.code, message: reply.message })
}

/// Runs each step with its number of clients.
pub(super) async fn run_steps(
    clients: &[impl LoadClient],
    plan: &Plan,
    progress: &ProgressBar,
) -> Result<Vec<Step>, BenchError> {
    let mut steps = Vec::new();
    for &count in &plan.clients {
        progress.set_message(format!("{count} clients"));
        let mut tally = Tally::default();
        tally.run_turn(&clients[..count], WARM_UP, plan.duration, progress).await?;
        steps.push(tally.into_step(count, plan));
    }
    Ok(steps)
}

/// Runs the steps for two clusters in short alternating turns. The speed of a shared machine varies from second to
/// second, and alternating affects both clusters equally.
pub(super) async fn run_steps_alternating(
    first: &[impl LoadClient],
    second: &[impl LoadClient],
    plan: &Plan,
    progress: &ProgressBar,
) -> Result<(Vec<Step>, Vec<Step>), BenchError> {
    let mut steps = Vec::new();
    for &count in &plan.clients {
        progress.set_message(format!("{count} clients"));
        let (mut of_first, mut of_second) = (Tally::default(), Tally::default());
        let (mut warm_up, mut left) = (WARM_UP, plan.duration);
        while !left.is_zero() {
            let length = left.min(TURN);
            of_first.run_turn(&first[..count], warm_up, length, progress).await?;
            of_second.run_turn(&second[..count], warm_up, length, progress).await?;
            (warm_up, left) = (WARM_UP_AGAIN, left - length);
        }
        steps.push((of_first.into_step(count, plan), of_second.into_step(count, plan)));
    }
    Ok(steps.into_iter().unzip())
}

impl Tally {
    /// Runs one turn. Returns when no client has a request in flight.
    async fn run_turn(
        &mut self,
        clients: &[impl LoadClient],
        warm_up: Duration,
        length: Duration,
        progress: &ProgressBar,
    ) -> Result<(), BenchError> {
        let from = Instant::now() + warm_up;
        let until = from + length;
        let mut loops: JoinSet<_> =
            clients.iter().map(|client| closed_loop(client.clone(), from, until)).collect();
        // One timer for all clients, because they share the CPUs with the cluster under test.
        let mut ticks = tokio::time::interval_at(from, TICK);
        loop {
            tokio::select! {
                now = ticks.tick() => match now.checked_duration_since(until) {
                    None => progress.inc(1),
                    Some(over) if over >= LAST_REPLY_TIMEOUT => return Err(BenchError::TimedOut("the load", over)),
                    Some(_) => {}
                },
                joined = loops.join_next() => match joined {
                    Some(Ok(result)) => {
                        let Self { latencies, errors } = result?;
                        self.latencies.extend(latencies);
                        self.errors += errors;
                    }
                    // Loops are never cancelled. Ignoring one that panicked would make the results too low.
                    Some(Err(error)) => std::panic::resume_unwind(error.into_panic()),
                    None => return Ok(()),
                },
            }
        }
    }

    fn into_step(self, clients: usize, plan: &Plan) -> Step {
        Step {
            clients,
            duration: plan.duration,
            latencies: Latencies::new(self.latencies),
            errors: self.errors,
        }
    }
}

/// Records the latency of replies between `from` and `until`, and counts all errors.
async fn closed_loop(
    mut client: impl LoadClient,
    from: Instant,
    until: Instant,
) -> Result<Tally, BenchError> {
    let (mut tally, mut sent) = (Tally::default(), Instant::now());
    while sent < until {
        let is_done = client.run_once().await?;
        let answered = Instant::now();
        match is_done {
            true if (from..until).contains(&answered) => tally.latencies.push(answered - sent),
            true => {}
            false => tally.errors += 1,
        }
        sent = answered;
    }
    Ok(tally)
}

#[cfg(test)]
mod tests;

//! Closed-loop load: each client waits for its answer before it asks again.

use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use mon_client::{Client, Target};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::BenchError;
use super::latency::Latencies;

/// What clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    /// `config-key set`.
    Put,
    /// `config-key get`.
    Get,
}

/// What to measure.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) operation: Operation,
    /// Numbers of clients, one step each.
    pub(super) clients: Vec<usize>,
    /// How long each step takes.
    pub(super) duration: Duration,
    /// Bytes of each value.
    pub(super) value_size: usize,
}

/// A client with the operation that it repeats.
pub(super) trait Repeated: Clone + Send + 'static {
    /// Whether the answer says that it was done.
    fn once(&mut self) -> impl Future<Output = Result<bool, BenchError>> + Send;
}

impl Repeated for (Client, String) {
    async fn once(&mut self) -> Result<bool, BenchError> {
        let (client, command) = self;
        Ok(client.command(command.clone(), Bytes::new()).await?.code == 0)
    }
}

/// What one step came to.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub(super) clients: usize,
    pub(super) duration: Duration,
    pub(super) latencies: Latencies,
    /// Operations that were answered with an error.
    pub(super) errors: usize,
}

impl Step {
    /// Operations per second.
    pub(super) fn throughput(&self) -> f64 {
        self.latencies.count() as f64 / self.duration.as_secs_f64()
    }
}

/// What the turns of a step have come to so far.
#[derive(Default)]
struct Tally {
    latencies: Vec<Duration>,
    errors: usize,
}

/// Progress is shown so often.
const TICK: Duration = Duration::from_millis(100);
/// What is answered in this time at the start of a step does not count.
const WARM_UP: Duration = Duration::from_millis(500);
/// Two clusters that are compared are measured for so long at a time, after the shorter warm-up.
const TURN: Duration = Duration::from_millis(500);
const WARM_UP_AGAIN: Duration = Duration::from_millis(100);
/// After the end of a turn. Stock monitors answer 256 clients within a few seconds.
const LAST_ANSWER_WAIT: Duration = Duration::from_secs(60);

impl Plan {
    pub(super) fn clients_max(&self) -> usize {
        self.clients.iter().copied().max().unwrap_or(0)
    }

    /// How many ticks of progress a measurement has.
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

/// Removes their keys.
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
        // A burst of handshakes is no part of what is measured.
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

/// Each client writes one key over and over: the store must not grow with the measurement.
pub(super) fn key(client: usize) -> String {
    format!("mon-bench/{client}")
}

/// The command that writes a client's key.
pub(super) fn set_command(client: usize, value_size: usize) -> String {
    json!({ "prefix": "config-key set", "key": key(client), "val": "x".repeat(value_size) }).to_string()
}

/// Writes a client's key.
///
/// # Errors
/// When the monitors refuse it.
pub(super) async fn set(client: &Client, index: usize, value_size: usize) -> Result<(), BenchError> {
    let reply = client.command(set_command(index, value_size), Bytes::new()).await?;
    if reply.code == 0 {
        return Ok(());
    }
    Err(BenchError::Refused { command: "config-key set", code: reply.code, message: reply.message })
}

/// Runs each step with as many of these clients as it has.
pub(super) async fn steps(
    clients: &[impl Repeated],
    plan: &Plan,
    progress: &ProgressBar,
) -> Result<Vec<Step>, BenchError> {
    let mut steps = Vec::new();
    for &count in &plan.clients {
        progress.set_message(format!("{count} clients"));
        let mut tally = Tally::default();
        tally.turn(&clients[..count], WARM_UP, plan.duration, progress).await?;
        steps.push(tally.into_step(count, plan));
    }
    Ok(steps)
}

/// The same for two clusters, which take short turns. The speed of a shared machine changes from one second to the next: so
/// both get the same of it.
pub(super) async fn steps_in_turns(
    first: &[impl Repeated],
    second: &[impl Repeated],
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
            of_first.turn(&first[..count], warm_up, length, progress).await?;
            of_second.turn(&second[..count], warm_up, length, progress).await?;
            (warm_up, left) = (WARM_UP_AGAIN, left - length);
        }
        steps.push((of_first.into_step(count, plan), of_second.into_step(count, plan)));
    }
    Ok(steps.into_iter().unzip())
}

impl Tally {
    /// Returns when no client waits for an answer any more.
    async fn turn(
        &mut self,
        clients: &[impl Repeated],
        warm_up: Duration,
        length: Duration,
        progress: &ProgressBar,
    ) -> Result<(), BenchError> {
        let from = Instant::now() + warm_up;
        let until = from + length;
        let mut loops: JoinSet<_> =
            clients.iter().map(|client| closed_loop(client.clone(), from, until)).collect();
        // One timer for all: the clients share the processors with what they measure.
        let mut ticks = tokio::time::interval_at(from, TICK);
        loop {
            tokio::select! {
                now = ticks.tick() => match now.checked_duration_since(until) {
                    None => progress.inc(1),
                    Some(over) if over >= LAST_ANSWER_WAIT => return Err(BenchError::Unfinished("the load", over)),
                    Some(_) => {}
                },
                joined = loops.join_next() => match joined {
                    Some(Ok(result)) => {
                        let Self { latencies, errors } = result?;
                        self.latencies.extend(latencies);
                        self.errors += errors;
                    }
                    // Nothing cancels a loop. Without one that has panicked the figures would be too low.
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

/// Counts the answers between two times, and all errors.
async fn closed_loop(mut client: impl Repeated, from: Instant, until: Instant) -> Result<Tally, BenchError> {
    let (mut tally, mut asked) = (Tally::default(), Instant::now());
    while asked < until {
        let is_done = client.once().await?;
        let answered = Instant::now();
        match is_done {
            true if (from..until).contains(&answered) => tally.latencies.push(answered - asked),
            true => {}
            false => tally.errors += 1,
        }
        asked = answered;
    }
    Ok(tally)
}

#[cfg(test)]
mod tests;

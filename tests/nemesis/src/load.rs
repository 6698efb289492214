//! Clients that read, write and compare-and-swap a few registers, and record the replies.
//!
//! A register is a config key, and every write has a unique value. Requests on a broken connection are resent, as
//! Ceph's clients do. A request that times out keeps an unknown outcome.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bytes::Bytes;
use mon_client::{Client, ClientError, CommandReply, Target};
use mon_sim::history::{Action, Key, Operation, Outcome, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;
use serde_json::json;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// Number of registers per round.
pub(crate) const KEYS: u64 = 3;
/// Timeout for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_millis(2500);
const ENOENT: i32 = -2;
const ECANCELED: i32 = -125;

/// Returns the config key of a register.
pub(crate) fn name(key: Key) -> String {
    format!("nemesis/{}", key.0)
}

/// The running clients.
#[derive(Debug)]
pub(crate) struct Load {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<Vec<Operation>>>,
}

#[derive(Debug)]
struct Shared {
    begun: Instant,
    stop: AtomicBool,
    acknowledged: AtomicU64,
    /// The last value that was assigned to a write.
    value: AtomicU64,
    first_key: u64,
}

impl Load {
    /// Starts clients on the registers from `first_key` on, one per target.
    pub(crate) fn start(runtime: &Handle, targets: Vec<Target>, first_key: u64, seed: u64) -> Self {
        let shared = Arc::new(Shared {
            begun: Instant::now(),
            stop: AtomicBool::new(false),
            acknowledged: AtomicU64::new(0),
            value: AtomicU64::new(0),
            first_key,
        });
        let clients = targets
            .into_iter()
            .enumerate()
            .map(|(number, target)| {
                let rng = ChaCha12Rng::seed_from_u64(seed.wrapping_add(number as u64));
                let worker = Worker { number, rng, shared: Arc::clone(&shared), operations: Vec::new() };
                runtime.spawn(worker.run(target))
            })
            .collect();
        Self { shared, clients }
    }

    /// Returns the number of acknowledged operations so far.
    pub(crate) fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// Stops the clients. Returns their history, and the instant that its times are relative to.
    pub(crate) fn finish(self, runtime: &Handle) -> Result<(Vec<Operation>, Instant)> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let mut all = Vec::new();
        for client in self.clients {
            all.extend(runtime.block_on(client).context("a client panicked")?);
        }
        Ok((all, self.shared.begun))
    }
}

struct Worker {
    number: usize,
    rng: ChaCha12Rng,
    shared: Arc<Shared>,
    operations: Vec<Operation>,
}

/// A client's next action on its connection after an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Next {
    Stay,
    /// The monitor does not respond, so connect to another.
    Leave,
}

impl Worker {
    async fn run(mut self, mut target: Target) -> Vec<Operation> {
        while !self.stopped() {
            let Ok(client) = Client::open(target.clone()).await else { continue };
            while !self.stopped() {
                if self.step(&client).await == Next::Leave {
                    break;
                }
                let pause = self.rng.random_range(2..12);
                tokio::time::sleep(Duration::from_millis(pause)).await;
            }
            target.first = Some(self.rng.random_range(0..target.monitors.len()));
        }
        self.operations
    }

    fn stopped(&self) -> bool {
        self.shared.stop.load(Ordering::Relaxed)
    }

    async fn step(&mut self, client: &Client) -> Next {
        let key = Key(self.shared.first_key + self.rng.random_range(0..KEYS));
        match self.rng.random_range(0..10) {
            0..4 => self.read(client, key).await,
            4..8 => {
                let value = self.new_value();
                let command =
                    json!({"prefix": "config-key set", "key": name(key), "val": value.0.to_string()});
                self.write(client, key, Action::Write(value), Outcome::Written, command).await
            }
            _ => self.swap(client, key).await,
        }
    }

    fn new_value(&self) -> Value {
        Value(self.shared.value.fetch_add(1, Ordering::Relaxed) + 1)
    }

    async fn read(&mut self, client: &Client, key: Key) -> Next {
        let invoked = self.shared.begun.elapsed();
        let command = json!({"prefix": "config-key get", "key": name(key)});
        match send_command(client, command).await {
            Ok(reply) => {
                if let Some(held) = value_of(&reply) {
                    self.push(key, Action::Read, invoked, Outcome::Held(held));
                }
                Next::Stay
            }
            Err(next) => next,
        }
    }

    /// Reads the value and revision, then writes on condition that the revision is unchanged.
    async fn swap(&mut self, client: &Client, key: Key) -> Next {
        let invoked = self.shared.begun.elapsed();
        let stat = json!({"prefix": "config-key stat", "key": name(key), "format": "json"});
        let reply = match send_command(client, stat).await {
            Ok(reply) => reply,
            Err(next) => return next,
        };
        let Ok(stat) = serde_json::from_slice::<serde_json::Value>(&reply.output) else { return Next::Stay };
        let held = stat["text"].as_str().and_then(|text| text.parse().ok()).map(Value);
        let Some(revision) = stat["revision"].as_u64() else { return Next::Stay };
        self.push(key, Action::Read, invoked, Outcome::Held(held));
        let value = self.new_value();
        let command = json!({
            "prefix": "config-key cas", "key": name(key), "expected_version": revision,
            "val": value.0.to_string(), "format": "json",
        });
        self.write(client, key, Action::Swap(held, value), Outcome::Held(held), command).await
    }

    async fn write(
        &mut self,
        client: &Client,
        key: Key,
        action: Action,
        done: Outcome,
        command: serde_json::Value,
    ) -> Next {
        let invoked = self.shared.begun.elapsed();
        let (outcome, next) = match send_command(client, command).await {
            Ok(reply) if reply.code == 0 => (done, Next::Stay),
            // The revision had changed, so nothing was written.
            Ok(reply) if reply.code == ECANCELED => return Next::Stay,
            Ok(_) => (Outcome::Unknown, Next::Stay),
            Err(next) => (Outcome::Unknown, next),
        };
        self.push(key, action, invoked, outcome);
        next
    }

    fn push(&mut self, key: Key, action: Action, invoked: Duration, outcome: Outcome) {
        let returned = self.shared.begun.elapsed();
        if outcome != Outcome::Unknown {
            self.shared.acknowledged.fetch_add(1, Ordering::Relaxed);
        }
        self.operations.push(Operation { client: self.number, key, action, invoked, returned, outcome });
    }
}

async fn send_command(client: &Client, command: serde_json::Value) -> Result<CommandReply, Next> {
    match tokio::time::timeout(REPLY_TIMEOUT, client.command(command.to_string(), Bytes::new())).await {
        Ok(Ok(reply)) => Ok(reply),
        // The client has a new global ID, and could not resend the request.
        Ok(Err(ClientError::Lost)) => Err(Next::Stay),
        Ok(Err(ClientError::Refused(_) | ClientError::Unreachable { .. } | ClientError::Closed)) | Err(_) => {
            Err(Next::Leave)
        }
    }
}

/// Returns the register value in the reply to a read, or `None` if the read failed.
pub(crate) fn value_of(reply: &CommandReply) -> Option<Option<Value>> {
    match reply.code {
        0 => std::str::from_utf8(&reply.output).ok()?.trim().parse().ok().map(|value| Some(Value(value))),
        ENOENT => Some(None),
        _ => None,
    }
}

/// Reads each register once through one monitor, recorded as a separate client.
pub(crate) async fn read_all(
    target: Target,
    first_key: u64,
    client_number: usize,
    begun: Instant,
) -> Result<Vec<Operation>> {
    let client = Client::open(target).await?;
    let mut operations = Vec::new();
    for key in (first_key..first_key + KEYS).map(Key) {
        let invoked = begun.elapsed();
        let command = json!({"prefix": "config-key get", "key": name(key)});
        let reply = tokio::time::timeout(REPLY_TIMEOUT, client.command(command.to_string(), Bytes::new()))
            .await
            .context("no answer to a read of a healthy cluster")??;
        let held = value_of(&reply).with_context(|| format!("a read returned {reply:?}"))?;
        operations.push(Operation {
            client: client_number,
            key,
            action: Action::Read,
            invoked,
            returned: begun.elapsed(),
            outcome: Outcome::Held(held),
        });
    }
    Ok(operations)
}

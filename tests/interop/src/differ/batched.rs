//! Batched mode: a third cluster gets the same writes, but many at once.
//!
//! The leader prepares concurrent writes for one Paxos value, and each must see the pending changes of those before it.
//! ceph-mon's results then depend on timing, so the reference is the result of one write at a time, on which both
//! monitors have agreed.

use anyhow::{Context, Result, bail};
use futures::future::join_all;
use mon_client::{Client, Target};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use super::client::Reply;
use super::pair::Setup;
use super::side::{Scope, Side};
use super::state::{Mismatch, State};
use super::step::{ADMIN, Step};
use crate::daemons::DAEMON_TIMEOUT;

pub(super) struct Batched {
    /// librados cannot pipeline commands in a known order.
    client: Client,
    runtime: Runtime,
    side: Side,
    queue: Vec<Write>,
}

struct Write {
    command: Value,
    input: Vec<u8>,
    /// The reply to the command when it ran alone.
    expected: Reply,
}

impl Batched {
    pub(super) fn start(setup: Setup<'_>) -> Result<Self> {
        let side = Side::start_unpaced(setup)?;
        let target = Target::from_conf(&side.cluster.path("moncluster.conf"), "client.admin".parse()?, None)?;
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let client = runtime.block_on(Client::open(Target { resend: false, ..target }))?;
        Ok(Self { client, runtime, side, queue: Vec::new() })
    }

    /// Adds a step that is not a query to the batch.
    pub(super) fn push(&mut self, step: &Step, reply: &Reply) -> Result<()> {
        match step {
            // The administrator sends the whole batch, and would not be denied.
            Step::Command { user, .. } if user != ADMIN && reply.code != 0 => {}
            Step::Command { command, input, .. } => self.queue.push(Write {
                command: command.clone(),
                input: input.chars().map(u8::try_from).collect::<Result<_, _>>()?,
                expected: reply.clone(),
            }),
            Step::Call { .. } => bail!("librados calls cannot be batched"),
            // A monitor restart changes no map.
            Step::Event { .. } => {}
        }
        Ok(())
    }

    /// Sends the batch, and returns the first result code or state field that is not as expected.
    pub(super) fn flush(&mut self, expected: &State, ignored: &[String]) -> Result<Option<Mismatch>> {
        // The leader proposes the first write alone, and the others queue behind it.
        let command = json!({"prefix": "log", "logtext": ["start of a batch"]});
        self.queue.insert(0, Write { command, input: Vec::new(), expected: Reply::default() });
        let writes = std::mem::take(&mut self.queue);
        let sent = writes
            .iter()
            .map(|write| self.client.command(write.command.to_string(), write.input.clone().into()));
        let replies =
            self.runtime.block_on(async { tokio::time::timeout(DAEMON_TIMEOUT, join_all(sent)).await });
        self.side.observe(Scope::All)?;
        for (Write { command, expected, .. }, reply) in
            writes.iter().zip(replies.context("a batch timed out")?)
        {
            let reply = reply?;
            if reply.code != expected.code {
                return Ok(Some(Mismatch {
                    path: format!("code of {} in a batch", command["prefix"]),
                    moncluster: format!("{} {} for {command}", reply.code, reply.message),
                    ceph_mon: format!("{} {}", expected.code, expected.message),
                }));
            }
        }
        Ok(self.side.state.mismatch(expected, ignored))
    }
}

//! Batched mode: a third cluster gets the same writes, but many at once.
//!
//! The leader prepares concurrent writes for one Paxos value, and each must see the pending changes of those before it.
//! ceph-mon's results then depend on timing, so the reference is the result of one write at a time, on which both
//! monitors have agreed.

use std::time::Instant;

use anyhow::{Context, Result, bail};
use futures::future::{join, try_join_all};
use mon_client::{Client, CommandReply, Target};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::task::yield_now;
use tokio::time::timeout;

use super::client::Reply;
use super::pair::{SETTLE_TIMEOUT, Setup};
use super::side::{Scope, Side};
use super::state::{Mismatch, State};
use super::step::{ADMIN, Step};
use crate::daemons::DAEMON_TIMEOUT;

pub(super) struct Batched {
    target: Target,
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
        let target = side.cluster.target()?;
        Ok(Self { target: Target { resend: false, ..target }, side, queue: Vec::new() })
    }

    /// Adds a step that is not a query to the batch.
    pub(super) fn push(&mut self, step: &Step, reply: &Reply) -> Result<()> {
        match step {
            // The administrator sends the whole batch, and would not be denied.
            Step::Command { user, command, .. }
                if user != ADMIN && reply.code != 0 && !may_apply_in_part(command, reply) => {}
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
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let replies = runtime.block_on(async { timeout(DAEMON_TIMEOUT, self.send_in_parts(&writes)).await });
        // A crash explains an error of the client, so it is reported first.
        self.side.observe(Scope::All)?;
        for (Write { command, expected, .. }, reply) in
            writes.iter().zip(replies.context("a batch timed out")??)
        {
            if reply.code != expected.code {
                return Ok(Some(Mismatch {
                    path: format!("code of {} in a batch", command["prefix"]),
                    moncluster: format!("{} {} for {command}", reply.code, reply.message),
                    ceph_mon: format!("{} {}", expected.code, expected.message),
                }));
            }
        }
        // Health checks follow a change of the maps with a later commit.
        let mut mismatch = self.side.state.mismatch(expected, ignored);
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        while mismatch.as_ref().is_some_and(|it| it.path.starts_with("health")) && Instant::now() < deadline {
            self.side.observe(Scope::All)?;
            mismatch = self.side.state.mismatch(expected, ignored);
        }
        Ok(mismatch)
    }

    /// As on ceph-mon, an option applies once it is committed. So other commands wait for the reply to a change.
    async fn send_in_parts(&self, writes: &[Write]) -> Result<Vec<CommandReply>> {
        let changes_option = |write: &Write| {
            write.expected.code == 0
                && write.command["prefix"].as_str().is_some_and(|prefix| prefix.starts_with("config "))
        };
        let mut replies = Vec::new();
        for part in writes.chunk_by(|write, next| !changes_option(write) || changes_option(next)) {
            replies.extend(self.send(part).await?);
        }
        Ok(replies)
    }

    /// Pipelines the writes, which librados cannot do in a known order. The monitor is paused meanwhile, or it would
    /// commit the first ones before the others arrive.
    async fn send(&self, writes: &[Write]) -> Result<Vec<CommandReply>> {
        let client = Client::open(self.target.clone()).await?;
        self.side.cluster.signal("a", Signal::STOP)?;
        let sent =
            writes.iter().map(|write| client.command(write.command.to_string(), write.input.clone().into()));
        let resume = async {
            // The client's task writes to the socket while this one yields.
            for _ in writes {
                yield_now().await;
            }
            self.side.cluster.signal("a", Signal::CONT)
        };
        let (replies, resumed) = join(try_join_all(sent), resume).await;
        resumed?;
        Ok(replies?)
    }
}

/// A command on a list of OSDs changes the valid ones, and then fails because of the others.
fn may_apply_in_part(command: &Value, reply: &Reply) -> bool {
    const EINVAL: i32 = -22;
    reply.code == EINVAL && command["prefix"].as_str().is_some_and(|prefix| prefix.starts_with("osd "))
}

//! The tests' own commands, over the network and on admin sockets. Both programs serve them.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use mon_client::{Client, CommandReply, Target};
use moncluster_wait as wait;
use serde_json::{Value, json};
use tokio::runtime::Handle;

/// client.admin.
#[derive(Debug, Clone)]
pub(crate) struct Admin {
    pub(crate) target: Target,
    pub(crate) runtime: Handle,
}

/// Timeout for a command on one monitor, after which another is tried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a command on all monitors together.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
const SOCKET_TIMEOUT: Duration = Duration::from_secs(5);

impl Admin {
    /// Sends a command to one monitor. Returns `None` if there is no prompt reply.
    pub(crate) fn attempt(&self, command: &Value, input: &Bytes) -> Option<CommandReply> {
        let work = async {
            Client::open(self.target.clone()).await?.command(command.to_string(), input.clone()).await
        };
        self.runtime.block_on(async { tokio::time::timeout(ATTEMPT_TIMEOUT, work).await.ok()?.ok() })
    }

    /// Runs an idempotent command that must succeed, with the data of `-i FILE`. Returns its output.
    pub(crate) fn run_with(&self, command: &Value, input: &Bytes) -> Result<Bytes> {
        let what = format!("a reply to {command}");
        let reply = wait::until(&what, COMMAND_TIMEOUT, || Ok(self.attempt(command, input)))?;
        ensure!(reply.code == 0, "{command}: {} {}", reply.code, reply.message);
        Ok(reply.output)
    }

    /// Runs an idempotent command that must succeed. Returns its output.
    pub(crate) fn run(&self, command: &Value) -> Result<Bytes> {
        self.run_with(command, &Bytes::new())
    }

    /// Runs a command without arguments, and parses its JSON output.
    pub(crate) fn json(&self, prefix: &str) -> Result<Value> {
        let output = self.run(&json!({"prefix": prefix, "format": "json"}))?;
        serde_json::from_slice(&output).with_context(|| format!("{prefix}: invalid JSON"))
    }

    /// Runs many commands in one session of a healthy quorum, `in_flight` at a time.
    pub(crate) fn run_all(&self, commands: impl Iterator<Item = Value>, in_flight: usize) -> Result<()> {
        self.runtime.block_on(async {
            let client = &Client::open(self.target.clone()).await?;
            let run = |command: Value| async move {
                let reply = client.command(command.to_string(), Bytes::new());
                let reply = tokio::time::timeout(COMMAND_TIMEOUT, reply).await??;
                ensure!(reply.code == 0, "{command}: {} {}", reply.code, reply.message);
                Ok(())
            };
            stream::iter(commands).map(run).buffer_unordered(in_flight).try_collect().await
        })
    }
}

/// Runs a command on an admin socket, and returns its output.
pub(crate) fn ask(socket: &Path, command: &Value) -> Result<Vec<u8>> {
    ask_within(SOCKET_TIMEOUT, socket, command)
}

/// Like `ask`, with another timeout.
pub(crate) fn ask_within(timeout: Duration, socket: &Path, command: &Value) -> Result<Vec<u8>> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.write_all(format!("{command}\0").as_bytes())?;
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut output = Vec::new();
    stream.take(u32::from_be_bytes(length).into()).read_to_end(&mut output)?;
    Ok(output)
}

/// Iterates over a JSON array. Any other value is empty.
pub(crate) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

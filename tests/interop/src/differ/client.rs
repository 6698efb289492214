//! A Ceph librados client (`client/main.py`) that stays connected and runs steps.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde::Deserialize;

use super::step::Step;
use crate::cluster::Cluster;

/// The client's source files, by name.
const MODULES: [(&str, &str); 8] = [
    ("common.py", include_str!("client/common.py")),
    ("filesystem.py", include_str!("client/filesystem.py")),
    ("main.py", include_str!("client/main.py")),
    ("manager.py", include_str!("client/manager.py")),
    ("osds.py", include_str!("client/osds.py")),
    ("pools.py", include_str!("client/pools.py")),
    ("scrub.py", include_str!("client/scrub.py")),
    ("sessions.py", include_str!("client/sessions.py")),
];

#[derive(Debug, Default, Clone, Deserialize)]
pub(super) struct Reply {
    /// 0 or a negative errno.
    pub(super) code: i32,
    pub(super) message: String,
    pub(super) output: String,
}

pub(super) struct Client {
    process: Child,
    steps: ChildStdin,
    replies: Receiver<String>,
}

impl Client {
    /// Starts a client whose calls wait at most `wait_timeout` for a condition.
    pub(super) fn start(cluster: &Cluster, wait_timeout: Duration) -> Result<Self> {
        for (name, source) in MODULES {
            std::fs::write(cluster.path(name), source)?;
        }
        let mut python = cluster.ceph_root.daemon("python3");
        python.arg(cluster.chroot_path("main.py")).arg(cluster.chroot_path("ceph.conf"));
        python.arg(wait_timeout.as_secs().to_string());
        python.stderr(std::fs::File::create(cluster.path("client.out"))?);
        let mut process = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let steps = process.stdin.take().context("the client has no input")?;
        let lines = BufReader::new(process.stdout.take().context("the client has no output")?).lines();
        let (sender, replies) = channel();
        std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Ok(Self { process, steps, replies })
    }

    /// Sends steps, which the client runs one after the other.
    pub(super) fn send(&mut self, steps: &[Step]) -> Result<()> {
        let line = serde_json::to_string(steps)? + "\n";
        self.steps.write_all(line.as_bytes()).context("the client has exited")
    }

    /// Returns the replies to the steps that were sent last, if they arrive within the timeout.
    pub(super) fn receive(&self, timeout: Duration) -> Result<Option<Vec<Reply>>> {
        match self.replies.recv_timeout(timeout) {
            Ok(line) => {
                Ok(Some(serde_json::from_str(&line).with_context(|| format!("not a reply: {line}"))?))
            }
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => bail!("the client has exited"),
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

//! A librados client (`client.py`) that stays connected, and writes on request.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::Value;
use tempfile::TempDir;

use crate::ceph_root::CephRoot;
use crate::cluster::Cluster;
use crate::program::Program;

pub(super) struct Client {
    name: String,
    process: Program,
    replies: Receiver<String>,
    _folder: TempDir,
}

impl Client {
    /// Starts it with the librados of `root`, and the key in the cluster's file `USER.keyring`.
    pub(super) fn start(cluster: &Cluster, root: &CephRoot, user: &str) -> Result<Self> {
        let folder = root.scratch(false)?;
        let keyring = folder.path().join("keyring");
        fs::copy(cluster.path(&format!("{user}.keyring")), &keyring)?;
        let mut python = root.daemon("python3");
        python.args(["-c", include_str!("client.py"), &format!("v2:127.0.0.1:{}", cluster.mon("a")?.port)]);
        python.arg(user).arg(root.chroot_path(&keyring));
        python.stderr(fs::File::create(cluster.path(&format!("{user}.out")))?);
        let mut process = Program(python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?);
        let lines = BufReader::new(process.0.stdout.take().context("the client has no output")?).lines();
        let (sender, replies) = channel();
        std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Ok(Self { name: format!("{user} with librados {}", root.release), process, replies, _folder: folder })
    }

    pub(super) fn send(&mut self, request: &Value) {
        if let Some(input) = &mut self.process.0.stdin {
            // `receive` reports a client that has crashed.
            let _ = writeln!(input, "{request}");
        }
    }

    /// Waits for the reply to a request. The error says why the writes have not succeeded.
    pub(super) fn receive(&self, deadline: Instant) -> Result<(), String> {
        match self.replies.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(reply) if reply == "ok" => Ok(()),
            Ok(reply) => Err(format!("{}: {reply}", self.name)),
            Err(_) => Err(format!("{} hangs or has crashed", self.name)),
        }
    }
}

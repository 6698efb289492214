//! Clients that keep writing while a test disturbs the monitors.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::cluster::Cluster;

/// The kind of data that a client writes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Writes {
    /// Config keys: each write is a monitor commit.
    Keys,
    /// Objects in the pool `data`. They are read back at the end.
    Objects,
}

/// A client that writes continuously.
pub(crate) struct Writer(Child);

impl Writer {
    /// Starts the client, and waits until it writes.
    pub(crate) fn start(cluster: &Cluster, what: Writes) -> Result<Self> {
        let (name, text) = match what {
            Writes::Keys => ("writer.py", include_str!("writer.py")),
            Writes::Objects => ("objects.py", include_str!("objects.py")),
        };
        fs::write(cluster.path(name), text)?;
        let mut command = cluster.ceph_root.daemon("python3");
        command.arg(cluster.chroot_path(name)).arg(cluster.chroot_path("ceph.conf"));
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        // Its first line reports that writes are being acknowledged.
        let mut line = String::new();
        if let Some(errors) = child.stderr.take() {
            let mut errors = BufReader::new(errors);
            errors.read_line(&mut line)?;
            if line.trim() != "writing" {
                errors.read_to_string(&mut line)?;
                bail!("the writing client failed: {line}");
            }
        }
        Ok(Self(child))
    }

    /// Stops the client. Returns the number of acknowledged writes and the longest gap between two, in
    /// milliseconds.
    pub(crate) fn finish(mut self) -> Result<(u64, u64)> {
        drop(self.0.stdin.take());
        let output = self.0.wait_with_output()?;
        ensure!(output.status.success(), "a write failed: {}", String::from_utf8_lossy(&output.stderr));
        let counts: Value = serde_json::from_slice(&output.stdout)?;
        let number = |key: &str| counts[key].as_u64().with_context(|| format!("no {key}"));
        Ok((number("writes")?, number("longest_gap_ms")?))
    }
}

//! Many clients, or a greedy one: `mon bench crowd` on a host of the cluster.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;

use crate::cluster::{Cluster, RECOVERY_TIMEOUT, new_process};

/// Dropping this kills the clients.
pub(super) struct Crowd(Process);

impl Crowd {
    /// Starts clients with these arguments of `mon bench crowd`, and waits until they are connected.
    pub(super) fn start(cluster: &Cluster, slot: usize, arguments: &str) -> Result<Self> {
        let name = format!("crowd.{}", uuid::Uuid::new_v4());
        let output = cluster.folder.join(format!("log/{name}.out"));
        let mut process = new_process(&cluster.folder, name);
        // Real clients do not take CPU time from the monitors.
        let mut command = Command::new("nice");
        command.arg(&cluster.launcher.binary).args([
            "bench",
            "crowd",
            "--yes-i-really-mean-it",
            "--seconds=3600",
        ]);
        command.args(arguments.split(' ')).arg("--conf").arg(cluster.folder.join("ceph.conf"));
        cluster.network.namespace(slot).start(&mut process, command)?;
        wait::until("the crowd to connect", RECOVERY_TIMEOUT, || {
            let (is_running, printed) = (process.is_running()?, fs::read_to_string(&output)?);
            let is_connected = printed.contains("are connected");
            ensure!(is_running || is_connected, "the crowd has exited: {printed}");
            Ok(is_connected.then_some(()))
        })?;
        Ok(Self(process))
    }

    /// The clients stop reading, and keep their connections.
    pub(super) fn freeze(&self) -> Result<()> {
        self.0.signal(Signal::STOP)
    }

    /// Fails if the clients have exited, which they do when a command is rejected.
    pub(super) fn finish(mut self) -> Result<()> {
        ensure!(self.0.is_running()?, "the crowd has exited: see log/{}.out", self.0.name);
        Ok(())
    }
}

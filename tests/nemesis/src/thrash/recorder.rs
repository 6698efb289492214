//! Runs a client of `recorder.py`, and reads its records.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;

use crate::cluster::{Cluster, RECOVERY_TIMEOUT, new_process};

/// A function of `recorder.py` that prints records.
pub(super) struct Recorder {
    process: Process,
    output: PathBuf,
}

impl Recorder {
    /// Starts it, and waits for its first record.
    pub(super) fn start(cluster: &Cluster, slot: usize, arguments: &[&str]) -> Result<Self> {
        let name = format!("{}.{}", arguments[0], uuid::Uuid::new_v4());
        let output = cluster.folder.join(format!("log/{name}.out"));
        let mut process = new_process(&cluster.folder, name);
        cluster.network.namespace(slot).start(&mut process, cluster.python(arguments)?)?;
        let client = Self { process, output };
        client.wait_for(1)?;
        Ok(client)
    }

    /// Returns the time and the value of each record.
    pub(super) fn records(&self) -> Result<Vec<(f64, u64)>> {
        let parse = |line: &str| {
            let (time, value) = line.strip_prefix("at ")?.strip_suffix('\n')?.split_once(' ')?;
            Some((time.parse().ok()?, value.parse().ok()?))
        };
        Ok(fs::read_to_string(&self.output)?.split_inclusive('\n').filter_map(parse).collect())
    }

    /// Makes the function `flood` send its burst.
    pub(super) fn burst(&self) -> Result<()> {
        self.process.signal(Signal::USR1)
    }

    pub(super) fn finish(mut self) -> Result<()> {
        self.process.stop(Signal::TERM).map(drop)
    }

    pub(super) fn wait_for_more(&self, count: usize) -> Result<()> {
        self.wait_for(self.records()?.len() + count)
    }

    fn wait_for(&self, count: usize) -> Result<()> {
        let what = format!("{count} records in {}", self.output.display());
        wait::until(&what, RECOVERY_TIMEOUT, || Ok((self.records()?.len() >= count).then_some(())))
    }
}

impl Cluster {
    /// Builds the command for a function of `recorder.py`.
    pub(super) fn python(&self, arguments: &[&str]) -> Result<Command> {
        let mut python = self.ceph_command(self.launcher.ceph_root()?, "python3");
        python.args(["-u", "-c", include_str!("recorder.py")]).args(arguments);
        Ok(python)
    }
}

//! Runs a client of `clients.py`, and reads its records.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;
use mon_interop::process::Process;
use moncluster_wait as wait;

use crate::cluster::{Cluster, RECOVERY_TIMEOUT, new_process};

/// A function of `clients.py` that prints records.
pub(super) struct Client {
    _process: Process,
    output: PathBuf,
}

impl Client {
    /// Starts it, and waits for its first record.
    pub(super) fn start(cluster: &Cluster, slot: usize, arguments: &[&str]) -> Result<Self> {
        let name = format!("{}.{}", arguments[0], uuid::Uuid::new_v4());
        let output = cluster.folder.join(format!("log/{name}.out"));
        let mut process = new_process(&cluster.folder, name);
        cluster.network.namespace(slot).start(&mut process, cluster.python(arguments)?)?;
        let client = Self { _process: process, output };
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

    pub(super) fn wait_for_more(&self, count: usize) -> Result<()> {
        self.wait_for(self.records()?.len() + count)
    }

    fn wait_for(&self, count: usize) -> Result<()> {
        let what = format!("{count} records in {}", self.output.display());
        wait::until(&what, RECOVERY_TIMEOUT, || Ok((self.records()?.len() >= count).then_some(())))
    }
}

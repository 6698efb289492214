//! A `mon dev` cluster that exists for one measurement.

use std::path::PathBuf;
use std::process::Command;

use mon_client::stock::StockError;
use mon_types::release::{Release, ReleaseNumber};

use super::daemons::io_error;
use crate::bench::BenchError;

/// Three monitors in a temporary directory. Dropping this stops them.
pub(in crate::bench) struct TemporaryCluster {
    folder: tempfile::TempDir,
}

impl TemporaryCluster {
    /// Creates a cluster for daemons of a Ceph major version.
    pub(in crate::bench) fn start(release: u8) -> Result<Self, BenchError> {
        let cluster =
            Self { folder: tempfile::tempdir().map_err(io_error("creating a temporary directory"))? };
        let release = Release::from_number(ReleaseNumber(release)).unwrap_or(Release::Tentacle);
        // Away from the default ports of `mon dev`, and below the ephemeral range.
        let port = rand::random_range(20_000..30_000_u16).to_string();
        cluster.dev(&["up", "--release", release.name(), "--base-port", &port])?;
        Ok(cluster)
    }

    pub(in crate::bench) fn conf(&self) -> PathBuf {
        self.folder.path().join("ceph.conf")
    }

    /// Runs `mon dev` as a child, so that its output stays out of the results.
    fn dev(&self, arguments: &[&str]) -> Result<(), BenchError> {
        let run =
            |mon| Command::new(mon).arg("dev").args(arguments).arg("--dir").arg(self.folder.path()).output();
        let output = std::env::current_exe().and_then(run).map_err(io_error("running mon dev"))?;
        if output.status.success() {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        Err(StockError::Failed { program: "mon dev".into(), stderr }.into())
    }
}

impl Drop for TemporaryCluster {
    fn drop(&mut self) {
        if let Err(error) = self.dev(&["down"]) {
            eprintln!("mon: {error}");
        }
    }
}

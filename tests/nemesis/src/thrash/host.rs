//! The parts for `mon_host_failure_timeout`, and the cluster that they share.

pub(super) mod domains;
pub(super) mod guards;
mod kernel;
pub(super) mod load;
pub(super) mod stalls;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::json;

use super::clients::Clients;
use crate::admin::items;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT};
use crate::daemons::OSDS;

/// A monitor that has just started assumes Ceph's default read lease for 36 s. New pools get their short lease at once.
const LEASES_SHORT_AFTER: Duration = Duration::from_secs(40);

impl Cluster {
    /// Starts the OSDs, and then the active manager and MDS beside the first one.
    fn add_active_daemons(&mut self, osds: [usize; OSDS]) -> Result<()> {
        self.add_osds(osds)?;
        ["mgr.x", "mds.x"].iter().try_for_each(|name| self.add_manager_or_mds(name, osds[0]))?;
        self.create_pools()?;
        self.wait_for_status(1, 0)
    }

    /// Waits until a manager is available, and for these numbers of active and standby MDS daemons.
    fn wait_for_status(&mut self, active: usize, standbys: usize) -> Result<()> {
        self.wait_for("the manager and the MDS daemons", |cluster| {
            let status = cluster.admin.json("status")?;
            let (mgrmap, fsmap) = (&status["mgrmap"], &status["fsmap"]);
            let ranks = items(&fsmap["by_rank"]).filter(|rank| rank["status"] == "up:active").count();
            ensure!(
                mgrmap["available"] == true && ranks == active && fsmap["up:standby"] == standbys,
                "{mgrmap} {fsmap}"
            );
            Ok(())
        })
    }

    /// Returns how often the monitors have failed a silent host.
    fn verdicts(&self) -> Result<usize> {
        let log = self.admin.run(&json!({"prefix": "log last", "num": 10_000, "level": "warn"}))?;
        Ok(String::from_utf8_lossy(&log).matches("its daemons are failed").count())
    }
}

fn wait_for_io(clients: &mut Clients) -> Result<()> {
    let start = Instant::now();
    wait::until("RADOS and CephFS writes", RECOVERY_TIMEOUT, || {
        Ok(clients.have_written_since(start)?.then_some(()))
    })
}

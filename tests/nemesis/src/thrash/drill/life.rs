//! The life of a cluster after its recovery. Nothing that the recovery has left may show in it.

use anyhow::{Context, Result};
use rand::RngExt;
use serde_json::json;

use super::{Drill, STALE_OSD};
use crate::cluster::Kind;

impl Drill {
    /// Switches a monitor to the other program, and lets a host die. New clients must write after each.
    pub(super) fn live_on(&mut self) -> Result<()> {
        let index = self.rng.random_range(self.cluster.indexes());
        self.switch(index).context("a takeover or rollback")?;
        self.write()?;

        // Without its last ceph-mon, the quorum becomes native.
        let kinds = self.cluster.kinds();
        let victim = kinds.iter().rposition(|kind| *kind == Kind::CephMon).unwrap_or(index);
        self.note(&format!("the host of {} and {STALE_OSD} dies", self.cluster.describe(victim)));
        self.cluster.monitors[victim].process.kill();
        self.cluster.daemon(STALE_OSD)?.kill();
        self.write().context("after a host has died")?;
        self.cluster.start(victim)?;
        self.cluster.start_daemon(STALE_OSD)?;
        self.cluster.wait_for_quorum()?;
        self.wait_for_osds()
    }

    /// Restarts a monitor with the other program. The last moncluster stays, because it takes the backups.
    pub(super) fn switch(&mut self, index: usize) -> Result<()> {
        let kinds = self.cluster.kinds();
        let is_last = kinds.iter().filter(|kind| **kind == Kind::Moncluster).count() == 1;
        let index =
            if is_last && kinds[index] == Kind::Moncluster { (index + 1) % kinds.len() } else { index };
        self.stop_monitor(index)?;
        self.cluster.monitors[index].kind = match kinds[index] {
            Kind::Moncluster => Kind::CephMon,
            Kind::CephMon => Kind::Moncluster,
        };
        self.note(&format!("switching to {}", self.cluster.describe(index)));
        self.cluster.start(index)?;
        self.cluster.wait_for_quorum().map(drop)
    }

    /// Starts the OSDs of a lost site again. They have no map that the monitors lack.
    pub(super) fn return_lost_osds(&mut self) -> Result<()> {
        let lost = std::mem::take(&mut self.lost_osds);
        if !lost.is_empty() {
            self.cluster.admin.run(&json!({"prefix": "osd unset-group", "flags": "noup", "who": lost}))?;
            lost.iter().try_for_each(|name| self.cluster.start_daemon(name))?;
        }
        self.wait_for_osds()
    }
}

//! Faults of OSDs, managers and MDS daemons, which the monitors must act on.

use std::fmt;

use anyhow::{Context, Result, ensure};
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::admin::items;
use crate::cluster::Cluster;
use crate::daemons::OSDS;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DaemonFault {
    /// An OSD is killed with SIGKILL.
    OsdKill,
    /// An OSD is paused with SIGSTOP.
    OsdPause,
    /// An OSD is marked out and killed. The monitors may trim the maps that it misses.
    OsdOut,
    /// The active manager is killed with SIGKILL.
    MgrKill,
    /// The active MDS is killed with SIGKILL.
    MdsKill,
}

/// A fault with its victim.
#[derive(Debug)]
pub(super) struct Aimed {
    fault: DaemonFault,
    /// The daemon's name.
    pub(super) name: String,
}

impl DaemonFault {
    pub(super) const ALL: [Self; 5] =
        [Self::OsdKill, Self::OsdPause, Self::OsdOut, Self::MgrKill, Self::MdsKill];

    pub(super) fn hits_an_osd(self) -> bool {
        matches!(self, Self::OsdKill | Self::OsdPause | Self::OsdOut)
    }

    /// Selects the victim, while the monitors still answer.
    pub(super) fn aim(self, cluster: &Cluster, rng: &mut ChaCha12Rng) -> Result<Aimed> {
        let name = match self {
            Self::OsdKill | Self::OsdPause | Self::OsdOut => format!("osd.{}", rng.random_range(0..OSDS)),
            Self::MgrKill => active_manager(cluster)?,
            Self::MdsKill => active_mds(cluster)?,
        };
        if self.hits_an_osd() {
            hold_pg_num(cluster, true)?;
        }
        if self == Self::OsdOut {
            cluster.admin.run(&json!({"prefix": "osd out", "ids": [name]}))?;
        }
        Ok(Aimed { fault: self, name })
    }
}

impl Aimed {
    pub(super) fn inject(&self, cluster: &mut Cluster) -> Result<()> {
        let process = cluster.daemon(&self.name)?;
        match self.fault {
            DaemonFault::OsdPause => process.signal(Signal::STOP),
            _ => process.stop(Signal::KILL).map(drop),
        }
    }

    /// Fails until the monitors have marked the victim down, or replaced it.
    pub(super) fn check_noticed(&self, cluster: &Cluster) -> Result<()> {
        let is_noticed = match self.fault {
            DaemonFault::MgrKill => active_manager(cluster)? != self.name,
            DaemonFault::MdsKill => active_mds(cluster)? != self.name,
            DaemonFault::OsdKill | DaemonFault::OsdPause | DaemonFault::OsdOut => {
                let is_down = |osd: &Value| osd["up"] == 0 && format!("osd.{}", osd["osd"]) == self.name;
                items(&cluster.admin.json("osd dump")?["osds"]).any(is_down)
            }
        };
        ensure!(is_noticed, "{} is still in the map", self.name);
        Ok(())
    }

    /// Undoes the fault. The monitors must be serving.
    pub(super) fn repair(&self, cluster: &mut Cluster) -> Result<()> {
        if self.fault.hits_an_osd() {
            hold_pg_num(cluster, false)?;
        }
        if self.fault == DaemonFault::OsdPause {
            return cluster.daemon(&self.name)?.signal(Signal::CONT);
        }
        if self.fault == DaemonFault::OsdOut {
            cluster.admin.run(&json!({"prefix": "osd in", "ids": [self.name]}))?;
        }
        cluster.start_daemon(&self.name)
    }
}

/// Stops or resumes PG splits and merges for OSDs before 20. They miss one that lies in trimmed maps (`OSD::handle_osd_map`),
/// and then abort. Any OSD fault can last until the OSD is marked out and its maps are trimmed.
fn hold_pg_num(cluster: &Cluster, is_held: bool) -> Result<()> {
    let release = cluster.launcher.ceph_root()?.release;
    for pool in cluster.rados_pools().iter().filter(|_| release < 20) {
        let set =
            json!({"prefix": "osd pool set", "pool": pool, "var": "nopgchange", "val": is_held.to_string()});
        cluster.admin.run(&set)?;
    }
    Ok(())
}

impl fmt::Display for DaemonFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::OsdKill => "osd-kill",
            Self::OsdPause => "osd-pause",
            Self::OsdOut => "osd-out",
            Self::MgrKill => "mgr-kill",
            Self::MdsKill => "mds-kill",
        })
    }
}

pub(super) fn active_manager(cluster: &Cluster) -> Result<String> {
    let stat = cluster.admin.json("mgr stat")?;
    let name = stat["active_name"].as_str().filter(|name| !name.is_empty());
    Ok(format!("mgr.{}", name.context("no manager is active")?))
}

pub(super) fn active_mds(cluster: &Cluster) -> Result<String> {
    let status = cluster.admin.json("status")?;
    Ok(format!("mds.{}", status["fsmap"]["by_rank"][0]["name"].as_str().context("no MDS has rank 0")?))
}

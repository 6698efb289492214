//! What happens beside the bystanders.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use mon_client::{Client, Target};
use mon_interop::outcome::RunOutcome;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use crate::cluster::Cluster;
use crate::thrash::crowd::Crowd;
use crate::thrash::daemon_fault::{active_manager, active_mds};

pub(super) const BLOCK_TRIM: &str = "mon_debug_block_osdmap_trim";
const GREEDY_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Situation {
    /// The active manager, the active MDS and an OSD are killed.
    Failover,
    /// The same, while the host with half of a crowd goes silent.
    DeadCrowd,
    Compaction,
    /// A client of the leader keeps as many `log last` commands in flight as it may.
    GreedyReads,
    /// A client of a peon does so with the largest config keys.
    GreedyWrites,
    Backup,
    Doctor,
    /// A peon with an empty store joins.
    FullSync,
    /// The old OSD maps are trimmed, until the store has shrunk.
    Trim,
}

/// The two halves of a crowd, and the slot of the one that dies.
pub(super) struct Halves(Crowd, Crowd, usize);

impl Situation {
    pub(super) const ALL: &[Self] = &[
        Self::Failover,
        Self::DeadCrowd,
        Self::Compaction,
        Self::GreedyReads,
        Self::GreedyWrites,
        Self::Backup,
        Self::Doctor,
        Self::FullSync,
        Self::Trim,
    ];
    /// Those that also run with ceph-mon.
    pub(super) const COMPARED: &[Self] = Self::ALL.split_at(5).0;

    pub(super) fn stalls_ceph_mon(self) -> bool {
        matches!(self, Self::Failover | Self::DeadCrowd | Self::GreedyReads | Self::GreedyWrites)
    }

    /// Returns the number of elections that belong to it. A monitor joins by one.
    pub(super) fn elections(self) -> u64 {
        (self == Self::FullSync).into()
    }

    /// Returns the monitor at which it happens, and which the bystanders use.
    pub(super) fn monitor(self, leader: usize) -> usize {
        if self == Self::GreedyWrites { peon(leader) } else { leader }
    }

    /// Does what precedes the measurement.
    pub(super) fn prepare(self, cluster: &mut Cluster, clients: u32) -> Result<Option<Halves>> {
        if self == Self::GreedyReads {
            let lines = (0..10_000).map(|line| json!({"prefix": "log", "logtext": [format!("{line:0150}")]}));
            cluster.admin.run_all(lines, 2000)?;
        } else if self == Self::FullSync {
            let index = peon(cluster.wait_for_quorum()?);
            cluster.monitors[index].process.stop(Signal::TERM)?;
            cluster.save_monmap()?;
            cluster.mkfs(&cluster.monitors[index], &[])?;
        } else if self == Self::DeadCrowd {
            let (slot, half) = (cluster.network.add()?, format!("--clients={}", clients / 2));
            let dying = Crowd::start(cluster, slot, &half)?;
            return Ok(Some(Halves(Crowd::start(cluster, cluster.client_slot(), &half)?, dying, slot)));
        }
        Ok(None)
    }

    /// Returns the surviving crowd, and the killed daemons.
    pub(super) fn happen(
        self,
        cluster: &mut Cluster,
        monitor: usize,
        crowd: Option<Halves>,
    ) -> Result<(Option<Crowd>, Vec<String>)> {
        match self {
            Self::Failover | Self::DeadCrowd => {
                let silence = |Halves(alive, dying, slot)| {
                    cluster.network.namespace(slot).shell("ip address flush dev eth0")?;
                    dying.finish().map(|()| alive)
                };
                return Ok((crowd.map(silence).transpose()?, kill_daemons(cluster)?));
            }
            Self::GreedyReads | Self::GreedyWrites => {
                let kind = if self == Self::GreedyReads { "reads" } else { "writes" };
                let arguments = format!("--clients=0 --greedy={kind} --monitor={monitor}");
                let greedy = Crowd::start(cluster, cluster.client_slot(), &arguments)?;
                wait::hold(GREEDY_TIME);
                greedy.finish()?;
            }
            Self::Compaction => {
                let target = Target { first: Some(monitor), ..cluster.admin.target.clone() };
                let compact = async {
                    Client::open(target).await?.tell(r#"{"prefix": "compact"}"#, Bytes::new()).await
                };
                let reply = cluster.admin.runtime.block_on(compact)?;
                ensure!(reply.code == 0, "compact: {}", reply.message);
            }
            Self::Backup => {
                let folder = cluster.folder.join("backups");
                run_mon(cluster, monitor, &["backup", "--to", &folder.to_string_lossy()])?.ok()?;
                fs::remove_dir_all(folder)?;
            }
            Self::Doctor => drop(run_mon(cluster, monitor, &["doctor"])?.prints("osdmap")?),
            Self::FullSync => {
                cluster.start(peon(monitor))?;
                cluster.wait_for_quorum()?;
            }
            Self::Trim => {
                let before = store_bytes(cluster, monitor)?;
                cluster.admin.run(&json!({"prefix": "config rm", "who": "mon", "name": BLOCK_TRIM}))?;
                cluster.wait_for("the store to shrink", |cluster| {
                    let bytes = store_bytes(cluster, monitor)?;
                    ensure!(bytes < before / 2, "it has {bytes} of {before} bytes");
                    Ok(())
                })?;
            }
        }
        Ok((None, Vec::new()))
    }
}

fn peon(leader: usize) -> usize {
    (leader + 2) % 3
}

fn kill_daemons(cluster: &mut Cluster) -> Result<Vec<String>> {
    let victims = vec![active_manager(cluster)?, active_mds(cluster)?, "osd.0".into()];
    victims.iter().try_for_each(|name| cluster.daemon(name)?.stop(Signal::KILL).map(drop))?;
    cluster.wait_for("another manager", |cluster| {
        ensure!(
            active_manager(cluster)? != victims[0] && cluster.admin.json("mgr stat")?["available"] == true
        );
        Ok(())
    })?;
    Ok(victims)
}

/// Runs a `mon` command on a monitor's host.
fn run_mon(cluster: &Cluster, monitor: usize, arguments: &[&str]) -> Result<RunOutcome> {
    let mut command = Command::new(&cluster.launcher.binary);
    command
        .args(arguments)
        .args(["--mon", &cluster.monitors[monitor].name, "--run-dir"])
        .arg(&cluster.folder);
    cluster.network.namespace(monitor).run(move || RunOutcome::run(&mut command, ""))?
}

pub(super) fn store_bytes(cluster: &Cluster, monitor: usize) -> Result<u64> {
    let files = fs::read_dir(cluster.monitors[monitor].data().join("store.db"))?;
    Ok(files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum())
}

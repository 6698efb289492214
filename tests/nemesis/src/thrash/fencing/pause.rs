//! The pause after a recovery. The monmap is shrunk while the daemons and clients keep running. The OSD map then stays
//! paused until a stopped OSD reports, and the other OSD serves all I/O.

use std::process::Command;

use anyhow::{Result, ensure};
use mon_interop::outcome::RunOutcome;
use rustix::process::Signal;
use serde_json::json;

use super::ensure_osds_up;
use crate::cluster::Cluster;

const SILENT_OSD: &str = "osd.1";
/// The indexes of the monitors that the shrink keeps, and of the one that it removes.
const SURVIVORS: [usize; 2] = [0, 1];
const LOST: usize = 2;

/// Stops an OSD. The other one needs new maps to serve alone, so clients must write before the pause begins.
pub(super) fn prepare(cluster: &mut Cluster) -> Result<()> {
    cluster.daemon(SILENT_OSD)?.kill();
    cluster.admin.run(&json!({"prefix": "osd down", "ids": [SILENT_OSD], "definitely_dead": true})).map(drop)
}

pub(super) fn enter(cluster: &mut Cluster) -> Result<()> {
    cluster.wait_until_settled()?;
    cluster.monitors.iter_mut().try_for_each(|monitor| monitor.process.stop(Signal::TERM).map(drop))?;
    let names = SURVIVORS.map(|index| cluster.monitors[index].name.as_str());
    for name in names {
        let mut shrink = Command::new(&cluster.launcher.binary);
        shrink.args(["shrink-monmap", "--keep", &names.join(","), "--name", name, "--ceph-conf"]);
        RunOutcome::run(shrink.arg(cluster.folder.join("ceph.conf")), "")?.ok()?;
    }
    SURVIVORS.into_iter().try_for_each(|index| cluster.start(index))
}

pub(super) fn is_paused(cluster: &Cluster) -> Result<bool> {
    Ok(cluster.admin.json("osd restore status")?["paused"] == true)
}

/// Starts the OSD, which ends the pause, and adds the lost monitor again.
pub(super) fn end(cluster: &mut Cluster) -> Result<()> {
    cluster.start_daemon(SILENT_OSD)?;
    cluster.wait_for("the pause to end", |cluster| {
        ensure!(!is_paused(cluster)?, "the OSD map is paused");
        ensure_osds_up(cluster)
    })?;
    let addrs = cluster.monitors[LOST].addrs(&cluster.network);
    cluster.save_monmap()?;
    cluster.mkfs(&cluster.monitors[LOST], &[])?;
    cluster.start_with(LOST, &["--public-addrv", &addrs])
}

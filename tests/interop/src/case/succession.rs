//! A ceph-mon becomes leader after moncluster has led, and relies on what moncluster stored.

use std::time::Duration;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use crate::case::mixed::{QUICK, ceph_via, check_logs, check_stores, form_quorum};
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{Daemons, SETTINGS, up, wait_for};
use crate::runner::World;

/// ceph-mon trims auth and log versions by their age alone, and must leave a full copy.
pub(crate) fn trims_leave_full_copies(world: &World) -> Result<()> {
    let settings = "paxos service trim min = 5\nmon max log epochs = 20\nmon tick interval = 1\nclog to monitors = false";
    let plan = Plan { settings, ..plan(&[("a", Kind::Moncluster)], &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let add = |number| json!({"prefix": "auth add", "entity": format!("client.{number}")});
    cluster.rados(&(0..190).map(add).collect::<Vec<_>>())?;
    for kind in [Kind::CephMon, Kind::CephMon, Kind::Moncluster] {
        cluster.stop("a", Signal::TERM)?;
        cluster.set_kind("a", kind)?;
        cluster.start("a")?;
        wait::until("ceph-mon's trim", Duration::from_secs(60), || {
            ensure!(cluster.is_running("a")?, "{}", cluster.log_tails());
            let said = cluster.ceph_with(&["--connect-timeout", "5"], &["report"])?;
            let Ok(report) = said.json() else { return Ok(None) };
            let [first, last] = ["first_committed", "last_committed"].map(|key| report["auth"][key].as_u64());
            ensure!(report["auth"]["num_secrets"].as_u64() > Some(190), "{}", report["auth"]);
            Ok((last < first.map(|first| first + 25)).then_some(()))
        })?;
    }
    ensure!(!cluster.log("a").contains("was trimmed"), "{}", cluster.log_tails());
    Ok(())
}

/// A ceph-mon forgets the epoch of an OSD that stops only when it applies that incremental. As the leader it aborts
/// on such an epoch.
pub(crate) fn peons_apply_incrementals(world: &World) -> Result<()> {
    let mons = [("a", Kind::Moncluster), ("b", Kind::CephMon), ("c", Kind::CephMon)];
    let settings = format!("{QUICK}\n{SETTINGS}osd beacon report interval = 1");
    let mut cluster = form_quorum(world, &mons, &["b", "c"], &settings)?;
    let mut daemons = Daemons::default();
    daemons.new_osd(&cluster, 0)?;
    wait_for(&cluster, "the OSD", up(1))?;
    cluster.stop("a", Signal::TERM)?;
    wait::until("a beacon at mon.b", Duration::from_secs(60), || {
        Ok((osd_epochs(&cluster)? > 0).then_some(()))
    })?;

    cluster.start("a")?;
    ensure!(cluster.wait_for_quorum(&["a", "b", "c"])? == "a");
    daemons.kill("osd.0")?;
    cluster
        .rados(&[json!({"prefix": "osd down", "ids": ["0"]}), json!({"prefix": "osd out", "ids": ["0"]})])?;
    check_stores(&cluster)?;
    cluster.stop("a", Signal::TERM)?;
    cluster.wait_for_quorum(&["b", "c"])?;
    ensure!(osd_epochs(&cluster)? == 0);
    check_logs(&cluster)
}

/// Returns the number of OSDs whose epoch mon.b knows.
fn osd_epochs(cluster: &Cluster) -> Result<usize> {
    let report = ceph_via(cluster, "b", &["report"])?.json()?;
    Ok(report["osdmap_clean_epochs"]["osd_epochs"].as_array().map_or(0, Vec::len))
}

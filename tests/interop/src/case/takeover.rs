//! `mon check-takeover` against ceph-mon, with read-only caps, and as a rehearsal on its store.

use std::fs;
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;
use serde_json::json;

use crate::case::mixed::QUICK;
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::outcome::RunOutcome;
use crate::runner::World;

pub(crate) fn is_checked(world: &World) -> Result<()> {
    let plan = Plan { settings: QUICK, ..plan(&[("a", Kind::CephMon)], &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let keyring = cluster.ceph(&["auth", "get-or-create", "client.check", "mon", "allow r"])?.ok()?;
    fs::write(cluster.path("check.keyring"), keyring)?;
    let conf =
        format!("[global]\nmon host = v2:127.0.0.1:{}\nkeyring = check.keyring\n", cluster.mon("a")?.port);
    fs::write(cluster.path("check.conf"), conf)?;
    let check = |more: &[&str]| {
        let mut command = Command::new(&world.binary);
        command.args(["check-takeover", "--name", "client.check", "--conf"]).arg(cluster.path("check.conf"));
        RunOutcome::run(command.args(more), "")
    };
    cluster.rados(&[json!({"prefix": "osd pool create", "pool": "data"})])?;
    check(&[])?
        .prints("of the OSD map")?
        .prints("of the FSMap")?
        .prints("a trial commit")?
        .prints("ready")?
        .ok()?;

    let set =
        |who: &str| json!({"prefix": "config set", "who": who, "name": "mon_memory_target", "value": "4G"});
    cluster.rados(&[set("mon")])?;
    check(&[])?.prints("mon_memory_target")?.fails_with(1)?;
    check(&["--ignore-option", "mon_memory_target"])?.ok()?;

    let (conf, data) = (cluster.path("moncluster.conf"), cluster.data("a"));
    let rehearse = |more: &[&str]| {
        let mut command = Command::new(&world.binary);
        command.args(["check-takeover", "--conf"]).arg(&conf).arg("--rehearse").arg(&data);
        RunOutcome::run(command.args(more), "")
    };
    rehearse(&[])?.fails_with(1)?;
    cluster.stop("a", Signal::KILL)?;
    rehearse(&[])?.prints("mon_memory_target")?.fails_with(1)?;
    rehearse(&["--ignore-option", "mon_memory_target"])?.prints("a trial commit")?.ok()?;
    cluster.start("a")?;
    cluster.wait_for_quorum(&["a"]).map(drop)
}

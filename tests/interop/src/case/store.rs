//! Data directories move back and forth between ceph-mon and moncluster.

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::plan;
use crate::cluster::{Cluster, Kind};
use crate::outcome::RunOutcome;
use crate::runner::World;

const ONE_MONCLUSTER: &[(&str, Kind)] = &[("a", Kind::Moncluster)];
const ONE_CEPH_MON: &[(&str, Kind)] = &[("a", Kind::CephMon)];

/// Writes config keys, an auth entity and a log line. Returns the entity's key.
fn fill(cluster: &Cluster) -> Result<String> {
    let mut commands: Vec<Value> = (0..40)
        .map(|number| json!({"prefix": "config-key set", "key": format!("kept/{number}"), "val": format!("value {number}")}))
        .collect();
    commands.extend([
        json!({"prefix": "auth get-or-create", "entity": "client.kept", "caps": ["mon", "allow r"]}),
        json!({"prefix": "log", "logtext": ["a line to keep"]}),
        json!({"prefix": "auth get-key", "entity": "client.kept"}),
    ]);
    let replies = cluster.rados(&commands)?;
    let failed = commands.iter().zip(&replies).find(|(_, reply)| reply.0 != 0);
    ensure!(failed.is_none(), "{failed:?}");
    Ok(replies.last().map(|reply| reply.2.clone()).unwrap_or_default())
}

/// Checks that everything that `fill` wrote is present.
fn check(cluster: &Cluster, key: &str) -> Result<()> {
    let mut expected: Vec<(Value, String)> = (0..40)
        .map(|number| {
            let key = format!("kept/{number}");
            (json!({"prefix": "config-key get", "key": key}), format!("value {number}"))
        })
        .collect();
    expected.extend([
        (json!({"prefix": "auth get-key", "entity": "client.kept"}), key.to_owned()),
        (json!({"prefix": "fsid"}), cluster.fsid.clone()),
        (
            json!({"prefix": "log last", "num": 1000, "level": "debug", "channel": "*"}),
            "a line to keep".to_owned(),
        ),
    ]);
    let commands: Vec<_> = expected.iter().map(|(command, _)| command.clone()).collect();
    for ((command, text), (code, message, output)) in expected.iter().zip(cluster.rados(&commands)?) {
        ensure!(code == 0 && output.contains(text), "{command}: {code} {message} {output}, without {text}");
    }
    Ok(())
}

/// `ceph-kvstore-tool` and `ceph-monstore-tool` read what moncluster wrote.
pub(crate) fn read_by_ceph_tools(world: &World) -> Result<()> {
    let mut cluster =
        Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(ONE_MONCLUSTER, &world.ceph_root))?;
    fill(&cluster)?;
    cluster.stop("a", Signal::TERM)?;
    let data = cluster.chroot_path("mon.a");
    let mut list = cluster.ceph_root.tool("ceph-kvstore-tool");
    list.arg("rocksdb").arg(data.join("store.db")).args(["list", "mon_config_key"]);
    RunOutcome::run(&mut list, "")?.prints("kept/7")?.ok()?;
    let mut show = cluster.ceph_root.tool("ceph-monstore-tool");
    show.arg(&data).arg("get").arg("monmap").arg("--").arg("--out").arg(cluster.chroot_path("got"));
    RunOutcome::run(&mut show, "")?.ok()?;
    let mut print = cluster.ceph_root.tool("monmaptool");
    print.arg("--print").arg(cluster.chroot_path("got"));
    RunOutcome::run(&mut print, "")?.prints(&cluster.fsid)?.prints("mon.a")?.ok()?;
    let mut keys = cluster.ceph_root.tool("ceph-monstore-tool");
    keys.arg(&data).arg("dump-keys");
    RunOutcome::run(&mut keys, "")?.prints("auth / last_committed")?.ok()?;
    let mut paxos = cluster.ceph_root.tool("ceph-monstore-tool");
    paxos.arg(&data).arg("dump-paxos");
    paxos.args(["--", "--start", "1", "--end", "40"]);
    RunOutcome::run(&mut paxos, "")?.prints("mon_config_key")?.ok()?;
    Ok(())
}

/// moncluster starts on a directory that `ceph-mon --mkfs` created, and on one that ceph-mon has run on.
pub(crate) fn created_by_ceph_mon(world: &World) -> Result<()> {
    let mut fresh =
        Cluster::create(&world.binary, &world.ceph_root, world.keep, plan(ONE_CEPH_MON, &world.ceph_root))?;
    fresh.set_kind("a", Kind::Moncluster)?;
    fresh.start("a")?;
    fresh.wait_for_quorum(&["a"])?;
    let key = fill(&fresh)?;
    check(&fresh, &key)?;
    drop(fresh);
    let mut used =
        Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(ONE_CEPH_MON, &world.ceph_root))?;
    let key = fill(&used)?;
    used.stop("a", Signal::TERM)?;
    used.set_kind("a", Kind::Moncluster)?;
    used.start("a")?;
    used.wait_for_quorum(&["a"])?;
    check(&used, &key)
}

/// ceph-mon takes over a directory that moncluster has run on, and moncluster takes it back.
pub(crate) fn ceph_mon_takes_over(world: &World) -> Result<()> {
    let mut cluster =
        Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(ONE_MONCLUSTER, &world.ceph_root))?;
    let key = fill(&cluster)?;
    for kind in [Kind::CephMon, Kind::Moncluster] {
        cluster.stop("a", Signal::TERM)?;
        cluster.set_kind("a", kind)?;
        cluster.start("a")?;
        cluster.wait_for_quorum(&["a"])?;
        check(&cluster, &key)?;
        cluster.ceph(&["config-key", "set", "kept/7", "value 7"])?.ok()?;
        cluster.ceph(&["auth", "get-or-create", "client.later", "mon", "allow r"])?.ok()?;
    }
    Ok(())
}

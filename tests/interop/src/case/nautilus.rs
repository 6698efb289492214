//! Ceph 14, as in Debian 11: its clients, and a cluster that it has created.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::mixed::QUICK;
use crate::ceph_root::CephRoot;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, active_ranks, rados, up, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::{Skip, World};
use crate::writer::{Writer, Writes};

fn nautilus(world: &World) -> Result<CephRoot, Skip> {
    world.ceph_root.other_release(14).ok_or_else(|| Skip("no Ceph 14 here".into()))
}

/// Starts a monitor, an OSD and an MDS, with the pool `data` and a file system.
fn begin(world: &World, root: &CephRoot, kind: Kind) -> Result<(Cluster, Daemons)> {
    let settings =
        format!("{SETTINGS}debug osd = 2\nosd pool default size = 1\nosd fast shutdown = false\n{QUICK}");
    let plan = Plan { mons: &[("a", kind)], key_type: "aes", settings: &settings };
    let (cluster, mut daemons) = (Cluster::up(&world.binary, root, world.keep, plan)?, Daemons::default());
    daemons.new_osd(&cluster, 0)?;
    daemons.new_mds(&cluster, "a")?;
    for pool in ["data", "meta", "files"] {
        cluster.ceph(&["osd", "pool", "create", pool, "4"])?.ok()?;
    }
    cluster.ceph(&["fs", "new", "vol", "meta", "files"])?.ok()?;
    wait_for(&cluster, "an active MDS", |status| active_ranks(status).len() == 1)?;
    Ok((cluster, daemons))
}

/// Appends a word to a file in CephFS, and returns the file's content.
fn append(cluster: &Cluster, word: &str) -> Result<String> {
    let script = "import cephfs, os, sys
fs = cephfs.LibCephFS(conffile=sys.argv[1])
fs.mount()
file = fs.open(b'/words', os.O_CREAT | os.O_RDWR, 0o644)
fs.write(file, sys.argv[2].encode(), fs.fstat(file).st_size)
fs.fsync(file, 0)
print(fs.read(file, 0, 100).decode(), end='')
fs.close(file)
fs.shutdown()";
    let mut python = cluster.ceph_root.tool("python3");
    RunOutcome::run(python.args(["-c", script]).arg(cluster.chroot_path("ceph.conf")).arg(word), "")?.ok()
}

/// The CLI, librados and libcephfs of Ceph 14 work, also across a restart of the monitor.
pub(crate) fn client_is_served(world: &World) -> Result<()> {
    let (mut cluster, mut daemons) = begin(world, &world.ceph_root, Kind::Moncluster)?;
    let old = cluster.successor(&world.binary, &nautilus(world)?, world.keep, Kind::Moncluster)?;
    let writer = Writer::start(&old, Writes::Objects)?;
    append(&old, "one")?;
    cluster.stop("a", Signal::KILL)?;
    cluster.start("a")?;
    daemons.new_osd(&cluster, 1)?;
    wait_for(&old, "a second OSD", up(2))?;
    old.ceph(&["osd", "pool", "set", "data", "size", "2"])?.ok()?;
    rados(&old, &["mksnap", "first"], "")?;
    ensure!(append(&old, " two")? == "one two", "the file is damaged");
    writer.finish().map(drop)
}

/// Ceph 14 creates the cluster, and ceph-mon 16 upgrades it. moncluster takes it over, and gives it back.
pub(crate) fn store_is_taken_over(world: &World) -> Result<()> {
    let (mut old, mut daemons) = begin(world, &nautilus(world)?, Kind::CephMon)?;
    old.ceph(&["config", "set", "osd", "osd_max_backfills", "3"])?.ok()?;
    rados(&old, &["put", "greeting", "-"], "hello")?;
    for command in [["mksnap", "kept"], ["mksnap", "removed"], ["rmsnap", "removed"]] {
        rados(&old, &command, "")?;
    }
    rados(&old, &["put", "greeting", "-"], "newer")?;
    append(&old, "one")?;
    let writer = Writer::start(&old, Writes::Objects)?;

    let mut cluster = old.successor(&world.binary, &world.ceph_root, world.keep, Kind::CephMon)?;
    old.hand_over("a", &mut cluster)?;
    wait_for(&cluster, "pacific", |status| status["monmap"]["min_mon_release_name"] == "pacific")?;
    for name in ["osd.0", "mds.a"] {
        daemons.stop(name)?;
        fs::rename(old.path(name), cluster.path(name))?;
        daemons.start(&cluster, name)?;
    }
    wait::until("osd.0 to boot with pacific", DAEMON_TIMEOUT, || {
        Ok((cluster.ceph(&["osd", "metadata", "0"])?.json()?["ceph_release"] == "pacific").then_some(()))
    })?;
    cluster.ceph(&["osd", "require-osd-release", "pacific"])?.ok()?;
    let mut words = append(&old, " two")?;

    for (osd, kind) in [(1, Kind::Moncluster), (2, Kind::CephMon)] {
        let before = state(&cluster)?;
        cluster.stop("a", Signal::TERM)?;
        let mut rehearsal = Command::new(&world.binary);
        rehearsal.args(["check-takeover", "--conf"]).arg(cluster.path("moncluster.conf"));
        RunOutcome::run(rehearsal.arg("--rehearse").arg(cluster.data("a")), "")?
            .prints("a trial commit")?
            .ok()?;
        cluster.set_kind("a", kind)?;
        cluster.start("a")?;
        ensure!(state(&cluster)? == before, "{kind} shows other keys, options or maps");
        daemons.new_osd(&cluster, osd)?;
        wait_for(&cluster, "a new OSD", up(osd as u64 + 1))?;
        cluster.ceph(&["mds", "fail", "0"])?.ok()?;
        words += " more";
        ensure!(append(&old, " more")? == words, "the file is damaged under {kind}");
        let snapshot = rados(&old, &["-s", "kept", "get", "greeting", "-"], "")?;
        ensure!(snapshot.contains("hello"), "the snapshot has '{snapshot}' under {kind}");
    }
    writer.finish()?;
    super::upgrade::check_crcs(&cluster.path("osd.1/log"))
}

fn state(cluster: &Cluster) -> Result<Vec<Value>> {
    let reads = ["auth ls", "config dump", "mon dump", "osd crush dump", "osd pool ls", "fs ls"];
    let replies = cluster.rados(&reads.map(|prefix| json!({"prefix": prefix, "format": "json"})))?;
    replies.iter().map(|(_, _, output)| Ok(serde_json::from_str(output)?)).collect()
}

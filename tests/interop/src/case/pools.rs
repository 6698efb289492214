//! Pool operations and monitor failures, which must not disturb writing clients.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::Value;

use crate::case::{ALL_RELEASES, MONCLUSTER_TRIO, plan};
use crate::ceph_root::CephRoot;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{Daemons, SETTINGS, is_clean, rados, up, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::{World, note};
use crate::writer::{Writer, Writes};

const ALL: [&str; 3] = ["a", "b", "c"];

/// PGs are split and merged, data moves to other OSDs, and the leader changes in three ways. No write fails.
pub(crate) fn change_under_load(world: &World) -> Result<()> {
    let plan = Plan { settings: SETTINGS, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::start_mgr_and_osds(&cluster)?;
    // Otherwise the manager would proceed in steps of 5% of the data.
    cluster.ceph(&["config", "set", "mgr", "target_max_misplaced_ratio", "1"])?.ok()?;
    cluster.ceph(&["osd", "pool", "create", "data", "8"])?.ok()?;
    cluster.ceph(&["osd", "pool", "application", "enable", "data", "rbd"])?.ok()?;
    wait_for(&cluster, "a manager that has seen clean PGs", is_clean)?;
    let cluster = &mut cluster;
    under_writes(cluster, "leader changes", change_leaders)?;
    under_writes(cluster, "PG split", |cluster| set_pg_num(cluster, 16))?;
    under_writes(cluster, "move to other OSDs", move_data)?;
    under_writes(cluster, "PG merge", |cluster| set_pg_num(cluster, 8))?;
    under_writes(cluster, "a dead OSD", |cluster| kill_and_recover_osd(cluster, &mut daemons))
}

fn under_writes(
    cluster: &mut Cluster,
    what: &str,
    action: impl FnOnce(&mut Cluster) -> Result<()>,
) -> Result<()> {
    let writer = Writer::start(cluster, Writes::Objects)?;
    action(cluster)?;
    let (objects, gap) = writer.finish()?;
    note(format!("{what}: {objects} objects written and read, longest gap {gap} ms"));
    Ok(())
}

/// One leader is killed and restarted, one is paused and resumed, and one steps down.
fn change_leaders(cluster: &mut Cluster) -> Result<()> {
    let others = |leader: &str| ALL.into_iter().filter(|name| *name != leader).collect::<Vec<_>>();
    let leader = cluster.wait_for_quorum(&ALL)?;
    cluster.stop(&leader, Signal::KILL)?;
    cluster.wait_for_quorum(&others(&leader))?;
    cluster.start(&leader)?;
    let leader = cluster.wait_for_quorum(&ALL)?;
    cluster.signal(&leader, Signal::STOP)?;
    cluster.wait_for_quorum(&others(&leader))?;
    cluster.signal(&leader, Signal::CONT)?;
    cluster.wait_for_quorum(&ALL)?;
    // ceph-mon has no such command.
    if cluster.mon("a")?.kind == Kind::Moncluster {
        cluster.ceph(&["mon", "step-down"])?.ok()?;
    }
    Ok(())
}

fn move_data(cluster: &mut Cluster) -> Result<()> {
    for words in [
        &["osd", "crush", "rm-device-class", "1", "2"][..],
        &["osd", "crush", "set-device-class", "fast", "1", "2"],
        &["osd", "crush", "rule", "create-replicated", "fast", "default", "osd", "fast"],
        &["osd", "pool", "set", "data", "crush_rule", "fast"],
        &["osd", "pool", "set", "data", "crush_rule", "replicated_rule"],
    ] {
        cluster.ceph(words)?.ok()?;
    }
    wait_for(cluster, "clean PGs", is_clean)
}

fn kill_and_recover_osd(cluster: &mut Cluster, daemons: &mut Daemons) -> Result<()> {
    daemons.kill("osd.2")?;
    wait_for(cluster, "a dead OSD to be down", up(2))?;
    cluster.ceph(&["osd", "out", "2"])?.ok()?;
    cluster.ceph(&["osd", "in", "2"])?.ok()?;
    daemons.start(cluster, "osd.2")?;
    wait_for(cluster, "the OSD to be up again", up(3))?;
    wait_for(cluster, "recovered PGs", is_clean)
}

fn set_pg_num(cluster: &Cluster, count: u64) -> Result<()> {
    cluster.ceph(&["osd", "pool", "set", "data", "pg_num", &count.to_string()])?.ok()?;
    wait::until(&format!("{count} PGs"), Duration::from_secs(120), || {
        let pools = cluster.ceph(&["osd", "pool", "ls", "detail", "-f", "json"])?.json()?;
        let mut pools = pools.as_array().into_iter().flatten();
        let there = |pool: &Value| pool["pg_num"] == count && pool["pg_placement_num"] == count;
        Ok(pools.any(|pool| pool["pool_name"] == "data" && there(pool)).then_some(()))
    })?;
    wait_for(cluster, "clean PGs", is_clean)
}

/// An erasure-coded pool, snapshots, and an image of librbd, which is read by the programs of all releases.
pub(crate) fn hold_images(world: &World) -> Result<()> {
    // A key type that all releases support.
    let plan = Plan { settings: SETTINGS, key_type: "aes", ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let _daemons = Daemons::start_mgr_and_osds(&cluster)?;
    for words in [
        &["osd", "pool", "create", "data", "8"][..],
        &["osd", "pool", "application", "enable", "data", "rbd"],
        &["osd", "erasure-code-profile", "set", "two", "k=2", "m=1", "crush-failure-domain=osd"],
        &["osd", "pool", "create", "coded", "8", "8", "erasure", "two"],
        &["osd", "pool", "application", "enable", "coded", "rbd"],
        // This technique pads chunks to 64 KiB. OSDs abort unless the pool has that stripe width.
        &[
            "osd",
            "erasure-code-profile",
            "set",
            "padded",
            "plugin=jerasure",
            "technique=cauchy_good",
            "k=2",
            "m=1",
            "crush-failure-domain=osd",
        ],
        &["osd", "pool", "create", "padded", "1", "1", "erasure", "padded"],
        &["osd", "pool", "application", "enable", "padded", "rados"],
    ] {
        cluster.ceph(words)?.ok()?;
    }
    let overwrites = ["osd", "pool", "set", "coded", "allow_ec_overwrites", "true"];
    ensure!(cluster.ceph(&overwrites)?.ok().is_err(), "EC overwrites are allowed on MemStore");
    cluster
        .ceph(&["config", "set", "mon", "mon_debug_no_require_bluestore_for_ec_overwrites", "true"])?
        .ok()?;
    cluster.ceph(&overwrites)?.ok()?;
    wait_for(&cluster, "a manager that has seen clean PGs", is_clean)?;

    rados(&cluster, &["put", "page", "-"], "first words")?;
    rados(&cluster, &["mksnap", "before"], "")?;
    rados(&cluster, &["put", "page", "-"], "other words")?;
    let old = rados(&cluster, &["-s", "before", "get", "page", "-"], "")?;
    ensure!(old.contains("first words"), "the snapshot has {old}");

    // An image's pool must not have pool snapshots.
    cluster.ceph(&["osd", "pool", "create", "images", "8"])?.ok()?;
    cluster.ceph(&["osd", "pool", "application", "enable", "images", "rbd"])?.ok()?;
    let content = "a line of the image\n".repeat(10_000);
    let conf = cluster.chroot_path("ceph.conf").display().to_string();
    let rbd = |words: &[&str], input: &str| {
        RunOutcome::run(cluster.ceph_root.tool("rbd").args(["-c", &conf]).args(words), input)?.ok()
    };
    rbd(&["import", "--no-progress", "--data-pool", "coded", "-", "images/disk"], &content)?;
    rbd(&["snap", "create", "images/disk@safe"], "")?;
    rbd(&["bench", "--io-type", "write", "--io-size", "4096", "--io-total", "40960", "images/disk"], "")?;

    for release in ALL_RELEASES {
        let Some(other) = world.ceph_root.other_release(*release) else { continue };
        let read = read_from(&cluster, &other).with_context(|| format!("through release {release}"))?;
        ensure!(read.starts_with(&content), "release {release} reads {} other bytes", read.len());
    }
    Ok(())
}

/// Reads the image's snapshot with the `rbd` of another release's root, which has its own configuration.
fn read_from(cluster: &Cluster, other: &CephRoot) -> Result<String> {
    let folder = other.scratch(false)?;
    let keyring = folder.path().join("keyring");
    fs::copy(cluster.path("admin.keyring"), &keyring)?;
    let hosts: Vec<_> = cluster.mons.iter().map(|mon| format!("v2:127.0.0.1:{}", mon.port)).collect();
    let mut rbd = other.tool("rbd");
    rbd.args(["-c", "/dev/null", "-m", &hosts.join(","), "-k"]).arg(other.chroot_path(&keyring));
    RunOutcome::run(rbd.args(["export", "--no-progress", "images/disk@safe", "-"]), "")?.ok()
}

//! A ceph-mon cluster migrates to moncluster, one monitor at a time, and back again, while clients write.

use std::fs;

use anyhow::{Result, bail, ensure};
use rustix::process::Signal;

use crate::case::mixed::{QUICK, check_stores};
use crate::case::{CEPH_MON_TRIO, plan};
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{Daemons, SETTINGS, is_clean, up, wait_for};
use crate::runner::{World, note};
use crate::writer::{Writer, Writes};

const ALL: [&str; 3] = ["a", "b", "c"];
const OSDS: usize = 3;

/// No object is lost, and no OSD or monitor reports an OSD map checksum mismatch.
pub(crate) fn there_and_back(world: &World) -> Result<()> {
    // At this log level an OSD logs why it requests a full map.
    let settings = format!("{SETTINGS}debug osd = 2\n{QUICK}");
    let plan = Plan { settings: &settings, ..plan(CEPH_MON_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let _daemons = Daemons::start_mgr_and_osds(&cluster)?;
    cluster.ceph(&["osd", "pool", "create", "data", "8"])?.ok()?;
    wait_for(&cluster, "a manager that has seen clean PGs", is_clean)?;

    let writer = Writer::start(&cluster, Writes::Objects)?;
    for (name, kind) in [("c", Kind::Moncluster), ("a", Kind::Moncluster)] {
        replace(&mut cluster, name, kind)?;
    }
    // mon.a (moncluster) leads whenever it is up; mon.b (ceph-mon) is next in rank.
    for turn in 0..10 {
        cluster.stop("a", Signal::TERM)?;
        ensure!(cluster.wait_for_quorum(&["b", "c"])? == "b", "mon.b does not lead without mon.a");
        change_maps(&cluster, turn)?;
        cluster.start("a")?;
        ensure!(cluster.wait_for_quorum(&ALL)? == "a", "mon.a does not lead");
        change_maps(&cluster, turn)?;
    }
    check_stores(&cluster)?;
    replace(&mut cluster, "b", Kind::Moncluster)?;
    change_maps(&cluster, 5)?;
    // The leader first: the first ceph-mon then outranks the moncluster monitor that has taken over.
    for name in ALL {
        replace(&mut cluster, name, Kind::CephMon)?;
    }
    let (objects, gap) = writer.finish()?;
    note(format!("{objects} objects written, all of them there; longest gap {gap} ms"));
    wait_for(&cluster, "clean PGs", is_clean)?;
    check_maps(&cluster)
}

fn replace(cluster: &mut Cluster, name: &str, kind: Kind) -> Result<()> {
    cluster.stop(name, Signal::TERM)?;
    cluster.set_kind(name, kind)?;
    cluster.start(name)?;
    cluster.wait_for_quorum(&ALL)?;
    change_maps(cluster, 6)
}

/// Commits some OSD map epochs under the current leader.
fn change_maps(cluster: &Cluster, turn: usize) -> Result<()> {
    let weight = format!("0.9{turn}");
    // The OSDs' initial CRUSH weight is 0.0005, for half a gigabyte.
    let size = format!("0.000{}", 5 + turn % 2);
    for words in [
        &["osd", "reweight", "1", &weight][..],
        &["osd", "set", "noscrub"],
        &["osd", "crush", "reweight", "osd.2", &size],
        &["osd", "unset", "noscrub"],
        &["osd", "pool", "set", "data", "min_size", if turn.is_multiple_of(2) { "1" } else { "2" }],
        &["osd", "reweight", "1", "1"],
    ] {
        cluster.ceph(words)?.ok()?;
    }
    ensure!(up(OSDS as u64)(&cluster.ceph(&["status", "-f", "json"])?.json()?), "an OSD was marked down");
    Ok(())
}

/// Checks the logs for CRC mismatches. If an incremental map does not yield the checksum that it names, an OSD
/// requests the full map, and a ceph-mon adopts the leader's.
fn check_maps(cluster: &Cluster) -> Result<()> {
    let osds = (0..OSDS).map(|id| (format!("osd.{id}"), cluster.path(&format!("osd.{id}/log"))));
    let mons = ALL.iter().map(|name| (format!("mon.{name}"), cluster.path(&format!("{name}.log"))));
    for (name, log) in osds.chain(mons) {
        let log = fs::read(log)?;
        let log = String::from_utf8_lossy(&log);
        ensure!(!log.is_empty(), "{name} logged nothing");
        let bad = |line: &&str| line.contains("correct crc") || line.to_lowercase().contains("crc mismatch");
        if let Some(line) = log.lines().find(bad) {
            bail!("{name}: {line}");
        }
    }
    Ok(())
}

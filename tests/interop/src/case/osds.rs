//! Ceph's OSDs and manager against moncluster.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;

use crate::case::{CEPH_MON_TRIO, MONCLUSTER_TRIO, plan};
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{Daemons, SETTINGS, is_clean, rados, up, wait_for};
use crate::runner::{World, note};

/// Three OSDs and a manager start, store data, and survive the death of an OSD and then of the monitor leader.
pub(crate) fn keep_data(world: &World) -> Result<()> {
    let plan = Plan { settings: SETTINGS, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    {
        let mut daemons = Daemons::start_mgr_and_osds(&cluster)?;
        cluster.ceph(&["osd", "pool", "create", "data", "8"])?.ok()?;
        rados(&cluster, &["put", "greeting", "-"], "hello")?;
        wait_for(&cluster, "a manager that has seen clean PGs", is_clean)?;

        daemons.kill("osd.1")?;
        wait_for(&cluster, "a dead OSD to be down", up(2))?;
        let health = cluster.ceph(&["health", "-f", "json"])?.json()?;
        ensure!(health["checks"]["OSD_DOWN"]["summary"]["message"] == "1 osds down", "{health}");
        rados(&cluster, &["put", "second", "-"], "written by two")?;
        daemons.start(&cluster, "osd.1")?;
        wait_for(&cluster, "the OSD to be up again", up(3))?;

        cluster.signal("a", Signal::KILL)?;
        rados(&cluster, &["put", "third", "-"], "without the first monitor")?;
        for (object, text) in
            [("greeting", "hello"), ("second", "written by two"), ("third", "without the first monitor")]
        {
            ensure!(rados(&cluster, &["get", object, "-"], "")?.contains(text), "{object} is lost");
        }
        ensure!(
            up(3)(&cluster.ceph(&["status", "-f", "json"])?.json()?),
            "an OSD went down with the monitor"
        );
    }
    cluster.reap("a").map(drop)
}

/// An OSD on BlueStore, backed by a file, still has its data after it was killed.
pub(crate) fn on_bluestore(world: &World) -> Result<()> {
    let settings = SETTINGS.replace("= memstore", "= bluestore")
        + "bluestore block size = 2147483648\nosd pool default size = 1\nosd mclock skip benchmark = true\n";
    let plan = Plan { settings: &settings, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::default();
    daemons.new_osd(&cluster, 0)?;
    wait_for(&cluster, "the OSD", up(1))?;
    cluster.ceph(&["osd", "metadata", "0"])?.prints(r#""osd_objectstore": "bluestore""#)?;
    cluster.ceph(&["osd", "pool", "create", "data", "8"])?.ok()?;
    rados(&cluster, &["put", "greeting", "-"], "hello")?;
    daemons.kill("osd.0")?;
    daemons.start(&cluster, "osd.0")?;
    ensure!(rados(&cluster, &["get", "greeting", "-"], "")?.contains("hello"), "the object is lost");
    Ok(())
}

/// One report that a dead OSD's port is closed marks it down, although two reporters and an hour's grace are
/// configured.
pub(crate) fn down_at_the_first_report(world: &World) -> Result<()> {
    let (moncluster, ceph_mon) =
        (time_until_down(world, MONCLUSTER_TRIO)?, time_until_down(world, CEPH_MON_TRIO)?);
    note(format!(
        "from kill -9 until `ceph -s` shows it down: moncluster {moncluster:.2?}, ceph-mon {ceph_mon:.2?}"
    ));
    Ok(())
}

fn time_until_down(world: &World, mons: &[(&str, Kind)]) -> Result<Duration> {
    let settings = SETTINGS.replace("grace = 10", "grace = 3600") + "osd pool default size = 2\n";
    let plan = Plan { settings: &settings, ..plan(mons, &world.ceph_root) };
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::default();
    (0..2).try_for_each(|id| daemons.new_osd(&cluster, id))?;
    wait_for(&cluster, "two OSDs", up(2))?;
    cluster.ceph(&["osd", "pool", "create", "data", "1"])?.ok()?;
    rados(&cluster, &["put", "greeting", "-"], "the two know each other")?;
    let begun = Instant::now();
    daemons.kill("osd.1")?;
    wait_for(&cluster, "a dead OSD to be down", up(1))?;
    Ok(begun.elapsed())
}

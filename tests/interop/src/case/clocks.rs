//! The monitors' wall clocks jump by 8 hours, while OSDs run.

use std::time::Duration;

use anyhow::{Result, ensure};
use moncluster_wait as wait;

use crate::case::{MONCLUSTER_TRIO, plan};
use crate::cluster::{Cluster, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, rados};
use crate::runner::World;

const MONS: [&str; 3] = ["a", "b", "c"];
const CLIENT: &str = "192.0.2.1:0/7";
/// Several ticks, and much less than `mon_clock_jump_hold`.
const BRIEF: Duration = Duration::from_secs(12);

/// Neither the leader's jump nor a brief one of all clocks expires a blocklist entry, or locks new clients out of the OSDs. A
/// lasting jump of all clocks is accepted.
pub(crate) fn jump_does_no_harm(world: &World) -> Result<()> {
    let plan = Plan { settings: SETTINGS, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
    set_clocks(&cluster, &MONS, "+0")?;
    let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    let settings =
        [("LD_PRELOAD", &*library), ("FAKETIME_CACHE_DURATION", "1"), ("DONT_FAKE_MONOTONIC", "1")];
    for name in MONS {
        let file = cluster.path(&format!("{name}.clock"));
        cluster.start_changed(name, |command| command.envs(settings).env("FAKETIME_TIMESTAMP_FILE", file))?;
    }
    let leader = cluster.wait_for_quorum(&MONS)?;
    let _daemons = Daemons::start_mgr_and_osds(&cluster)?;
    cluster.ceph(&["osd", "pool", "create", "data", "4"])?.ok()?;
    cluster.ceph(&["osd", "blocklist", "add", CLIENT])?.ok()?;
    let is_blocklisted =
        || Ok::<_, anyhow::Error>(cluster.ceph(&["osd", "blocklist", "ls"])?.ok()?.contains(CLIENT));
    let write = || rados(&cluster, &["-p", "data", "put", "object", "-"], "content");

    for jumping in [&[leader.as_str()][..], &MONS] {
        set_clocks(&cluster, jumping, "+8h")?;
        wait::hold(BRIEF);
        write()?;
        ensure!(jumping.len() > 1 || cluster.wait_for_quorum(&MONS)? != leader, "mon.{leader} still leads");
        set_clocks(&cluster, jumping, "+0")?;
        write()?;
        ensure!(is_blocklisted()?, "a jump of {jumping:?} has emptied the blocklist");
    }
    let warning = format!("mon.{leader} does not trust its clock, which is off by +28");
    cluster.ceph(&["log", "last", "100", "warn"])?.prints(&warning)?.ok()?;
    set_clocks(&cluster, &MONS, "+8h")?;
    wait::until("the correction to be accepted", DAEMON_TIMEOUT, || Ok((!is_blocklisted()?).then_some(())))?;
    write().map(drop)
}

fn set_clocks(cluster: &Cluster, names: &[&str], offset: &str) -> Result<()> {
    for name in names {
        std::fs::write(cluster.path("clock"), offset)?;
        std::fs::rename(cluster.path("clock"), cluster.path(&format!("{name}.clock")))?;
    }
    Ok(())
}

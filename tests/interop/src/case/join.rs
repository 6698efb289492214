//! A new moncluster monitor beside a quorum of ceph-mon daemons.

use std::time::Duration;

use anyhow::{Result, ensure};
use moncluster_wait as wait;

use crate::case::mixed::{QUICK, ceph_via, check_logs};
use crate::case::{CEPH_MON_TRIO, plan};
use crate::cluster::{Cluster, Kind, Plan};
use crate::runner::World;

/// What ceph-mon logs for each probe from outside its monmap (`Monitor::handle_probe_probe`).
const PROBED: &str = "to list of hints";
/// Probes are 0.5 s apart, so these span about a dozen of the case's ping intervals.
const PROBES: usize = 8;

/// ceph-mon aborts on a ping from an address that its monmap lacks. A learner sends no join request, so it stays
/// outside the monmap until it is added.
pub(crate) fn waits_outside_the_monmap(world: &World) -> Result<()> {
    let plan = Plan { settings: QUICK, ..plan(CEPH_MON_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let port = cluster.add("d", Kind::Moncluster);
    cluster.ceph(&["mon", "getmap", "-o", &cluster.chroot_path("monmap").display().to_string()])?.ok()?;
    cluster.mkfs(cluster.mon("d")?)?;
    let own = format!("--public-addrv=[v2:127.0.0.1:{port}]");
    cluster.start_with("d", &[&own, "--mon-learner=true", "--mon-elector-ping-divisor=8"])?;
    wait::until("probes from outside the monmap", Duration::from_secs(30), || {
        check_running(&mut cluster)?;
        let is_probed = |name: &&str| cluster.log(name).matches(PROBED).count() >= PROBES;
        Ok(["a", "b", "c"].iter().all(is_probed).then_some(()))
    })?;

    cluster.ceph(&["mon", "add", "d", &format!("127.0.0.1:{port}")])?.ok()?;
    cluster.wait_for_quorum(&["a", "b", "c", "d"])?;
    ceph_via(&cluster, "d", &["config-key", "set", "through", "d"])?.ok()?;
    check_running(&mut cluster)?;
    check_logs(&cluster)
}

fn check_running(cluster: &mut Cluster) -> Result<()> {
    for name in ["a", "b", "c", "d"] {
        ensure!(cluster.is_running(name)?, "mon.{name} has exited\n{}", cluster.log_tails());
    }
    Ok(())
}

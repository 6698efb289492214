//! State that ceph-mon stores only in large or unhealthy clusters, provoked by small limits.

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::mixed::{QUICK, ceph_via, check_logs, form_quorum};
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::runner::World;

/// A ceph-mon leader creates a limited number of PGs at a time, and keeps the rest in a queue that every member
/// reads.
pub(crate) fn groups_in_a_queue(world: &World) -> Result<()> {
    let mons = [("a", Kind::CephMon), ("b", Kind::CephMon), ("c", Kind::Moncluster)];
    let mut cluster =
        form_quorum(world, &mons, &["a", "b"], &format!("{QUICK}\nmon osd max creating pgs = 4"))?;
    cluster.ceph(&["osd", "pool", "create", "large", "16"])?.ok()?;
    cluster.ceph(&["osd", "set", "noout"])?.ok()?;
    ensure!(cluster.is_running("c")?, "moncluster has exited:\n{}", cluster.log_tails());
    ceph_via(&cluster, "c", &["osd", "pool", "ls"])?.prints("large")?.ok()?;
    check_logs(&cluster)
}

/// While PGs are not clean, all epochs are kept, but full maps are pruned. moncluster and ceph-mon each continue
/// where the other stopped, and moncluster trims such a store once it may.
pub(crate) fn pruned_and_trimmed(world: &World) -> Result<()> {
    let settings = "mon min osdmap epochs = 10\nmon osdmap full prune min = 10\nmon osdmap full prune interval = 4\n\
        mon allow pool delete = true\npaxos propose interval = 0.01\npaxos min wait = 0.01";
    let plan = Plan { settings, ..plan(&[("a", Kind::CephMon)], &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    // Without OSDs, the pool's PG is never created.
    cluster.ceph(&["osd", "pool", "create", "unclean", "1"])?.ok()?;
    let by_ceph_mon = pinned_after(&cluster, 40)?;
    let old_map = cluster.ceph(&["osd", "dump", "7"])?.ok()?;

    hand_over(&mut cluster, Kind::Moncluster)?;
    cluster.ceph(&["osd", "dump", "7"])?.prints(old_map.lines().next().unwrap_or("no map"))?.ok()?;
    let by_moncluster = pinned_after(&cluster, 500)?;
    ensure!(
        by_ceph_mon.len() > 2 && by_moncluster.starts_with(&by_ceph_mon) && by_moncluster.len() > 100,
        "pinned: {by_ceph_mon:?}, then {by_moncluster:?}"
    );
    cluster.ceph(&["osd", "pool", "rm", "unclean", "unclean", "--yes-i-really-really-mean-it"])?.ok()?;
    let trimmed = pinned_after(&cluster, 2)?;
    ensure!(trimmed.first() == Some(&501), "pinned after trimming: {trimmed:?}");

    hand_over(&mut cluster, Kind::CephMon)?;
    cluster.ceph(&["osd", "dump", "503"])?.prints("epoch 503")?.ok()?;
    let again = pinned_after(&cluster, 20)?;
    ensure!(
        again.starts_with(&trimmed) && again.len() > trimmed.len(),
        "pinned: {trimmed:?}, then {again:?}"
    );
    Ok(())
}

fn hand_over(cluster: &mut Cluster, to: Kind) -> Result<()> {
    cluster.stop("a", Signal::TERM)?;
    cluster.set_kind("a", to)?;
    cluster.start("a")?;
    cluster.wait_for_quorum(&["a"]).map(drop)
}

/// Commits `epochs` new epochs, and returns the pinned epochs, which keep their full map.
fn pinned_after(cluster: &Cluster, epochs: usize) -> Result<Vec<u64>> {
    let changes = ["osd set", "osd unset"].map(|prefix| json!({"prefix": prefix, "key": "noout"}));
    cluster.rados(&changes.into_iter().cycle().take(epochs).collect::<Vec<_>>())?;
    let report = cluster.ceph(&["report"])?.json()?;
    let pinned = report["osdmap_manifest"]["pinned_maps"].as_array().into_iter().flatten();
    Ok(pinned.filter_map(Value::as_u64).collect())
}

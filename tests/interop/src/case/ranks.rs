//! Rollback to ceph-mon after a failover has changed the ranks.

use anyhow::{Result, ensure};
use rustix::process::Signal;

use crate::case::mixed::{QUICK, ceph_via, check_logs};
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::runner::World;

/// ceph-mon identifies a peer by the rank in its ident, and counts its connection attempts from 1.
pub(crate) fn ceph_mon_returns_after_a_change(world: &World) -> Result<()> {
    let mons = ["a", "b", "c", "d"].map(|name| (name, Kind::Moncluster));
    let plan = Plan { settings: QUICK, ..plan(&mons, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    cluster.stop("a", Signal::KILL)?;
    cluster.ceph(&["mon", "rm", "a"])?.ok()?;
    cluster.wait_for_quorum(&["b", "c", "d"])?;
    cluster.stop("c", Signal::KILL)?;
    cluster.set_kind("c", Kind::CephMon)?;
    cluster.start("c")?;
    cluster.wait_until_in_quorum("c")?;
    cluster.wait_for_quorum(&["b", "c", "d"])?;
    ceph_via(&cluster, "c", &["config-key", "set", "through", "c"])?.ok()?;
    for name in ["b", "d"] {
        let log = cluster.log(name);
        let rejection = log.lines().find(|line| is_stale_against_moncluster(line));
        ensure!(rejection.is_none(), "mon.{name} rejected ceph-mon as stale: {rejection:?}");
    }
    check_logs(&cluster)
}

/// Returns whether a log line rejects an attempt of ceph-mon because of a `global_seq` of the previous process, which
/// counted from the wall clock's milliseconds. When two connections race, an attempt of either program can be stale
/// against its own next one, as in Ceph.
fn is_stale_against_moncluster(line: &str) -> bool {
    let Some((_, numbers)) = line.split_once("stale connection attempt ") else { return false };
    let mut parsed = numbers.split(' ').map(|word| word.trim_end_matches(',').parse::<u64>());
    let mut is_from_clock = || Some(parsed.next()?.ok()? > 1_000_000);
    is_from_clock().zip(is_from_clock()).is_none_or(|(attempt, seen)| seen && !attempt)
}

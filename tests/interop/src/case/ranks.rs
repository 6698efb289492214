//! The way back to ceph-mon after a failover has changed the ranks.

use anyhow::{Result, ensure};
use rustix::process::Signal;

use crate::case::mixed::{QUICK, check_logs, through};
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::runner::World;

/// ceph-mon identifies a peer by the rank in its ident, and counts its connection attempts from 1.
pub(crate) fn stock_returns_after_a_change(world: &World) -> Result<()> {
    let mons = ["a", "b", "c", "d"].map(|name| (name, Kind::Ours));
    let plan = Plan { settings: QUICK, ..plan(&mons, &world.stock) };
    let mut cluster = Cluster::up(&world.binary, &world.stock, world.keep, plan)?;
    cluster.stop("a", Signal::KILL)?;
    cluster.ceph(&["mon", "rm", "a"])?.ok()?;
    cluster.wait_for_quorum(&["b", "c", "d"])?;
    cluster.stop("c", Signal::KILL)?;
    cluster.change("c", Kind::Stock)?;
    cluster.start("c")?;
    cluster.wait_until_in_quorum("c")?;
    cluster.wait_for_quorum(&["b", "c", "d"])?;
    through(&cluster, "c", &["config-key", "set", "through", "c"])?.ok()?;
    for name in ["b", "d"] {
        ensure!(!cluster.log(name).contains("stale connection"), "mon.{name} rejected ceph-mon as stale");
    }
    check_logs(&cluster)
}

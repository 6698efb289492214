//! moncluster as a peon beside two ceph-mon daemons.

use anyhow::Result;
use rustix::process::Signal;

use crate::case::mixed::{QUICK, ceph_via, check_logs, check_quiet, check_stores, form_quorum, write_many};
use crate::cluster::{Cluster, Kind};
use crate::runner::World;

/// Ranks follow the order of this list: moncluster comes last and is a peon.
pub(super) const MONCLUSTER_PEON: &[(&str, Kind)] =
    &[("a", Kind::CephMon), ("b", Kind::CephMon), ("c", Kind::Moncluster)];

fn start_mixed_cluster(world: &World, settings: &str) -> Result<Cluster> {
    form_quorum(world, MONCLUSTER_PEON, &["a", "b"], settings)
}

/// The peon votes, commits the leader's proposals, and forwards client requests.
pub(crate) fn votes_and_forwards(world: &World) -> Result<()> {
    let cluster = start_mixed_cluster(world, QUICK)?;
    let via_moncluster = |words: &[&str]| ceph_via(&cluster, "c", words);
    via_moncluster(&["config-key", "set", "via/moncluster", "forwarded"])?.ok()?;
    cluster.ceph(&["config-key", "get", "via/moncluster"])?.prints("forwarded")?.ok()?;
    via_moncluster(&["config-key", "get", "via/moncluster"])?.prints("forwarded")?.ok()?;
    via_moncluster(&["-s"])?.prints("quorum a,b,c")?;
    via_moncluster(&["auth", "get-or-create", "client.via", "mon", "allow r"])?.ok()?;
    cluster.ceph(&["auth", "get", "client.via"])?.ok()?;
    via_moncluster(&["log", "through", "moncluster"])?.ok()?;
    cluster.ceph(&["log", "last", "10"])?.prints("through moncluster")?;
    check_stores(&cluster)?;
    check_logs(&cluster)
}

/// The peon catches up from slightly behind, and from an empty store while no value has been trimmed.
pub(crate) fn catches_up(world: &World) -> Result<()> {
    let mut cluster = start_mixed_cluster(world, QUICK)?;
    cluster.stop("c", Signal::KILL)?;
    write_many(&cluster, "missed", 30)?;
    cluster.start("c")?;
    cluster.wait_until_in_quorum("c")?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    ceph_via(&cluster, "c", &["config-key", "get", "missed/29"])?.prints("x")?.ok()?;
    cluster.stop("c", Signal::KILL)?;
    cluster.wipe("c")?;
    cluster.start("c")?;
    cluster.wait_until_in_quorum("c")?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    ceph_via(&cluster, "c", &["config-key", "get", "missed/0"])?.prints("x")?.ok()?;
    check_logs(&cluster)
}

/// The ceph-mon leader dies and returns, while the other ceph-mon and moncluster continue. Then moncluster dies and
/// returns.
pub(crate) fn survives_the_leader(world: &World) -> Result<()> {
    let mut cluster = start_mixed_cluster(world, "")?;
    cluster.stop("a", Signal::KILL)?;
    cluster.wait_for_quorum(&["b", "c"])?;
    cluster.ceph(&["config-key", "set", "after", "death"])?.ok()?;
    cluster.start("a")?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    cluster.stop("c", Signal::KILL)?;
    cluster.wait_for_quorum(&["a", "b"])?;
    cluster.start("c")?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    ceph_via(&cluster, "c", &["config-key", "get", "after"])?.prints("death")?.ok()?;
    // No spurious election may follow.
    check_quiet(&cluster)?;
    check_logs(&cluster)
}

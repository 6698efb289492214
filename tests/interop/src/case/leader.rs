//! moncluster as the leader of two ceph-mon peons.

use std::time::Instant;

use anyhow::{Result, ensure};
use rustix::process::Signal;

use crate::case::mixed::{
    QUICK, ceph_via, check_logs, check_quiet, check_stores, form_quorum, paxos_counter,
};
use crate::cluster::{Cluster, Kind};
use crate::runner::{World, note};

/// moncluster has the lowest rank, so it leads whenever it is up.
const MONCLUSTER_LEADER: &[(&str, Kind)] =
    &[("a", Kind::Moncluster), ("b", Kind::CephMon), ("c", Kind::CephMon)];

fn start_mixed_cluster(world: &World, settings: &str) -> Result<Cluster> {
    let cluster = form_quorum(world, MONCLUSTER_LEADER, &["b", "c"], settings)?;
    check_leads(&cluster)?;
    Ok(cluster)
}

fn check_leads(cluster: &Cluster) -> Result<()> {
    let leader = cluster.wait_for_quorum(&["a", "b", "c"])?;
    ensure!(leader == "a", "mon.{leader} leads, not moncluster with rank 0");
    Ok(())
}

/// Requests that ceph-mon peons forward get replies, the peons serve reads under moncluster's leases, and no
/// election occurs.
pub(crate) fn serves_ceph_mon_peons(world: &World) -> Result<()> {
    // With this setting, the last chunk of the scrub is empty for any number of keys.
    let cluster = start_mixed_cluster(world, "mon scrub max keys = 1")?;
    for peon in ["b", "c"] {
        let key = format!("via/{peon}");
        let client = format!("client.via-{peon}");
        ceph_via(&cluster, peon, &["config-key", "set", &key, "forwarded"])?.ok()?;
        ceph_via(&cluster, peon, &["config-key", "get", &key])?.prints("forwarded")?.ok()?;
        ceph_via(&cluster, "a", &["config-key", "get", &key])?.prints("forwarded")?.ok()?;
        ceph_via(&cluster, peon, &["auth", "get-or-create", &client, "mon", "allow r"])?.ok()?;
        ceph_via(&cluster, peon, &["auth", "get", &client])?.prints("allow r")?.ok()?;
        ceph_via(&cluster, peon, &["log", "through", peon])?.ok()?;
        ceph_via(&cluster, peon, &["config-key", "get", "not/there"])?.fails_with(2)?;
        ceph_via(&cluster, peon, &["-s"])?.prints("quorum a,b,c")?.ok()?;
    }
    cluster.ceph(&["log", "last", "20"])?.prints("through b")?.prints("through c")?;
    check_stores(&cluster)?;
    let counters = |name| paxos_counter(&cluster, name, "lease_timeout");
    let before = [counters("b")?, counters("c")?];
    check_quiet(&cluster)?;
    // Long after the last commit, a ceph-mon peon can serve reads only under an extended lease. A peon whose lease
    // times out counts that, and calls an election.
    for peon in ["b", "c"] {
        ceph_via(&cluster, peon, &["config-key", "get", "via/b"])?.prints("forwarded")?.ok()?;
    }
    ensure!(before == [counters("b")?, counters("c")?], "moncluster's lease was not extended in time");
    check_logs(&cluster)
}

/// The leader is killed, the other two continue, and it returns, catches up and leads. Then a peon is killed and
/// returns.
pub(crate) fn dies_and_returns(world: &World) -> Result<()> {
    let mut cluster = start_mixed_cluster(world, "")?;
    cluster.ceph(&["config-key", "set", "before", "death"])?.ok()?;
    cluster.stop("a", Signal::KILL)?;
    let leader = cluster.wait_for_quorum(&["b", "c"])?;
    ensure!(leader == "b", "mon.{leader} leads the pair");
    cluster.ceph(&["config-key", "get", "before"])?.prints("death")?.ok()?;
    cluster.ceph(&["config-key", "set", "after", "death"])?.ok()?;
    cluster.start("a")?;
    cluster.wait_until_in_quorum("a")?;
    check_leads(&cluster)?;
    ceph_via(&cluster, "a", &["config-key", "get", "after"])?.prints("death")?.ok()?;
    cluster.stop("c", Signal::KILL)?;
    cluster.wait_for_quorum(&["a", "b"])?;
    cluster.ceph(&["config-key", "set", "without", "c"])?.ok()?;
    cluster.start("c")?;
    cluster.wait_until_in_quorum("c")?;
    check_leads(&cluster)?;
    ceph_via(&cluster, "c", &["config-key", "get", "without"])?.prints("c")?.ok()?;
    check_logs(&cluster)
}

/// A ceph-mon peon is paused, and may serve reads under its lease when it resumes. moncluster commits nothing until
/// that lease has expired, which is longer than the other peon's lease timeout. That peon must still stay in the
/// quorum, and the first write must succeed.
pub(crate) fn waits_for_old_leases(world: &World) -> Result<()> {
    let cluster = start_mixed_cluster(world, "")?;
    let lease_timeouts = || paxos_counter(&cluster, "b", "lease_timeout");
    let before = lease_timeouts()?;
    let start = Instant::now();
    cluster.signal("c", Signal::STOP)?;
    cluster.wait_for_quorum(&["a", "b"])?;
    cluster.ceph(&["config-key", "set", "during", "pause"])?.ok()?;
    note(format!("first write {:.1} s after mon.c was paused", start.elapsed().as_secs_f64()));
    ensure!(
        lease_timeouts()? == before,
        "the ceph-mon peon's lease timed out while the leader waited for old leases to expire"
    );
    cluster.signal("c", Signal::CONT)?;
    check_leads(&cluster)?;
    ceph_via(&cluster, "c", &["config-key", "get", "during"])?.prints("pause")?.ok()?;
    check_logs(&cluster)
}

/// Monitors are added and removed while moncluster leads: with `mon add`, and by their own join request.
pub(crate) fn changes_membership(world: &World) -> Result<()> {
    let mut cluster = start_mixed_cluster(world, QUICK)?;
    for (name, kind) in [("d", Kind::CephMon), ("e", Kind::Moncluster)] {
        let port = cluster.add(name, kind);
        // A monitor that was not added sends a join request.
        if kind == Kind::Moncluster {
            cluster.ceph(&["mon", "add", name, &format!("127.0.0.1:{port}")])?.ok()?;
        }
        cluster.ceph(&["mon", "getmap", "-o", &cluster.chroot_path("monmap").display().to_string()])?.ok()?;
        cluster.mkfs(cluster.mon(name)?)?;
        let own = format!("--public-addrv=[v2:127.0.0.1:{port}]");
        cluster.start_with(name, &[&own])?;
        cluster.wait_for_quorum(&["a", "b", "c", name])?;
        ceph_via(&cluster, name, &["config-key", "set", "through", name])?.ok()?;
        cluster.ceph(&["config-key", "get", "through"])?.prints(name)?.ok()?;
        check_logs(&cluster)?;
        // A ceph-mon that is removed while it runs may still ping others, which crashes each ceph-mon that has the
        // new monmap (Ceph's issue 71259). moncluster stops pinging in time.
        if kind == Kind::CephMon {
            cluster.stop(name, Signal::TERM)?;
        }
        cluster.ceph(&["mon", "rm", name])?.ok()?;
        check_leads(&cluster)?;
        if kind == Kind::CephMon {
            cluster.start_with(name, &[&own])?;
        }
        let code = cluster.reap(name)?;
        // ceph-mon 20 may crash while shutting down, because its keys are destroyed before its threads stop: it
        // logs an assertion and dies of a signal. Its log from the time as a member was checked above.
        ensure!(
            code.is_some() || kind == Kind::CephMon,
            "removed mon.{name} must exit by itself, not by a signal"
        );
        cluster.mons.retain(|mon| mon.name != name);
    }
    cluster.ceph(&["mon", "add", "f", "127.0.0.1:5"])?.ok()?;
    cluster.ceph(&["mon", "set-addrs", "f", "v2:127.0.0.1:6"])?.ok()?;
    ceph_via(&cluster, "c", &["mon", "dump"])?.prints("127.0.0.1:6/0")?;
    cluster.ceph(&["mon", "rm", "f"])?.ok()?;
    check_leads(&cluster)?;
    check_logs(&cluster)
}

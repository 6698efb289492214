//! Mixed quorums of ceph-mon and moncluster: how to form them, and the checks that apply to all of them.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::outcome::RunOutcome;
use crate::runner::World;

/// Short timeouts for ceph-mon, for cases that are not about its timing.
pub(super) const QUICK: &str =
    "mon election timeout = 1\nmon lease = 2\npaxos propose interval = 0.05\npaxos min wait = 0.01";

/// Forms a quorum of `first`, then starts the other monitors. An initial quorum may have only one release, and
/// moncluster counts as a different one.
pub(super) fn form_quorum(
    world: &World,
    mons: &[(&str, Kind)],
    first: &[&str],
    settings: &str,
) -> Result<Cluster> {
    let plan = Plan { settings, ..plan(mons, &world.ceph_root) };
    let mut cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
    first.iter().try_for_each(|name| cluster.start(name))?;
    cluster.wait_for_quorum(first)?;
    let all: Vec<_> = mons.iter().map(|(name, _)| *name).collect();
    all.iter().filter(|name| !first.contains(name)).try_for_each(|name| cluster.start(name))?;
    cluster.wait_for_quorum(&all)?;
    Ok(cluster)
}

/// Sends a command to one specific monitor.
pub(super) fn ceph_via(cluster: &Cluster, name: &str, words: &[&str]) -> Result<RunOutcome> {
    let address = format!("v2:127.0.0.1:{}", cluster.mon(name)?.port);
    cluster.ceph_with(&["-m", &address], words)
}

/// Sets `count` keys `PREFIX/0` and so on; all must be acknowledged.
pub(super) fn write_many(cluster: &Cluster, prefix: &str, count: usize) -> Result<()> {
    let write =
        |number: usize| json!({"prefix": "config-key set", "key": format!("{prefix}/{number}"), "val": "x"});
    let replies = cluster.rados(&(0..count).map(write).collect::<Vec<_>>())?;
    let failed = replies.iter().find(|reply| reply.0 != 0);
    ensure!(failed.is_none(), "{failed:?}");
    Ok(())
}

/// Checks that no ceph-mon logged a decoding error or a wrong OSD map checksum, and that there were few elections.
pub(super) fn check_logs(cluster: &Cluster) -> Result<()> {
    for mon in cluster.mons.iter().filter(|mon| mon.kind == Kind::CephMon) {
        let log = cluster.log(&mon.name).to_lowercase();
        for bad in
            ["decode error", "malformed", "end of buffer", "assert", "failed to decode", "crc mismatch"]
        {
            if let Some(line) = log.lines().find(|line| line.contains(bad)) {
                anyhow::bail!("mon.{} logged: {line}", mon.name);
            }
        }
    }
    let epoch = election_epoch(cluster)?;
    ensure!(epoch < 100, "election epoch {epoch}: an election storm");
    Ok(())
}

/// Checks that no election occurs for longer than all of ceph-mon's timeouts: leases of 5 s, acknowledged within 10
/// s.
pub(super) fn check_quiet(cluster: &Cluster) -> Result<()> {
    const QUIET: Duration = Duration::from_secs(12);
    let before = election_epoch(cluster)?;
    let start = Instant::now();
    wait::until("quiet seconds", QUIET * 2, || Ok((start.elapsed() > QUIET).then_some(())))?;
    let after = election_epoch(cluster)?;
    ensure!(before == after, "spurious elections: epoch {before} -> {after}");
    Ok(())
}

/// Runs `mon scrub` and checks that all members' stores are equal.
pub(super) fn check_stores(cluster: &Cluster) -> Result<()> {
    cluster.ceph(&["mon", "scrub"])?.ok()?;
    wait::until("the result of a scrub", Duration::from_secs(30), || {
        let log = cluster.ceph(&["log", "last", "100", "debug", "cluster"])?.ok()?;
        ensure!(!log.contains("scrub mismatch"), "{log}");
        Ok(log.contains("scrub ok on 0,1,2: ").then_some(()))
    })
}

fn election_epoch(cluster: &Cluster) -> Result<u64> {
    let status = cluster.ceph(&["quorum_status", "-f", "json"])?.json()?;
    status["election_epoch"].as_u64().context("no election epoch")
}

/// Returns a Paxos perf counter of a ceph-mon.
pub(super) fn paxos_counter(cluster: &Cluster, name: &str, counter: &str) -> Result<u64> {
    let socket = cluster.chroot_path(&format!("{name}.asok")).display().to_string();
    let counters: Value = cluster.ceph(&["daemon", &socket, "perf", "dump", "paxos"])?.json()?;
    counters["paxos"][counter].as_u64().with_context(|| format!("no counter {counter} in {counters}"))
}

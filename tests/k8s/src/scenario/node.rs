//! Node and disk failures.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::Value;

use super::drain;
use crate::cluster::{Cluster, Member};
use crate::kube;
use crate::lab;
use crate::world::{TIMEOUT, World};

/// Tests the lab itself: Kubernetes notices the death of a node, and its return.
pub(super) fn dies_and_returns(world: &World) -> Result<()> {
    world.restore_nodes()?;
    let lab = world.lab()?;
    let start = Instant::now();
    lab.kill_node(1)?;
    ensure!(!lab.is_node_running(1), "n1 is still running");
    wait::until("n1 to become NotReady", Duration::from_secs(90), || {
        let node = world.kube.get("/api/v1/nodes/n1")?;
        let conditions = node["status"]["conditions"].as_array();
        Ok(conditions
            .into_iter()
            .flatten()
            .any(|c| c["type"] == "Ready" && c["status"] == "Unknown")
            .then_some(()))
    })?;
    println!("    dead -> NotReady: {:.1} s", start.elapsed().as_secs_f64());
    lab.restart_node(1)?;
    world.restore_nodes()
}

/// A member's node dies and its Node object is deleted. The member is replaced at once, on a spare node.
pub(super) fn deleted(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let victim = cluster.peon()?;
    let (mark, start) = (load.now(), Instant::now());
    world.lab()?.kill_node(lab::node_number(&victim.node)?)?;
    kube::ok(world.kube.kubectl().args(["delete", "node", &victim.node]))?;
    wait_replaced(&cluster, &victim, TIMEOUT)?;
    world.timings.time("node object gone -> replaced", start.elapsed(), Duration::from_secs(45));
    world.timings.time("node object gone: longest write gap", load.longest_gap(mark), Duration::from_secs(2));
    world.finish(load)?;
    world.restore_nodes()
}

/// The leader's node dies and its Node object stays. The member is replaced after `nodeUnreachable`.
pub(super) fn dead(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let victim = cluster.leading_member()?;
    let (mark, start) = (load.now(), Instant::now());
    world.lab()?.kill_node(lab::node_number(&victim.node)?)?;
    wait_replaced(&cluster, &victim, TIMEOUT + Duration::from_secs(60))?;
    world.timings.time(
        "node dead -> replaced (nodeUnreachable 60s)",
        start.elapsed(),
        Duration::from_secs(100),
    );
    world.timings.time(
        "leader's node dead: longest write gap",
        load.longest_gap(mark),
        Duration::from_secs(3),
    );
    // The old member's pod is stuck on the dead node. It must not block draining other nodes.
    drain::one_member(world, &cluster.peon()?)?;
    cluster.wait_full(3, TIMEOUT)?;
    // A replaced member must not return with its node.
    world.restore_nodes()?;
    wait::until("the old member's pod to be gone", TIMEOUT, || {
        Ok(cluster.pod(&victim.pod)?.is_none().then_some(()))
    })?;
    cluster.wait_full(3, TIMEOUT)?;
    ensure!(cluster.member(&victim.name).is_err(), "mon.{} came back with its node", victim.name);
    world.finish(load)
}

/// A member's disk is wiped and its container dies. It must not start with an empty store under an identity that
/// has voted, so it is replaced.
pub(super) fn disk_wiped(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let victim = cluster.peon()?;
    let start = Instant::now();
    wipe(world, &cluster, &victim)?;
    wait_replaced(&cluster, &victim, TIMEOUT)?;
    world.timings.time("disk wiped -> replaced", start.elapsed(), Duration::from_secs(60));
    world.finish(load)
}

/// Wipes a running member's disk, and kills its container.
pub(super) fn wipe(world: &World, cluster: &Cluster, victim: &Member) -> Result<()> {
    let pod = cluster.pod(&victim.pod)?.context("the member has no pod")?;
    lab::empty(&disk_of(world, cluster, victim)?)?;
    // A failed write makes the monitor exit, so it may be gone already.
    let _ = world.kill_container(&pod);
    Ok(())
}

/// Returns the directory behind a member's volume.
pub(super) fn disk_of(world: &World, cluster: &Cluster, member: &Member) -> Result<PathBuf> {
    world.lab()?.disk(&cluster.run(&["get", "pvc", &member.pvc, "-o", "jsonpath={.spec.volumeName}"])?)
}

/// Waits until the cluster is complete without the victim, and checks that a single Replace operation did that.
pub(super) fn wait_replaced(cluster: &Cluster, victim: &Member, timeout: Duration) -> Result<()> {
    wait::until(&format!("mon.{} to be replaced", victim.name), timeout, || {
        let gone = cluster.members()?.iter().all(|member| member.name != victim.name);
        Ok((gone && cluster.is_full(3)?).then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    // The operation continues briefly after that, to clean up the old member's objects.
    cluster.wait_status("the replacement in the history", timeout, |status| {
        let replaced = |finished: &Value| finished["type"] == "Replace" && finished["result"] == "Succeeded";
        status["history"].as_array()?.iter().any(replaced).then_some(())
    })
}

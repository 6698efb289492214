//! Node maintenance with `kubectl drain`.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::cluster::Member;
use crate::kube;
use crate::world::{TIMEOUT, World};

/// Every node is drained in turn while clients write. No member is replaced, no manual step is needed, and writes
/// continue.
pub(super) fn every_node(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let before: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    let (mark, start) = (load.now(), Instant::now());
    let nodes = each_node(world)?;
    let drained = start.elapsed();
    cluster.wait_full(3, TIMEOUT)?;
    println!("    {nodes} nodes drained in {:.0} s", drained.as_secs_f64());
    let gaps = load.gaps(mark, Duration::from_millis(500));
    for gap in &gaps {
        println!("    no write for {gap}");
    }
    if !gaps.is_empty() {
        println!("{}", cluster.recent_logs());
    }
    world.timings.time(
        "drain of all nodes: longest write gap",
        load.longest_gap(mark),
        Duration::from_secs(1),
    );
    let after: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    ensure!(before == after, "a drain led to a replacement: {before:?} -> {after:?}");
    world.finish(load)
}

/// Drains one member from its node, and uncordons the node.
pub(super) fn one_member(world: &World, member: &Member) -> Result<()> {
    let mut drain = world.kube.kubectl();
    let only = "--pod-selector=moncluster.io/member";
    kube::ok(drain.args(["drain", &member.node, only, "--delete-emptydir-data", "--timeout=60s"]))?;
    kube::ok(world.kube.kubectl().args(["uncordon", &member.node])).map(drop)
}

/// Drains and uncordons every node. Returns the number of nodes.
pub(super) fn each_node(world: &World) -> Result<usize> {
    let nodes = world.lab()?.nodes().unwrap_or_default();
    for number in 1..=nodes {
        let node = crate::lab::node_name(number);
        let mut drain = world.kube.kubectl();
        kube::ok(drain.args([
            "drain",
            &node,
            "--ignore-daemonsets",
            "--delete-emptydir-data",
            "--timeout=120s",
        ]))?;
        kube::ok(world.kube.kubectl().args(["uncordon", &node]))?;
    }
    Ok(nodes)
}

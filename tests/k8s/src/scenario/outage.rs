//! Outages of most or all members at once, and overlapping failures.

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::node::{wait_replaced, wipe};
use crate::cluster::condition;
use crate::lab;
use crate::world::{TIMEOUT, World};

/// Two pods are deleted, then all three, then all nodes lose power. The same members return, without an operator.
pub(super) fn everything_returns(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let (mut load, lab, members) = (world.load(cluster)?, world.lab()?, cluster.members()?);
        let mut writes_again = || load.wait_for_write(load.now(), TIMEOUT).map(drop);
        world.without_operator(|| {
            for count in [2, 3] {
                let pods = members[..count].iter().map(|member| member.pod.as_str());
                cluster.run(
                    &["delete", "pod", "--ignore-not-found"].into_iter().chain(pods).collect::<Vec<_>>(),
                )?;
                writes_again()?;
            }
            (1..=lab.nodes().context("the lab is down")?).try_for_each(|node| lab.kill_node(node))?;
            world.restore_nodes()?;
            writes_again()
        })?;
        cluster.wait_idle(3, TIMEOUT)?;
        ensure!(cluster.names()? == ["a", "b", "c"], "members were replaced: {:?}", cluster.names());
        world.finish(load)
    })
}

/// A cluster whose stores are all lost is not replaced by an empty one.
pub(super) fn every_store_lost(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let fsid = cluster.status()?["fsid"].clone();
        world.without_operator(|| {
            cluster.members()?.iter().try_for_each(|member| wipe(world, cluster, member))
        })?;
        let status = cluster.wait_status("the loss to be reported", TIMEOUT, |status| {
            (condition(status, "Available")["reason"] == "QuorumLost").then(|| status.clone())
        })?;
        println!("    {}", status["recovery"]["advice"]);
        ensure!(
            status["fsid"] == fsid && status["operation"].is_null(),
            "an operation was started: {status}"
        );
        ensure!(cluster.names()? == ["a", "b", "c"], "members {:?}", cluster.names());
        Ok(())
    })
}

/// While there is no spare node to replace a dead member, it stays in the monmap and no other member may be
/// drained.
pub(super) fn drain_beside_a_dead_node(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let (mut load, dead, other) = (world.load(cluster)?, cluster.peon()?, cluster.leading_member()?);
        let spare = super::shortage::spare_nodes(world, cluster)?;
        spare.iter().try_for_each(|node| cluster.run(&["cordon", node]).map(drop))?;
        world.lab()?.kill_node(lab::node_number(&dead.node)?)?;
        cluster.run(&["delete", "node", &dead.node])?;
        cluster.wait_status("the lack of a node to be reported", TIMEOUT, |status| {
            (condition(status, "Healing")["reason"] == "NoSpareNode").then_some(())
        })?;
        ensure!(cluster.names()? == ["a", "b", "c"], "members {:?}", cluster.names());
        // Kubernetes still counts the dead pod as ready.
        cluster.run(&["wait", "pdb", "--all", "--for=jsonpath={.spec.minAvailable}=3", "--timeout=60s"])?;
        let only = "--pod-selector=moncluster.io/member";
        let drain = |timeout| cluster.run(&["drain", &other.node, only, "--delete-emptydir-data", timeout]);
        let refusal = drain("--timeout=8s").err().context("the second member of three was drained")?;
        ensure!(format!("{refusal:#}").contains("disruption budget"), "{refusal:#}");

        cluster.run(&["uncordon", &spare[0]])?;
        drain("--timeout=180s")?;
        load.wait_for_write(load.now(), TIMEOUT)?;
        cluster.run(&["uncordon", &other.node])?;
        wait_replaced(cluster, &dead, TIMEOUT)?;
        world.finish(load)
    })
}

//! Network partitions of running nodes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;

use crate::lab;
use crate::world::{TIMEOUT, World};

/// Duration of a partition. It is shorter than `nodeUnreachable`, so no member may be replaced.
pub(super) const PARTITION_TIME: Duration = Duration::from_secs(40);

/// The leader's node is partitioned for a while, then reconnected.
pub(super) fn member(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let leader = cluster.leading_member()?;
    let number = lab::node_number(&leader.node)?;
    let mark = load.now();
    world.lab()?.disconnect(number)?;
    let seen = cluster.wait_status("another leader to be reported", TIMEOUT, |status| {
        let state = status["quorum"]["state"].as_str().unwrap_or_default();
        let other = status["quorum"]["leader"].as_str().is_some_and(|now| now != leader.name);
        (other && state != "Full").then_some(())
    });
    let over = hold(PARTITION_TIME.saturating_sub(load.now().saturating_sub(mark)));
    world.lab()?.reconnect(number)?;
    seen.and(over)?;
    world.timings.time("leader cut off: longest write gap", load.longest_gap(mark), Duration::from_secs(3));
    cluster.wait_full(3, TIMEOUT)?;
    ensure!(cluster.member(&leader.name).is_ok(), "mon.{} was replaced too early", leader.name);
    world.finish(load)
}

/// The active operator's node is partitioned. The other replica takes over and reconciles.
pub(super) fn operator(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let number = world.operator_node()?;
    let old = world.operators()?[0]["metadata"]["name"].clone();
    world.lab()?.disconnect(number)?;
    let taken = wait::until("the other operator to take over", TIMEOUT, || {
        Ok((world.operators()?.first().context("no operator runs")?["metadata"]["name"] != old).then_some(()))
    });
    // The new operator works: it reports the return of a pod that is deleted on another node.
    let acts = taken.and_then(|()| {
        let node = lab::node_name(number);
        let other =
            cluster.members()?.into_iter().find(|member| member.node != node).context("no other member")?;
        cluster.delete_pod(&other.pod)?;
        cluster.wait_status("the new operator to see it in quorum again", TIMEOUT, |status| {
            let members = status["members"].as_array()?;
            let back = members.iter().find(|member| member["name"] == other.name.as_str())?;
            (back["inQuorum"] == true && back["podUID"].is_string()).then_some(())
        })
    });
    world.lab()?.reconnect(number)?;
    acts?;
    cluster.wait_full(3, TIMEOUT)?;
    world.finish(load)
}

/// Waits for `time`, during which the operator must do nothing.
pub(super) fn hold(time: Duration) -> Result<()> {
    let start = Instant::now();
    wait::until("the end of the partition", time + TIMEOUT, || Ok((start.elapsed() >= time).then_some(())))
}

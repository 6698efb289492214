//! The operator is killed repeatedly during an operation. The operation must finish, and nothing may get worse.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use super::{change, drain, node, partition, pod};
use crate::cluster::{Cluster, Member};
use crate::world::{TIMEOUT, World};
use crate::{kube, lab};

/// Interval between attempts to kill the operator: long enough for it to start an action.
const PERIOD: Duration = Duration::from_secs(6);

/// Scales 3 -> 5 -> 3.
pub(super) fn scaling(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        for size in [5, 3] {
            cluster.scale(size)?;
            cluster.wait_full(size, TIMEOUT * 2)?;
        }
        Ok(())
    })
}

/// The pod of a peon and that of the leader are deleted, and the leader's container is killed.
pub(super) fn deaths_of_pods(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        for member in [cluster.peon()?, cluster.leading_member()?] {
            pod::delete_and_wait(cluster, &member)?;
            pod::check_not_replaced(cluster, &member)?;
        }
        let leader = cluster.leading_member()?;
        pod::kill_and_wait(world, cluster, &leader)?;
        pod::check_not_replaced(cluster, &leader)
    })
}

/// A node dies with its member, and its Node object is deleted.
pub(super) fn a_replacement(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        let victim = away_from_the_operator(world, cluster)?;
        world.lab()?.kill_node(lab::node_number(&victim.node)?)?;
        kube::ok(world.kube.kubectl().args(["delete", "node", &victim.node]))?;
        node::wait_replaced(cluster, &victim, TIMEOUT * 2)
    })?;
    world.restore_nodes()
}

/// A node dies with its member, and its Node object stays.
pub(super) fn the_death_of_a_node(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        let victim = away_from_the_operator(world, cluster)?;
        world.lab()?.kill_node(lab::node_number(&victim.node)?)?;
        node::wait_replaced(cluster, &victim, TIMEOUT * 2)
    })?;
    world.restore_nodes()
}

/// A member's disk is wiped.
pub(super) fn the_loss_of_a_disk(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        let victim = cluster.peon()?;
        node::wipe(world, cluster, &victim)?;
        node::wait_replaced(cluster, &victim, TIMEOUT * 2)
    })
}

/// A member's node is partitioned for less than the replacement timeout.
pub(super) fn a_partition(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        let victim = away_from_the_operator(world, cluster)?;
        let number = lab::node_number(&victim.node)?;
        world.lab()?.disconnect(number)?;
        let over = partition::hold(partition::PARTITION_TIME);
        world.lab()?.reconnect(number)?;
        over?;
        cluster.wait_full(3, TIMEOUT)?;
        ensure!(cluster.member(&victim.name).is_ok(), "mon.{} was replaced too early", victim.name);
        Ok(())
    })
}

/// Every node is drained in turn.
pub(super) fn a_drain(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        drain::each_node(world)?;
        cluster.wait_full(3, TIMEOUT * 2).map(drop)
    })
}

/// A rolling change.
pub(super) fn a_change(world: &World) -> Result<()> {
    while_killing_operator(world, |cluster| {
        let image = change::change_image(world, cluster)?;
        change::wait_rolled(cluster, &image).map(drop)
    })
}

/// Returns a member whose node does not run the active operator, so that there is still an operator to kill
/// afterwards.
fn away_from_the_operator(world: &World, cluster: &Cluster) -> Result<Member> {
    let operator = lab::node_name(world.operator_node()?);
    let other = cluster.members()?.into_iter().find(|member| member.node != operator);
    other.context("every member is on the operator's node")
}

/// Runs `work` while clients write and the active operator is killed every few seconds.
fn while_killing_operator(world: &World, work: impl FnOnce(&Cluster) -> Result<()>) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let ended = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let killer = scope.spawn(|| {
            let mut deaths = 0;
            while !ended.load(Ordering::Relaxed) {
                // There is no operator to kill during a container restart, or until the lease has expired.
                deaths += usize::from(world.kill_operator().unwrap_or(false));
                let next = Instant::now() + PERIOD;
                while Instant::now() < next && !ended.load(Ordering::Relaxed) {
                    std::thread::park_timeout(Duration::from_millis(100));
                }
            }
            deaths
        });
        let done = work(&cluster);
        ended.store(true, Ordering::Relaxed);
        match killer.join() {
            Ok(0) => bail!("the operator was never killed"),
            Ok(deaths) => println!("    the operator died {deaths} times"),
            Err(_) => bail!("the killer panicked"),
        }
        done
    })?;
    world.finish(load)
}

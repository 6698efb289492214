//! Dead and drained nodes.

use std::time::Duration;

use anyhow::{Context, Result};

use super::{RESTART_GAP, record_gaps, with_sample};
use crate::lab;
use crate::storage::{CLIENT_LABEL, Storage, TIMEOUT, Writer};
use crate::world::World;

/// A node with a monitor and an OSD dies. Writes resume without it, and the cluster is Ready after its return.
pub(crate) fn node_dies(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let (member, osd) = storage.find_shared_node()?;
        let mut writer = Writer::start(storage, Some(&member.node))?;
        world.lab()?.kill_node(lab::node_number(&member.node)?)?;
        storage.wait_osd(osd, "Down")?;
        record_gaps(world, &mut writer, "node with monitor and OSD dead", Duration::from_secs(45))?;
        world.restore_nodes()?;
        storage.wait_ready()?;
        record_gaps(world, &mut writer, "node returns", RESTART_GAP)?;
        writer.stop()?.verify()
    })
}

/// All nodes are drained in turn, and `ceph -s` says HEALTH_OK afterwards.
pub(crate) fn every_node_drained(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let mut writer = Writer::start(storage, None)?;
        drain_each_node(world, storage, &mut writer, "drain of all nodes")?;
        writer.stop()?.verify()?;
        storage.wait_health_ok().map(drop)
    })
}

/// Drains each node as soon as the previous one is uncordoned, so that only the PodDisruptionBudgets set the pace.
/// Writes must continue while each node is empty.
pub(super) fn drain_each_node(
    world: &World,
    storage: &Storage,
    writer: &mut Writer<'_>,
    what: &str,
) -> Result<()> {
    let (selector, timeout) =
        (format!("--pod-selector=!{CLIENT_LABEL}"), format!("--timeout={}s", TIMEOUT.as_secs()));
    for node in (1..=world.lab()?.nodes().context("the lab is down")?).map(lab::node_name) {
        storage.cluster.run(&["drain", &node, "--delete-emptydir-data", &selector, &timeout])?;
        writer.wait_for_writes()?;
        storage.cluster.run(&["uncordon", &node])?;
    }
    storage.wait_ready()?;
    record_gaps(world, writer, what, RESTART_GAP)
}

//! Dead and drained nodes.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::{RESTART_GAP, create, record_gaps, with_operator, with_sample};
use crate::cluster::Member;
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

/// With `spec.hostFailure`, writes resume within seconds, and the node is fenced while it is out of service.
pub(crate) fn node_dies_and_is_fenced(world: &World) -> Result<()> {
    with_operator(world, |storage, mut sample| {
        const TAINT: &str = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute";
        let cluster = &storage.cluster;
        sample.monitors["spec"]["hostFailure"] = json!({"timeout": "2s", "fenceOutOfService": true});
        world.delete_cluster(cluster)?;
        create(storage, &sample)?;
        let (Member { node, .. }, osd) = storage.find_shared_node()?;
        let mut writer = Writer::start(storage, Some(&node))?;
        world.lab()?.kill_node(lab::node_number(&node)?)?;
        storage.wait_osd(osd, "Down")?;
        record_gaps(world, &mut writer, "node dead, with hostFailure.timeout 2s", Duration::from_secs(10))?;
        // Until then the plugin's pod may be scheduled to the dead node.
        cluster.run(&["wait", "--for=condition=Ready=Unknown", "--timeout=5m", "node", &node])?;
        let log = storage.ceph(&["log", "last", "200"])?;
        ensure!(log.contains("its daemons are failed after mon_host_failure_timeout"), "no verdict:\n{log}");

        let address =
            cluster.run(&["get", "node", &node, "-o", "jsonpath={.status.addresses[0].address}"])?;
        let range = cluster.run(&["get", "node", &node, "-o", "jsonpath={.spec.podCIDR}"])?;
        let addresses = [address, range.replace("0/24", "1"), range.replace("/24", "")];
        let wait_fenced = |fenced: Value| {
            wait::until("status.fencedNodes", TIMEOUT, || {
                Ok((cluster.status()?["fencedNodes"] == fenced).then_some(()))
            })?;
            let listed = storage.ceph(&["osd", "blocklist", "ls"])?;
            ensure!(
                addresses.iter().all(|it| listed.contains(&format!("{it}:0/0 ")) != fenced.is_null()),
                "the blocklist is:\n{listed}"
            );
            Ok(())
        };
        cluster.run(&["taint", "node", &node, TAINT])?;
        let fenced = wait_fenced(
            addresses.iter().map(|it| json!({"node": node, "address": it, "blocklisted": true})).collect(),
        );
        cluster.run(&["taint", "node", &node, &format!("{TAINT}-")])?;
        fenced?;
        world.restore_nodes()?;
        wait_fenced(Value::Null)?;
        storage.wait_ready()?;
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

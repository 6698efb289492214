//! OSDs and monitors on volumes that move between nodes, as in a cloud.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{RESTART_GAP, create, record_gaps, with_operator};
use crate::cluster::condition;
use crate::kube;
use crate::lab::{self, PORTABLE_CLASS};
use crate::storage::{CLIENT_LABEL, Sample, Storage, TIMEOUT, Writer, items, text};
use crate::world::World;

/// The node label that the storage daemons need.
const POOL: &str = "pool";
/// Size of an OSD's device until it is expanded.
const DEVICE_BYTES: u64 = 2 << 30;
/// Number of objects of 4 MiB that fill such an OSD to about 88 %.
const FILL_OBJECTS: &str = "440";

/// Runs a scenario on the sample with portable volumes, whose OSDs start on n1 to n3. It reuses such a cluster.
pub(super) fn with_portable(world: &World, run: impl FnOnce(&Storage) -> Result<()>) -> Result<()> {
    with_operator(world, |storage, mut sample| {
        let (labels, object) = (json!({"sample": "portable"}), storage.object()?);
        if object["metadata"]["labels"] != labels || condition(&object["status"], "Ready")["status"] != "True"
        {
            prepare(world, storage, &mut sample)?;
            sample.storage["metadata"]["labels"] = labels;
            create(storage, &sample)?;
        }
        run(storage)
    })
}

/// Deletes the cluster, creates portable volumes, and changes the sample to use them.
pub(super) fn prepare(world: &World, storage: &Storage, sample: &mut Sample) -> Result<()> {
    world.delete_cluster(&storage.cluster)?;
    for index in 0..3 {
        world.lab()?.add_portable_volume(&format!("osd{index}"), Some(DEVICE_BYTES))?;
    }
    // For the monitors, their replacements and the backups.
    (0..14).try_for_each(|index| world.lab()?.add_portable_volume(&format!("files{index}"), None))?;
    set_pool(storage, &["n1", "n2", "n3"])?;
    sample.monitors["spec"]["storage"] = json!({"volumeClaimTemplate": {"storageClassName": PORTABLE_CLASS}});
    sample.storage["spec"]["osds"] = json!({"size": "5Gi", "storageClassName": PORTABLE_CLASS});
    sample.storage["spec"]["placement"] = json!({"nodeSelector": {POOL: "storage"}});
    Ok(())
}

pub(super) fn set_pool(storage: &Storage, nodes: &[&str]) -> Result<()> {
    storage.cluster.run(&["label", "nodes", "--all", &format!("{POOL}-")])?;
    storage.cluster.run(&[&["label", "nodes"], nodes, &[&format!("{POOL}=storage")]].concat()).map(drop)
}

/// A node is drained without a spare one, then all nodes are replaced in turn, and then one dies. No two OSDs ever
/// share a node, and the CRUSH map stays as it is.
pub(crate) fn nodes_replaced(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let cluster = &storage.cluster;
        let read_crush = || storage.ceph(&["osd", "crush", "dump"]);
        let before = read_crush()?;
        // The client runs on the only node that stays.
        cluster.run(&["cordon", "n1", "n2", "n3", "n4"])?;
        let mut writer = Writer::start(storage, None)?;
        cluster.run(&["uncordon", "n1", "n2", "n3", "n4"])?;
        drain(storage, "n1")?;
        storage.wait_status("an OSD that waits for a node", |status| {
            status["osds"].to_string().contains("no node of its failure domain is free")
        })?;
        storage.wait_status("noout for that OSD", |status| {
            status["healthChecks"].to_string().contains("OSD_FLAGS")
        })?;
        writer.wait_for_writes()?;
        cluster.run(&["uncordon", "n1"])?;
        for (old, new) in [("n1", "n4"), ("n2", "n1"), ("n3", "n2")] {
            cluster.run(&["label", "node", new, &format!("{POOL}=storage")])?;
            drain(storage, old)?;
            cluster.run(&["delete", "node", old])?;
            // It registers again, without the label.
            world.restore_nodes()?;
        }
        wait_spread(storage, ["n1", "n2", "n4"])?;
        record_gaps(world, &mut writer, "all nodes replaced", RESTART_GAP)?;

        world.lab()?.kill_node(lab::node_number("n4")?)?;
        storage.wait_status("the remedy for the dead node", |status| {
            status["osds"].to_string().contains("out-of-service")
        })?;
        record_gaps(world, &mut writer, "node with a portable OSD dead", Duration::from_secs(45))?;
        cluster.run(&["label", "node", "n3", &format!("{POOL}=storage")])?;
        cluster.run(&["delete", "node", "n4"])?;
        wait_spread(storage, ["n1", "n2", "n3"])?;
        world.restore_nodes()?;
        ensure!(read_crush()? == before, "the CRUSH map has changed:\n{}", storage.ceph(&["osd", "tree"])?);
        writer.stop()?.verify()
    })
}

pub(super) fn drain(storage: &Storage, node: &str) -> Result<()> {
    let (selector, timeout) =
        (format!("--pod-selector=!{CLIENT_LABEL}"), format!("--timeout={}s", TIMEOUT.as_secs()));
    storage.cluster.run(&["drain", node, "--delete-emptydir-data", &selector, &timeout]).map(drop)
}

pub(super) fn wait_spread(storage: &Storage, nodes: [&str; 3]) -> Result<()> {
    storage.wait_status(&format!("one OSD on each of {nodes:?}"), |status| {
        items(&status["osds"]).map(|osd| text(&osd["node"])).collect::<BTreeSet<_>>() == nodes.into()
    })?;
    storage.wait_ready()
}

/// The OSDs are filled until Ceph blocks writes. A larger `osds.size` ends that.
pub(crate) fn full_cluster_grows(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let cluster = &storage.cluster;
        // A CephFS client would get ENOSPC.
        let written = Writer::start(storage, None)?.stop()?;
        let bench = |words: &[&str]| {
            let mut command = cluster.plugin();
            command.args(["rados", "--pool=rbd", "bench", "3000", "write"]).args(words);
            command
        };
        kube::ok(&mut bench(&["--no-cleanup", "--max-objects", FILL_OBJECTS, "-t", "4"]))?;
        let list_objects = || kube::ok(cluster.plugin().args(["rados", "--pool=rbd", "ls"]));
        let filled = list_objects()?;
        // Slowly, because the monitors learn the OSDs' usage only every few seconds.
        let mut trickle =
            bench(&["--run-name=slow", "-b", "128K", "-t", "1"]).stdout(Stdio::null()).spawn()?;
        let full =
            storage.wait_status("a full OSD", |status| condition(status, "Available")["reason"] == "Full");
        kill_process(Pid::from_child(&trickle), Signal::TERM)?;
        trickle.wait()?;
        println!("    full at {} %", full?["usedPercent"]);
        ensure!(cluster.plugin().arg("doctor").output()?.status.code() == Some(3), "doctor is not alarmed");

        storage.patch(json!({"osds": {"size": "10Gi"}}))?;
        for id in 0..3 {
            let claim = format!("ceph-osd-{id}");
            let field = |path: &str| {
                cluster.run(&["get", "pvc", &claim, "-o", &format!("jsonpath={{.spec.{path}}}")])
            };
            wait::until("the PVC's new size", TIMEOUT, || {
                Ok((field("resources.requests.storage")? == "10Gi").then_some(()))
            })?;
            world.lab()?.expand_volume(&field("volumeName")?)?;
            cluster.run(&[
                "patch",
                "pvc",
                &claim,
                "--subresource=status",
                "-p",
                r#"{"status": {"capacity": {"storage": "10Gi"}}}"#,
            ])?;
        }
        storage.wait_ready()?;
        let usage: Value = serde_json::from_str(&storage.ceph(&["osd", "df", "-f", "json"])?)?;
        for osd in items(&usage["nodes"]) {
            let number = |field: &str| osd[field].as_f64().unwrap_or_default();
            ensure!(
                number("kb") > 10e6 && number("utilization") < 25.0 && number("crush_weight") > 0.009,
                "an OSD has not grown: {osd}"
            );
        }
        let left = list_objects()?;
        ensure!(filled.lines().all(|name| left.lines().any(|it| it == name)), "objects are missing");
        written.verify()?;
        Writer::start(storage, None)?.stop()?.verify()
    })
}

/// Each volume moves only within its zone. An OSD moves to the other node of its zone, or waits if there is none. Then the
/// OSDs, which are files, grow.
pub(crate) fn zonal(world: &World) -> Result<()> {
    const ZONE: &str = "topology.kubernetes.io/zone";
    with_operator(world, |storage, mut sample| {
        let cluster = &storage.cluster;
        world.delete_cluster(cluster)?;
        for (zone, nodes) in [("a", &["n1", "n4"][..]), ("b", &["n2", "n5"]), ("c", &["n3"])] {
            cluster
                .run(&[&["label", "--overwrite", "nodes"], nodes, &[&format!("{ZONE}={zone}")]].concat())?;
            world.lab()?.add_volume_for((ZONE, zone), &format!("zone-{zone}"), None)?;
        }
        set_pool(storage, &["n1", "n2", "n3"])?;
        let spec = &mut sample.storage["spec"];
        spec["osds"] = json!({"size": "5Gi", "storageClassName": PORTABLE_CLASS, "volumeMode": "Filesystem"});
        (spec["failureDomain"], spec["placement"]) =
            ("zone".into(), json!({"nodeSelector": {POOL: "storage"}}));
        create(storage, &sample)?;
        let before = storage.ceph(&["osd", "crush", "dump"])?;
        let mut writer = Writer::start(storage, None)?;
        set_pool(storage, &["n1", "n2", "n3", "n4", "n5"])?;
        drain(storage, "n1")?;
        wait_spread(storage, ["n2", "n3", "n4"])?;
        cluster.run(&["uncordon", "n1"])?;
        drain(storage, "n3")?;
        storage.wait_status("an OSD that waits for a node", |status| {
            status["osds"].to_string().contains("no node of its failure domain is free")
        })?;
        writer.wait_for_writes()?;
        cluster.run(&["uncordon", "n3"])?;
        wait_spread(storage, ["n2", "n3", "n4"])?;
        ensure!(storage.ceph(&["osd", "crush", "dump"])? == before, "the CRUSH map has changed");

        storage.patch(json!({"osds": {"size": "8Gi"}}))?;
        storage.wait_ready()?;
        let usage: Value = serde_json::from_str(&storage.ceph(&["osd", "df", "-f", "json"])?)?;
        let has_grown =
            |osd: &Value| osd["kb"].as_f64() > Some(7e6) && osd["utilization"].as_f64() < Some(10.0);
        ensure!(items(&usage["nodes"]).all(has_grown), "an OSD has not grown: {usage}");
        record_gaps(world, &mut writer, "zonal OSDs moved and expanded", RESTART_GAP)?;
        writer.stop()?.verify()?;
        cluster.run(&["label", "nodes", "--all", &format!("{ZONE}-")]).map(drop)
    })
}

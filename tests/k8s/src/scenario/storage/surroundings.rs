//! Metrics, NetworkPolicies, snapshot classes, and the host network for clients outside.

use std::io::Write;
use std::net::TcpStream;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::{RESTART_GAP, record_gaps, with_sample};
use crate::cluster::condition;
use crate::scenario::install::program_from;
use crate::scenario::outside::assign_load_balancer_ip;
use crate::storage::{Storage, TIMEOUT, Writer, items, text};
use crate::world::World;

const SNAPSHOT_CRD: &str = "volumesnapshotclasses.snapshot.storage.k8s.io";

/// A running cluster gets each of them while a client writes.
pub(crate) fn fit(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let cluster = &storage.cluster;
        cluster.run(&["label", "cephstorage", "ceph", "sample-"])?;
        let mut writer = Writer::start(storage, None)?;
        storage.patch(
            json!({"metrics": true, "network": {"policies": true}, "csi": {"snapshotClasses": true}}),
        )?;
        storage.wait_status("the missing CRD to be reported", |status| {
            text(&condition(status, "Ready")["message"]).contains("needs the snapshot CRDs")
        })?;
        storage.apply(&[&snapshot_crd()])?;
        storage.wait_ready()?;
        let drivers = cluster.run(&["get", SNAPSHOT_CRD, "-o", "jsonpath={.items[*].driver}"])?;
        ensure!(
            drivers == "cephfs.csi.ceph.com rbd.csi.ceph.com",
            "the snapshot classes have the drivers {drivers}"
        );
        wait::until("Ceph's metrics", TIMEOUT, || {
            Ok(scrape(storage)?.contains("ceph_osd_up{").then_some(()))
        })?;
        check_policy(world, storage)?;

        cluster.run(&["label", "namespace", &cluster.namespace, "pod-security.kubernetes.io/enforce-"])?;
        storage.patch(
            json!({"network": {"hostNetwork": true, "policies": false}, "csi": {"snapshotClasses": false}}),
        )?;
        cluster.patch(json!({"network": {"expose": {"type": "LoadBalancer"}}}))?;
        wait::until("three monitors with load balancers", TIMEOUT, || {
            assign_load_balancer_ip(cluster)?;
            Ok((text(&cluster.status()?["endpoints"]["monHost"]).matches("v2:10.99.0.").count() == 3)
                .then_some(()))
        })?;
        cluster.wait_idle(3, TIMEOUT)?;
        storage.wait_ready()?;
        let left = cluster.run(&[
            "get",
            &format!("networkpolicy,{SNAPSHOT_CRD}"),
            "-l",
            "moncluster.io/storage",
            "-o",
            "name",
        ])?;
        ensure!(left.is_empty(), "these were not deleted: {left}");
        let bench = ["rados", "--pool=rbd", "bench", "3", "write", "-b", "4096"];
        program_from(world, cluster, &world.lab()?.outside()?, &bench)?;
        record_gaps(world, &mut writer, "move to the host network", RESTART_GAP)?;
        writer.stop()?.verify()?;
        cluster.run(&["delete", "crd", SNAPSHOT_CRD])?;
        world.delete_cluster(cluster)
    })
}

/// Returns what the managers serve on the port that the chart's PodMonitor names.
fn scrape(storage: &Storage) -> Result<String> {
    let mut all = String::new();
    for pod in storage.pods()? {
        for port in items(&pod["spec"]["containers"][0]["ports"]).filter(|port| port["name"] == "metrics") {
            let address = format!("{}:{}", text(&pod["status"]["podIP"]), port["containerPort"]);
            if let Ok(mut manager) = TcpStream::connect(address) {
                manager.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
                all += &std::io::read_to_string(manager).unwrap_or_default();
            }
        }
    }
    Ok(all)
}

/// Without a default-deny policy the lab enforces none, so this compares it with the daemons' sockets.
fn check_policy(world: &World, storage: &Storage) -> Result<()> {
    let policy = storage.cluster.run(&["get", "networkpolicy", "ceph-daemons", "-o", "jsonpath={.spec}"])?;
    let policy: Value = serde_json::from_str(&policy)?;
    let allows = |direction: &str, port: u64| {
        let mut ranges = items(&policy[direction]).flat_map(|rule| items(&rule["ports"]));
        ranges.any(|it| {
            (it["port"].as_u64()..=it["endPort"].as_u64().or_else(|| it["port"].as_u64()))
                .contains(&Some(port))
        })
    };
    for pod in storage.pods()? {
        let sockets = std::fs::read_to_string(format!(
            "/proc/{}/net/tcp",
            world.container_process(&pod)?.as_raw_nonzero()
        ))?;
        ensure!(sockets.lines().count() > 1, "{} has no socket", pod["metadata"]["name"]);
        for line in sockets.lines().skip(1) {
            let port = |field: &str| u64::from_str_radix(field.rsplit(':').next().unwrap_or_default(), 16);
            let [_, local, remote, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else { continue };
            ensure!(
                allows("ingress", port(local)?) || allows("egress", port(remote)?),
                "the policy blocks {line}"
            );
        }
    }
    Ok(())
}

/// Returns a CRD with the name of Kubernetes' own, and no schema.
fn snapshot_crd() -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": SNAPSHOT_CRD, "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"}},
        "spec": {
            "group": "snapshot.storage.k8s.io", "scope": "Cluster",
            "names": {"kind": "VolumeSnapshotClass", "plural": "volumesnapshotclasses"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
        },
    })
}

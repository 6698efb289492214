//! From bare disks to pods that write to PVCs, through the ceph-csi that the chart installs.

mod writer;

use std::fs::{self, File};
use std::io::Write;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use self::writer::{HOME, Writer};
use crate::cluster::{Cluster, condition};
use crate::csi::{self, show};
use crate::storage::{Storage, text};
use crate::world::{MON_NAMESPACE, World};
use crate::{kube, lab};

const TIMEOUT: Duration = Duration::from_secs(420);
const TAINT: &str = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute";
const CLASS: &str = "default-ceph-cephfs";

/// Follows docs/guides/tutorial.md. Synced writes then survive an expansion, a snapshot and its restore, the
/// replacement of all monitors, and the death of their node.
pub(crate) fn from_bare_disks(world: &World) -> Result<()> {
    let storage = Storage::new(&world.kube, "default");
    let run = || {
        let disks = create_cluster(world, &storage)?;
        install_driver(world, &storage, disks)?;
        let mut shared = Writer::start(&world.kube, &storage, "shared", 0)?;
        expand(&storage.cluster)?;
        shared.wait_for_writes()?;
        restore_snapshot(&storage)?;
        // An upgrade without the values must not end the updates of the monitor list.
        world.install()?;
        replace_monitors(&storage.cluster)?;
        println!("    mounting the restored snapshot");
        let restored = Writer::start(&world.kube, &storage, "restored", shared.synced)?;
        kill_node(world, &storage.cluster, [shared, restored])?;
        remove(world, &storage)
    };
    run().map_err(|error| storage.with_diagnostics(&error))
}

/// Returns the argument of `helm` that lists the disks.
fn create_cluster(world: &World, storage: &Storage) -> Result<String> {
    let lab = world.lab()?;
    world.restore_nodes()?;
    world.install()?;
    world.delete_cluster(&Cluster::new(&world.kube, MON_NAMESPACE, "ceph"))?;
    let mut nodes: Vec<_> = (1..=4).map(|it| json!({"name": lab::node_name(it)})).collect();
    let devices = ["sda", "sdb", "sdc"].map(|it| lab.create_device(it, 10 << 30));
    let devices = devices.into_iter().collect::<Result<Vec<_>>>()?;
    for (node, device) in nodes.iter_mut().zip(&devices) {
        node["disks"] = json!([{"path": device, "size": "10Gi"}]);
    }
    File::options().write(true).open(&devices[0])?.write_all(b"a user's data")?;
    let directory = devices[0].with_file_name("monitors");
    let disks =
        format!("--set-json=localStorage={}", json!({"nodes": nodes, "monitors": {"directory": directory}}));
    world.install_with(std::slice::from_ref(&disks))?;

    let mut sample = storage.read_sample_at("charts/moncluster/samples/bare-metal.yaml")?;
    sample.monitors["spec"]["hostFailure"]["timeout"] = "5s".into();
    sample.monitors["spec"]["healing"] = json!({"maxReplacementsPerHour": 10});
    // A kernel client would outlive its node, because all nodes share one kernel.
    sample.storage["spec"]["csi"] = json!({"cephfsMounter": "fuse"});
    storage.apply(&[&sample.monitors, &sample.storage])?;
    storage.wait_status("the disk with data to be refused", |it| {
        it["osds"].to_string().contains("is not blank")
    })?;
    kube::ok(Command::new("blkdiscard").args(["--zeroout", "--length=4MiB"]).arg(&devices[0]))?;
    storage.wait_ready()?;
    ensure!(
        fs::read_dir(directory)?.count() == 7,
        "not three stores, and a free directory on each of four nodes"
    );
    Ok(disks)
}

fn install_driver(world: &World, storage: &Storage, disks: String) -> Result<()> {
    wait_for_doctor(storage, "no node runs cephfs.csi.ceph.com or rbd.csi.ceph.com")?;
    // The driver's first request is then for this PVC.
    create_claim(storage, "shared", "ReadWriteMany", "1Gi", Value::Null)?;
    world.install_with(&[csi::prepare(&world.kube)?, vec![disks]].concat())?;
    show(&storage.cluster, &["get", "-n", csi::NAMESPACE, "deployments,daemonsets"])?;
    csi::run_sample(&storage.cluster)?;
    let failures = storage.cluster.run(&["get", "events", "--field-selector=reason=ProvisioningFailed"])?;
    ensure!(!failures.contains("monitor list"), "the driver has started without its monitors:\n{failures}");
    storage.cluster.run(&["delete", "-f", csi::POD_SAMPLE])?;

    create_claim(
        storage,
        "typo",
        "ReadWriteOnce",
        "1Gi",
        json!({"kind": "PersistentVolumeClaim", "name": "nowhere"}),
    )?;
    wait_for_doctor(storage, r#""nowhere" not found"#)?;
    storage.cluster.run(&["delete", "pvc", "typo"]).map(drop)
}

fn wait_for_doctor(storage: &Storage, part: &str) -> Result<()> {
    storage.wait_status(part, |it| text(&condition(it, "CsiReady")["message"]).contains(part))?;
    let doctor = String::from_utf8(storage.cluster.plugin().arg("doctor").output()?.stdout)?;
    println!(
        "    {}",
        doctor.lines().find(|it| it.contains(part)).with_context(|| format!("doctor says:\n{doctor}"))?
    );
    Ok(())
}

fn create_claim(storage: &Storage, name: &str, mode: &str, size: &str, source: Value) -> Result<String> {
    storage.apply(&[&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {
            "storageClassName": CLASS, "accessModes": [mode], "dataSource": source,
            "resources": {"requests": {"storage": size}},
        },
    })])
}

fn expand(cluster: &Cluster) -> Result<()> {
    show(
        cluster,
        &["patch", "pvc", "shared", "-p", r#"{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}"#],
    )?;
    cluster.run(&["wait", "--for=jsonpath={.status.capacity.storage}=2Gi", "--timeout=5m", "pvc/shared"])?;
    wait::until("the new size in the pod", TIMEOUT, || {
        Ok(cluster
            .run(&["exec", "deployment/shared", "--", "df", "-m", "/data"])?
            .contains(" 2048 ")
            .then_some(()))
    })
}

fn restore_snapshot(storage: &Storage) -> Result<()> {
    let controller = csi::images().context(csi::NO_IMAGES)?.join("snapshot-controller.yaml");
    kube::ok(storage.cluster.kubectl().args(["-n", "kube-system", "apply", "-f"]).arg(controller))?;
    storage.cluster.run(&["wait", "--for=condition=Established", "crd", "--all"])?;
    storage.patch(json!({"csi": {"snapshotClasses": true}}))?;
    storage.cluster.run(&["wait", "--for=create", "--timeout=5m", "volumesnapshotclass", CLASS])?;
    storage.apply(&[&json!({
        "apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshot", "metadata": {"name": "shared"},
        "spec": {"volumeSnapshotClassName": CLASS, "source": {"persistentVolumeClaimName": "shared"}},
    })])?;
    let source = json!({"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "shared"});
    create_claim(storage, "restored", "ReadWriteOnce", "2Gi", source)?;
    show(&storage.cluster, &["wait", "--for=jsonpath={.status.phase}=Bound", "--timeout=7m", "pvc/restored"])
        .map(drop)
}

fn replace_monitors(cluster: &Cluster) -> Result<()> {
    let old = cluster.target()?;
    for name in cluster.names()? {
        println!("    replacing mon.{name}");
        kube::ok(cluster.plugin().args(["replace", &name, "--wait"]))?;
        cluster.wait_idle(3, TIMEOUT)?;
    }
    ensure!(cluster.target()?.monitors.iter().all(|it| !old.monitors.contains(it)), "an address was kept");
    Ok(())
}

fn kill_node(world: &World, cluster: &Cluster, mut writers: [Writer<'_>; 2]) -> Result<()> {
    writers.iter_mut().try_for_each(Writer::wait_for_writes)?;
    show(cluster, &["get", "pods", "-A", &format!("--field-selector=spec.nodeName={HOME}")])?;
    world.lab()?.kill_node(lab::node_number(HOME)?)?;
    cluster.run(&["wait", "--for=condition=Ready=Unknown", "--timeout=5m", "node", HOME])?;
    let start = Instant::now();
    show(cluster, &["taint", "node", HOME, TAINT])?;
    // A ReadWriteOnce volume stays attached until Kubernetes' pod garbage collector has run, which it does every 20 s.
    for (writer, (mode, target)) in writers.iter_mut().zip([("ReadWriteMany", 15), ("ReadWriteOnce", 35)]) {
        writer.wait_for_new_pod()?;
        world.timings.time(
            &format!("out-of-service to the first write, {mode}"),
            start.elapsed(),
            Duration::from_secs(target),
        );
    }
    world.restore_nodes()?;
    cluster.run(&["taint", "node", HOME, &format!("{TAINT}-")])?;
    writers.iter_mut().try_for_each(Writer::wait_for_writes)
}

/// Deletes the volumes, the cluster and what the chart keeps, as docs/guides/storage.md says.
fn remove(world: &World, storage: &Storage) -> Result<()> {
    let cluster = &storage.cluster;
    cluster.run(&[
        "delete",
        "deployment,volumesnapshot,pvc",
        "shared",
        "restored",
        "--ignore-not-found",
        "--timeout=5m",
    ])?;
    wait::until("the volumes to be deleted", TIMEOUT, || {
        Ok((!world.kube.get_text("/api/v1/persistentvolumes")?.contains(CLASS)).then_some(()))
    })?;
    let left = storage.ceph(&["fs", "subvolume", "ls", "cephfs", "csi"])?;
    ensure!(left.trim() == "[]", "subvolumes are left: {left}");
    cluster.run(&["get", "-n", csi::NAMESPACE, "daemonset/csi-cephfs-node"])?;
    let (kinds, own) =
        ("pvc,service,secret,configmap,storageclass,volumesnapshotclass", "moncluster.io/cluster=ceph");
    cluster.run(&["delete", "cephstorage/ceph", "moncluster/ceph", "--timeout=5m"])?;
    cluster.run(&["delete", kinds, "-l", own, "--timeout=5m"])?;
    let left = cluster.run(&["get", kinds, "-o=name"])?;
    ensure!(!left.contains("ceph"), "these objects are left:\n{left}");
    world.delete_cluster(cluster)?;
    let kept =
        "app.kubernetes.io/instance=moncluster,app.kubernetes.io/component in (csi,local-storage,namespace)";
    cluster.run(&[
        "delete",
        "namespace,csidriver,clusterrole,clusterrolebinding,pv,storageclass",
        "-l",
        kept,
    ])?;
    world.install()
}

/// The chart does not replace a driver that is installed. The operator adds its cluster to that driver's ConfigMap.
pub(crate) fn beside_another_driver(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let (other, labels) = (json!({"clusterID": "other", "monitors": ["192.0.2.1"]}), json!({"app": "other"}));
    let storage = Storage::new(&world.kube, "default");
    let metadata = |name: &str| json!({"name": name, "labels": labels});
    storage.apply(&[
        &json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": metadata("rbd.csi.ceph.com"), "spec": {}}),
        &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata("list"), "data": {"config.json": json!([other]).to_string()}}),
        &json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata("plugin"), "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {
                "containers": [{"name": "plugin", "image": "localhost/pause:lab"}],
                "volumes": [
                    {"name": "socket-dir", "hostPath": {"path": "/var/lib/kubelet/plugins/rbd.csi.ceph.com"}},
                    {"name": "ceph-csi-config", "configMap": {"name": "list"}},
                ],
            }},
        }}),
    ])?;
    let check = || {
        storage.cluster.run(&["rollout", "status", "--timeout=5m", "daemonset/plugin"])?;
        world.install_with(&["--set=csi.install=true,csi.drivers={rbd}".into()])?;
        ensure!(
            world.kube.find(&format!("/api/v1/namespaces/{}", csi::NAMESPACE))?.is_none(),
            "a second driver is installed"
        );
        let read = |namespace: &str, name: &str| -> Result<Value> {
            let map = world.kube.get(&format!("/api/v1/namespaces/{namespace}/configmaps/{name}"))?;
            Ok(serde_json::from_str(text(&map["data"]["config.json"]))?)
        };
        wait::until("both entries", TIMEOUT, || {
            Ok((read("default", "list")? == json!([other, read(&cluster.namespace, "ceph-client")?[0]]))
                .then_some(()))
        })
    };
    let result = check();
    world.install()?;
    storage.cluster.run(&[
        "delete",
        "csidriver,configmap,daemonset",
        "-l",
        "app=other",
        "--cascade=foreground",
    ])?;
    result
}

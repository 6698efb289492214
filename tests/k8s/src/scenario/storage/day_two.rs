//! Entries of the runbook's storage chapter, and the deletion guard.

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::{Signal, kill_process};
use serde_json::json;

use super::portable::with_portable;
use super::{RESTART_GAP, record_gaps};
use crate::cluster::condition;
use crate::kube;
use crate::storage::{Sample, Storage, TIMEOUT, Writer, text};
use crate::world::World;

/// A crash reaches `ceph crash`, an OSD is stopped and started, a pause is reported, and the CSI keys can unfence.
pub(crate) fn crash_and_maintenance(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let cluster = &storage.cluster;
        let mut writer = Writer::start(storage, None)?;
        let pod = cluster.pod("ceph-osd-0-0")?.context("osd.0 has no pod")?;
        kill_process(world.container_process(&pod)?, Signal::SEGV)?;
        wait::until("the crash report", TIMEOUT, || {
            Ok(storage.ceph(&["crash", "ls-new"])?.contains("osd.0").then_some(()))
        })?;
        storage.ceph(&["crash", "archive-all"])?;
        let target = storage.ceph(&["tell", "osd.0", "config", "get", "osd_memory_target"])?;
        ensure!(target.contains(&(896 << 20).to_string()), "the memory target is {target}");

        storage.patch(json!({"osds": {"stopped": [1]}}))?;
        wait::until("osd.1 to stop", TIMEOUT, || Ok(cluster.pod("ceph-osd-1-0")?.is_none().then_some(())))?;
        println!("    osd.1: {}", storage.wait_osd(1, "Down")?);
        writer.wait_for_writes()?;
        storage.patch(json!({"osds": {"stopped": null}}))?;
        storage.wait_ready()?;
        record_gaps(world, &mut writer, "OSD crashed, and another stopped", RESTART_GAP)?;

        storage.ceph(&["osd", "pause"])?;
        storage
            .wait_status("the pause", |status| condition(status, "Available")["reason"] == "OsdsPaused")?;
        storage.ceph(&["osd", "unpause"])?;
        for user in ["client.csi-rbd-rbd", "client.csi-cephfs-cephfs"] {
            let key = format!("--key={}", storage.ceph(&["auth", "get-key", user])?);
            for verb in ["add", "rm"] {
                storage.ceph(&["--name", user, &key, "osd", "blocklist", "range", verb, "192.0.2.1/32"])?;
            }
        }
        let images = kube::ok(cluster.plugin().args(["rbd", "ls"]))?;
        ensure!(images.contains("writer-"), "rbd ls says: {images}");
        storage.wait_ready()?;
        writer.stop()?.verify()
    })
}

/// The PVCs of all OSDs are deleted, and taken back as the runbook says. Clients keep writing.
pub(crate) fn osd_pvcs_deleted(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let run = |line: &str| storage.cluster.run(&line.split(' ').collect::<Vec<_>>());
        let writer = Writer::start(storage, None)?;
        let osds = "moncluster.io/storage=ceph";
        run(&format!("delete pvc -l {osds} --wait=false"))?;
        println!("    osd.0: {}", storage.wait_osd(0, "Lost")?);
        let volumes = run(&format!("get pvc -l {osds} -o jsonpath={{..volumeName}}"))?;
        run(&format!(
            r#"patch pv {} -p {{"spec":{{"persistentVolumeReclaimPolicy":"Retain"}}}}"#,
            volumes.trim()
        ))?;
        for id in 0..3 {
            wait::until("ok-to-stop", TIMEOUT, || {
                Ok(storage.ceph(&["osd", "ok-to-stop", &id.to_string()]).ok())
            })?;
            run(&format!("delete pod ceph-osd-{id}-0"))?;
            run(&format!("wait --for=delete --timeout=5m pvc/ceph-osd-{id}"))?;
            print!("{}", kube::ok(storage.cluster.plugin().args(["adopt", "-c", "ceph", "--no-monitors"]))?);
            storage.wait_osd(id, "Up")?;
            writer.wait_for_writes()?;
        }
        storage.wait_ready()?;
        writer.stop()?.verify()
    })
}

/// Both objects are deleted while a PV uses the storage. That is taken back, and repeated. Clients keep writing until
/// the PV is gone.
pub(crate) fn deletion_guard(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let cluster = &storage.cluster;
        let objects = super::read_objects(storage)?;
        let writer = Writer::start(storage, None)?;
        storage.apply(&[&json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "in-use"},
            "spec": {
                "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "own",
                "csi": {"driver": "rbd.csi.ceph.com", "volumeHandle": "x", "volumeAttributes": {"clusterID": cluster.status()?["fsid"]}},
            },
        })])?;
        wait::until("the guard", TIMEOUT, || {
            Ok(storage.object()?["metadata"]["finalizers"].is_array().then_some(()))
        })?;
        let mut written = None;
        let held = (|| {
            for kind in ["cephstorage", "moncluster"] {
                let refused = cluster.run(&["delete", kind, "ceph", "--cascade=foreground", "--wait=false"]);
                ensure!(
                    refused.as_ref().is_err_and(|it| it.to_string().contains("force-delete")),
                    "{refused:?}"
                );
                cluster.run(&["delete", kind, "ceph", "--wait=false"])?;
            }
            let status = storage.wait_status("the deletion to wait", |status| {
                condition(status, "Deletable")["status"] == "False"
            })?;
            println!("    {}", text(&condition(&status, "Deletable")["message"]));
            // The operator still repairs both.
            cluster.run(&[
                "delete",
                "statefulset",
                "ceph-osd-0",
                &format!("ceph-mon-{}", cluster.peon()?.name),
                "--cascade=foreground",
            ])?;
            storage.wait_ready()?;
            cluster.wait_idle(3, TIMEOUT)?;
            take_back_deletion(storage, &objects)?;
            cluster.run(&["delete", "moncluster/ceph", "cephstorage/ceph", "--wait=false"])?;
            writer.wait_for_writes()?;
            written = Some(writer.stop()?);
            Ok(())
        })();
        cluster.run(&["delete", "pv", "in-use"])?;
        held?;
        storage.wait_stopped()?;
        wait::until("the MonCluster to be gone", TIMEOUT, || Ok(cluster.object()?.is_none().then_some(())))?;
        super::create(storage, &objects)?;
        written.context("the writer has not stopped")?.verify()
    })
}

/// Follows the runbook. No pod or Secret may be replaced.
fn take_back_deletion(storage: &Storage, objects: &Sample) -> Result<()> {
    let run = |line: &str| storage.cluster.run(&line.split(' ').collect::<Vec<_>>());
    let uids = || {
        run(
            "get pods,secrets -l moncluster.io/cluster,app.kubernetes.io/component!=version -o jsonpath={..metadata.uid}",
        )
    };
    let wait_for_owners = |count: usize| {
        wait::until("the StatefulSets' owners", TIMEOUT, || {
            let owners =
                run("get statefulset -l moncluster.io/cluster=ceph -o jsonpath={..ownerReferences}")?;
            Ok((owners.matches("uid").count() == count).then_some(()))
        })
    };
    let before = uids()?;
    storage.cluster.patch(json!({"deletionPolicy": "Retain"}))?;
    run("delete moncluster/ceph cephstorage/ceph --cascade=orphan --wait=false")?;
    wait_for_owners(0)?;
    run("annotate cephstorage/ceph moncluster.io/force-delete=true")?;
    run("wait --for=delete --timeout=5m moncluster/ceph cephstorage/ceph")?;
    super::create(storage, objects)?;
    wait_for_owners(storage.pods()?.len() + 3)?;
    ensure!(uids()? == before, "a pod or Secret was replaced");
    Ok(())
}

//! Follows the runbook's "Every store is lost" and "The namespace is deleted" with a CephStorage.

use anyhow::{Result, ensure};
use serde_json::json;

use super::portable::with_portable;
use super::{create, read_objects, with_operator};
use crate::cluster::condition;
use crate::kube;
use crate::lab::{BLOCK_CLASS, PORTABLE_CLASS};
use crate::scenario::backup;
use crate::storage::{SAMPLE_RELEASE, Storage, TIMEOUT, Writer, text};
use crate::world::World;

/// A CephStorage on one node gets a block OSD and more data after a backup, and then loses all monitor PVCs.
pub(crate) fn on_one_node(world: &World) -> Result<()> {
    with_operator(world, |storage, mut sample| {
        world.delete_cluster(&storage.cluster)?;
        let node = json!({"kubernetes.io/hostname": "n4"});
        sample.storage["spec"]["placement"] = json!({"nodeSelector": node});
        sample.storage["spec"]["failureDomain"] = "osd".into();
        create(storage, &sample)?;
        storage.wait_health_ok()?;
        let result = lose_and_restore(world, storage);
        backup::clean_up(&storage.cluster)?;
        result
    })
}

fn lose_and_restore(world: &World, storage: &Storage) -> Result<()> {
    let cluster = &storage.cluster;
    let writer = Writer::start(storage, None)?;
    let name = backup::back_up(cluster)?;
    world.lab()?.add_block_volume(4, "after-backup")?;
    storage.patch(json!({"osds": {"count": 4, "volumeMode": "Block", "storageClassName": BLOCK_CLASS}}))?;
    storage.wait_ready()?;
    let written = writer.stop()?;

    cluster.patch(json!({"paused": true}))?;
    cluster.members()?.iter().try_for_each(|member| backup::delete_store(cluster, member))?;
    cluster.patch(json!({"paused": false}))?;

    storage.patch(json!({"paused": true}))?;
    cluster.run(&["delete", "statefulset", "-l", "moncluster.io/storage=ceph", "--cascade=foreground"])?;
    let status = backup::recover(cluster, &name)?;
    ensure!(status["phase"] == "Succeeded", "{status}");
    cluster.wait_idle(3, TIMEOUT)?;
    storage.patch(json!({"paused": false}))?;
    resume(storage)?;
    written.verify()?;
    storage.wait_health_ok().map(drop)
}

/// Waits until the operator has imported the maps and started the OSDs, and resumes the file system.
fn resume(storage: &Storage) -> Result<()> {
    storage.wait_status("the end of the OSD map's pause", |status| {
        text(&condition(status, "Ready")["message"]).contains("a file system is not joinable")
    })?;
    let failed = storage.cluster.run(&[
        "get",
        "events",
        "--field-selector=reason=ImportFailed",
        "-o",
        "jsonpath={..message}",
    ])?;
    ensure!(failed.is_empty(), "{failed}");
    storage.ceph(&["fs", "restore", "resume", "cephfs", "1", "--yes-i-really-mean-it"])?;
    storage.wait_ready()
}

/// The namespace is deleted, and recovered into another from the volumes. That is deleted too, and recovered from a
/// backup and the OSDs' volumes.
pub(crate) fn namespace_deleted(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let second = Storage::new(&world.kube, "recovered");
        let result = recover_twice(world, storage, &second).map_err(|error| second.with_diagnostics(&error));
        storage.cluster.run(&["delete", "namespace", "recovered", "--ignore-not-found", "--timeout=300s"])?;
        world.create_namespaces()?;
        // The next scenario deletes all volumes, which the backups' PVC would prevent.
        storage.cluster.run(&["label", "pvc", "--all", "--overwrite", "moncluster.io/cluster=ceph"])?;
        result
    })
}

fn recover_twice(world: &World, first: &Storage, second: &Storage) -> Result<()> {
    let mut objects = read_objects(first)?;
    let early = Writer::start(first, None)?.stop()?;
    let image = format!("--image=localhost/ceph:{SAMPLE_RELEASE}");
    move_volumes(world, first, second, &[&image])?;
    create(second, &objects)?;
    early.verify_in(second)?;

    let spec = json!({"accessModes": ["ReadWriteOnce"], "storageClassName": PORTABLE_CLASS, "resources": {"requests": {"storage": "1Gi"}}});
    second.apply(&[&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": spec})])?;
    let mut backup = json!({"interval": "0s", "persistentVolumeClaim": {"claimName": "backups"}});
    second.cluster.patch(json!({"backup": backup}))?;
    backup["restoreFrom"] =
        kube::ok(second.cluster.plugin().args(["backup", "--wait"]))?.lines().last().into();
    second.ceph(&["osd", "pool", "create", "later", "1"])?;
    second.ceph(&["osd", "pool", "application", "enable", "later", "rbd"])?;
    let late = Writer::start(second, None)?.stop()?;

    move_volumes(world, second, first, &["--no-monitors", "--pvc=backups"])?;
    objects.monitors["spec"]["backup"] = backup;
    first.apply(&[&objects.monitors, &objects.storage])?;
    resume(first)?;
    first.cluster.wait_idle(3, TIMEOUT)?;
    ensure!(
        first.ceph(&["osd", "pool", "ls"])?.contains("later"),
        "the pool that is newer than the backup is lost"
    );
    early.verify_in(first)?;
    late.verify_in(first)
}

/// Deletes a namespace, and adopts its volumes in a new one.
fn move_volumes(world: &World, from: &Storage, to: &Storage, flags: &[&str]) -> Result<()> {
    let old = &from.cluster.namespace;
    from.cluster.run(&["delete", "namespace", old, "--timeout=300s"])?;
    world.create_namespace(&to.cluster.namespace)?;
    let adopt = |more: &[&str]| {
        kube::ok(to.cluster.plugin().args(["adopt", "-c", "ceph", "--from", old]).args(flags).args(more))
    };
    adopt(&["--dry-run"])?;
    ensure!(to.cluster.run(&["get", "pvc", "-o", "name"])?.is_empty(), "the dry run has created PVCs");
    adopt(&[])?.lines().for_each(|line| println!("    {line}"));
    Ok(())
}

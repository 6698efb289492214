//! Follows the runbook's "Every store is lost" and "The namespace is deleted" with a CephStorage.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::denied::{allow_by_default, deny_by_default};
use super::portable::with_portable;
use super::s3::S3;
use super::{create, read_objects, with_operator};
use crate::cluster::condition;
use crate::kube;
use crate::lab::{BLOCK_CLASS, PORTABLE_CLASS};
use crate::scenario::backup;
use crate::storage::{SAMPLE_RELEASE, Sample, Storage, TIMEOUT, Writer, text};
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
/// backup in S3 and the OSDs' volumes. A third time the backup is on a PVC. Each new namespace denies all traffic.
pub(crate) fn namespace_deleted(world: &World) -> Result<()> {
    with_portable(world, |storage| {
        let others = ["recovered", "restored"].map(|namespace| Storage::new(&world.kube, namespace));
        let result = recover_thrice(world, storage, &others)
            .map_err(|error| others.iter().fold(error, |error, other| other.with_diagnostics(&error)));
        storage.cluster.run(&[
            "delete",
            "namespace",
            "recovered",
            "restored",
            "--ignore-not-found",
            "--timeout=300s",
        ])?;
        world.create_namespaces()?;
        allow_by_default(storage)?;
        // The next scenario deletes all volumes, which the backups' PVC would prevent.
        storage.cluster.run(&["label", "pvc", "--all", "--overwrite", "moncluster.io/cluster=ceph"])?;
        result
    })
}

fn recover_thrice(world: &World, first: &Storage, [second, third]: &[Storage; 2]) -> Result<()> {
    let mut objects = read_objects(first)?;
    // The MonCluster follows this, until S3 needs its own field.
    objects.storage["spec"]["network"]["policies"] = true.into();
    let written = Writer::start(first, None)?.stop()?;
    let image = format!("--image=localhost/ceph:{SAMPLE_RELEASE}");
    move_volumes(world, first, second, &[&image])?;
    create(second, &objects)?;
    written.verify_in(second)?;

    let _server = S3::start()?;
    second.cluster.patch(json!({"network": {"policies": true}}))?;
    objects.monitors["spec"]["network"]["policies"] = true.into();
    second.apply(&[&S3::secret()])?;
    let s3 = json!({"interval": "0s", "s3": {"url": "s3://ceph/mon", "configSecretRef": {"name": "s3"}}});
    restore_elsewhere(second, third, objects.clone(), s3, || {
        move_volumes(world, second, third, &["--no-monitors"])?;
        third.apply(&[&S3::secret()]).map(drop)
    })?;

    let spec = json!({"accessModes": ["ReadWriteOnce"], "storageClassName": PORTABLE_CLASS, "resources": {"requests": {"storage": "1Gi"}}});
    third.apply(&[&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": spec})])?;
    third.cluster.patch(json!({"backup": null}))?;
    let claim = json!({"interval": "0s", "persistentVolumeClaim": {"claimName": "backups"}});
    restore_elsewhere(third, first, objects, claim, || {
        move_volumes(world, third, first, &["--no-monitors", "--pvc=backups"])
    })?;
    written.verify_in(first)
}

/// Takes a backup, creates a pool and writes more data, and restores the backup after `lose` has moved the OSDs' volumes.
fn restore_elsewhere(
    from: &Storage,
    to: &Storage,
    mut objects: Sample,
    mut backup: Value,
    lose: impl FnOnce() -> Result<()>,
) -> Result<()> {
    from.cluster.patch(json!({"backup": backup}))?;
    backup["restoreFrom"] = kube::ok(from.cluster.plugin().args(["backup", "--wait"]))?.lines().last().into();
    let pool = format!("later-{}", from.cluster.namespace);
    from.ceph(&["osd", "pool", "create", &pool, "1"])?;
    from.ceph(&["osd", "pool", "application", "enable", &pool, "rbd"])?;
    let written = Writer::start(from, None)?.stop()?;

    lose()?;
    objects.monitors["spec"]["backup"] = backup;
    to.apply(&[&objects.monitors, &objects.storage])?;
    resume(to)?;
    to.cluster.wait_idle(3, TIMEOUT)?;
    ensure!(
        to.ceph(&["osd", "pool", "ls"])?.contains(&pool),
        "the pool that is newer than the backup is lost"
    );
    written.verify_in(to)
}

/// Deletes a namespace, and adopts its volumes in a new one.
fn move_volumes(world: &World, from: &Storage, to: &Storage, flags: &[&str]) -> Result<()> {
    let old = &from.cluster.namespace;
    from.cluster.run(&["delete", "namespace", old, "--timeout=300s"])?;
    world.create_namespace(&to.cluster.namespace)?;
    deny_by_default(to)?;
    let adopt = |more: &[&str]| {
        kube::ok(to.cluster.plugin().args(["adopt", "-c", "ceph", "--from", old]).args(flags).args(more))
    };
    adopt(&["--dry-run"])?;
    ensure!(to.cluster.run(&["get", "pvc", "-o", "name"])?.is_empty(), "the dry run has created PVCs");
    adopt(&[])?.lines().for_each(|line| println!("    {line}"));
    Ok(())
}

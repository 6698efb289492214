//! Follows the runbook's "Every store is lost" with a CephStorage.

use anyhow::{Result, ensure};
use serde_json::json;

use super::{create, with_operator};
use crate::lab::BLOCK_CLASS;
use crate::scenario::backup;
use crate::storage::{SAMPLE_RELEASE, Storage, TIMEOUT, Writer};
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
    for claim in ["ceph-osd-3", "ceph-osd-2", "ceph-osd-1", "ceph-osd-0"] {
        let log = backup::import_maps(cluster, &format!("localhost/ceph:{SAMPLE_RELEASE}"), claim)?;
        println!("    {claim}: {}", log.lines().next().unwrap_or_default());
    }
    storage.patch(json!({"paused": false}))?;
    let resume = ["fs", "restore", "resume", "cephfs", "1", "--yes-i-really-mean-it"];
    storage.wait_status("the end of the OSD map's pause", |_| storage.ceph(&resume).is_ok())?;
    storage.wait_ready()?;
    written.verify()?;
    storage.wait_health_ok().map(drop)
}

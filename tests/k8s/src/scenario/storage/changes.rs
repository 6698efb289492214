//! Mistakes in the spec, deletion and hibernation.

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::{RESTART_GAP, record_gaps, with_sample};
use crate::cluster::condition;
use crate::storage::{SAMPLE_RELEASE, Storage, TIMEOUT, Writer, items, text};
use crate::world::World;

/// Typos in the image, the resources and the size are reported and can be corrected, while writes continue.
pub(crate) fn typos(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let mut writer = Writer::start(storage, None)?;
        let before = uids(&storage.pods()?);
        storage.patch(json!({"image": {"tag": "typo"}}))?;
        storage.wait_status("the failed pull in the conditions", |status| {
            items(&status["conditions"]).any(|it| text(&it["message"]).contains("ImagePull"))
        })?;
        storage.patch(json!({"image": {"tag": SAMPLE_RELEASE.to_string()}}))?;
        storage.wait_ready()?;
        ensure!(uids(&storage.pods()?) == before, "a mistyped image restarted daemons");

        storage.patch(json!({"osds": {"resources": {"requests": {"memory": "4Ti"}}}}))?;
        storage.wait_status("the rollback", |status| {
            status["rolledBack"].is_object() && status["osdSummary"] == "3/3"
        })?;
        let restarted = uids(&storage.pods()?).iter().filter(|uid| !before.contains(uid)).count();
        ensure!(restarted <= 1, "mistyped resources restarted {restarted} daemons");
        storage.patch(json!({"osds": {"resources": null}}))?;
        storage.wait_ready()?;
        record_gaps(world, &mut writer, "typos in image and resources", RESTART_GAP)?;

        storage.patch(json!({"osds": {"count": 4, "size": "100Gi"}}))?;
        wait::until("the new OSD's pod", TIMEOUT, || storage.cluster.pod("ceph-osd-3-0"))?;
        storage.patch(json!({"osds": {"size": "10Gi"}}))?;
        storage.wait_ready()?;
        storage.patch(json!({"osds": {"count": 3}}))?;
        super::volumes::remove_osd(storage, 1)?;
        record_gaps(world, &mut writer, "OSD added and removed", RESTART_GAP)?;
        writer.stop()?.verify()
    })
}

/// A deleted CephStorage leaves its PVCs, and a new one serves their data.
pub(crate) fn deleted_and_recreated(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let written = Writer::start(storage, None)?.stop()?;
        let before = claims(storage)?;
        let mut manifest = storage.read_sample()?.storage;
        manifest["metadata"]["labels"] = storage.object()?["metadata"]["labels"].take();
        storage.delete()?;
        storage.apply(&[&manifest])?;
        storage.wait_ready()?;
        ensure!(claims(storage)? == before, "the OSDs have other PVCs");
        written.verify()
    })
}

/// Hibernating the MonCluster stops all daemons, and they return with their data.
pub(crate) fn hibernation(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let written = Writer::start(storage, None)?.stop()?;
        storage.cluster.patch(json!({"hibernate": true}))?;
        storage.cluster.wait_status("hibernation", TIMEOUT, |status| {
            (condition(status, "Hibernated")["status"] == "True").then_some(())
        })?;
        storage.wait_stopped()?;
        storage.cluster.patch(json!({"hibernate": false}))?;
        storage.wait_ready()?;
        written.verify()?;
        storage.wait_health_ok().map(drop)
    })
}

fn claims(storage: &Storage) -> Result<Vec<Value>> {
    let claims = storage.list("api/v1", "persistentvolumeclaims")?;
    ensure!(claims.len() >= 3, "the OSDs have {} PVCs", claims.len());
    Ok(uids(&claims))
}

fn uids(objects: &[Value]) -> Vec<Value> {
    objects.iter().map(|object| object["metadata"]["uid"].clone()).collect()
}

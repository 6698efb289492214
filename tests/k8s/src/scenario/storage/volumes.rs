//! Block volumes, and volumes that an OSD must refuse.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::json;

use super::nodes::drain_each_node;
use super::{RESTART_GAP, create, record_gaps, with_operator, with_sample};
use crate::kube;
use crate::lab::{self, BLOCK_CLASS};
use crate::storage::{Storage, Writer};
use crate::world::World;

/// An OSD refuses its volume while that is empty or holds other files, and starts when its own files are back.
pub(crate) fn files_lost(world: &World) -> Result<()> {
    with_sample(world, |storage| {
        let mut writer = Writer::start(storage, None)?;
        let disk = world.lab()?.disk(&volume_of(storage, 0)?)?;
        let aside = tempfile::tempdir_in(disk.join(".."))?;
        move_files(&disk, aside.path())?;
        storage.cluster.delete_pod("ceph-osd-0-0")?;
        println!("    empty: {}", storage.wait_osd(0, "Refused")?);
        ensure!(fs::read_dir(&disk)?.count() == 0, "the OSD wrote to the empty volume");

        let foreign = disk.join("invoices");
        fs::write(&foreign, "foreign")?;
        storage.cluster.delete_pod("ceph-osd-0-0")?;
        storage.wait_status("the foreign file in the status", |status| {
            status["osds"].to_string().contains("invoices")
        })?;
        ensure!(
            fs::read_dir(&disk)?.count() == 1 && fs::read(&foreign)? == b"foreign",
            "the OSD changed the volume"
        );

        fs::remove_file(foreign)?;
        move_files(aside.path(), &disk)?;
        storage.cluster.delete_pod("ceph-osd-0-0")?;
        storage.wait_ready()?;
        record_gaps(world, &mut writer, "OSD's files lost and restored", RESTART_GAP)?;
        writer.stop()?.verify()
    })
}

/// OSDs on block volumes in three zones. A fourth refuses a used volume until it may overwrite it, shares a node
/// while all nodes are drained, refuses its volume after a wipe, and is removed.
pub(crate) fn block_mode(world: &World) -> Result<()> {
    with_operator(world, |storage, mut sample| {
        let (lab, cluster) = (world.lab()?, &storage.cluster);
        world.delete_cluster(cluster)?;
        for number in 1..=3 {
            lab.add_block_volume(number, &format!("blank{number}"))?;
            let zone = format!("topology.kubernetes.io/zone=zone{number}");
            cluster.run(&["label", "--overwrite", "node", &lab::node_name(number), &zone])?;
        }
        sample.storage["spec"]["osds"] = json!({"volumeMode": "Block", "storageClassName": BLOCK_CLASS});
        sample.storage["spec"]["failureDomain"] = "zone".into();
        let result = create(storage, &sample).and_then(|()| add_and_remove_osd(world, storage));
        cluster.run(&["label", "nodes", "--all", "topology.kubernetes.io/zone-"])?;
        result
    })
}

fn add_and_remove_osd(world: &World, storage: &Storage) -> Result<()> {
    let cluster = &storage.cluster;
    let mut writer = Writer::start(storage, None)?;
    let device = world.lab()?.add_block_volume(1, "used")?;
    File::options().write(true).open(&device)?.write_all(b"foreign")?;
    check_refused(storage, &device, || storage.patch(json!({"osds": {"count": 4}})))?;
    cluster.run(&["annotate", "pvc", "ceph-osd-3", "moncluster.io/overwrite=true"])?;
    storage.wait_ready()?;
    let location = storage.ceph(&["osd", "find", "3"])?;
    ensure!(location.contains("\"zone1\"") && location.contains("\"n1\""), "osd.3 is at {location}");
    record_gaps(world, &mut writer, "OSD added on a block volume", RESTART_GAP)?;
    drain_each_node(world, storage, &mut writer, "drain with two OSDs on a node")?;

    cluster.run(&["cordon", "n1"])?;
    cluster.run(&["delete", "pod", "ceph-osd-3-0"])?;
    kube::ok(Command::new("blkdiscard").arg("--force").arg(&device))?;
    check_refused(storage, &device, || cluster.run(&["uncordon", "n1"]).map(drop))?;
    storage.patch(json!({"osds": {"count": 3}}))?;
    remove_osd(storage, 3)?;
    record_gaps(world, &mut writer, "wiped OSD removed", RESTART_GAP)?;
    writer.stop()?.verify()?;
    storage.wait_health_ok().map(drop)
}

/// Checks that osd.3 refuses its device after `start`, and that the device's sparse file is not written to.
fn check_refused(storage: &Storage, device: &Path, start: impl FnOnce() -> Result<()>) -> Result<()> {
    let read_state = || {
        File::open(device)?.sync_all()?;
        let file = fs::metadata(device.with_extension("img"))?;
        anyhow::Ok((file.modified()?, file.blocks()))
    };
    let before = read_state()?;
    start()?;
    println!("    refused: {}", storage.wait_osd(3, "Refused")?);
    ensure!(read_state()? == before, "the OSD wrote to the volume that it refused");
    Ok(())
}

/// Removes an OSD with the plugin, and deletes the PVC, which the operator must have kept.
pub(super) fn remove_osd(storage: &Storage, id: u64) -> Result<()> {
    kube::ok(storage.cluster.plugin().args(["remove-osd", &id.to_string()]))?;
    storage.wait_osd(id, "Removed")?;
    let left = storage.ceph(&["osd", "ls"])?;
    ensure!(left.lines().all(|line| line != id.to_string()), "osd.{id} is still in the OSD map");
    storage.cluster.run(&["delete", "pvc", &format!("ceph-osd-{id}"), "--timeout=300s"])?;
    storage.wait_ready()
}

fn volume_of(storage: &Storage, id: u64) -> Result<String> {
    storage.cluster.run(&["get", "pvc", &format!("ceph-osd-{id}"), "-o", "jsonpath={.spec.volumeName}"])
}

fn move_files(from: &Path, to: &Path) -> Result<()> {
    Ok(fs::read_dir(from)?
        .flatten()
        .try_for_each(|entry| fs::rename(entry.path(), to.join(entry.file_name())))?)
}

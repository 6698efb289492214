//! The upgrade of the chart and the CRDs from the last released version.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;

use super::portable::{drain, prepare, set_pool, wait_spread};
use super::{RESTART_GAP, create, record_gaps, with_operator};
use crate::kube;
use crate::storage::{Storage, TIMEOUT, Writer, text};
use crate::world::{CHART, OPERATOR_NAMESPACE, World};

/// The released operator creates a cluster on portable volumes. The current one takes it over without a restart of an OSD or
/// a change of the CRUSH map, and then keeps the OSDs apart in a drain.
pub(crate) fn upgrade(world: &World) -> Result<()> {
    let release =
        std::env::var_os("PREVIOUS_RELEASE").context("PREVIOUS_RELEASE is not set: use cargo xtask k8s")?;
    let release = PathBuf::from(release);
    with_operator(world, |storage, mut sample| {
        let cluster = &storage.cluster;
        prepare(world, storage, &mut sample)?;
        world.lab()?.import_image(&release.join("image.tar"))?;
        let mut helm = world.kube.helm();
        helm.args(["upgrade", "moncluster"]).arg(release.join(CHART));
        kube::ok(helm.args(["-n", OPERATOR_NAMESPACE, "--wait", "--set", "image.tag=previous"]))?;
        create(storage, &sample)?;
        let images =
            || cluster.run(&["get", "pods", "-l", "moncluster.io/member", "-o", "jsonpath={..image}"]);
        ensure!(images()?.contains(":previous"), "the monitors run {}", images()?);
        let before = (storage.ceph(&["osd", "crush", "dump"])?, pod_uids(storage)?);
        let mut writer = Writer::start(storage, None)?;

        world.install()?;
        wait::until("the monitors' new image", TIMEOUT, || {
            Ok((!images()?.contains(":previous")).then_some(()))
        })?;
        cluster.wait_idle(3, TIMEOUT)?;
        storage.wait_ready()?;
        ensure!(pod_uids(storage)? == before.1, "the upgrade has restarted a daemon");
        let caps = storage.ceph(&["auth", "get", "client.csi-rbd-rbd"])?;
        ensure!(caps.contains("osd blocklist"), "the CSI key cannot unfence");
        record_gaps(world, &mut writer, "operator upgraded from the last release", RESTART_GAP)?;

        drain(storage, "n1")?;
        storage.wait_status("an OSD that waits for a node", |status| {
            status["osds"].to_string().contains("no node of its failure domain is free")
        })?;
        set_pool(storage, &["n2", "n3", "n4"])?;
        wait_spread(storage, ["n2", "n3", "n4"])?;
        ensure!(storage.ceph(&["osd", "crush", "dump"])? == before.0, "the CRUSH map has changed");
        writer.stop()?.verify()
    })
}

fn pod_uids(storage: &Storage) -> Result<BTreeSet<String>> {
    Ok(storage.pods()?.iter().map(|pod| text(&pod["metadata"]["uid"]).to_owned()).collect())
}

//! The upgrade of a chart whose monitors have a fixed set of volumes, and whose pods have no priority.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;

use super::{NAMESPACE, member_on, wait_for_one_store_per_node, wait_replaced_in_place};
use crate::kube;
use crate::storage::{OutsideWriter, Storage, TIMEOUT, text};
use crate::world::{CHART, OPERATOR_NAMESPACE, World};

/// The upgrade restarts no manager, OSD or MDS. The monitors keep their volumes, and can be replaced on their own nodes.
pub(crate) fn upgrade(world: &World) -> Result<()> {
    let storage = Storage::new(&world.kube, NAMESPACE);
    run(world, &storage).map_err(|error| storage.with_diagnostics(&error))
}

fn run(world: &World, storage: &Storage) -> Result<()> {
    let release =
        std::env::var_os("PREVIOUS_RELEASE").context("PREVIOUS_RELEASE is not set: use cargo xtask k8s")?;
    let (release, cluster) = (PathBuf::from(release), &storage.cluster);
    let values = super::values(world, &super::insert_disks(world)?)?;
    world.lab()?.import_image(&release.join("image.tar"))?;
    world.create_namespaces()?;
    let mut helm = world.kube.helm();
    helm.args(["install", "moncluster"]).arg(release.join(CHART)).arg(&values);
    kube::ok(helm.args(["-n", OPERATOR_NAMESPACE, "--wait", "--set", "image.tag=previous"]))?;
    super::create_storage(storage)?;
    let daemons = || -> Result<BTreeSet<_>> {
        let describe =
            |pod: &serde_json::Value| text(&pod["status"]["containerStatuses"][0]["containerID"]).to_owned();
        Ok(storage.pods()?.iter().map(describe).collect())
    };
    let (before, members) = (daemons()?, cluster.names()?);
    let mut writer = OutsideWriter::start(storage)?;

    world.install_with(&[values])?;
    wait::until("the monitors' new image", TIMEOUT, || {
        let images =
            cluster.run(&["get", "pods", "-l", "moncluster.io/member", "-o", "jsonpath={..image}"])?;
        Ok((!images.contains(":previous")).then_some(()))
    })?;
    cluster.wait_idle(3, TIMEOUT)?;
    ensure!(cluster.names()? == members, "the upgrade has replaced a monitor");
    let victim = member_on(cluster, 2)?;
    kube::ok(cluster.plugin().args(["replace", &victim.name]))?;
    wait_replaced_in_place(cluster, &victim)?;
    wait_for_one_store_per_node(world)?;
    storage.wait_ready()?;
    storage.wait_status("HEALTH_OK", |status| status["health"] == "HEALTH_OK")?;
    ensure!(daemons()? == before, "the upgrade has restarted a daemon");
    let doctor = kube::ok(cluster.plugin().arg("doctor"))?;
    println!("{doctor}");
    ensure!(doctor.contains(r#""priorityClassName":"moncluster-monitors""#), "doctor names no PriorityClass");
    writer.wait_for_writes()?;
    writer.verify()
}

//! Deletion of a MonCluster, by mistake or permanently.

use anyhow::{Result, ensure};
use serde_json::json;

use super::install::ceph_cli;
use crate::cluster::Cluster;
use crate::kube;
use crate::world::{MON_NAMESPACE, TIMEOUT, World};

/// A MonCluster that is deleted with the default policy and applied again is the same cluster, with its data.
pub(super) fn deleted_and_adopted(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let fsid = cluster.status()?["fsid"].clone();
    let keyring = cluster.keyring()?;
    let names: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    if world.ceph_root.join("usr/bin/ceph").exists() {
        ceph_cli(world, &cluster, &["config-key", "set", "kept", "yes"])?;
    }
    world.finish(load)?;
    kube::ok(cluster.kubectl().args(["delete", "moncluster", &cluster.name, "--timeout=120s"]))?;
    cluster.apply(json!({"replicas": 3, "healing": {
        "replaceAfter": {"nodeUnreachable": "60s"}, "maxReplacementsPerHour": 10,
    }}))?;
    cluster.wait_full(3, TIMEOUT)?;
    ensure!(cluster.status()?["fsid"] == fsid, "another cluster was created in its place");
    ensure!(cluster.keyring()? == keyring, "clients have another key");
    let after: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    ensure!(names == after, "other members: {names:?} -> {after:?}");
    if world.ceph_root.join("usr/bin/ceph").exists() {
        ensure!(ceph_cli(world, &cluster, &["config-key", "get", "kept"])?.trim() == "yes");
    }
    // The earlier clients' writes are present, and new clients start from them.
    let load = world.load(&cluster)?;
    world.finish_short(load)
}

/// A MonCluster that is deleted with the policy Delete leaves no objects behind.
pub(super) fn deleted_for_good(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "brief");
    cluster.apply(json!({"replicas": 1, "deletionPolicy": "Delete"}))?;
    cluster.wait_full(1, TIMEOUT)?;
    kube::ok(cluster.kubectl().args(["delete", "moncluster", "brief", "--timeout=120s"]))?;
    let kinds = "statefulset,pod,service,pvc,configmap,secret,pdb,networkpolicy";
    moncluster_wait::until("everything to be gone", TIMEOUT, || {
        let left = kube::ok(cluster.kubectl().args([
            "get",
            kinds,
            "-l",
            "moncluster.io/cluster=brief",
            "-o",
            "name",
        ]))?;
        Ok(left.trim().is_empty().then_some(()))
    })?;
    world.lab()?.recycle_disks()
}

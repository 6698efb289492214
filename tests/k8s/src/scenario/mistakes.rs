//! An administrator deletes objects that the cluster needs, or chooses the wrong volumes.

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::json;

use super::neighbours::{get, put};
use super::node::wait_replaced;
use crate::cluster::{Cluster, condition};
use crate::world::{TIMEOUT, World};

/// A member's deleted Service is recreated with its address. If another Service has taken that meanwhile, the
/// member is replaced.
pub(super) fn service_deleted(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let (load, member) = (world.load(cluster)?, cluster.member("b")?);
        let address =
            || get(cluster, "service", "ceph-mon-b").unwrap_or_default()["spec"]["clusterIP"].clone();
        let before = address();
        cluster.run(&["delete", "service", "ceph-mon-b"])?;
        wait::until("the address to be back", TIMEOUT, || Ok((address() == before).then_some(())))?;
        cluster.wait_idle(3, TIMEOUT)?;
        ensure!(cluster.names()? == ["a", "b", "c"], "a member was replaced for a Service");
        world.without_operator(|| {
            cluster.run(&["delete", "service", "ceph-mon-b"])?;
            put(
                cluster,
                "Service",
                "squatter",
                json!({"spec": {"clusterIP": before, "ports": [{"port": 80}]}}),
            )
        })?;
        let replaced = wait_replaced(cluster, &member, TIMEOUT);
        cluster.run(&["delete", "service", "squatter"])?;
        replaced.and_then(|()| world.finish(load))
    })
}

/// Deletes the PVC and pod of each member in turn. No member restarts empty under its old name, and the client
/// ConfigMap gets the new addresses, even if a foreign key was added to it.
pub(super) fn claims_deleted(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let load = world.load(cluster)?;
        cluster.run(&["patch", "configmap", "ceph-client", "-p", r#"{"data": {"theirs": "yes"}}"#])?;
        for member in cluster.members()? {
            cluster.run(&["delete", "pvc", &member.pvc, "--wait=false"])?;
            cluster.delete_pod(&member.pod)?;
            wait_replaced(cluster, &member, TIMEOUT)?;
            cluster.wait_idle(3, TIMEOUT)?;
        }
        ensure!(cluster.names()? == ["d", "e", "f"], "members {:?}", cluster.names());
        wait::until("the new addresses for clients", TIMEOUT, || {
            let data = get(cluster, "configmap", "ceph-client")?["data"].take();
            ensure!(data["theirs"] == "yes", "the foreign key is gone");
            let members = data["data"].as_str().context("no endpoints")?.split(',');
            let is_new = members.filter_map(|member| member.split('=').next()).eq(["d", "e", "f"]);
            Ok((is_new && data["mon_host"] == cluster.status()?["endpoints"]["monHost"]).then_some(()))
        })?;
        world.finish(load)
    })
}

/// A PVC that has lost the cluster's label is foreign: it is left unchanged, and the others are adopted.
pub(super) fn label_removed(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let (fsid, member) = (cluster.status()?["fsid"].clone(), cluster.member("b")?);
        cluster.run(&["delete", "moncluster", &cluster.name, "--cascade=foreground", "--timeout=120s"])?;
        cluster.run(&["label", "pvc", &member.pvc, "moncluster.io/cluster-"])?;
        let before = get(cluster, "pvc", &member.pvc)?;
        cluster.apply(json!({"replicas": 3}))?;
        let healed = cluster.wait_idle(3, TIMEOUT);
        let after = get(cluster, "pvc", &member.pvc)?;
        cluster.run(&["delete", "pvc", &member.pvc, "--wait=false"])?;
        healed?;
        ensure!(cluster.status()?["fsid"] == fsid, "another cluster was created in its place");
        ensure!(before == after, "the PVC was changed: {after}");
        Ok(())
    })
}

/// A namespace that is deleted after the operator is removed once its MonCluster is released.
pub(super) fn operator_deleted_first(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let cluster = Cluster::new(&world.kube, "brief", "ceph");
    cluster.run(&["create", "namespace", "brief"])?;
    cluster.apply(json!({"replicas": 1}))?;
    cluster.wait_idle(1, TIMEOUT)?;
    world.without_operator(|| {
        cluster.run(&["delete", "namespace", "brief", "--wait=false"])?;
        wait::until("the MonCluster to wait for an operator", TIMEOUT, || {
            let object = cluster.object()?.context("the MonCluster was removed without an operator")?;
            Ok(object["metadata"]["deletionTimestamp"].is_string().then_some(()))
        })?;
        crate::kube::ok(world.kube.kubectl().args(["moncluster", "release", "-n", "brief"]))?;
        wait::until("the namespace to be removed", TIMEOUT, || {
            Ok(world.kube.find("/api/v1/namespaces/brief")?.is_none().then_some(()))
        })
    })
}

/// The chart creates no directory in memory, and no cluster is bootstrapped on such a volume of an administrator.
pub(super) fn store_in_memory(world: &World) -> Result<()> {
    let memory = std::path::Path::new("/dev/shm/moncluster-k8s");
    let cluster = Cluster::new(&world.kube, crate::world::MON_NAMESPACE, "ceph");
    let run = || {
        let values = json!({"nodes": [{"name": "n1"}], "monitors": {"directory": memory}});
        world.install_with(&[format!("--set-json=localStorage={values}"), "--wait=false".into()])?;
        wait::until("the provisioner to fail", TIMEOUT, || {
            let pods = cluster.run(&["get", "pods", "-n", "moncluster-system", "-o", "json"])?;
            Ok(pods.contains("the volume is on tmpfs").then_some(()))
        })?;
        ensure!(std::fs::read_dir(memory)?.count() == 0, "the provisioner has created a directory in memory");

        world.lab()?.add_local_volume("memory", 1, memory)?;
        let template = json!({"storageClassName": "memory"});
        cluster.apply(json!({"replicas": 1, "storage": {"volumeClaimTemplate": template}}))?;
        let is_bootstrapped = cluster.wait_status("the store to be rejected", TIMEOUT, |status| {
            (condition(status, "StorageHealthy")["reason"] == "VolatileStore")
                .then(|| status["bootstrapped"] == true)
        })?;
        ensure!(!is_bootstrapped, "a cluster was created in memory");
        Ok(())
    };
    world.restore_nodes()?;
    world.install()?;
    world.delete_cluster(&cluster)?;
    std::fs::create_dir_all(memory)?;
    let result = run();
    world.delete_cluster(&cluster)?;
    world.install_with(&["--reset-values".into()])?;
    cluster.run(&["delete", "storageclass", "-l", "app.kubernetes.io/component=local-storage"])?;
    cluster.run(&["delete", "pv", "memory", "--ignore-not-found"])?;
    std::fs::remove_dir_all(memory)?;
    result
}

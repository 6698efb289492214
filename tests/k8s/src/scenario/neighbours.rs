//! Coexistence with the rest of a Kubernetes cluster: foreign objects, backups, GitOps.

use std::time::Duration;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use crate::cluster::{Cluster, condition};
use crate::kube;
use crate::world::{MON_NAMESPACE, TIMEOUT, World};

/// Foreign objects have the names that the operator needs. The Service and the Secret are left unchanged, and the
/// PVC is not used.
pub(super) fn names_are_taken(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "guest");
    world.delete_cluster(&cluster)?;
    let service = json!({"selector": {"app": "other"}, "ports": [{"port": 80}]});
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    put(&cluster, "Secret", "guest-admin-keyring", json!({"stringData": {"theirs": "yes"}}))?;
    put(&cluster, "Service", "guest-mon-a", json!({ "spec": service }))?;
    put(&cluster, "PersistentVolumeClaim", "guest-mon-a-data", json!({ "spec": claim }))?;
    cluster.apply(json!({"replicas": 1}))?;
    for (kind, name) in [("secret", "guest-admin-keyring"), ("service", "guest-mon-a")] {
        let before = get(&cluster, kind, name)?;
        cluster.wait_status(&format!("{name} to be in the way"), TIMEOUT, |status| {
            let applied = condition(status, "ObjectsApplied");
            let is_named = applied["message"].as_str().is_some_and(|text| text.contains(name));
            (applied["reason"] == "NameTaken" && is_named).then_some(())
        })?;
        ensure!(get(&cluster, kind, name)? == before, "{kind} {name} was changed");
        kube::ok(cluster.kubectl().args(["delete", kind, name]))?;
    }
    cluster.wait_full(1, TIMEOUT)?;
    let names: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    ensure!(names == ["b"], "members {names:?}, beside a foreign PVC for mon.a");
    let theirs = get(&cluster, "pvc", "guest-mon-a-data")?;
    ensure!(theirs["metadata"]["labels"].is_null(), "the foreign PVC was changed: {theirs}");
    kube::ok(cluster.kubectl().args(["delete", "pvc", "guest-mon-a-data"]))?;
    world.delete_cluster(&cluster)
}

/// The label by which Argo CD prunes, which older operators set, is removed. No object without an owner has it.
pub(super) fn nothing_is_pruned(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let kinds = "service,pvc,secret,configmap";
    let selector = format!("moncluster.io/cluster={}", cluster.name);
    let label = format!("app.kubernetes.io/instance={}", cluster.name);
    kube::ok(cluster.kubectl().args(["label", kinds, "-l", &selector, &label]))?;
    wait::until("the label to be gone", TIMEOUT, || {
        let listed = kube::ok(cluster.kubectl().args(["get", kinds, "-l", &label, "-o", "json"]))?;
        let found: Value = serde_json::from_str(&listed)?;
        let mut left = found["items"].as_array().into_iter().flatten();
        Ok(left.all(|object| !object["metadata"]["ownerReferences"].is_null()).then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    cluster.wait_full(3, TIMEOUT).map(drop)
}

/// A restore from backup recreates the members' Services, each with a new address.
pub(super) fn services_come_back_elsewhere(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let members = cluster.members()?;
    let names: Vec<_> = members.iter().map(|member| member.name.clone()).collect();
    world.without_operator(|| {
        members.iter().try_for_each(|member| {
            let name = format!("{}-mon-{}", cluster.name, member.name);
            let mut service = get(&cluster, "service", &name)?;
            for field in ["clusterIP", "clusterIPs"] {
                service["spec"][field] = Value::Null;
            }
            for field in ["resourceVersion", "uid", "managedFields"] {
                service["metadata"][field] = Value::Null;
            }
            kube::ok(cluster.kubectl().args(["delete", "service", &name]))?;
            kube::run_with_input(
                cluster.kubectl().args(["create", "-f", "-"]),
                service.to_string().as_bytes(),
            )
            .map(drop)
        })
    })?;
    wait::until("the Services to have their addresses again", TIMEOUT, || {
        let hosts = cluster.status()?["endpoints"]["monHost"].as_str().unwrap_or_default().to_owned();
        for member in &names {
            let service = get(&cluster, "service", &format!("{}-mon-{member}", cluster.name));
            let address =
                service.unwrap_or_default()["spec"]["clusterIP"].as_str().unwrap_or("none").to_owned();
            if !hosts.contains(&format!("v2:{address}:")) {
                return Ok(None);
            }
        }
        Ok(Some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    cluster.wait_full(3, TIMEOUT)?;
    let after: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    ensure!(after == names, "members were replaced: {names:?} -> {after:?}");
    let load = world.load(&cluster)?;
    wait::until("some writes", Duration::from_secs(30), || Ok((load.now().as_secs() >= 2).then_some(())))?;
    world.finish(load)
}

pub(super) fn put(cluster: &Cluster, kind: &str, name: &str, mut object: Value) -> Result<()> {
    object["apiVersion"] = "v1".into();
    object["kind"] = kind.into();
    object["metadata"] = json!({ "name": name });
    kube::run_with_input(cluster.kubectl().args(["create", "-f", "-"]), object.to_string().as_bytes())
        .map(drop)
}

pub(super) fn get(cluster: &Cluster, kind: &str, name: &str) -> Result<Value> {
    Ok(serde_json::from_str(&kube::ok(cluster.kubectl().args(["get", kind, name, "-o", "json"]))?)?)
}

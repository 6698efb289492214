//! Lookups of members, their pods and their nodes.

use std::collections::BTreeSet;

use moncluster_memapi::World;
use serde_json::Value;

use crate::lab::{CLUSTER, NAMESPACE};

pub(crate) fn members_of(world: &World, kind: &str) -> BTreeSet<String> {
    let all = world.list(kind, NAMESPACE);
    let label = |object: &Value| {
        object.pointer("/metadata/labels/moncluster.io~1member").and_then(Value::as_str).map(str::to_owned)
    };
    all.iter().filter_map(label).collect()
}

pub(crate) fn object_of(member: &str) -> String {
    format!("{CLUSTER}-mon-{member}")
}

pub(crate) fn pod_of(member: &str) -> String {
    format!("{}-0", object_of(member))
}

pub(crate) fn node_of(world: &World, member: &str) -> String {
    let pod = world.get("pods", NAMESPACE, &pod_of(member)).unwrap_or_default();
    pod["spec"]["nodeName"].as_str().unwrap_or_default().to_owned()
}

pub(crate) fn leader(world: &World) -> String {
    world.leader().unwrap()
}

pub(crate) fn peon(world: &World) -> String {
    let leader = leader(world);
    world.in_quorum().into_iter().find(|name| *name != leader).unwrap()
}

pub(crate) fn every_pod(world: &World, pointer: &str) -> Vec<Value> {
    world
        .list("pods", NAMESPACE)
        .iter()
        .map(|pod| pod.pointer(pointer).cloned().unwrap_or_default())
        .collect()
}

pub(crate) fn status(world: &World) -> Value {
    world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default()["status"].take()
}

//! The operator's RBAC role from the chart. Every scenario enforces exactly these permissions.

use std::collections::BTreeSet;

use moncluster_memapi::Permission;
use serde::Deserialize;
use serde_json::Value;

/// Output of `helm template`, which `cargo xtask chart` keeps up to date.
const CHART: &str = include_str!("../../../../charts/moncluster/testdata/golden-default.yaml");

/// Returns the permissions of all roles that are bound to the operator.
pub(crate) fn chart_permissions() -> BTreeSet<Permission> {
    let objects: Vec<Value> =
        serde_yaml::Deserializer::from_str(CHART).map(|object| Value::deserialize(object).unwrap()).collect();
    let bound: Vec<_> = objects.iter().map(|object| &object["roleRef"]["name"]).collect();
    let is_role = |object: &&Value| matches!(object["kind"].as_str(), Some("Role" | "ClusterRole"));
    let roles = objects.iter().filter(is_role).filter(|role| bound.contains(&&role["metadata"]["name"]));
    roles.flat_map(|role| list(&role["rules"])).flat_map(rights).collect()
}

fn rights(rule: &Value) -> Vec<Permission> {
    let mut rights = Vec::new();
    for group in list(&rule["apiGroups"]) {
        for resource in list(&rule["resources"]) {
            for verb in list(&rule["verbs"]) {
                let [group, resource, verb] = [group, resource, verb].map(|it| it.as_str().unwrap().into());
                rights.push(Permission { group, resource, verb });
            }
        }
    }
    rights
}

fn list(value: &Value) -> &Vec<Value> {
    value.as_array().unwrap()
}

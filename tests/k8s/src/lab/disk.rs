//! The nodes' disks: directories, provided as local PVs of the default storage class.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::{Lab, node_name, node_number};
use crate::kube;

/// Number of PVs per node, including those of replaced monitors.
const PER_NODE: usize = 8;

/// Creates the storage class and all PVs.
pub(super) fn create(lab: &Lab, nodes: usize) -> Result<()> {
    let mut objects = vec![json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    })];
    for number in 1..=nodes {
        for index in 0..PER_NODE {
            objects.push(volume(lab, number, index)?);
        }
    }
    apply(lab, &objects)
}

/// Returns the directory behind a PV.
pub(super) fn folder(lab: &Lab, volume: &str) -> Result<PathBuf> {
    let (node, disk) = volume.split_once('-').with_context(|| format!("no volume {volume}"))?;
    Ok(lab.path(node).join("disks").join(disk))
}

/// Wipes the PVs that were retained after their PVCs were deleted, and makes them available again.
pub(super) fn recycle(lab: &Lab) -> Result<()> {
    let listed = super::output(lab.kubectl().args(["get", "pv", "-o", "json"]))?;
    let volumes: Value = serde_json::from_str(&listed)?;
    let mut again = Vec::new();
    let is_released =
        |it: &Value| it["status"]["phase"] == "Released" && it["spec"]["storageClassName"] == "local";
    for released in volumes["items"].as_array().into_iter().flatten().filter(|v| is_released(v)) {
        let name = released["metadata"]["name"].as_str().context("a volume without a name")?;
        let (node, disk) =
            name.split_once("-disk").with_context(|| format!("volume {name} does not belong to the lab"))?;
        empty(&folder(lab, name)?)?;
        super::run(lab.kubectl().args(["delete", "pv", name, "--wait=true"]))?;
        again.push(volume(lab, node_number(node)?, disk.parse()?)?);
    }
    if again.is_empty() { Ok(()) } else { apply(lab, &again) }
}

/// Removes the content of a directory, but not the directory itself, which may be mounted.
pub(crate) fn empty(folder: &Path) -> Result<()> {
    ensure!(folder.is_dir(), "no disk {}", folder.display());
    for entry in fs::read_dir(folder)?.flatten() {
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn volume(lab: &Lab, number: usize, index: usize) -> Result<Value> {
    let node = node_name(number);
    let name = format!("{node}-disk{index}");
    let path = folder(lab, &name)?;
    fs::create_dir_all(&path)?;
    Ok(local_volume(&name, &node, &path))
}

/// Returns a PV of the default storage class.
pub(super) fn local_volume(name: &str, node: &str, path: &Path) -> Value {
    json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
        "spec": {
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "local",
            "persistentVolumeReclaimPolicy": "Retain",
            "local": {"path": path},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
                {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]},
            ]}]}},
        },
    })
}

pub(super) fn apply(lab: &Lab, objects: &[Value]) -> Result<()> {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    kube::run_with_input(lab.kubectl().args(["apply", "-f", "-"]), list.to_string().as_bytes()).map(drop)
}

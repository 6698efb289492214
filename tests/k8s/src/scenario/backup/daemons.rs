//! An OSD, an MDS and a client, in pods on one node.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::kube;
use crate::world::World;

pub(super) const IMAGE: &str = "localhost/ceph:lab";

/// Creates the OSD's PVC, and the pod in which `client.py` runs.
pub(super) fn start_client(world: &World, cluster: &Cluster) -> Result<()> {
    world.lab()?.load_ceph_image(&world.ceph_root, IMAGE)?;
    create_claim(cluster, "osd-0")?;
    start_pod(cluster, "client", &[("client", "sleep infinity")])
}

/// Starts the OSD and the MDS in the pod `daemons`.
pub(super) fn start(cluster: &Cluster) -> Result<()> {
    let osd = "ceph-osd -d -i 0 --osd-data /osd/osd.0 --keyring /osd/osd.0/keyring";
    start_pod(cluster, "daemons", &[("osd", osd), ("mds", "ceph-mds -d -i m --keyring /osd/mds.m/keyring")])
}

/// Runs a step of `client.py`, and returns the OSD map epoch after it.
pub(super) fn run_step(cluster: &Cluster, step: &str) -> Result<u64> {
    let mut exec = cluster.kubectl();
    exec.args(["exec", "-i", "client", "--", "timeout", "300", "python3", "-", step]);
    let output = kube::run_with_input(&mut exec, include_bytes!("client.py"))?;
    output.lines().last().and_then(|line| line.parse().ok()).with_context(|| format!("no epoch in {output}"))
}

pub(super) fn create_claim(cluster: &Cluster, name: &str) -> Result<()> {
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}});
    create(
        cluster,
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}),
    )
}

/// Creates an object with the label by which the scenario deletes it afterwards.
pub(super) fn create(cluster: &Cluster, mut object: Value) -> Result<()> {
    object["metadata"]["labels"]["scenario"] = "backup".into();
    kube::run_with_input(cluster.kubectl().args(["create", "-f", "-"]), object.to_string().as_bytes())
        .map(drop)
}

fn start_pod(cluster: &Cluster, name: &str, commands: &[(&str, &str)]) -> Result<()> {
    let mounts = [
        ("config", "/etc/ceph"),
        ("osd", "/osd"),
        ("run", "/var/run/ceph"),
        ("run", "/var/log/ceph"),
        ("run", "/tmp"),
    ];
    let container = |(name, command): &(&str, &str)| {
        json!({
            "name": name, "image": IMAGE, "command": command.split(' ').collect::<Vec<_>>(),
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            "volumeMounts": mounts.map(|(name, path)| json!({"name": name, "mountPath": path})),
        })
    };
    let sources = json!([{"configMap": {"name": "ceph-client"}}, {"secret": {"name": "ceph-admin-keyring", "items": [{"key": "keyring", "path": "keyring"}]}}]);
    let spec = json!({
        "nodeSelector": {"kubernetes.io/hostname": "n1"},
        "terminationGracePeriodSeconds": 1,
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": 167, "runAsGroup": 167, "fsGroup": 167,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": commands.iter().map(container).collect::<Vec<_>>(),
        "volumes": [
            {"name": "config", "projected": {"sources": sources}},
            {"name": "osd", "persistentVolumeClaim": {"claimName": "osd-0"}},
            {"name": "run", "emptyDir": {}},
        ],
    });
    let mut metadata = json!({ "name": name });
    if commands.iter().any(|(name, _)| *name == "mds") {
        metadata["labels"] = json!({"moncluster.io/cluster": cluster.name, "moncluster.io/daemon": "mds.m"});
    }
    create(cluster, json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}))?;
    cluster.run(&["wait", "--for=condition=Ready", "--timeout=180s", &format!("pod/{name}")]).map(drop)
}

//! The objects of a healthy cluster with storage.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use crate::server::Server;

pub(crate) struct Objects {
    pub(crate) cluster: Value,
    pub(crate) storage: Value,
    /// The CephStorage after a PATCH, if it differs.
    pub(crate) patched_storage: Option<Value>,
    /// The response to the first PATCH, if it fails.
    pub(crate) patch_failure: Option<Value>,
    pub(crate) secret: Value,
    /// The monitors' pods.
    pub(crate) monitors: Vec<Value>,
    /// State of the container of the CLI's pod.
    pub(crate) container: Value,
    /// The events of a starting pod in another namespace, whose PVC has the class `files`.
    pub(crate) events: Vec<Value>,
    /// The PVC of that pod.
    pub(crate) claim: Value,
}

/// Serves the objects after `change` has modified them.
pub(crate) fn serve(change: impl FnOnce(&mut Objects)) -> Server {
    let mut screen: Value = serde_json::from_str(include_str!("../../testdata/full.json")).unwrap();
    screen["status"]["quorum"]["observedTime"] = json!(moncluster_api::Moment::from(jiff::Timestamp::now()));
    let mut objects = Objects {
        cluster: json!({"metadata": {"name": "sample", "uid": "1"}, "spec": {}, "status": screen["status"]}),
        storage: storage(),
        patched_storage: None,
        patch_failure: None,
        secret: json!({}),
        monitors: screen["status"]["members"].as_array().unwrap().iter().map(monitor).collect(),
        container: json!({"running": {}}),
        events: Vec::new(),
        claim: json!({"spec": {"storageClassName": "files"}}),
    };
    change(&mut objects);
    let mut other = storage();
    other["metadata"]["name"] = json!("another");
    other["spec"]["cluster"] = json!("another");
    let is_patched = AtomicBool::new(false);
    Server::start(move |request| {
        let was_patched = is_patched.fetch_or(request.method == "PATCH", Ordering::SeqCst);
        if request.method == "PATCH" && !was_patched && objects.patch_failure.is_some() {
            return objects.patch_failure.clone();
        }
        let storage = objects.patched_storage.as_ref().filter(|_| was_patched).unwrap_or(&objects.storage);
        Some(match request.path.rsplit("/namespaces/ceph/").next()?.split('?').next()? {
            "/api/v1/pods" => json!({"metadata": {}, "items": [{
                "metadata": {"name": "web", "namespace": "app"},
                "spec": {"containers": [], "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]},
            }]}),
            "/apis/apps/v1/daemonsets" => json!({"metadata": {}, "items": []}),
            "/api/v1/namespaces/app/persistentvolumeclaims/data" => objects.claim.clone(),
            "/api/v1/namespaces/app/events" => json!({"metadata": {}, "items": objects.events}),
            "monclusters" => json!({"metadata": {}, "items": [objects.cluster]}),
            "monclusters/sample" => objects.cluster.clone(),
            "cephstorages" if storage["code"].is_null() => json!({"metadata": {}, "items": [other, storage]}),
            "cephstorages" | "cephstorages/data" => storage.clone(),
            "configmaps/sample-client" => json!({}),
            "secrets/sample-admin-keyring" => objects.secret.clone(),
            "pods" if request.method != "POST" => json!({"metadata": {}, "items": objects.monitors}),
            path if path.ends_with("/proxy/readyz") => json!({}),
            "pods" | "pods/sample-cli-x" => json!({
                "metadata": {"name": "sample-cli-x"},
                "status": {"containerStatuses": [{"name": "ceph", "state": objects.container}]},
            }),
            path if path.starts_with("poddisruptionbudgets/") => json!({"status": {"disruptionsAllowed": 1}}),
            _ => failure(404, "NotFound"),
        })
    })
}

fn monitor(member: &Value) -> Value {
    json!({
        "metadata": {"name": member["podName"], "labels": {"moncluster.io/member": member["name"]}},
        "spec": {"containers": [{"name": "mon", "ports": [{"name": "http", "containerPort": 7480}]}]},
    })
}

pub(crate) fn failure(code: u16, reason: &str) -> Value {
    json!({"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": reason})
}

pub(crate) fn condition(kind: &str, status: &str, message: &str) -> Value {
    json!({
        "type": kind, "status": status, "reason": "Reason", "message": message,
        "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z",
    })
}

fn storage() -> Value {
    let osds =
        [0, 1, 2].map(|id| json!({"id": id, "uuid": format!("uuid-{id}"), "state": "Up", "node": "n1"}));
    json!({
        "metadata": {"name": "data", "namespace": "ceph", "resourceVersion": "7"},
        "spec": {
            "cluster": "sample",
            "image": {"repository": "ceph", "tag": "unchecked"},
            "placement": {"nodeSelector": {"role": "storage"}, "tolerations": [{"key": "storage"}]},
        },
        "status": {
            "health": "HEALTH_OK",
            "image": {
                "source": {"repository": "ceph", "tag": "20", "pullSecrets": [{"name": "pull"}]},
                "version": "20.2.4",
            },
            "osdSummary": "3/3",
            "osds": osds,
            "daemons": [{"name": "mgr.data-a", "state": "Active", "node": "n2"}],
            "pgs": {"total": 33, "active": 33, "clean": 33},
            "capacityBytes": 30_u64 << 30,
            "usedPercent": 4,
            "conditions": [condition("Ready", "True", ""), condition("Degraded", "False", "")],
        },
    })
}

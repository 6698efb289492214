//! The pod in which the Ceph CLI runs.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::{Resource, ResourceExt};
use moncluster_api::storage::{CephStorage, PodSettings};
use moncluster_api::{MonCluster, ObjectNames};
use serde_json::json;

/// The pod's only label, with the MonCluster's name. The operator's selectors must not match the pod.
pub(super) const LABEL: &str = moncluster_api::label::CLI;
pub(super) const CONTAINER: &str = "ceph";
/// Time after which the pod exits, in case the plugin is killed.
pub(super) const LIFETIME: Duration = Duration::from_secs(3600);
/// Timeout for a kubelet to report the pod. A dead node counts as ready for about 50 s, and is still assigned pods.
const KUBELET_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for the start, which includes pulling the image.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// The user `ceph` in Ceph's images.
pub(crate) const CEPH_UID: i64 = 167;

/// Builds a pod that meets the Pod Security Standard `restricted`. `image` overrides the CephStorage's.
pub(super) fn build(
    cluster: &MonCluster,
    storage: Option<&CephStorage>,
    image: Option<String>,
    monitor: Option<&Pod>,
) -> Result<Pod> {
    let name = cluster.name_any();
    let names = ObjectNames { cluster: &name };
    let status = storage.and_then(|storage| storage.status.as_ref());
    let checked = status.and_then(|status| status.image.as_ref()).map(|image| &image.source);
    let (image, pull_policy) = match (image, checked, storage) {
        (Some(image), _, _) => (image, None),
        (None, Some(image), _) => (image.reference(), Some(image.pull_policy)),
        (None, None, Some(_)) => {
            bail!(
                "the CephStorage's image has not passed its check: see kubectl moncluster status, or use --image"
            )
        }
        (None, None, None) => bail!("MonCluster {name} has no CephStorage: name a Ceph image with --image"),
    };
    let pull_secrets = checked.or_else(|| Some(&storage?.spec.image)).map(|image| &image.pull_secrets);
    let rolled_back = status.filter(|it| it.rolled_back.is_some()).and_then(|it| it.last_good.clone());
    let settings = rolled_back.or_else(|| Some(PodSettings::from(&storage?.spec))).unwrap_or_default();
    // A namespace that assigns users, as on OpenShift, admits the one that it gave to a monitor.
    let assigned = monitor.and_then(|pod| {
        let spec = pod.spec.as_ref()?;
        let of_container = spec.containers.first().and_then(|it| it.security_context.as_ref()?.run_as_user);
        of_container.or_else(|| spec.security_context.as_ref()?.run_as_user)
    });
    let given = settings.security_context.and_then(|it| it.run_as_user);
    let user = given.or(assigned).filter(|id| *id != 0).unwrap_or(CEPH_UID);
    let mut owner = cluster.controller_owner_ref(&());
    if let Some(owner) = &mut owner {
        // Setting it can require the right to update the MonCluster's finalizers.
        owner.block_owner_deletion = None;
    }
    Ok(serde_json::from_value(json!({
        "metadata": {
            "generateName": format!("{name}-cli-"),
            "labels": {LABEL: name},
            // `kubectl drain` rejects pods without a controller.
            "ownerReferences": owner.as_slice(),
        },
        "spec": {
            "restartPolicy": "Never",
            "activeDeadlineSeconds": LIFETIME.as_secs(),
            "terminationGracePeriodSeconds": 0,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "imagePullSecrets": pull_secrets,
            // Without the daemons' PriorityClass, so that a command preempts no pod.
            "nodeSelector": settings.placement.node_selector,
            "tolerations": settings.placement.tolerations,
            "securityContext": {
                "runAsNonRoot": true,
                "runAsUser": user,
                "runAsGroup": user,
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            "containers": [{
                "name": CONTAINER,
                "image": image,
                "imagePullPolicy": pull_policy,
                "command": ["sleep", LIFETIME.as_secs().to_string()],
                // Without a terminal, Python would hold back the lines of `ceph -w`.
                "env": [{"name": "PYTHONUNBUFFERED", "value": "1"}],
                "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "1Gi"}},
                "securityContext": {
                    "allowPrivilegeEscalation": false,
                    "capabilities": {"drop": ["ALL"]},
                    // So `-o FILE` fails, instead of writing a file that is deleted with the pod.
                    "readOnlyRootFilesystem": true,
                },
                "volumeMounts": [{"name": "config", "mountPath": "/etc/ceph", "readOnly": true}],
            }],
            "volumes": [{"name": "config", "projected": {"sources": [
                {"configMap": {"name": names.client_config(), "items": [{"key": "ceph.conf", "path": "ceph.conf"}]}},
                {"secret": {"name": names.client_keyring(), "items": [{"key": "keyring", "path": "keyring"}]}},
            ]}}],
        },
    }))?)
}

/// Returns whether the container runs. Fails with the reason if it is not going to.
pub(super) fn is_running(pod: &Pod, age: Duration) -> Result<bool> {
    let status = pod.status.clone().unwrap_or_default();
    let explain = |reason: Option<String>, message: Option<String>| {
        reason.into_iter().chain(message).collect::<Vec<_>>().join(": ")
    };
    let mut conditions = status.conditions.into_iter().flatten();
    if let Some(condition) = conditions.find(|it| it.reason.as_deref() == Some("Unschedulable")) {
        bail!(explain(condition.reason, condition.message));
    }
    let container = status.container_statuses.into_iter().flatten().find(|it| it.name == CONTAINER);
    let is_reported = container.is_some();
    let state = container.and_then(|container| container.state).unwrap_or_default();
    if state.running.is_some() {
        return Ok(true);
    }
    if let Some(exit) = state.terminated {
        bail!("{}: check that the image is a Ceph image", explain(exit.reason, exit.message));
    }
    ensure!(status.phase.as_deref() != Some("Failed"), explain(status.reason, status.message));
    let waiting = state.waiting.unwrap_or_default();
    let is_starting =
        matches!(waiting.reason.as_deref(), None | Some("ContainerCreating" | "PodInitializing"));
    ensure!(is_starting, explain(waiting.reason, waiting.message));
    ensure!(
        is_reported || age < KUBELET_TIMEOUT,
        "no kubelet has reported it within {} s (node: {}): check kubectl get nodes, and try again",
        KUBELET_TIMEOUT.as_secs(),
        pod.spec.as_ref().and_then(|spec| spec.node_name.as_deref()).unwrap_or("none"),
    );
    ensure!(age < START_TIMEOUT, "timed out after {} s: see kubectl get events", START_TIMEOUT.as_secs());
    Ok(false)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn only_a_starting_pod_is_waited_for() {
        let check = |status: &Value, age| {
            is_running(&serde_json::from_value(json!({"status": status})).unwrap(), age)
        };
        let container = |state: Value| json!({"containerStatuses": [{"name": CONTAINER, "state": state}]});
        let creating = container(json!({"waiting": {"reason": "ContainerCreating"}}));
        assert!(!check(&json!({}), Duration::ZERO).unwrap());
        assert!(!check(&creating, KUBELET_TIMEOUT).unwrap());
        assert!(check(&container(json!({"running": {}})), START_TIMEOUT).unwrap());
        for (status, age, reason) in [
            (json!({}), KUBELET_TIMEOUT, "no kubelet"),
            (creating, START_TIMEOUT, "timed out"),
            (json!({"conditions": [{"reason": "Unschedulable", "message": "0/3"}]}), Duration::ZERO, "0/3"),
            (json!({"phase": "Failed", "reason": "OutOfpods"}), Duration::ZERO, "OutOfpods"),
            (container(json!({"terminated": {"reason": "StartError"}})), Duration::ZERO, "StartError"),
        ] {
            let error = check(&status, age).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}

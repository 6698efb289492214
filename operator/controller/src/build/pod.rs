//! The monitors' pods: unprivileged, with a read-only root, and configured by files that may change at run time.

use std::collections::BTreeMap;

use moncluster_api::{AntiAffinity, MemberName, PullPolicy, ValidatedCluster, label};
use moncluster_plan::Role;
use serde_json::{Value, json};

use super::{BuildContext, labels};
use crate::defaults::Defaults;

/// Default UID and GID of the monitor: Ceph's, as in the image. The image also runs under any other user.
const USER: u32 = 167;
pub(super) const STATE_DIR: &str = "/var/lib/ceph";
pub(super) const SECRETS_DIR: &str = "/etc/moncluster/secret";
pub(super) const RUN_DIR: &str = "/run/ceph";
const MEMBER_CONFIG: &str = "/etc/moncluster/member";
pub(super) const CLUSTER_CONFIG: &str = "/etc/moncluster/cluster";

/// Builds a member's pod template. `role` is only a label: the member's config file controls its startup behaviour.
pub(super) fn template(scene: &BuildContext<'_>, member: &MemberName, role: Role, revision: &str) -> Value {
    let spec = scene.cluster.spec();
    let mut all = spec.pod_template.labels.clone();
    all.extend(labels::labels(scene, Some(member)));
    all.insert(label::ROLE.into(), role.as_str().into());
    all.insert(label::REVISION.into(), revision.into());
    let mut pod = pod(scene, member);
    // The default class is not part of the revision, so no monitor restarts when it appears or disappears.
    if let Some(class) = scene.priority_class() {
        pod["priorityClassName"] = class.into();
    }
    json!({"metadata": {"labels": all, "annotations": spec.pod_template.annotations}, "spec": pod})
}

/// Builds the pod spec, which is the same for every role.
pub(super) fn pod(scene: &BuildContext<'_>, member: &MemberName) -> Value {
    let spec = scene.cluster.spec();
    let mut pod = json!({
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        // On SIGTERM a leader steps down and flushes its pending data.
        "terminationGracePeriodSeconds": 30,
        "securityContext": security(scene),
        "containers": [container(scene, member)],
        "volumes": volumes(scene, member),
        "affinity": affinity(scene),
        "nodeSelector": node_selector(scene.cluster, scene.defaults),
        "tolerations": spec.placement.tolerations,
        "topologySpreadConstraints": spec.placement.topology_spread_constraints,
    });
    if let Some(class) = &spec.placement.priority_class_name {
        pod["priorityClassName"] = class.as_str().into();
    }
    if let Some(account) = &spec.pod_template.service_account_name {
        pod["serviceAccountName"] = account.as_str().into();
    }
    match &spec.image {
        Some(image) => pod["imagePullSecrets"] = json!(image.pull_secrets),
        None if scene.defaults.pull_secrets.is_empty() => {}
        None => {
            let secrets = scene.defaults.pull_secrets.iter().map(|name| json!({ "name": name }));
            pod["imagePullSecrets"] = secrets.collect();
        }
    }
    pod
}

fn security(scene: &BuildContext<'_>) -> Value {
    if let Some(given) = &scene.cluster.spec().pod_template.security_context {
        return json!(given);
    }
    let mut context = json!({
        "runAsNonRoot": true,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": {"type": "RuntimeDefault"},
    });
    if !scene.defaults.any_user {
        for field in ["runAsUser", "runAsGroup", "fsGroup"] {
            context[field] = USER.into();
        }
    }
    context
}

/// Returns the node selector of monitor pods. It includes the OS, because Windows nodes are often not tainted.
pub fn node_selector(cluster: &ValidatedCluster, defaults: &Defaults) -> BTreeMap<String, String> {
    let spec = cluster.spec();
    let mut labels = BTreeMap::from([("kubernetes.io/os".to_owned(), "linux".to_owned())]);
    let architecture = defaults.architecture.clone().filter(|_| spec.image.is_none());
    labels.extend(architecture.map(|name| ("kubernetes.io/arch".to_owned(), name)));
    labels.extend(spec.placement.node_selector.clone());
    labels
}

fn container(scene: &BuildContext<'_>, member: &MemberName) -> Value {
    let spec = scene.cluster.spec();
    let policy = match spec.image.as_ref().map_or(scene.defaults.pull_policy, |image| image.pull_policy) {
        PullPolicy::IfNotPresent => "IfNotPresent",
        PullPolicy::Always => "Always",
        PullPolicy::Never => "Never",
    };
    let probe = |path: &str, period: u32, timeout: u32, failures: u32| {
        json!({
            "httpGet": {"path": path, "port": "http", "scheme": "HTTPS"},
            "periodSeconds": period, "timeoutSeconds": timeout, "failureThreshold": failures,
        })
    };
    // Without requests the pod would be evicted first under memory pressure. Limits depend on the data and are left
    // to the administrator.
    let default_resources = json!({"requests": {"cpu": "100m", "memory": "256Mi"}});
    let resources = spec.resources.as_ref().map_or(default_resources, |given| json!(given));
    json!({
        "name": "mon",
        "image": scene.image(),
        "imagePullPolicy": policy,
        "command": ["/usr/bin/mon"],
        "args": [
            "run",
            format!("--name={member}"),
            format!("--config={MEMBER_CONFIG}/mon.yaml"),
            format!("--ceph-conf={CLUSTER_CONFIG}/ceph.conf"),
        ],
        // The root is read-only, and opening a store for inspection briefly logs to a temporary directory.
        "env": [{"name": "TMPDIR", "value": RUN_DIR}],
        "ports": [
            {"name": "msgr2", "containerPort": scene.cluster.network().msgr2_port, "protocol": "TCP"},
            {"name": "http", "containerPort": spec.admin.port, "protocol": "TCP"},
        ],
        // Opening a store after a power failure can take long. A store sync starts only afterwards.
        "startupProbe": probe("/startupz", 1, 5, 1800),
        // The monitor waits 20 s for its core before it fails the liveness probe.
        "livenessProbe": probe("/livez", 10, 25, 3),
        "readinessProbe": probe("/readyz", 1, 5, 2),
        "securityContext": container_security(),
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [
            {"name": "data", "mountPath": STATE_DIR},
            {"name": "member", "mountPath": MEMBER_CONFIG, "readOnly": true},
            {"name": "cluster", "mountPath": CLUSTER_CONFIG, "readOnly": true},
            {"name": "secret", "mountPath": SECRETS_DIR, "readOnly": true},
            {"name": "run", "mountPath": RUN_DIR},
        ],
        "resources": resources,
    })
}

fn container_security() -> Value {
    json!({
        "allowPrivilegeEscalation": false,
        "readOnlyRootFilesystem": true,
        "capabilities": {"drop": ["ALL"]},
    })
}

/// The name of the container of [`store_check`].
pub const STORE_CHECK: &str = "check-store";

/// Builds the ephemeral container that checks the file system of a running monitor's store. It has the operator's
/// image, because the monitor's may be older.
pub fn store_check(defaults: &Defaults) -> Value {
    json!({
        "name": STORE_CHECK,
        "image": defaults.image,
        "imagePullPolicy": defaults.pull_policy,
        "command": ["/usr/bin/moncluster-operator", "check-store", STATE_DIR],
        "securityContext": container_security(),
        "volumeMounts": [{"name": "data", "mountPath": STATE_DIR, "readOnly": true}],
    })
}

/// Changes a monitor container to run only `shrink-monmap` on its store.
pub(super) fn set_shrink_monmap_command(
    container: &mut Value,
    member: &MemberName,
    (keep, moved): (&[MemberName], &BTreeMap<MemberName, String>),
) {
    let keep: Vec<_> = keep.iter().map(MemberName::as_str).collect();
    container["args"] = json!([
        "shrink-monmap",
        format!("--name={member}"),
        format!("--data={STATE_DIR}/mon"),
        format!("--keep={}", keep.join(",")),
    ]);
    if !moved.is_empty()
        && let Some(arguments) = container["args"].as_array_mut()
    {
        let moved: Vec<_> = moved.iter().map(|(name, address)| format!("{name}={address}")).collect();
        arguments.push(format!("--moved={}", moved.join(",")).into());
    }
    // The command serves no probes. The readiness probe stays, so that no client is routed to the pod.
    if let Some(container) = container.as_object_mut() {
        container.remove("startupProbe");
        container.remove("livenessProbe");
    }
}

fn volumes(scene: &BuildContext<'_>, member: &MemberName) -> Value {
    let names = scene.cluster.names();
    let keyring = scene
        .cluster
        .spec()
        .auth
        .keyring_secret_ref
        .as_ref()
        .map_or_else(|| names.mon_keyring(), |it| it.name.clone());
    let only = |name: &str, keys: &[&str]| {
        let items: Vec<_> = keys.iter().map(|key| json!({"key": key, "path": key})).collect();
        json!({"secret": {"name": name, "items": items}})
    };
    json!([
        {"name": "data", "persistentVolumeClaim": {"claimName": names.claim(member)}},
        {"name": "member", "configMap": {"name": names.member(member)}},
        {"name": "cluster", "configMap": {"name": names.mon_config()}},
        {"name": "secret", "projected": {"defaultMode": 0o440, "sources": [
            only(&keyring, &["keyring"]),
            only(&names.token(), &["token"]),
            // Omits the CA key, which only the operator needs.
            only(&names.tls(), &["tls.crt", "tls.key"]),
        ]}},
        {"name": "run", "emptyDir": {"medium": "Memory", "sizeLimit": "16Mi"}},
    ])
}

fn affinity(scene: &BuildContext<'_>) -> Value {
    let placement = &scene.cluster.spec().placement;
    let term = json!({
        "topologyKey": placement.topology_key,
        "labelSelector": {"matchLabels": {label::CLUSTER: scene.cluster.name(), labels::COMPONENT: "monitor"}},
    });
    let mut affinity = placement.affinity.as_ref().map_or_else(|| json!({}), |given| json!(given));
    let (kind, item) = match placement.anti_affinity {
        AntiAffinity::Required => ("requiredDuringSchedulingIgnoredDuringExecution", term),
        AntiAffinity::Preferred => (
            "preferredDuringSchedulingIgnoredDuringExecution",
            json!({"weight": 100, "podAffinityTerm": term}),
        ),
    };
    let terms = &mut affinity["podAntiAffinity"][kind];
    match terms.as_array_mut() {
        Some(given) => given.push(item),
        None => *terms = json!([item]),
    }
    affinity
}

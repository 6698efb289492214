//! The pods that take, verify and restore backups. Only they mount the backup's PVC and Secrets, so a mistake in
//! `spec.backup` cannot keep a monitor from starting.

use std::net::SocketAddr;

use moncluster_api::{BackupSpec, MemberName, addrvec, label};
use serde_json::{Value, json};

use super::pod::{CLUSTER_CONFIG, RUN_DIR, SECRETS_DIR, STATE_DIR};
use super::{BuildContext, labels, pod, tls_names};

/// The `app.kubernetes.io/component` of these pods. No monitor Service, PDB or anti-affinity selects it.
pub const BACKUP_COMPONENT: &str = "backup";
const BACKUP_DIR: &str = "/backups";

/// Builds the pod that downloads a backup from the monitor at `source`, and then applies the retention.
pub fn backup_pod(scene: &BuildContext<'_>, spec: &BackupSpec, name: &str, source: SocketAddr) -> Value {
    let names = scene.cluster.names();
    let host =
        tls_names(scene.cluster.name(), scene.cluster.namespace()).into_iter().next().unwrap_or_default();
    let arguments = vec![
        "backup".to_owned(),
        format!("--url=https://{host}:{}", source.port()),
        format!("--token-file={SECRETS_DIR}/token"),
        format!("--ca-file={SECRETS_DIR}/ca.crt"),
        format!("--to={}", directory(scene, spec)),
        format!("--keep-last={}", spec.retention.keep_last),
        format!("--keep-hourly={}", spec.retention.keep_hourly),
        format!("--keep-daily={}", spec.retention.keep_daily),
        // The pod's status then has the list, so the operator needs no access to the PVC or the bucket.
        "--list-file=/dev/termination-log".to_owned(),
    ];
    let mut pod = build(scene, spec, name, false, arguments);
    // The name in the certificate must lead to this monitor, which may be out of quorum and so not in DNS.
    pod["spec"]["hostAliases"] = json!([{"ip": source.ip().to_string(), "hostnames": [host]}]);
    let only =
        |name: String, key: &str| json!({"secret": {"name": name, "items": [{"key": key, "path": key}]}});
    let sources = [only(names.token(), "token"), only(names.tls(), "ca.crt")];
    mount(&mut pod, "secret", SECRETS_DIR, json!({"projected": {"defaultMode": 0o440, "sources": sources}}));
    pod
}

/// Builds the pod that reads a whole backup and writes nothing.
pub fn verify_pod(scene: &BuildContext<'_>, spec: &BackupSpec, name: &str, backup: &str) -> Value {
    let arguments = vec!["backup".into(), "verify".into(), format!("{}/{backup}", directory(scene, spec))];
    build(scene, spec, name, false, arguments)
}

/// Builds the pod that creates a member's store from a backup, with that member as the only voter. It is placed
/// like the member's pod, because the PVC may be bound to the node of its first pod.
pub fn restore_pod(
    scene: &BuildContext<'_>,
    spec: &BackupSpec,
    name: &str,
    backup: &str,
    (member, fsid, address): (&MemberName, &str, &str),
) -> Value {
    let arguments = vec![
        "restore".to_owned(),
        format!("{}/{backup}", directory(scene, spec)),
        format!("--name={member}"),
        format!("--fsid={fsid}"),
        format!("--data={STATE_DIR}/mon"),
        format!("--ceph-conf={CLUSTER_CONFIG}/ceph.conf"),
        format!("--member={member}={}", addrvec(address, scene.msgr1.contains(member))),
    ];
    let mut pod = build(scene, spec, name, true, arguments);
    let names = scene.cluster.names();
    mount(&mut pod, "data", STATE_DIR, json!({"persistentVolumeClaim": {"claimName": names.claim(member)}}));
    mount(&mut pod, "cluster", CLUSTER_CONFIG, json!({"configMap": {"name": names.mon_config()}}));
    pod
}

fn directory(scene: &BuildContext<'_>, spec: &BackupSpec) -> String {
    match &spec.s3 {
        Some(s3) => s3.url.trim_end_matches('/').to_owned(),
        None => format!("{BACKUP_DIR}/{}", scene.cluster.name()),
    }
}

/// Builds a pod with the monitors' image, user and resources, which runs `mon` once.
fn build(
    scene: &BuildContext<'_>,
    spec: &BackupSpec,
    name: &str,
    is_placed_like_a_monitor: bool,
    mut arguments: Vec<String>,
) -> Value {
    let template = &scene.cluster.spec().pod_template;
    let mut metadata = json!(labels::metadata(scene, name, None, true));
    metadata["labels"][labels::COMPONENT] = BACKUP_COMPONENT.into();
    for (key, value) in template.labels.iter().filter(|(key, _)| *key != label::MEMBER) {
        if metadata["labels"].get(key).is_none() {
            metadata["labels"][key] = value.as_str().into();
        }
    }
    metadata["annotations"] = json!(template.annotations);
    // The name appears only in the volumes and arguments, which are replaced.
    let monitor = pod::pod(scene, &MemberName::from_index(0));
    let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": monitor});
    pod["spec"]["restartPolicy"] = "Never".into();
    pod["spec"]["volumes"] = json!([]);
    if !is_placed_like_a_monitor {
        // The backup's PVC may be on a node without monitors.
        remove(&mut pod["spec"], &["affinity", "topologySpreadConstraints", "priorityClassName"]);
        let selector = &mut pod["spec"]["nodeSelector"];
        if let Some(selector) = selector.as_object_mut() {
            selector.retain(|key, _| matches!(key.as_str(), "kubernetes.io/os" | "kubernetes.io/arch"));
        }
    }
    let container = &mut pod["spec"]["containers"][0];
    remove(container, &["ports", "startupProbe", "livenessProbe", "readinessProbe"]);
    container["volumeMounts"] = json!([]);
    mount(&mut pod, "run", RUN_DIR, json!({"emptyDir": {"medium": "Memory", "sizeLimit": "16Mi"}}));
    if let Some(claim) = &spec.persistent_volume_claim {
        mount(
            &mut pod,
            "backups",
            BACKUP_DIR,
            json!({"persistentVolumeClaim": {"claimName": claim.claim_name}}),
        );
    }
    let secrets = [
        ("s3", "--backup-s3-config-file", "config", spec.s3.as_ref().map(|s3| &s3.config_secret_ref)),
        ("encryption", "--backup-key-file", "key", spec.encryption_key_secret_ref.as_ref()),
    ];
    for (volume, flag, entry, secret) in secrets {
        let Some(secret) = secret else { continue };
        // Without the Secret, `mon` fails at once with an error that has this path. A pod would wait in silence.
        let path = format!("/secrets/{volume}/{}", secret.name);
        let source = json!({"secret": {"secretName": secret.name, "optional": true, "defaultMode": 0o440}});
        mount(&mut pod, volume, &path, source);
        arguments.push(format!("{flag}={path}/{entry}"));
    }
    if let Some(audience) = spec.s3.as_ref().and_then(|s3| s3.web_identity_audience.as_ref()) {
        let token = json!({"serviceAccountToken": {"audience": audience, "path": "token"}});
        mount(&mut pod, "web-identity", "/secrets/web-identity", json!({"projected": {"sources": [token]}}));
    }
    pod["spec"]["containers"][0]["args"] = arguments.into();
    pod
}

fn mount(pod: &mut Value, name: &str, path: &str, mut volume: Value) {
    volume["name"] = name.into();
    if let Some(volumes) = pod["spec"]["volumes"].as_array_mut() {
        volumes.push(volume);
    }
    if let Some(mounts) = pod["spec"]["containers"][0]["volumeMounts"].as_array_mut() {
        mounts.push(json!({"name": name, "mountPath": path}));
    }
}

fn remove(object: &mut Value, fields: &[&str]) {
    if let Some(object) = object.as_object_mut() {
        object.retain(|key, _| !fields.contains(&key.as_str()));
    }
}

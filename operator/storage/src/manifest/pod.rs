//! The daemons' pods: unprivileged, with a read-only root, and with no key but their own.

use moncluster_api::storage::{PodSettings, VolumeMode};
use moncluster_api::{ImageSpec, ObjectNames, label};
use serde_json::{Value, json};

use super::{COMPONENT, Manifests, hash};
use crate::{ClaimFact, Daemon, DaemonKind};

/// The scripts are Python, which every Ceph image has for the manager.
const START: &str = include_str!("start.py");
const PROBE: &str = include_str!("probe.py");
/// Exit code of `start.py` for a volume that it does not use.
pub(crate) const EXIT_REFUSED: i32 = 78;
/// UID and GID of the user `ceph` in Ceph's images.
const USER: u32 = 167;
/// GID of the group `disk`, which owns block devices on most distributions.
const DISK_GROUP: u32 = 6;
/// Node labels across whose values the daemons of one kind are spread.
const SPREAD_KEYS: [&str; 3] =
    ["kubernetes.io/hostname", "topology.rook.io/rack", "topology.kubernetes.io/zone"];

/// Everything that a daemon's pod depends on.
#[derive(Clone, Copy)]
pub(crate) struct Template<'a> {
    pub(crate) daemon: Daemon,
    pub(crate) image: &'a ImageSpec,
    pub(crate) settings: &'a PodSettings,
    /// An OSD's PVC.
    pub(crate) claim: Option<&'a ClaimFact>,
}

impl Manifests<'_> {
    /// Returns the hash that identifies outdated pods.
    pub(crate) fn revision(self, template: Template<'_>) -> String {
        hash(&self.daemon_pod(template))
    }

    /// Builds a daemon's StatefulSet. The scheduler ignores the `leaving` OSDs, so that a replacement prefers the
    /// failure domain of its predecessor.
    pub(crate) fn stateful_set(self, template: Template<'_>, leaving: &[Daemon]) -> Value {
        let daemon = template.daemon;
        let name = daemon.object_name(self.names.storage);
        let mut labels = self.daemon_labels(daemon);
        let metadata = self.metadata(&name, &labels);
        let mut pod = self.daemon_pod(template);
        labels[label::REVISION] = hash(&pod).into();
        if daemon.kind != DaemonKind::Osd {
            labels[label::DAEMON] = daemon.entity(self.names.storage).into();
        }
        let ignored: Vec<_> = leaving.iter().chain([&daemon]).map(|it| it.instance()).collect();
        let selector = json!({
            "matchLabels": {label::STORAGE: self.names.storage, COMPONENT: daemon.kind.as_str()},
            "matchExpressions": [{"key": label::INSTANCE, "operator": "NotIn", "values": ignored}],
        });
        let terms = SPREAD_KEYS.map(
            |key| json!({"weight": 100, "podAffinityTerm": {"topologyKey": key, "labelSelector": selector}}),
        );
        pod["affinity"] =
            json!({"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}});
        json!({
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": metadata,
            "spec": {
                "replicas": 1,
                "serviceName": name,
                "updateStrategy": {"type": "OnDelete"},
                "revisionHistoryLimit": 1,
                "selector": {"matchLabels": {label::STORAGE: self.names.storage, label::INSTANCE: daemon.instance()}},
                "template": {"metadata": {"labels": labels}, "spec": pod},
            },
        })
    }

    /// Builds the pod that reports the Ceph version of the spec's image as its termination message.
    pub(crate) fn version_pod(self, settings: &PodSettings) -> Value {
        let mut pod = self.base_pod("version", &self.storage.spec.image, settings);
        pod["restartPolicy"] = "Never".into();
        pod["terminationGracePeriodSeconds"] = 1.into();
        let script = "ceph-mgr --version && ceph-mds --version && ceph-osd --version >/dev/termination-log";
        pod["containers"][0]["command"] = json!(["sh", "-c", script]);
        let resources = json!({"cpu": "100m", "memory": "256Mi"});
        pod["containers"][0]["resources"] = json!({"requests": resources, "limits": resources});
        let mut labels = self.labels("version");
        labels[label::REVISION] = hash(&pod).into();
        let metadata = self.metadata(&self.names.version_pod(), &labels);
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod})
    }

    fn daemon_pod(self, template: Template<'_>) -> Value {
        let Template { daemon, image, settings, claim } = template;
        let name = daemon.object_name(self.names.storage);
        let mut pod = self.base_pod(daemon.kind.as_str(), image, settings);
        // Process 1 ignores signals without a handler: SIGTERM while it starts, and its own SIGABRT.
        pod["shareProcessNamespace"] = true.into();
        let config = ObjectNames { cluster: &self.storage.spec.cluster }.client_config();
        pod["volumes"] = json!([
            {"name": "config", "configMap": {"name": config, "items": [{"key": "ceph.conf", "path": "ceph.conf"}]}},
            {"name": "secret", "secret": {"secretName": name}},
            {"name": "run", "emptyDir": {"medium": "Memory"}},
            {"name": "state", "emptyDir": {}},
            {"name": "tmp", "emptyDir": {}},
        ]);
        self.set_daemon_container(&mut pod["containers"][0], template);
        let Some(claim) = claim else {
            // A manager or MDS has no state, so it leaves a dead node before Kubernetes' default of five minutes.
            for taint in ["node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready"] {
                let toleration = json!({"key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 15});
                push(&mut pod["tolerations"], toleration);
            }
            return pod;
        };
        push(&mut pod["volumes"], json!({"name": "data", "persistentVolumeClaim": {"claimName": name}}));
        let container = &mut pod["containers"][0];
        push(&mut container["env"], json!({"name": "OSD_UUID", "value": claim.osd_uuid}));
        match claim.mode {
            VolumeMode::Filesystem => {
                push(
                    &mut container["volumeMounts"],
                    json!({"name": "data", "mountPath": "/var/lib/ceph/osd"}),
                );
            }
            VolumeMode::Block => {
                container["volumeDevices"] = json!([{"name": "data", "devicePath": "/dev/osd-block"}]);
                if settings.security_context.is_none() {
                    pod["securityContext"]["supplementalGroups"] = json!([DISK_GROUP]);
                }
            }
        }
        pod
    }

    fn set_daemon_container(self, container: &mut Value, Template { daemon, settings, .. }: Template<'_>) {
        let (resources, started) = match daemon.kind {
            DaemonKind::Mgr => (&settings.manager_resources, ["version", "version"]),
            DaemonKind::Osd => (&settings.osd_resources, ["status", r#""state":"active""#]),
            DaemonKind::Mds => (&settings.mds_resources, ["status", r#""state":"up:"#]),
        };
        container["command"] = json!(["python3", "-I", "-c", START]);
        container["args"] = json!([
            daemon.kind.as_str(),
            daemon.ceph_id(self.names.storage),
            "--run-dir=/run/ceph",
            "--admin-socket=/run/ceph/daemon.asok",
            "--default-log-to-file=false",
            "--default-log-to-stderr=true",
            // A monitor behind a Service may see a node's address.
            "--ms-learn-addr-from-peer=false",
            // The operator sets the location, because a pod cannot read its node's labels.
            "--osd-crush-update-on-start=false",
        ]);
        for (name, value) in &settings.config {
            // Kubernetes expands `$(NAME)` in arguments.
            push(&mut container["args"], format!("--{name}={}", value.replace('$', "$$")).into());
        }
        let field =
            |name: &str, path: &str| json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}});
        container["env"] = json!([
            field("POD_IPS", "status.podIPs"),
            field("POD_NAME", "metadata.name"),
            field("NODE_NAME", "spec.nodeName"),
            {"name": "CEPH_USE_RANDOM_NONCE", "value": "1"},
        ]);
        let default = json!({"requests": {"cpu": "100m", "memory": "512Mi"}});
        container["resources"] = resources.as_ref().map_or(default, |given| json!(given));
        if container.pointer("/resources/limits/memory").is_some() {
            let limit = json!({"resourceFieldRef": {"resource": "limits.memory"}});
            push(&mut container["env"], json!({"name": "POD_MEMORY_LIMIT", "valueFrom": limit}));
        }
        let probe = |[command, text]: [&str; 2], period: u32, failures: u32| {
            json!({
                "exec": {"command": ["python3", "-IS", "-c", PROBE, command, text]},
                "periodSeconds": period, "timeoutSeconds": 20, "failureThreshold": failures,
            })
        };
        // BlueStore's conversion after an upgrade can take hours.
        container["startupProbe"] = probe(started, 3, 28_800);
        container["livenessProbe"] = probe(["version", "version"], 30, 6);
        container["volumeMounts"] = json!([
            {"name": "config", "mountPath": "/etc/ceph", "readOnly": true},
            {"name": "secret", "mountPath": "/etc/ceph-daemon", "readOnly": true},
            {"name": "run", "mountPath": "/run/ceph"},
            {"name": "state", "mountPath": "/var/lib/ceph"},
            {"name": "tmp", "mountPath": "/tmp"},
        ]);
    }

    fn base_pod(self, container: &str, image: &ImageSpec, settings: &PodSettings) -> Value {
        let mut security = json!({
            "runAsNonRoot": true,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": {"type": "RuntimeDefault"},
        });
        if !self.any_user {
            for field in ["runAsUser", "runAsGroup", "fsGroup"] {
                security[field] = USER.into();
            }
        }
        let mut nodes = settings.placement.node_selector.clone();
        nodes.entry("kubernetes.io/os".into()).or_insert_with(|| "linux".into());
        json!({
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "securityContext": settings.security_context.as_ref().map_or(security, |given| json!(given)),
            "nodeSelector": nodes,
            "tolerations": settings.placement.tolerations,
            "priorityClassName": settings.placement.priority_class_name.as_deref().unwrap_or_default(),
            "imagePullSecrets": image.pull_secrets,
            "containers": [{
                "name": container,
                "image": image.reference(),
                "imagePullPolicy": image.pull_policy,
                "terminationMessagePolicy": "FallbackToLogsOnError",
                "securityContext": {
                    "allowPrivilegeEscalation": false,
                    "readOnlyRootFilesystem": true,
                    "capabilities": {"drop": ["ALL"]},
                },
            }],
        })
    }
}

fn push(list: &mut Value, item: Value) {
    if let Value::Array(items) = list {
        items.push(item);
    }
}

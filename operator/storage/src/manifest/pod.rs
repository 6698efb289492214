//! The daemons' pods: unprivileged, with a read-only root, and with no key but their own.

use moncluster_api::storage::{
    DaemonPlacement, DaemonPod, Memory, OSD_MEMORY_TARGET_MIN, PodSettings, VolumeMode,
};
use moncluster_api::{ImageSpec, ObjectNames, label};
use serde_json::{Value, json};

use super::network::METRICS_PORT;
use super::{Manifests, Spread, hash};
use crate::{ClaimFact, Daemon, DaemonKind, PodFact, SetFact};

/// The scripts are Python, which every Ceph image has for the manager.
pub(crate) const START: &str = include_str!("start.py");
const PROBE: &str = include_str!("probe.py");
/// Exit code of `start.py` for a volume that it does not use.
pub(crate) const EXIT_REFUSED: i32 = 78;
/// Exit code of `start.py` for a blank volume of an OSD that has been up.
pub(crate) const EXIT_BLANK: i32 = 79;
/// UID and GID of the user `ceph` in Ceph's images.
const USER: u32 = 167;
/// GID of the group `disk`, which owns block devices on most distributions.
pub(super) const DISK_GROUP: u32 = 6;
/// Memory request of a daemon without `resources`.
const MEMORY_REQUEST_MIB: u64 = 512;
/// Size of tcmalloc's thread caches, as in Ceph's packages. Ceph's image does not set it.
const THREAD_CACHE_BYTES: u64 = 128 << 20;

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
        self.revision_with(template, "")
    }

    /// Returns whether a pod has this template. Another start script does not count, so that an upgrade of the
    /// operator restarts no daemon. Earlier operators included their script in the hash.
    pub(crate) fn has_template(self, pod: &PodFact, template: Template<'_>) -> bool {
        pod.revision == self.revision(template) || pod.revision == self.revision_with(template, &pod.script)
    }

    /// Returns whether a StatefulSet has the start script and the PriorityClass for its next pod. The revision covers
    /// neither the script nor the default class.
    pub(crate) fn has_additions(self, set: &SetFact, settings: &PodSettings, kind: DaemonKind) -> bool {
        set.script == START && set.priority_class == self.priority_class(settings, kind)
    }

    pub(super) fn priority_class(self, settings: &PodSettings, kind: DaemonKind) -> String {
        let named = placement(settings, kind).priority_class_name.as_deref().filter(|it| !it.is_empty());
        named.or(self.default_priority_class).unwrap_or_default().into()
    }

    fn revision_with(self, template: Template<'_>, script: &str) -> String {
        let mut pod = self.daemon_pod(template, script);
        let additions = additions(template.settings, template.daemon.kind);
        if let Some(it) = additions.filter(|it| !it.labels.is_empty() || !it.annotations.is_empty()) {
            pod["metadata"] = json!([it.labels, it.annotations]);
        }
        hash(&pod)
    }

    /// Builds a daemon's StatefulSet. The scheduler ignores the `leaving` OSDs, so that a replacement prefers the
    /// failure domain of its predecessor.
    pub(crate) fn stateful_set(self, template: Template<'_>, spread: &Spread, leaving: &[Daemon]) -> Value {
        let daemon = template.daemon;
        let name = daemon.object_name(self.names.storage);
        let metadata = self.metadata(&name, self.daemon_labels(daemon));
        let mut labels = json!(metadata.labels);
        let additions = additions(template.settings, daemon.kind).cloned().unwrap_or_default();
        // The monitors' labels would make a Service or the operator take the pod for a monitor.
        for (key, value) in additions.labels.iter().filter(|(key, _)| !key.starts_with("moncluster.io/")) {
            if labels.get(key).is_none() {
                labels[key] = value.as_str().into();
            }
        }
        labels[label::REVISION] = self.revision(template).into();
        if daemon.kind != DaemonKind::Osd {
            labels[label::DAEMON] = daemon.entity(self.names.storage).into();
        }
        if let Some(host) = &spread.host {
            labels[label::CRUSH_HOST] = host.as_str().into();
            labels[label::SPREAD] = spread.revision().into();
        }
        let (mut pod, mut annotations) = (self.daemon_pod(template, START), json!(additions.annotations));
        pod["priorityClassName"] = self.priority_class(template.settings, daemon.kind).into();
        pod["affinity"] = self.affinity(daemon, spread, leaving);
        let container = &mut pod["containers"][0];
        memory_argument(template).into_iter().for_each(|it| push(&mut container["args"], it.into()));
        let mut set_variable = |name: &str, bytes: u64| {
            push(&mut container["env"], json!({"name": name, "value": bytes.to_string()}))
        };
        set_variable("TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES", THREAD_CACHE_BYTES);
        if let Some(claim) = template.claim {
            set_variable("OSD_BYTES", claim.usable_bytes());
            annotations[label::OSD_BYTES] = claim.usable_bytes().to_string().into();
        }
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
                "template": {"metadata": {"labels": labels, "annotations": annotations}, "spec": pod},
            },
        })
    }

    /// Builds the pod that reports the Ceph version of the spec's image as its termination message.
    pub(crate) fn version_pod(self, settings: &PodSettings) -> Value {
        let mut pod = self.base_pod("version", &self.storage.spec.image, settings, DaemonKind::Mgr);
        pod["restartPolicy"] = "Never".into();
        pod["terminationGracePeriodSeconds"] = 1.into();
        let script = "ceph-mgr --version && ceph-mds --version && ceph-osd --version >/dev/termination-log";
        pod["containers"][0]["command"] = json!(["sh", "-c", script]);
        let resources = json!({"cpu": "100m", "memory": "256Mi"});
        pod["containers"][0]["resources"] = json!({"requests": resources, "limits": resources});
        let mut labels = self.labels("version");
        labels.insert(label::REVISION.into(), hash(&pod));
        pod["priorityClassName"] = self.priority_class(settings, DaemonKind::Mgr).into();
        let metadata = self.metadata(&self.names.version_pod(), labels);
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod})
    }

    /// Builds the part of a pod's spec whose change restarts the daemon. Running pods have its hash as a label, so an
    /// addition that needs no restart belongs into [`Self::stateful_set`].
    fn daemon_pod(self, template: Template<'_>, script: &str) -> Value {
        let Template { daemon, image, settings, claim } = template;
        let name = daemon.object_name(self.names.storage);
        let mut pod = self.base_pod(daemon.kind.as_str(), image, settings, daemon.kind);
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
        pod["containers"][0]["command"] = json!(["python3", "-I", "-c", script]);
        self.set_daemon_container(&mut pod["containers"][0], template);
        if settings.host_network {
            (pod["hostNetwork"], pod["dnsPolicy"]) = (true.into(), "ClusterFirstWithHostNet".into());
        }
        if settings.metrics && daemon.kind == DaemonKind::Mgr {
            pod["containers"][0]["ports"] = json!([{"name": "metrics", "containerPort": METRICS_PORT}]);
        }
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
        let default = json!({"requests": {"cpu": "100m", "memory": format!("{MEMORY_REQUEST_MIB}Mi")}});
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

    pub(super) fn base_pod(
        self,
        container: &str,
        image: &ImageSpec,
        settings: &PodSettings,
        kind: DaemonKind,
    ) -> Value {
        let placement = placement(settings, kind);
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
        let mut nodes = placement.node_selector.clone();
        nodes.entry("kubernetes.io/os".into()).or_insert_with(|| "linux".into());
        let mut pod = json!({
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "securityContext": settings.security_context.as_ref().map_or(security, |given| json!(given)),
            "nodeSelector": nodes,
            "tolerations": placement.tolerations,
            "priorityClassName": placement.priority_class_name.as_deref().unwrap_or_default(),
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
        });
        if let Some(account) = additions(settings, kind).and_then(|it| it.service_account_name.as_ref()) {
            pod["serviceAccountName"] = account.as_str().into();
        }
        pod
    }
}

const fn additions(settings: &PodSettings, kind: DaemonKind) -> Option<&DaemonPod> {
    match kind {
        DaemonKind::Mgr => settings.manager_pod.as_ref(),
        DaemonKind::Osd => settings.osd_pod.as_ref(),
        DaemonKind::Mds => settings.mds_pod.as_ref(),
    }
}

fn placement(settings: &PodSettings, kind: DaemonKind) -> &DaemonPlacement {
    additions(settings, kind).and_then(|it| it.placement.as_ref()).unwrap_or(&settings.placement)
}

/// Returns the argument that fits a daemon's cache to its pod. It sets the default, so the config database and
/// `spec.config` override it.
fn memory_argument(Template { daemon, settings, .. }: Template<'_>) -> Option<String> {
    let (option, resources, request_percent, limit_percent, bytes_min) = match daemon.kind {
        DaemonKind::Mgr => return None,
        DaemonKind::Osd => ("osd-memory-target", &settings.osd_resources, 100, 80, OSD_MEMORY_TARGET_MIN),
        // An MDS uses more memory than its cache, and warns only at 150 % of this limit.
        DaemonKind::Mds => ("mds-cache-memory-limit", &settings.mds_resources, 80, 50, 0),
    };
    let Memory { request_bytes, limit_bytes } = Memory::of(resources.as_ref());
    let request_bytes = request_bytes.or_else(|| resources.is_none().then_some(MEMORY_REQUEST_MIB << 20));
    let shares = [(request_bytes, request_percent), (limit_bytes, limit_percent)];
    let bytes =
        shares.into_iter().filter_map(|(bytes, percent)| Some(bytes?.checked_mul(percent)? / 100)).min()?;
    Some(format!("--default-{option}={}", bytes.max(bytes_min)))
}

pub(super) fn push(list: &mut Value, item: Value) {
    if let Value::Array(items) = list {
        items.push(item);
    }
}

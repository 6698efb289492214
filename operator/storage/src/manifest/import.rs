//! The pod that imports the maps of a stopped OSD after a restore.

use moncluster_api::storage::{PodSettings, VolumeMode};
use moncluster_api::{ImageSpec, ObjectNames, label};
use serde_json::{Value, json};

use super::Manifests;
use super::pod::{DISK_GROUP, push};
use crate::{Daemon, DaemonKind, MonitorPod};

/// The monitors' NetworkPolicy admits pods of this component. The container has the same name.
const COMPONENT: &str = "backup";
const COLLECT: &str = r#"data=$(dirname /osd/*/whoami)
if [ -b /dev/osd ]; then
  data=$(mktemp -d)
  ceph-bluestore-tool prime-osd-dir --no-mon-config --dev /dev/osd --path "$data"
  ln -sf /dev/osd "$data/block"
fi
ceph-objectstore-tool --no-mon-config --op update-mon-db --data-path "$data" --mon-store-path /maps
"#;

impl Manifests<'_> {
    /// Builds the pod. Ceph's image reads the maps, and only the monitors' image gets their token.
    pub(crate) fn import_pod(
        self,
        (id, mode): (u32, VolumeMode),
        image: &ImageSpec,
        settings: &PodSettings,
        monitor: &MonitorPod,
    ) -> Value {
        let cluster = ObjectNames { cluster: &self.storage.spec.cluster };
        let mut pod = self.base_pod("collect", image, settings, DaemonKind::Osd);
        pod["priorityClassName"] = self.priority_class(settings, DaemonKind::Osd).into();
        let mount = |name: &str| json!({"name": name, "mountPath": format!("/{name}")});
        let mut collect = pod["containers"][0].take();
        collect["resources"] = json!(settings.osd_resources.clone().unwrap_or_default());
        collect["volumeMounts"] = json!([mount("maps"), mount("tmp")]);
        let mut import = collect.clone();
        collect["command"] = json!(["sh", "-ec", COLLECT]);
        match mode {
            VolumeMode::Filesystem => push(&mut collect["volumeMounts"], mount("osd")),
            VolumeMode::Block => {
                collect["volumeDevices"] = json!([{"name": "osd", "devicePath": "/dev/osd"}]);
                if settings.security_context.is_none() {
                    pod["securityContext"]["supplementalGroups"] = json!([DISK_GROUP]);
                }
            }
        }
        let url = format!(
            "--url=https://{}.{}.svc:{}",
            cluster.client_service(),
            self.names.namespace,
            monitor.admin_port
        );
        import["name"] = COMPONENT.into();
        import["image"] = monitor.image.as_str().into();
        import["imagePullPolicy"] = json!(monitor.pull_policy);
        import["command"] = json!([
            "mon",
            "restore-maps",
            "/maps",
            url,
            "--token-file=/access/token",
            "--ca-file=/access/ca.crt"
        ]);
        push(&mut import["volumeMounts"], mount("access"));
        for name in
            monitor.pull_secrets.iter().filter(|name| image.pull_secrets.iter().all(|it| it.name != **name))
        {
            push(&mut pod["imagePullSecrets"], json!({"name": name}));
        }
        (pod["initContainers"], pod["containers"]) = (json!([collect]), json!([import]));
        pod["restartPolicy"] = "Never".into();
        pod["volumes"] = json!([
            {"name": "osd", "persistentVolumeClaim": {"claimName": Daemon::osd(id).object_name(self.names.storage)}},
            {"name": "maps", "emptyDir": {}},
            {"name": "tmp", "emptyDir": {}},
            {"name": "access", "projected": {"sources": [
                {"secret": {"name": cluster.token()}},
                {"secret": {"name": cluster.read_token(), "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
            ]}},
        ]);
        let mut labels = self.labels(COMPONENT);
        labels.insert(label::REVISION.into(), id.to_string());
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": self.metadata(&self.names.import_pod(), labels), "spec": pod})
    }
}

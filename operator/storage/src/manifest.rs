//! Builds the Kubernetes objects of a CephStorage, as JSON for server-side apply.

mod csi;
mod import;
mod network;
mod pod;
mod spread;

use moncluster_api::label;
use moncluster_api::storage::{CephStorage, StorageNames};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

pub(crate) use self::csi::Volumes;
pub(crate) use self::pod::{EXIT_REFUSED, Template};
pub(crate) use self::spread::Spread;
use crate::{ClaimState, Daemon, DaemonKind, Observation};

const COMPONENT: &str = "app.kubernetes.io/component";

/// The input of all builders.
#[derive(Clone, Copy)]
pub(crate) struct Manifests<'a> {
    storage: &'a CephStorage,
    any_user: bool,
    pub(crate) names: StorageNames<'a>,
}

impl<'a> Manifests<'a> {
    pub(crate) fn new(seen: &'a Observation) -> Self {
        let meta = &seen.storage.metadata;
        let names = StorageNames {
            namespace: meta.namespace.as_deref().unwrap_or_default(),
            storage: meta.name.as_deref().unwrap_or_default(),
        };
        Self { storage: &seen.storage, any_user: seen.any_user, names }
    }

    /// Builds an OSD's PVC. It has no owner, so that it outlives the CephStorage.
    pub(crate) fn claim(self, id: u32, uuid: &str, fsid: &str) -> Value {
        let daemon = Daemon::osd(id);
        json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": daemon.object_name(self.names.storage),
                "namespace": self.names.namespace,
                "labels": self.daemon_labels(daemon),
                "annotations": {
                    label::FSID: fsid,
                    label::OSD_UUID: uuid,
                    label::OSD_STATE: ClaimState::New.as_str(),
                    label::REVISION: self.claim_revision(),
                    "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
                },
            },
            "spec": self.claim_spec(),
        })
    }

    /// Returns the hash of the settings of new PVCs.
    pub(crate) fn claim_revision(self) -> String {
        hash(&self.claim_spec())
    }

    fn claim_spec(self) -> Value {
        let osds = &self.storage.spec.osds;
        json!({
            "accessModes": ["ReadWriteOnce"],
            "volumeMode": osds.volume_mode,
            "storageClassName": osds.storage_class_name,
            "resources": {"requests": {"storage": osds.size}},
        })
    }

    /// Builds a daemon's Secret, without the key.
    pub(crate) fn daemon_secret(self, daemon: Daemon, stale_pod: &str, files: &Value) -> Value {
        let mut metadata =
            self.metadata(&daemon.object_name(self.names.storage), &self.daemon_labels(daemon));
        metadata["annotations"] = json!({label::STALE_POD: stale_pod});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": files})
    }

    /// Builds a PodDisruptionBudget for these daemons. It uses `minAvailable`, because `maxUnavailable` does not
    /// count a StatefulSet while its only pod is missing.
    pub(crate) fn budget(self, kind: DaemonKind, daemons: &[Daemon], disruptions: usize) -> Value {
        let mut instances: Vec<_> = daemons.iter().map(|daemon| daemon.instance()).collect();
        if instances.is_empty() {
            // Kubernetes rejects an empty list.
            instances.push("none".into());
        }
        json!({
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": self.metadata(&self.names.budget(kind.as_str()), &self.labels(kind.as_str())),
            "spec": {
                "minAvailable": daemons.len().saturating_sub(disruptions),
                "unhealthyPodEvictionPolicy": "AlwaysAllow",
                "selector": {
                    "matchLabels": {label::STORAGE: self.names.storage},
                    "matchExpressions": [{"key": label::INSTANCE, "operator": "In", "values": instances}],
                },
            },
        })
    }

    /// Builds the metadata of an object that is deleted with the CephStorage.
    fn metadata(self, name: &str, labels: &Value) -> Value {
        json!({
            "name": name,
            "namespace": self.names.namespace,
            "labels": labels,
            "ownerReferences": [{
                "apiVersion": "moncluster.io/v1alpha1",
                "kind": "CephStorage",
                "name": self.names.storage,
                "uid": self.storage.metadata.uid,
                "controller": true,
            }],
        })
    }

    fn labels(self, component: &str) -> Value {
        json!({
            "app.kubernetes.io/name": "ceph",
            "app.kubernetes.io/managed-by": label::FIELD_OWNER,
            COMPONENT: component,
            label::CLUSTER: self.storage.spec.cluster,
            label::STORAGE: self.names.storage,
        })
    }

    fn daemon_labels(self, daemon: Daemon) -> Value {
        let mut labels = self.labels(daemon.kind.as_str());
        labels[label::INSTANCE] = daemon.instance().into();
        labels
    }
}

fn hash(value: &Value) -> String {
    Sha256::digest(value.to_string()).iter().take(6).map(|byte| format!("{byte:02x}")).collect()
}

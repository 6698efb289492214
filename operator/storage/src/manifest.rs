//! Builds the Kubernetes objects of a CephStorage, as JSON for server-side apply.
//!
//! Pod specs and PVC specs are written as JSON. Existing objects have the hash of that text, so another order of its fields
//! would restart the daemons.

mod csi;
mod import;
mod network;
mod pod;
mod spread;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{
    LabelSelector, LabelSelectorRequirement, ObjectMeta, OwnerReference,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use moncluster_api::label;
use moncluster_api::storage::{CephStorage, StorageNames};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

pub(crate) use self::csi::Volumes;
pub(crate) use self::pod::{EXIT_BLANK, EXIT_REFUSED, START, Template};
pub(crate) use self::spread::Spread;
use crate::{ClaimState, Daemon, DaemonKind, Observation, UnboundVolume};

const COMPONENT: &str = "app.kubernetes.io/component";

/// Labels, annotations or parameters.
type Map = BTreeMap<String, String>;

/// The input of all builders.
#[derive(Clone, Copy)]
pub(crate) struct Manifests<'a> {
    storage: &'a CephStorage,
    any_user: bool,
    default_priority_class: Option<&'a str>,
    pub(crate) names: StorageNames<'a>,
}

impl<'a> Manifests<'a> {
    pub(crate) fn new(seen: &'a Observation) -> Self {
        let meta = &seen.storage.metadata;
        let names = StorageNames {
            namespace: meta.namespace.as_deref().unwrap_or_default(),
            storage: meta.name.as_deref().unwrap_or_default(),
        };
        let default_priority_class = seen.default_priority_class.as_deref();
        Self { storage: &seen.storage, any_user: seen.any_user, default_priority_class, names }
    }

    /// Builds an OSD's PVC. It has no owner, so that it outlives the CephStorage.
    pub(crate) fn claim(self, id: u32, uuid: &str, fsid: &str, class: Option<&str>) -> Value {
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
            "spec": self.claim_spec(class),
        })
    }

    /// Builds the PVC of an existing OSD, on the volume that is reserved for it. Its pod never writes to other content.
    pub(crate) fn claim_on(self, volume: &UnboundVolume, id: u32, uuid: &str, fsid: &str) -> Value {
        let mut claim = self.claim(id, uuid, fsid, Some(&volume.class));
        claim["metadata"]["annotations"][label::OSD_STATE] = ClaimState::Booted.as_str().into();
        let spec = &mut claim["spec"];
        (spec["volumeName"], spec["volumeMode"]) = (volume.name.as_str().into(), json!(volume.mode));
        if volume.capacity_bytes < self.storage.spec.osds.size_bytes() {
            spec["resources"]["requests"]["storage"] = volume.capacity_bytes.to_string().into();
        }
        claim
    }

    /// Returns the hash of the settings of new PVCs.
    pub(crate) fn claim_revision(self) -> String {
        hash(&self.claim_spec(self.storage.spec.osds.storage_class_name.as_deref()))
    }

    fn claim_spec(self, class: Option<&str>) -> Value {
        let osds = &self.storage.spec.osds;
        json!({
            "accessModes": ["ReadWriteOnce"],
            "volumeMode": osds.volume_mode,
            "storageClassName": class,
            "resources": {"requests": {"storage": osds.size}},
        })
    }

    /// Builds a daemon's Secret, without the key.
    pub(crate) fn daemon_secret(self, daemon: Daemon, stale_pod: &str, files: &Value) -> Value {
        let mut metadata = self.metadata(&daemon.object_name(self.names.storage), self.daemon_labels(daemon));
        metadata.annotations = Some(map([(label::STALE_POD, stale_pod)]));
        let mut secret = json!(Secret { metadata, ..Secret::default() });
        secret["stringData"] = files.clone();
        secret
    }

    /// Builds a PodDisruptionBudget for these daemons. It uses `minAvailable`, because `maxUnavailable` does not
    /// count a StatefulSet while its only pod is missing.
    pub(crate) fn budget(self, kind: DaemonKind, daemons: &[Daemon], disruptions: usize) -> Value {
        let mut instances: Vec<_> = daemons.iter().map(|daemon| daemon.instance()).collect();
        if instances.is_empty() {
            // Kubernetes rejects an empty list.
            instances.push("none".into());
        }
        let available = i32::try_from(daemons.len().saturating_sub(disruptions)).unwrap_or(i32::MAX);
        json!(PodDisruptionBudget {
            metadata: self.metadata(&self.names.budget(kind.as_str()), self.labels(kind.as_str())),
            spec: Some(PodDisruptionBudgetSpec {
                min_available: Some(IntOrString::Int(available)),
                max_unavailable: None,
                unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
                selector: Some(LabelSelector {
                    match_labels: Some(map([(label::STORAGE, self.names.storage)])),
                    match_expressions: Some(vec![requirement(label::INSTANCE, "In", instances)]),
                }),
            }),
            status: None,
        })
    }

    /// Builds the metadata of an object that is deleted with the CephStorage.
    fn metadata(self, name: &str, labels: Map) -> ObjectMeta {
        let owner = OwnerReference {
            api_version: "moncluster.io/v1alpha1".into(),
            kind: "CephStorage".into(),
            name: self.names.storage.into(),
            uid: self.storage.metadata.uid.clone().unwrap_or_default(),
            controller: Some(true),
            block_owner_deletion: None,
        };
        ObjectMeta {
            name: Some(name.into()),
            namespace: Some(self.names.namespace.into()),
            labels: Some(labels),
            owner_references: Some(vec![owner]),
            ..ObjectMeta::default()
        }
    }

    fn labels(self, component: &str) -> Map {
        map([
            ("app.kubernetes.io/name", "ceph"),
            ("app.kubernetes.io/managed-by", label::FIELD_OWNER),
            (COMPONENT, component),
            (label::CLUSTER, &self.storage.spec.cluster),
            (label::STORAGE, self.names.storage),
        ])
    }

    fn daemon_labels(self, daemon: Daemon) -> Map {
        let mut labels = self.labels(daemon.kind.as_str());
        labels.insert(label::INSTANCE.into(), daemon.instance());
        labels
    }
}

fn map<const N: usize>(entries: [(&str, &str); N]) -> Map {
    entries.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

fn requirement(key: &str, operator: &str, values: Vec<String>) -> LabelSelectorRequirement {
    LabelSelectorRequirement { key: key.into(), operator: operator.into(), values: Some(values) }
}

fn hash(value: &Value) -> String {
    hex::encode(&Sha256::digest(value.to_string())[..6])
}

//! The planner's input.

use std::collections::BTreeMap;

use moncluster_api::Moment;
use moncluster_api::storage::{CephStorage, VolumeMode};

use crate::{Ceph, Daemon, Query};

/// Everything that a decision depends on.
#[derive(Debug, Clone)]
pub struct Observation {
    pub now: Moment,
    /// The live object, with its last status.
    pub storage: CephStorage,
    /// Creation time and name of each CephStorage of the same MonCluster.
    pub storages: Vec<(Moment, String)>,
    /// Whether the namespace assigns the pods' user and groups, as on OpenShift.
    pub any_user: bool,
    pub cluster: ClusterFacts,
    /// Ceph's state, or why it is unknown.
    pub ceph: Result<Ceph, String>,
    pub sets: BTreeMap<Daemon, SetFact>,
    pub pods: BTreeMap<Daemon, PodFact>,
    /// The Secrets of the daemons that have a StatefulSet.
    pub secrets: BTreeMap<Daemon, SecretFact>,
    /// The PVCs, by OSD ID.
    pub claims: BTreeMap<u32, ClaimFact>,
    /// The pod that reads the version of a new image.
    pub version_pod: Option<PodFact>,
    pub nodes: BTreeMap<String, NodeFact>,
    /// Those of `status.storageClasses` that exist and belong to this CephStorage.
    pub storage_classes: Vec<String>,
    /// Ceph's answers to the queries of this reconcile: yes, or why not.
    pub answers: BTreeMap<Query, Result<(), String>>,
    /// The errors of the previous reconcile's tasks.
    pub errors: Vec<String>,
    /// Random UUIDs, one for each OSD that this reconcile may create.
    pub uuids: Vec<String>,
}

/// The MonCluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterFacts {
    pub hibernated: bool,
    /// Whether clients are given msgr1 addresses.
    pub msgr1: bool,
    /// ceph-csi's `config.json`, with the current monitor addresses.
    pub csi_config: Option<String>,
}

/// A daemon's StatefulSet.
#[derive(Debug, Clone, Default)]
pub struct SetFact {
    pub uid: String,
    /// Hash of the pod template.
    pub revision: String,
    pub image: String,
    pub replicas: i32,
}

/// A pod.
#[derive(Debug, Clone, Default)]
pub struct PodFact {
    pub uid: String,
    /// Hash of the template that the pod was created from.
    pub revision: String,
    pub created: Option<Moment>,
    /// For a terminating pod, the end of its grace period.
    pub deleted: Option<Moment>,
    pub node: Option<String>,
    pub ips: Vec<String>,
    pub ready: bool,
    /// Why the pod cannot be scheduled, or its container cannot be started.
    pub start_error: Option<String>,
    /// Exit code and last line of output of the container's last run.
    pub exit: Option<(i32, String)>,
}

impl PodFact {
    /// Returns why a pod is not ready, unless it is merely slow.
    pub(crate) fn problem(&self) -> Option<String> {
        let exit = self.exit.as_ref().map(|(code, line)| format!("exit code {code}: {line}"));
        self.start_error.clone().or(exit).filter(|_| !self.ready)
    }
}

/// A daemon's Secret.
#[derive(Debug, Clone, Default)]
pub struct SecretFact {
    /// Fingerprint of the key.
    pub fingerprint: String,
    /// UID of the pod that was started with the previous key.
    pub stale_pod: String,
}

/// An OSD's PVC.
#[derive(Debug, Clone, Default)]
pub struct ClaimFact {
    pub uid: String,
    pub resource_version: String,
    /// The fsid of the cluster that it was created for.
    pub fsid: String,
    pub osd_uuid: String,
    pub state: ClaimState,
    /// Whether it has a volume.
    pub bound: bool,
    pub deleting: bool,
    /// Whether an administrator allows a new OSD to overwrite the volume.
    pub overwrite: bool,
    /// Hash of the settings that it was created with.
    pub revision: String,
    pub mode: VolumeMode,
    pub requested_bytes: u64,
    pub capacity_bytes: u64,
}

/// The history of a PVC's OSD. It is stored in the PVC, because the OSD map may be restored from a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClaimState {
    #[default]
    New,
    /// The OSD has been up, and may hold PGs.
    Booted,
    /// The OSD is purged.
    Removed,
}

impl ClaimState {
    /// Returns the value of the annotation [`moncluster_api::label::OSD_STATE`].
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Booted => "booted",
            Self::Removed => "removed",
        }
    }

    /// Parses the annotation. An unknown value protects the volume like `booted`.
    pub fn parse(text: &str) -> Self {
        [Self::New, Self::Removed].into_iter().find(|state| state.as_str() == text).unwrap_or(Self::Booted)
    }
}

/// A node.
#[derive(Debug, Clone, Default)]
pub struct NodeFact {
    pub ready: bool,
    pub cordoned: bool,
    /// The keys of its taints.
    pub taints: Vec<String>,
    pub labels: BTreeMap<String, String>,
}

impl NodeFact {
    /// Returns whether the node is being drained. Autoscalers taint a node instead of cordoning it.
    pub(crate) fn is_draining(&self) -> bool {
        let is_leaving =
            |key: &str| matches!(key, "ToBeDeletedByClusterAutoscaler" | "karpenter.sh/disrupted");
        self.cordoned || self.taints.iter().any(|key| is_leaving(key))
    }
}

//! The planner's input.

use std::collections::{BTreeMap, BTreeSet};

use moncluster_api::storage::{CephStorage, VolumeMode};
use moncluster_api::{Moment, label};
use serde_json::Value;

use crate::{Ceph, ClassPolicy, Daemon, DaemonKind, Query};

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
    /// The PriorityClass of the pods whose placement names none, if it exists.
    pub default_priority_class: Option<String>,
    pub cluster: ClusterFacts,
    /// Ceph's state, or why it is unknown.
    pub ceph: Result<Ceph, String>,
    pub sets: BTreeMap<Daemon, SetFact>,
    pub pods: BTreeMap<Daemon, PodFact>,
    /// The Secrets of the daemons that have a StatefulSet.
    pub secrets: BTreeMap<Daemon, SecretFact>,
    /// The PVCs, by OSD ID.
    pub claims: BTreeMap<u32, ClaimFact>,
    /// The PersistentVolumes that are free, or reserved for the PVC of an OSD.
    pub unbound_volumes: Vec<UnboundVolume>,
    /// The pod that reads the version of a new image.
    pub version_pod: Option<PodFact>,
    /// The pod that imports an OSD's maps after a restore. Its revision is the OSD's ID.
    pub import_pod: Option<PodFact>,
    pub nodes: BTreeMap<String, NodeFact>,
    /// The PersistentVolumes that have a class of `status.storageClasses`, or a ceph-csi `clusterID`.
    pub client_volumes: Vec<ClientVolume>,
    /// The existing StorageClasses of this CephStorage, by name.
    pub storage_classes: BTreeMap<String, Value>,
    /// The existing VolumeSnapshotClasses of this CephStorage, by name.
    pub snapshot_classes: BTreeMap<String, Value>,
    pub class_policy: ClassPolicy,
    /// The state of ceph-csi, or why it is unknown. `None` until the operator has looked.
    pub csi: Option<Result<CsiFacts, String>>,
    /// Names of the existing NetworkPolicies.
    pub policies: Vec<String>,
    /// Ceph's answers to the queries of this reconcile: yes, or why not.
    pub answers: BTreeMap<Query, Result<(), String>>,
    /// The errors of the previous reconcile's tasks.
    pub errors: Vec<String>,
    /// Random UUIDs, one for each OSD that this reconcile may create.
    pub uuids: Vec<String>,
}

impl Observation {
    /// Returns whether the daemon's pod is all that keeps its Terminating PVC.
    pub(crate) fn holds_deleted_claim(&self, daemon: Daemon) -> bool {
        daemon.kind == DaemonKind::Osd
            && self.claims.get(&daemon.index).is_some_and(|it| it.deleting && it.state != ClaimState::Removed)
            && self.pods.get(&daemon).is_some_and(|pod| pod.node.is_some())
    }

    /// Returns why an OSD is not stopped with all other daemons.
    pub(crate) fn why_osd_keeps_running(&self) -> Option<String> {
        let id = self.sets.keys().find(|daemon| self.holds_deleted_claim(**daemon))?.index;
        Some(format!(
            "osd.{id} is not stopped, because its PVC was deleted: see \"OSD PVCs are deleted\" in the runbook"
        ))
    }
}

/// The MonCluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterFacts {
    pub hibernated: bool,
    /// Whether clients are given msgr1 addresses.
    pub msgr1: bool,
    /// The monitors' msgr2 port and HTTP port.
    pub ports: Vec<u16>,
    /// ceph-csi's `config.json`, with the current monitor addresses.
    pub csi_config: Option<String>,
    /// Why a driver's ConfigMap lacks those addresses.
    pub monitor_list_error: Option<String>,
    pub fsid: Option<String>,
    /// `None` if the MonCluster does not exist.
    pub guard: Option<Guard>,
    /// The pod of a monitor in quorum.
    pub monitor: Option<MonitorPod>,
}

/// The CSI drivers, and the PVCs that wait for them.
#[derive(Debug, Clone, Default)]
pub struct CsiFacts {
    /// The drivers that are registered on at least one node.
    pub drivers: BTreeSet<String>,
    /// The oldest Pending PVC of each StorageClass.
    pub pending: BTreeMap<String, PendingClaim>,
    /// If the operator updates no driver's ConfigMap: the ConfigMaps that pods mount, for each namespace with a CephStorage.
    pub mounted_config_maps: BTreeMap<String, BTreeSet<String>>,
}

/// An application's PVC without a volume.
#[derive(Debug, Clone)]
pub struct PendingClaim {
    pub namespace: String,
    pub name: String,
    pub uid: String,
    pub created: Moment,
    /// The message of its last event of the type Warning.
    pub warning: Option<String>,
}

/// The state of an object's deletion guard.
#[derive(Debug, Clone, Copy, Default)]
pub struct Guard {
    /// Whether the object has the finalizer.
    pub is_set: bool,
    pub deleting: bool,
    /// Whether an administrator has overridden the guard.
    pub is_forced: bool,
}

impl Guard {
    /// Reads the guard of a CephStorage or MonCluster from its metadata.
    pub fn of(
        finalizers: Option<&Vec<String>>,
        annotations: Option<&BTreeMap<String, String>>,
        deleting: bool,
    ) -> Self {
        Self {
            is_set: finalizers.is_some_and(|all| all.iter().any(|it| it == label::VOLUMES_FINALIZER)),
            deleting,
            is_forced: annotations
                .and_then(|all| all.get(label::FORCE_DELETE))
                .is_some_and(|it| it == "true"),
        }
    }
}

/// What another pod needs to run `mon` against the monitors.
#[derive(Debug, Clone, Default)]
pub struct MonitorPod {
    pub image: String,
    pub pull_policy: Option<String>,
    pub pull_secrets: Vec<String>,
    pub admin_port: u16,
}

/// A PersistentVolume that may be stored in this Ceph cluster.
#[derive(Debug, Clone, Default)]
pub struct ClientVolume {
    pub name: String,
    /// Namespace and name of its PVC.
    pub claim: Option<String>,
    pub class: String,
    /// ceph-csi's `clusterID`.
    pub cluster_id: Option<String>,
}

/// A daemon's StatefulSet.
#[derive(Debug, Clone, Default)]
pub struct SetFact {
    pub uid: String,
    /// Hash of the pod template.
    pub revision: String,
    /// The template's label [`label::SPREAD`].
    pub spread: String,
    pub image: String,
    pub replicas: i32,
    /// The template's start script.
    pub script: String,
    /// The template's PriorityClass; empty for none.
    pub priority_class: String,
    /// Whether an earlier CephStorage has orphaned it.
    pub needs_owner: bool,
}

/// A pod.
#[derive(Debug, Clone, Default)]
pub struct PodFact {
    pub uid: String,
    /// Hash of the template that the pod was created from.
    pub revision: String,
    /// The start script, which is that of the operator that wrote the template.
    pub script: String,
    /// The label [`label::SPREAD`].
    pub spread: String,
    /// The label [`label::CRUSH_HOST`].
    pub crush_host: String,
    /// The annotation [`label::OSD_BYTES`], or 0.
    pub osd_bytes: u64,
    /// The container's limit, which a LimitRange may have set.
    pub memory_limit_bytes: Option<u64>,
    pub created: Option<Moment>,
    /// For a terminating pod, the end of its grace period.
    pub deleted: Option<Moment>,
    pub node: Option<String>,
    pub ips: Vec<String>,
    pub ready: bool,
    /// Whether its phase is Failed.
    pub has_failed: bool,
    /// Why the pod cannot be scheduled, or its container cannot be started.
    pub start_error: Option<String>,
    /// Exit code and last line of output of the container's last run.
    pub exit: Option<(i32, String)>,
}

impl PodFact {
    /// Returns the exit code and last line of output of a pod that is not ready.
    pub(crate) fn failure(&self) -> Option<(i32, &str)> {
        self.exit.as_ref().filter(|_| !self.ready).map(|(code, line)| (*code, line.as_str()))
    }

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
    pub class: Option<String>,
    /// Whether its StorageClass allows expansion.
    pub is_expandable: bool,
    /// Whether its volume is, or would be, stored in this Ceph cluster.
    pub is_circular: bool,
    /// Whether its class can still provide volumes, and does so outside of this Ceph cluster.
    pub has_usable_class: bool,
    /// Whether the volume has been expanded, and only the step on the node is left.
    pub awaits_node_expansion: bool,
    /// The annotation [`label::OSD_BYTES`].
    pub adjusted_bytes: Option<u64>,
    /// Whether it has the annotation [`label::ADOPT`].
    pub adopt: bool,
    /// Whether its phase is Lost: its PersistentVolume was deleted, or given to another PVC.
    pub is_lost: bool,
    pub volume: Option<VolumeFact>,
}

impl ClaimFact {
    /// Returns the number of bytes that the OSD may use, once its pod has been started.
    pub(crate) fn usable_bytes(&self) -> u64 {
        let is_as_requested = self.awaits_node_expansion || self.capacity_bytes == 0;
        let available = if is_as_requested { self.requested_bytes } else { self.capacity_bytes };
        match self.mode {
            VolumeMode::Block => available,
            // The file system may be shared with other volumes.
            VolumeMode::Filesystem => available.min(self.requested_bytes),
        }
    }
}

/// The PersistentVolume of an OSD.
#[derive(Debug, Clone, Default)]
pub struct VolumeFact {
    pub name: String,
    /// Whether its reclaim policy is Retain.
    pub is_retained: bool,
    /// Whether it can move between nodes, perhaps only within a zone.
    pub is_portable: bool,
    /// The nodes to which it can be attached, also deleted ones; `None` for all.
    pub nodes: Option<Vec<String>>,
}

/// A PersistentVolume that no PVC has.
#[derive(Debug, Clone, Default)]
pub struct UnboundVolume {
    pub name: String,
    pub class: String,
    pub mode: VolumeMode,
    pub capacity_bytes: u64,
    /// The ID of the OSD whose PVC its `claimRef` names.
    pub reserved_for: Option<u32>,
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
    /// Whether the OSDs' node selector and tolerations allow the node.
    pub fits_osds: bool,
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

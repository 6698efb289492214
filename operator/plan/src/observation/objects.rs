//! Facts about Kubernetes objects.

use moncluster_api::{ExposeType, Moment};
use serde::{Deserialize, Serialize};

use crate::action::{Role, SupportKind};

/// A cluster-wide support object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SupportFact {
    pub kind: SupportKind,
    pub state: SupportState,
    /// Whether the API server recently rejected applying the object.
    #[serde(default)]
    pub refused: bool,
}

/// The state of a support object, compared with its desired state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SupportState {
    /// Up to date.
    Current,
    /// Does not exist.
    Missing,
    /// Differs from the desired state, or its certificate is due for renewal.
    Differs,
    /// Cannot be created yet, because its content is unknown.
    Waiting,
    /// Up to date, except for a label that lets a GitOps tool prune it.
    Prunable,
    /// Exists and belongs to this cluster, but the spec no longer needs it.
    Unwanted,
    /// Provided by the administrator, and missing or unusable. The message states the fix.
    Unusable(String),
}

/// A request that the API server currently rejects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Refusal {
    /// Whether the cause is a foreign object of the same name.
    #[serde(default)]
    pub taken: bool,
    /// The attempted request and the reason for the rejection.
    pub message: String,
}

/// A member's Service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ServiceFact {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
    /// The member's IP, once assigned: the cluster IP, or the load balancer's IP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// Type of external exposure, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeType>,
    /// Whether the load balancer has a hostname instead of an IP.
    #[serde(default)]
    pub only_named: bool,
    /// Whether it has the msgr1 port.
    #[serde(default)]
    pub msgr1: bool,
    /// Whether the Service selects no pod, because the member is fenced.
    #[serde(default)]
    pub fenced: bool,
    /// Whether anything other than the address differs from the desired state.
    #[serde(default)]
    pub outdated: bool,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
}

/// A member's PVC and its volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClaimFact {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
    #[serde(default)]
    pub phase: ClaimPhase,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
    /// Its annotation [`moncluster_api::label::FSID`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fsid: Option<String>,
    /// Its annotation [`moncluster_api::label::ADDRESS`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// Its annotation [`moncluster_api::label::EXPOSE`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeType>,
    /// Its annotation [`moncluster_api::label::RETIRED_UNTIL`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retired_until: Option<Moment>,
    /// Whether it has a label that lets a GitOps tool prune it.
    #[serde(default)]
    pub prunable: bool,
    /// Requested size in bytes.
    #[serde(default)]
    pub bytes: u64,
    /// The size of its volume in bytes, once it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<u64>,
    /// Whether the storage system has yet to expand the volume to `bytes`.
    #[serde(default)]
    pub expanding: bool,
    /// Whether its storage class or access modes differ from the spec's.
    #[serde(default)]
    pub outdated: bool,
    /// Its storage class; empty if it has no class.
    #[serde(default)]
    pub class: String,
    /// Whether its volume is, or would be, stored in the Ceph cluster of these monitors.
    #[serde(default)]
    pub circular: bool,
    /// Whether the storage class allows volume expansion.
    #[serde(default)]
    pub expandable: bool,
    /// Whether it is bound to a volume that does not exist any more or has failed.
    #[serde(default)]
    pub volume_missing: bool,
    /// The nodes that the volume is bound to, whether or not they exist; absent if it can attach anywhere.
    /// `storage.portability` overrides this: absent for `Portable`, the pod's node for `NodeLocal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<String>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClaimPhase {
    /// Not bound to a volume yet.
    #[default]
    Pending,
    Bound,
    /// The bound volume no longer exists.
    Lost,
}

/// Whether a storage class can hold a monitor's store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ClassState {
    Usable,
    /// There is no such StorageClass, and no free volume names it.
    Missing,
    /// Its volumes are stored in the Ceph cluster of these monitors.
    Circular,
}

/// A member's StatefulSet. Its update strategy is OnDelete, so changes apply to the next pod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StatefulSetFact {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
    /// The role of its pods.
    pub role: Role,
    /// Hash of its template, without the role: annotation [`moncluster_api::label::REVISION`].
    #[serde(default)]
    pub revision: String,
    /// The hash of the desired template.
    #[serde(default)]
    pub revision_wanted: String,
    /// Desired number of pods; 1 for a healthy member.
    #[serde(default = "one")]
    pub replicas: u32,
    /// Whether it has its owner, and the pods' ConfigMap and PriorityClass are up to date. All are applied with the StatefulSet.
    #[serde(default = "yes")]
    pub configured: bool,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
}

impl StatefulSetFact {
    /// Returns whether the StatefulSet would create a pod that can start.
    pub const fn is_intact(&self) -> bool {
        self.replicas == 1 && self.configured
    }
}

const fn one() -> u32 {
    1
}

const fn yes() -> bool {
    true
}

/// A member's pod.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PodFact {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
    #[serde(default)]
    pub phase: PodPhase,
    /// Whether it is Ready.
    #[serde(default)]
    pub ready: bool,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
    /// The pod's node; absent while it is not scheduled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Whether the scheduler found no node for it.
    #[serde(default)]
    pub unschedulable: bool,
    /// The scheduler's message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unschedulable_why: Option<String>,
    /// The monitor's container.
    #[serde(default)]
    pub container: ContainerState,
    /// Why the kubelet cannot start the container, such as `ImagePullBackOff`; absent if it is merely slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_error: Option<String>,
    /// Exit code of the last termination, even if the container runs again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// Hash of the template that the pod was created from.
    #[serde(default)]
    pub revision: String,
    /// Whether its store outlasts a reboot.
    #[serde(default)]
    pub store_check: StoreCheck,
}

/// The check of the file system under a pod's store. Only a volume that is a path on the node needs it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum StoreCheck {
    /// The store is on a disk, or needs no check.
    #[default]
    Passed,
    /// Not started.
    Due,
    Running,
    /// The store is in memory, or among the files of a container.
    Volatile,
    /// The check cannot run, for this reason. That holds nothing up.
    Impossible(String),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PodPhase {
    /// Not started.
    #[default]
    Pending,
    /// Started.
    Running,
    /// Terminated successfully.
    Succeeded,
    /// Terminated with an error.
    Failed,
    /// The node does not report the state.
    Unknown,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ContainerState {
    /// Not started, or between two starts.
    #[default]
    Waiting,
    /// Running.
    Running,
    /// Exited.
    Terminated,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeFact {
    /// Whether its condition Ready is True.
    #[serde(default)]
    pub ready: bool,
    /// Whether it is cordoned.
    #[serde(default)]
    pub cordoned: bool,
    /// Whether it has the taint `node.kubernetes.io/out-of-service`.
    #[serde(default)]
    pub out_of_service: bool,
    /// Creation time of the Node object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<Moment>,
    /// Its internal and external IP addresses, and its own in the pod network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
    /// Whether the node selector, affinity and taints allow a monitor on the node. The taints for cordoned, not
    /// ready and unreachable nodes are ignored.
    #[serde(default)]
    pub fits: bool,
    /// Whether a new PVC would find no volume on the node: its class has no provisioner, and all existing volumes
    /// are bound.
    #[serde(default)]
    pub no_volume: bool,
    /// Its value of `placement.topologyKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<String>,
}

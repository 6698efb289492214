//! The planner's input, with timestamps. Nothing else can influence a decision.

mod backups;
mod monitors;
mod objects;

use std::collections::BTreeMap;

use moncluster_api::{MemberName, Moment, MonClusterStatus, MonRecoveryStatus};
use serde::{Deserialize, Serialize};

pub use self::backups::{BackupFacts, BackupPodFact, BackupPodState};
pub use self::monitors::{Answer, CephFacts, CommittedMonmap, MapMember, MonState, OsdRelease, Probe, Voter};
pub use self::objects::{
    ClaimFact, ClaimPhase, ClassState, ContainerState, NodeFact, PodFact, PodPhase, Refusal, ServiceFact,
    StatefulSetFact, StoreCheck, SupportFact, SupportState,
};

/// One observation of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Observation {
    /// Time at which the observation was completed.
    pub now: Moment,
    /// Random values, new in every observation.
    #[serde(default)]
    pub fresh: RandomIds,
    /// Whether this operator holds the Lease.
    #[serde(default)]
    pub lease_held: bool,
    /// Freshness of the Kubernetes objects below.
    pub caches: Caches,
    /// The MonCluster, apart from spec and status.
    #[serde(default)]
    pub cluster: ClusterFacts,
    /// The MonCluster's status, as of `cluster.resource_version`.
    #[serde(default)]
    pub status: MonClusterStatus,
    /// The state of each cluster-wide support object that should exist.
    #[serde(default)]
    pub support: Vec<SupportFact>,
    /// The last status probe of each monitor, sent directly and not through the quorum. Every member with a Service
    /// or a status entry is probed.
    #[serde(default)]
    pub probes: BTreeMap<MemberName, Probe>,
    /// The newest monmap that was read through the quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed: Option<CommittedMonmap>,
    /// Facts read through monitor commands.
    #[serde(default)]
    pub ceph: CephFacts,
    /// Members' Services.
    #[serde(default)]
    pub services: BTreeMap<MemberName, ServiceFact>,
    /// Members' PVCs and their volumes.
    #[serde(default)]
    pub claims: BTreeMap<MemberName, ClaimFact>,
    /// The storage classes that the spec, the status or a PVC names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub classes: BTreeMap<String, ClassState>,
    /// Members' StatefulSets.
    #[serde(default)]
    pub stateful_sets: BTreeMap<MemberName, StatefulSetFact>,
    /// Members' pods.
    #[serde(default)]
    pub pods: BTreeMap<MemberName, PodFact>,
    /// Every node.
    #[serde(default)]
    pub nodes: BTreeMap<String, NodeFact>,
    /// Every node, evaluated against [`moncluster_api::ValidatedCluster::alternative`]; empty if there is no
    /// alternative.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub alternative_nodes: BTreeMap<String, NodeFact>,
    /// Members whose recorded address the API server rejected for their Service, because it is taken.
    #[serde(default)]
    pub addresses_refused: Vec<MemberName>,
    /// Members whose PVC cannot be created, because a foreign PVC has its name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims_taken: Vec<MemberName>,
    /// Names of the Terminating PVCs that pods of this cluster's OSDs use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted_osd_claims: Vec<String>,
    /// Members whose eviction the API server has refused in the last few seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evictions_refused: Vec<MemberName>,
    /// MonRecoveries of this cluster, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recoveries: Vec<RecoveryFact>,
    /// Other rejections by the API server.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<Refusal>,
    /// Backup pods, and the request for a backup.
    #[serde(default)]
    pub backup: BackupFacts,
}

/// A MonRecovery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RecoveryFact {
    pub name: String,
    pub uid: String,
    /// The members that an administrator has confirmed as lost.
    pub lost: Vec<MemberName>,
    /// Whether the survivors get new addresses.
    #[serde(default)]
    pub new_addresses: bool,
    /// The backup to restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// The MonRecovery's status.
    #[serde(default)]
    pub status: MonRecoveryStatus,
}

/// Random values, which the planner uses only for new IDs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RandomIds {
    /// A UUID, used if the cluster needs an fsid.
    pub fsid: String,
    /// A unique ID, used if an operation starts: at most 40 letters, digits and dashes.
    pub operation: String,
}

/// Freshness of the cached Kubernetes objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Caches {
    /// Last time at which all watches were healthy; absent before the first complete list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub synced_at: Option<Moment>,
    /// API server errors since then.
    #[serde(default)]
    pub errors: Vec<String>,
}

/// The MonCluster, apart from spec and status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClusterFacts {
    /// The resourceVersion under which the status is written.
    #[serde(default)]
    pub resource_version: String,
    /// Whether the MonCluster is being deleted.
    #[serde(default)]
    pub deleting: bool,
    /// Whether the MonCluster has the operator's finalizer.
    #[serde(default)]
    pub finalizer: bool,
    /// The annotation [`moncluster_api::label::REQUEST`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// The selector of the members' pods, for the status.
    #[serde(default)]
    pub selector: String,
    /// The image that all members should run, for the status.
    #[serde(default)]
    pub image: String,
}

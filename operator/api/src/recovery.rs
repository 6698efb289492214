//! The MonRecovery resource: an administrator confirms that members are permanently lost, and the operator restores
//! quorum without them. Nothing else forces a smaller monmap.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::MemberName;
use crate::status::Candidate;

/// The permanently lost members of a cluster. Member names are never reused, so an old MonRecovery cannot apply to
/// a later failure.
#[derive(CustomResource, KubeSchema, Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[kube(
    group = "moncluster.io",
    version = "v1alpha1",
    kind = "MonRecovery",
    plural = "monrecoveries",
    namespaced,
    category = "ceph",
    status = "MonRecoveryStatus",
    derive = "PartialEq",
    doc = "Restores the quorum of a MonCluster that has permanently lost a majority of its monitors, all of their stores, or all of their addresses.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "Lost", type_ = "string", json_path = ".spec.lost"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(
    validation = Rule::new("self.newAddresses || (has(self.lost) && size(self.lost) > 0)")
        .message("nothing is confirmed: name members that are lost, or set newAddresses"),
    validation = Rule::new("self == oldSelf")
        .message("what was confirmed cannot be changed: make another MonRecovery")
)]
#[serde(rename_all = "camelCase")]
pub struct MonRecoverySpec {
    /// Name of the MonCluster, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    pub cluster: String,
    /// Members that are permanently lost: their nodes are powered off or deleted, and they must never run again.
    /// Writes that only these members acknowledged are lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub lost: Vec<MemberName>,
    /// Assign new addresses to the surviving members. Use this if the old addresses are unavailable: the volumes
    /// were moved to another Kubernetes cluster, or the Service IP range has changed. Clients must be reconfigured
    /// with the new addresses.
    #[serde(default)]
    pub new_addresses: bool,
    /// File name of the backup to restore, in the PVC or S3 bucket of the MonCluster's `spec.backup`. `lost` must
    /// name all members. Changes after the backup are lost, except for the OSD maps that you import from the OSDs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 255))]
    pub backup: Option<String>,
}

/// Progress and result of a recovery.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MonRecoveryStatus {
    /// Phase of the recovery.
    pub phase: RecoveryPhase,
    /// What the recovery is waiting for, or its result.
    #[schemars(length(max = 512))]
    pub message: String,
    /// Surviving members, the one with the newest data first.
    #[schemars(length(max = 9))]
    pub survivors: Vec<Candidate>,
}

/// Phase of a recovery.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RecoveryPhase {
    /// The recovery cannot start yet.
    #[default]
    Waiting,
    /// The recovery is in progress: see `status.operation` of the MonCluster.
    Running,
    /// Quorum is restored.
    Succeeded,
    /// The recovery was rejected or aborted.
    Failed,
}

impl RecoveryPhase {
    /// Returns whether the phase is final.
    pub const fn is_final(self) -> bool {
        match self {
            Self::Waiting | Self::Running => false,
            Self::Succeeded | Self::Failed => true,
        }
    }
}

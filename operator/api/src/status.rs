//! The MonCluster status. It is also the operator's only persistent state.

mod backup;
mod condition;
mod member;
mod operation;
mod quorum;
mod rollout;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::backup::{BackupFile, BackupStatus, RunningBackup};
pub use self::condition::{Condition, ConditionStatus};
pub use self::member::{MemberState, MemberStatus, OutageCause, PaxosStatus};
pub use self::operation::{FinishedOperation, Operation, OperationKind, OperationResult, Step};
pub use self::quorum::{QuorumState, QuorumStatus};
pub use self::rollout::{Hold, HoldReason, MemberSpec, Rollout};

use crate::{CephRelease, MemberName, Moment};

/// The reason of conditions and replacements for a member whose PVC is Terminating.
pub const CLAIM_DELETED: &str = "ClaimDeleted";
/// The reason of conditions and replacements for a member whose files were deleted while it runs.
pub const STORE_DELETED: &str = "StoreDeleted";
/// The reason of conditions for a member whose store a reboot would delete.
pub const VOLATILE_STORE: &str = "VolatileStore";

/// Observed state of the cluster, and the operator's current and past operations.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MonClusterStatus {
    /// Generation of the spec that this status describes.
    pub observed_generation: i64,
    /// Number of voting members.
    pub replicas: u32,
    /// Number of members in quorum.
    pub ready_replicas: u32,
    /// Number of members whose pods match the spec.
    pub updated_replicas: u32,
    /// Selector of the members' pods, for the scale subresource.
    pub selector: String,
    /// The cluster's fsid. It is generated once, before the first monitor is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 36))]
    pub fsid: Option<String>,
    /// Whether the first monitor has formed a quorum.
    pub bootstrapped: bool,
    /// Time at which the operator began to stop the monitors because of `spec.hibernate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hibernated_since: Option<Moment>,
    /// Index of the next new member. It never decreases.
    pub next_member_index: u32,
    /// Versions of the monitors.
    pub version: VersionStatus,
    /// The Ceph release.
    #[serde(skip_serializing_if = "is_default")]
    pub release: ReleaseStatus,
    /// State of key rotation.
    #[serde(skip_serializing_if = "is_default")]
    pub auth: AuthStatus,
    /// State of the quorum.
    pub quorum: QuorumStatus,
    /// All members, including those being added.
    #[schemars(
        length(max = 32),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"])
    )]
    pub members: Vec<MemberStatus>,
    /// The operation in progress. It is recorded before its first side effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<Operation>,
    /// The last ten finished operations, newest first.
    #[schemars(length(max = 10))]
    pub history: Vec<FinishedOperation>,
    /// Rate limit and backoff of replacements.
    pub healing: HealingStatus,
    /// State of the rollout of spec changes to the members.
    #[serde(skip_serializing_if = "Rollout::is_empty")]
    pub rollout: Rollout,
    /// The last request that was handled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<RequestStatus>,
    /// Recovery advice after a loss of quorum.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery: Option<Recovery>,
    /// State of backups. Absent without `spec.backup`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// Addresses of lost members, as `IP:PORT`, that new members take over after a restore.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9), inner(length(max = 64)))]
    pub reserved_addresses: Vec<String>,
    /// The node addresses that the operator blocklists because of `spec.hostFailure.fenceOutOfService`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub fenced_nodes: Vec<FencedNode>,
    /// StorageClass of the newest member's PVC. New members get it too, unless the spec names a class.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub storage_class_name: Option<String>,
    /// Connection details for clients.
    pub endpoints: Endpoints,
    /// Conditions.
    #[schemars(
        length(max = 16),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"])
    )]
    pub conditions: Vec<Condition>,
}

impl MonClusterStatus {
    /// Returns the status of the named member.
    pub fn member(&self, name: &MemberName) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.name == *name)
    }

    /// Returns the condition of the given type.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.kind == kind)
    }

    /// Returns the condition `StorageHealthy` if it says that a running member is about to lose its store.
    pub fn store_danger(&self) -> Option<&Condition> {
        self.condition("StorageHealthy")
            .filter(|it| [CLAIM_DELETED, STORE_DELETED, VOLATILE_STORE].contains(&it.reason.as_str()))
    }
}

/// An address of a node that is out of service. It is recorded in Ceph before it is blocklisted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct FencedNode {
    /// The node's name.
    #[schemars(length(max = 253))]
    pub node: String,
    /// The node's IP address.
    #[schemars(length(max = 64))]
    pub address: String,
    /// Whether the address is in Ceph's blocklist.
    pub blocklisted: bool,
    /// Whether another node has taken the address. It is then not blocklisted again for this taint.
    #[serde(skip_serializing_if = "is_default")]
    pub address_reused: bool,
}

/// Versions of the monitors.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct VersionStatus {
    /// Oldest running version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub current: Option<String>,
    /// Image that all members should run.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub target: Option<String>,
}

/// The Ceph release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ReleaseStatus {
    /// The cluster's release: `min_mon_release` of the monmap.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<CephRelease>,
    /// The release that monitors are started with: `spec.release`, once that is accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<CephRelease>,
    /// Reason why `spec.release` was rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub refused: Option<String>,
}

/// State of key rotation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AuthStatus {
    /// The last `spec.auth.adminKeyGeneration` whose rotation completed.
    pub admin_key_generation: u32,
    /// During a rotation, the fingerprint of the key that is being replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub replacing_admin_key: Option<String>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Rate limit and backoff of replacements.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HealingStatus {
    /// Replacements that were started within the last hour, oldest first.
    #[schemars(length(max = 16))]
    pub replacements: Vec<ReplacementRecord>,
    /// Number of consecutive failed replacements.
    pub failures: u32,
    /// End of the backoff: no replacement starts before this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backoff_until: Option<Moment>,
    /// Reason why no node can host a new member now. Absent if there is a spare node.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub no_spare_node: Option<String>,
}

/// A replacement that was started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplacementRecord {
    /// Start time of the replacement.
    pub time: Moment,
    /// The member to be replaced.
    pub member: MemberName,
    /// Reason for the replacement.
    #[schemars(length(max = 64))]
    pub reason: String,
}

/// The last request that was handled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RequestStatus {
    /// Timestamp of the request, which is also its ID.
    pub asked: Moment,
    /// Text of the request annotation.
    #[schemars(length(max = 128))]
    pub request: String,
    /// Result of the request.
    pub result: RequestResult,
    /// Human-readable details of the result.
    #[schemars(length(max = 512))]
    pub message: String,
}

/// Result of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RequestResult {
    /// The request is in progress: see `status.operation`.
    Accepted,
    /// The request has completed.
    Done,
    /// The request was rejected or aborted.
    Refused,
}

/// Recovery advice after a loss of quorum. The operator never forces a smaller monmap on its own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Recovery {
    /// Members to recover from, the best one (with the newest data) first.
    #[schemars(length(max = 32))]
    pub candidates: Vec<Candidate>,
    /// Recommended steps for the administrator.
    #[schemars(length(max = 1024))]
    pub advice: String,
}

/// A member whose store can be used for a recovery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Candidate {
    /// Name of the member.
    pub name: MemberName,
    /// Whether the member currently answers probes.
    pub reachable: bool,
    /// Newest committed Paxos version ever observed on the member.
    pub last_committed: u64,
}

/// Connection details for clients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Endpoints {
    /// `mon_host` of a ceph.conf.
    #[schemars(length(max = 2048))]
    pub mon_host: String,
    /// Whether all members serve msgr1, so that clients are given port 6789.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub msgr1: bool,
    /// Name of the Service that selects the members in quorum.
    #[schemars(length(max = 63))]
    pub service_name: String,
    /// Name of the ConfigMap with `mon_host`, `fsid` and a ceph.conf.
    #[schemars(length(max = 253))]
    pub config_map_name: String,
    /// Name of the Secret with the keyring of client.admin.
    #[schemars(length(max = 253))]
    pub keyring_secret_name: String,
}

//! The current operation and the history of finished operations.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{MemberName, Moment};

/// The operation in progress. It records the intent, and progress is derived from the cluster's state, so any
/// operator instance can resume it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// ID of the operation. It is sent to the monitors with every change, which makes retries idempotent.
    #[schemars(length(max = 64))]
    pub id: String,
    /// Type of the operation.
    #[serde(rename = "type")]
    pub kind: OperationKind,
    /// The member that the operation applies to.
    pub target: MemberName,
    /// The new member, for a replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<MemberName>,
    /// The surviving members, for a recovery.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub survivors: Vec<MemberName>,
    /// Machine-readable reason for the operation.
    #[schemars(length(max = 64))]
    pub reason: String,
    /// Step that the operation had reached when the status was written.
    pub step: Step,
    /// Start time of the operation.
    pub started_time: Moment,
    /// Start time of the current step.
    pub step_time: Moment,
    /// Time at which the operation is aborted, if it still can be.
    pub deadline_time: Moment,
    /// UID of the pod to be deleted, for a restart.
    #[serde(default, rename = "podUID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub pod_uid: Option<String>,
    /// Reason why the operation is being aborted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub abort: Option<String>,
    /// Human-readable description of what the operation is waiting for.
    #[serde(default)]
    #[schemars(length(max = 512))]
    pub message: String,
    /// Type, members and step in short form, for `kubectl get`.
    #[serde(default)]
    #[schemars(length(max = 128))]
    pub summary: String,
}

/// Type of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum OperationKind {
    /// Create the first monitor of a new cluster.
    Bootstrap,
    /// Adopt the monitors of a cluster whose MonCluster was lost.
    Adopt,
    /// Add a voter.
    Add,
    /// Remove a voter.
    Remove,
    /// Replace a voter with another, in one monmap epoch.
    Replace,
    /// Restore the address of a member's Service.
    Readdress,
    /// Recreate a member's pod.
    Restart,
    /// Make the leader step down.
    StepDown,
    /// Restore quorum with the surviving members, without the lost ones.
    Recover,
}

/// Step of an operation. Each type of operation runs a subset of the steps, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum Step {
    /// The operation is recorded; nothing has been changed yet.
    Plan,
    /// Lost members are being fenced, so that they cannot return.
    Fence,
    /// The new member's objects are being created.
    Provision,
    /// The outgoing member frees its node, because there is no spare node and its store is lost.
    Vacate,
    /// The new member copies the store.
    Sync,
    /// The leader steps down.
    StepDown,
    /// The monmap change is being committed.
    Commit,
    /// An object is being repaired.
    Restore,
    /// The pod is being evicted.
    Evict,
    /// The operator waits for the quorum to stabilize.
    Confirm,
    /// The removed member's objects are being deleted.
    Retire,
    /// The operation is being rolled back.
    Abort,
}

/// A finished operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FinishedOperation {
    /// ID of the operation.
    #[schemars(length(max = 64))]
    pub id: String,
    /// Type of the operation.
    #[serde(rename = "type")]
    pub kind: OperationKind,
    /// The member that the operation applied to.
    pub target: MemberName,
    /// The new member, for a replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<MemberName>,
    /// Machine-readable reason for the operation.
    #[schemars(length(max = 64))]
    pub reason: String,
    /// Result of the operation.
    pub result: OperationResult,
    /// Start time of the operation.
    pub started_time: Moment,
    /// Duration of the operation in seconds.
    pub duration_seconds: u64,
    /// Human-readable details of the result.
    #[schemars(length(max = 512))]
    pub message: String,
}

/// Result of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OperationResult {
    /// The operation completed.
    Succeeded,
    /// The operation was aborted and rolled back.
    Aborted,
}

impl fmt::Display for OperationKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Bootstrap => "Bootstrap",
            Self::Adopt => "Adopt",
            Self::Add => "Add",
            Self::Remove => "Remove",
            Self::Replace => "Replace",
            Self::Readdress => "Readdress",
            Self::Restart => "Restart",
            Self::StepDown => "StepDown",
            Self::Recover => "Recover",
        })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Plan => "Plan",
            Self::Fence => "Fence",
            Self::Provision => "Provision",
            Self::Vacate => "Vacate",
            Self::Sync => "Sync",
            Self::StepDown => "StepDown",
            Self::Commit => "Commit",
            Self::Restore => "Restore",
            Self::Evict => "Evict",
            Self::Confirm => "Confirm",
            Self::Retire => "Retire",
            Self::Abort => "Abort",
        })
    }
}

impl fmt::Display for OperationResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Succeeded => "Succeeded",
            Self::Aborted => "Aborted",
        })
    }
}

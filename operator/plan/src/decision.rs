//! The planner's output: decisions, events and the rows of the decision table.

use std::time::Duration;

use moncluster_api::{MemberName, MonClusterStatus, MonRecoveryStatus};
use serde::{Deserialize, Serialize};

use crate::action::Action;

/// A decision: at most one action, with the status and events to publish.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// The row of the decision table that matched.
    pub row: Row,
    /// The action to execute after the status is written.
    pub action: Option<Action>,
    /// The complete new status. It is only written if it differs.
    pub status: MonClusterStatus,
    /// Events, independent of the action's result.
    pub events: Vec<Event>,
    /// The event for the action, once it has succeeded.
    pub action_event: Option<Event>,
    /// New status of a MonRecovery, by its name. It is written before the action.
    pub recovery: Option<(String, MonRecoveryStatus)>,
    /// When to observe again.
    pub requeue: Requeue,
}

/// When to observe again, if no watch fires earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Requeue {
    /// Immediately.
    Now,
    After(Duration),
}

/// A Kubernetes event about the MonCluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Event {
    pub reason: Reason,
    /// The member that the event is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberName>,
    /// Human-readable message.
    pub message: String,
}

/// The Kubernetes event type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    /// Normal operation.
    Normal,
    /// Needs an administrator's attention.
    Warning,
}

/// An event's reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Reason {
    /// An address had to be restored.
    AddressChanged,
    /// The key of `client.admin` is being replaced, or was replaced.
    AdminKeyRotation,
    /// The members of a lost MonCluster were adopted.
    Adopted,
    /// A backup failed.
    BackupFailed,
    /// A backup was written and verified.
    BackupSucceeded,
    /// The first monitor is being created.
    BootstrapStarted,
    /// The first monitor leads.
    BootstrapSucceeded,
    /// The hourly limit or the backoff blocks a replacement.
    CircuitOpen,
    /// The monitors' clocks are skewed.
    ClockSkew,
    /// Healing is due and not allowed.
    HealingSuspended,
    /// All monitors are being stopped, as the spec says.
    HibernationStarted,
    /// The monitors are being started again.
    HibernationEnded,
    /// Another monitor leads.
    LeaderChanged,
    /// A member rejoined the quorum.
    MemberBackInQuorum,
    MemberOutOfQuorum,
    /// A member gets or loses its msgr1 address.
    Msgr1Changed,
    /// A foreign PVC has the name that a member's PVC needs.
    NameTaken,
    /// The address of a node that is out of service was blocklisted.
    NodeFenced,
    /// The address of a node was removed from the blocklist.
    NodeUnfenced,
    /// A replacement is due and there is no node for it.
    NoSpareNode,
    /// An object was created or updated.
    ObjectApplied,
    /// The API server rejected an object.
    ObjectRefused,
    /// An object was deleted because it was unused or blocked another.
    ObjectDeleted,
    /// The action that the operator would take if it were allowed to.
    PlannedAction,
    /// One more failure loses the quorum.
    QuorumAtRisk,
    /// There is no quorum, and none can form.
    QuorumLost,
    /// Quorum is restored.
    QuorumRestored,
    /// A recovery was aborted.
    RecoveryAborted,
    /// A recovery without the lost members has started.
    RecoveryStarted,
    /// A recovery restored the quorum.
    RecoverySucceeded,
    /// The cluster's Ceph release changed.
    ReleaseChanged,
    /// `spec.release` was rejected.
    ReleaseRefused,
    /// A replacement was aborted.
    ReplaceAborted,
    /// Replacements keep failing on a member's own node, and no further one is started there.
    ReplacementsFailing,
    /// A replacement was started.
    ReplaceStarted,
    /// A replacement is done.
    ReplaceSucceeded,
    /// An administrator's request was rejected.
    RequestRefused,
    /// A pod is being recreated.
    RestartStarted,
    /// The restarted member is in quorum again.
    RestartSucceeded,
    /// A restart was aborted.
    RestartAborted,
    /// A member did not start with the spec, and the last good settings are used again.
    RolledBack,
    /// The rollout of the spec waits until a member is replaced.
    RolloutHeld,
    /// The rollout of the spec continues.
    RolloutResumed,
    /// A voter was removed.
    ScaleDown,
    /// A voter was added.
    ScaleUp,
    /// Scaling was started.
    ScaleStarted,
    /// Scaling was aborted.
    ScaleAborted,
    /// Two monitors lead, with different maps.
    SplitBrainSuspected,
    /// A monitor of another cluster was found.
    StaleMemberFenced,
    /// The leader was asked to step down.
    StepDown,
    /// A volume is full, or cannot get the size or class that the spec asks for.
    StorageUnhealthy,
    /// The monmap has a voter that the operator did not create.
    UnknownMember,
    /// The volume of a removed member was retained.
    VolumeRetained,
    /// The volume of a removed member was deleted.
    VolumeDeleted,
    /// A volume is being expanded.
    VolumeResized,
}

impl Reason {
    /// Returns the event type for this reason.
    pub const fn kind(self) -> EventKind {
        match self {
            Self::AddressChanged
            | Self::BackupFailed
            | Self::CircuitOpen
            | Self::ClockSkew
            | Self::HealingSuspended
            | Self::MemberOutOfQuorum
            | Self::NameTaken
            | Self::NodeFenced
            | Self::NoSpareNode
            | Self::ObjectRefused
            | Self::QuorumAtRisk
            | Self::QuorumLost
            | Self::RecoveryAborted
            | Self::RecoveryStarted
            | Self::ReleaseRefused
            | Self::ReplaceAborted
            | Self::ReplacementsFailing
            | Self::RequestRefused
            | Self::RestartAborted
            | Self::RolledBack
            | Self::ScaleAborted
            | Self::StorageUnhealthy
            | Self::SplitBrainSuspected
            | Self::StaleMemberFenced
            | Self::UnknownMember => EventKind::Warning,
            Self::AdminKeyRotation
            | Self::Adopted
            | Self::BackupSucceeded
            | Self::BootstrapStarted
            | Self::BootstrapSucceeded
            | Self::HibernationStarted
            | Self::HibernationEnded
            | Self::LeaderChanged
            | Self::MemberBackInQuorum
            | Self::Msgr1Changed
            | Self::NodeUnfenced
            | Self::ObjectApplied
            | Self::ObjectDeleted
            | Self::PlannedAction
            | Self::QuorumRestored
            | Self::RecoverySucceeded
            | Self::ReleaseChanged
            | Self::ReplaceStarted
            | Self::ReplaceSucceeded
            | Self::RestartStarted
            | Self::RestartSucceeded
            | Self::RolloutHeld
            | Self::RolloutResumed
            | Self::ScaleDown
            | Self::ScaleStarted
            | Self::ScaleUp
            | Self::StepDown
            | Self::VolumeRetained
            | Self::VolumeDeleted
            | Self::VolumeResized => EventKind::Normal,
        }
    }
}

/// Rows of the decision table in docs/internals/operator.md.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Row {
    /// The MonCluster is being deleted.
    Deletion,
    /// This replica does not hold the lease, or its caches are stale.
    NotInCharge,
    /// A monitor of another cluster answers under a member's name.
    Fence,
    /// There are two leaders.
    SplitBrain,
    /// The spec pauses the operator or disables automatic healing.
    Paused,
    /// An administrator has confirmed that members are lost.
    Recover,
    /// The finalizer or a cluster-wide support object is missing.
    Prepare,
    /// All monitors are to be stopped, or started again.
    Hibernate,
    /// A new cluster must be created.
    Bootstrap,
    /// Volumes exist of a cluster whose MonCluster was lost.
    Adopt,
    /// The operator switches between the spec and the last good settings.
    Rollback,
    /// No quorum is observed, but one may exist.
    QuorumUnknown,
    QuorumLost,
    /// A member's pod fails and was built from other settings than those in effect.
    Repair,
    /// An operation is in progress.
    Operation,
    /// A member's objects are missing.
    Recreate,
    /// The monmap has a voter that the operator did not create.
    UnknownMember,
    /// The request annotation holds a new request.
    Request,
    /// A member has been out of quorum for too long.
    Replace,
    /// A replacement is due, but there is no spare node.
    NoSpareNode,
    /// A member's PVC is Terminating.
    DeletedClaim,
    /// There are too few voters.
    Grow,
    /// There are too many voters.
    Shrink,
    /// A Service's address differs from its member's.
    Readdress,
    /// Two members share a failure domain.
    Spread,
    /// The node of a member is cordoned.
    Drain,
    /// A member's external exposure differs from the spec.
    Expose,
    /// A member's volume prevents it from matching the spec.
    Migrate,
    /// A pod differs from the spec.
    Restart,
    /// A member's msgr1 address differs from the spec.
    Msgr1,
    /// The spec asks for a new key of `client.admin`.
    RotateKey,
    /// A volume is smaller than the spec says.
    Resize,
    /// Objects belong to no member.
    Sweep,
    /// A node has gone out of service, or has come back.
    FenceNode,
    /// A backup is due, or a backup pod has finished.
    Backup,
    /// There is nothing to do.
    Idle,
}

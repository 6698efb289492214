//! Decisions.

use std::time::Duration;

use moncluster_api::{MemberName, MonClusterStatus, MonRecoveryStatus};
use serde::{Deserialize, Serialize};

use crate::action::Action;

/// A decision: at most one action, and what to tell people.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// Which row of the decision table it was.
    pub row: Row,
    /// To be executed after the status is written.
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
    /// At once.
    Now,
    After(Duration),
}

/// A Kubernetes event about the MonCluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Event {
    pub reason: Reason,
    /// The member that it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberName>,
    /// In a sentence.
    pub message: String,
}

/// An event's type, in Kubernetes' words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    /// As it should be.
    Normal,
    /// Somebody should look.
    Warning,
}

/// An event's reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Reason {
    /// An address had to be restored.
    AddressChanged,
    /// The key of `client.admin` is being replaced, or was replaced.
    AdminKeyRotation,
    /// A lost cluster was taken over.
    Adopted,
    /// The first monitor is being made.
    BootstrapStarted,
    /// It leads.
    BootstrapSucceeded,
    /// Too many replacements within the hour.
    CircuitOpen,
    /// Clocks differ.
    ClockSkew,
    /// Healing is due and not allowed.
    HealingSuspended,
    /// All monitors are being stopped, as the spec says.
    HibernationStarted,
    /// The monitors are being started again.
    HibernationEnded,
    /// Another monitor leads.
    LeaderChanged,
    /// A member came back.
    MemberBackInQuorum,
    MemberOutOfQuorum,
    /// A member gets or loses its msgr1 address.
    Msgr1Changed,
    /// Somebody else uses the name that a member's claim must have.
    NameTaken,
    /// A replacement is due and there is no node for it.
    NoSpareNode,
    /// An object was made, or made as it should be.
    ObjectApplied,
    /// The API server does not take what we ask for.
    ObjectRefused,
    /// An object was deleted that nobody needs any more, or that was in the way.
    ObjectDeleted,
    /// What would be done if it were allowed.
    PlannedAction,
    /// One more failure ends the quorum.
    QuorumAtRisk,
    /// There is no quorum and can be none.
    QuorumLost,
    /// There is one again.
    QuorumRestored,
    /// A recovery was given up.
    RecoveryAborted,
    /// Members that are left are to go on without those that are lost.
    RecoveryStarted,
    /// They do.
    RecoverySucceeded,
    /// The cluster is at another Ceph release.
    ReleaseChanged,
    /// The cluster cannot go to `spec.release`.
    ReleaseRefused,
    /// A replacement was given up.
    ReplaceAborted,
    /// A replacement was started.
    ReplaceStarted,
    /// A replacement is done.
    ReplaceSucceeded,
    /// A request of people was not followed.
    RequestRefused,
    /// A pod is being made anew.
    RestartStarted,
    /// It is in quorum again.
    RestartSucceeded,
    /// It is not.
    RestartAborted,
    /// A member did not start with the spec, and the last good settings are used again.
    RolledBack,
    /// The rollout of the spec waits until a member is replaced.
    RolloutHeld,
    /// The rollout of the spec continues.
    RolloutResumed,
    /// One voter fewer.
    ScaleDown,
    /// One voter more.
    ScaleUp,
    /// A change of size was started.
    ScaleStarted,
    /// A change of size was given up.
    ScaleAborted,
    /// Two monitors lead, with different maps.
    SplitBrainSuspected,
    /// A monitor of another cluster was found.
    StaleMemberFenced,
    /// The leader was asked to hand over.
    StepDown,
    /// A volume is full, or cannot get the size or class that the spec asks for.
    StorageUnhealthy,
    /// Somebody votes whom we did not make.
    UnknownMember,
    /// The volume of a member that is gone was kept.
    VolumeRetained,
    /// The volume of a member that is gone was deleted.
    VolumeDeleted,
    /// A volume is to be larger.
    VolumeResized,
}

impl Reason {
    /// Its type.
    pub const fn kind(self) -> EventKind {
        match self {
            Self::AddressChanged
            | Self::CircuitOpen
            | Self::ClockSkew
            | Self::HealingSuspended
            | Self::MemberOutOfQuorum
            | Self::NameTaken
            | Self::NoSpareNode
            | Self::ObjectRefused
            | Self::QuorumAtRisk
            | Self::QuorumLost
            | Self::RecoveryAborted
            | Self::RecoveryStarted
            | Self::ReleaseRefused
            | Self::ReplaceAborted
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
            | Self::BootstrapStarted
            | Self::BootstrapSucceeded
            | Self::HibernationStarted
            | Self::HibernationEnded
            | Self::LeaderChanged
            | Self::MemberBackInQuorum
            | Self::Msgr1Changed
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

/// Rows of the decision table in docs/reference/operator.md.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Row {
    /// The MonCluster is being deleted.
    Deletion,
    /// This replica is not in charge, or does not see enough.
    NotInCharge,
    /// A monitor of another cluster answers under a member's name.
    Fence,
    /// There are two leaders.
    SplitBrain,
    /// People asked the operator to change nothing.
    Paused,
    /// People have confirmed that members are lost.
    Recover,
    /// The finalizer or an object of the cluster as a whole is missing.
    Prepare,
    /// All monitors are to be stopped, or started again.
    Hibernate,
    /// A new cluster begins.
    Bootstrap,
    /// A cluster is there whose MonCluster was lost.
    Adopt,
    /// The operator switches between the spec and the last good settings.
    Rollback,
    /// No quorum is seen, and there may be one.
    QuorumUnknown,
    QuorumLost,
    /// A member's pod fails and was built from other settings than those in effect.
    Repair,
    /// An operation is under way.
    Operation,
    /// A member's objects are missing.
    Recreate,
    /// A monitor votes that the operator did not make.
    UnknownMember,
    /// People asked for something by annotation.
    Request,
    /// A member is out for too long.
    Replace,
    /// The same, but no node is free for another.
    NoSpareNode,
    /// There are too few voters.
    Grow,
    /// There are too many voters.
    Shrink,
    /// A Service has another address than its member.
    Readdress,
    /// Two members share a failure domain.
    Spread,
    /// The node of a member is cordoned.
    Drain,
    /// A member's address is reached from outside, and should not be, or the other way round.
    Expose,
    /// A member cannot follow the spec with the volume that it has.
    Migrate,
    /// A pod differs from the spec.
    Restart,
    /// A member has a msgr1 address and should not, or the other way round.
    Msgr1,
    /// The spec asks for a new key of `client.admin`.
    RotateKey,
    /// A volume is smaller than the spec says.
    Resize,
    /// Objects belong to no member.
    Sweep,
    /// Nothing is to be done.
    Idle,
}

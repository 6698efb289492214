//! Actions for the controller. An action is fully specified: the controller makes no decisions.
//!
//! `controller/build` builds the objects from the validated spec and the fields of the action.
//! [`moncluster_api::ObjectNames`] has their names.

use std::collections::BTreeMap;

use moncluster_api::{ExposeType, FencedNode, MemberName, Moment};
use serde::{Deserialize, Serialize};

/// One change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "do", deny_unknown_fields)]
pub enum Action {
    /// Add the operator's finalizer to the MonCluster.
    AddFinalizer,
    /// Remove the finalizer: the MonCluster is deleted, with everything that it owns.
    RemoveFinalizer,
    /// Apply a cluster-wide support object. An existing key Secret (`MonKeyring`, `Token`) never gets a newly
    /// generated key.
    ApplySupport { kind: SupportKind },
    /// Delete a support object, with the MonCluster or because the spec no longer needs it.
    DeleteSupport { kind: SupportKind },
    /// Apply a member's Service.
    ApplyService {
        member: MemberName,
        /// The required IP; `None` for a new member, which accepts any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ip: Option<String>,
        /// Type of external exposure, if any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expose: Option<ExposeType>,
        /// Whether the Service selects no pod.
        #[serde(default)]
        fenced: bool,
    },
    /// Delete a member's Service.
    DeleteService {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Create a member's PVC, with the fsid and the address as annotations. Fails if the name is taken.
    CreateClaim {
        member: MemberName,
        /// The storage class; absent for the default class.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        class: Option<String>,
        /// The cluster's fsid.
        fsid: String,
        /// The member's address, `IP:PORT`.
        address: String,
        /// Type of external exposure of the address, if any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expose: Option<ExposeType>,
    },
    /// Remove the label that lets a GitOps tool prune a PVC.
    ProtectClaim {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Expand a PVC.
    ResizeClaim {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
        bytes: u64,
    },
    /// Mark a PVC as belonging to a replaced or removed member.
    RetireClaim {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
        /// Time after which the PVC may be deleted.
        until: Moment,
    },
    /// Write a member's new address to its PVC.
    ReaddressClaim {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
        /// The address, `IP:PORT`.
        address: String,
        /// Type of external exposure of the address, if any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expose: Option<ExposeType>,
    },
    DeleteClaim {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Apply a member's StatefulSet, with one replica and the OnDelete update strategy.
    ApplyStatefulSet {
        member: MemberName,
        /// The role of its pods.
        role: Role,
        /// The cluster's fsid.
        fsid: String,
        /// The member's address, `IP:PORT`.
        address: String,
    },
    /// Make a member's next pods edit the monmap in its store instead of running the monitor. They remove all but
    /// the survivors and set the new addresses. This is idempotent.
    ShrinkMonmap {
        /// The member whose store it is.
        member: MemberName,
        /// The survivors.
        keep: Vec<MemberName>,
        /// The survivors' new addresses, `IP:PORT`, if the old ones are unavailable.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        moved: BTreeMap<MemberName, String>,
        /// Revision that identifies the StatefulSet and pods that edit the store.
        revision: String,
        /// The cluster's fsid.
        fsid: String,
        /// The member's address, `IP:PORT`.
        address: String,
    },
    /// Delete a member's StatefulSet, and with it its pod.
    DeleteStatefulSet {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Evict a pod. If the PodDisruptionBudget blocks the eviction, it is retried.
    EvictPod {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Delete the pod of a member that is not in quorum.
    DeletePod {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Add an ephemeral container to a member's pod that checks whether its store outlasts a reboot.
    CheckStore {
        member: MemberName,
        /// The exact object to act on.
        target: Target,
    },
    /// Request a monmap change from the leader.
    Monitor(MonitorCall),
    /// Add a member's msgr1 address to the monmap, or remove it. Its msgr2 address stays.
    SetMsgr1 {
        /// The monitor that receives the command.
        via: MemberName,
        member: MemberName,
        /// Its msgr2 address, `IP:PORT`.
        address: String,
        enabled: bool,
    },
    /// Create a pod that runs one backup command. Fails if the name is taken.
    CreateBackupPod { pod: String, task: BackupTask },
    DeleteBackupPod {
        pod: String,
        /// The exact object to act on.
        target: Target,
    },
    /// Store the list of fences in Ceph, where it outlives the MonCluster like the blocklist does.
    RecordFences {
        /// The monitor that receives the command.
        via: MemberName,
        fences: Vec<FencedNode>,
    },
    /// Blocklist all clients at a node's IP address, or lift that.
    SetFence {
        /// The monitor that receives the command.
        via: MemberName,
        node: String,
        address: String,
        enabled: bool,
    },
    /// Give `client.admin` a new key of the same type.
    RotateAdminKey {
        /// The monitor that receives the command.
        via: MemberName,
    },
}

/// The command of a backup pod. `backup` is a file name in the PVC or S3 bucket of `spec.backup`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum BackupTask {
    /// Download a backup from this member.
    Take { member: MemberName },
    /// Check that a backup is intact.
    Verify { backup: String },
    /// Create a member's store from a backup, with that member as the only voter at `address` (`IP:PORT`).
    Restore { backup: String, member: MemberName, fsid: String, address: String },
}

/// Identifies an object. It is reread before it is modified, and must still match.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Target {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
}

/// A change that goes through Paxos. It is rejected (412) if the monmap has changed since, and is applied once per
/// operation ID.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MonitorCall {
    /// The leader.
    pub via: MemberName,
    pub verb: Verb,
    /// The monmap epoch that this was planned under: `expected_epoch`.
    pub expected_epoch: u32,
    /// `operation_id`.
    pub operation_id: String,
}

/// A change of membership or leadership.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Verb {
    /// `POST /v1/learners`.
    AddLearner {
        name: MemberName,
        /// msgr2 address, `IP:PORT`.
        address: String,
        /// Whether it also gets a msgr1 address.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        msgr1: bool,
    },
    /// `DELETE /v1/learners/{name}`.
    RemoveLearner { name: MemberName },
    /// `POST /v1/members`.
    Add {
        name: MemberName,
        /// msgr2 address, `IP:PORT`.
        address: String,
        /// Whether it also gets a msgr1 address.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        msgr1: bool,
    },
    /// `DELETE /v1/members/{name}`.
    Remove { name: MemberName },
    /// `POST /v1/members/{voter}/replace`.
    Replace {
        /// The outgoing member.
        voter: MemberName,
        /// The incoming member.
        learner: MemberName,
    },
    /// `POST /v1/leader/step-down`.
    StepDown,
}

impl Verb {
    /// Returns whether this creates a new monmap epoch.
    pub const fn changes_monmap(&self) -> bool {
        match self {
            Self::Add { .. } | Self::Remove { .. } | Self::Replace { .. } => true,
            Self::AddLearner { .. } | Self::RemoveLearner { .. } | Self::StepDown => false,
        }
    }
}

/// Startup behaviour of a member's pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// If there is no store, create that of a new cluster with this monitor as the only member. Then run.
    Bootstrap,
    /// If there is no store, create an empty one. Then follow without a vote until added to the monmap.
    Learner,
    /// Run, and fail without a store. A voter never starts with an empty store.
    Voter,
}

impl Role {
    /// Returns the value of the label [`moncluster_api::label::ROLE`].
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Bootstrap => "bootstrap",
            Self::Learner => "learner",
            Self::Voter => "voter",
        }
    }
}

/// Kinds of cluster-wide support objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SupportKind {
    /// Secret: the key of `mon.`. It is created once, because it is the cluster's identity.
    MonKeyring,
    /// Secret: the token of the monitors' HTTP endpoint.
    Token,
    /// Secret: CA and certificate of the monitors' HTTP endpoint.
    Tls,
    /// Secret: the read-only token and the CA certificate.
    ReadToken,
    /// ConfigMap: options of the monitors.
    MonConfig,
    /// NetworkPolicy.
    NetworkPolicy,
    /// NetworkPolicy: the egress of the monitors.
    MonEgress,
    /// NetworkPolicy: the egress of the pods that take and restore backups, or import maps.
    BackupEgress,
    /// NetworkPolicy: the egress of the plugin's pods.
    CliEgress,
    /// PodDisruptionBudget; see [`moncluster_api::disruption_budget`].
    DisruptionBudget,
    ClientService,
    /// ConfigMap for clients.
    ClientConfig,
    /// Secret for clients: the keyring of client.admin.
    ClientKeyring,
}

impl SupportKind {
    /// Returns whether the object is part of the cluster's identity. Such an object is created once and outlives
    /// the MonCluster.
    pub const fn is_identity(self) -> bool {
        match self {
            Self::MonKeyring => true,
            Self::Token
            | Self::Tls
            | Self::ReadToken
            | Self::MonConfig
            | Self::NetworkPolicy
            | Self::MonEgress
            | Self::BackupEgress
            | Self::CliEgress
            | Self::DisruptionBudget
            | Self::ClientService
            | Self::ClientConfig
            | Self::ClientKeyring => false,
        }
    }
}

//! Actions for the controller. An action says everything: the controller makes no choice of its own.
//!
//! `controller/build` makes the objects from the validated spec and the fields of the action.
//! [`moncluster_api::ObjectNames`] has their names.

use std::collections::BTreeMap;

use moncluster_api::{ExposeType, MemberName, Moment};
use serde::{Deserialize, Serialize};

/// One change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "do", deny_unknown_fields)]
pub enum Action {
    /// Add the operator's finalizer to the MonCluster.
    AddFinalizer,
    /// Remove the finalizer: the MonCluster is deleted, with everything that it owns.
    RemoveFinalizer,
    /// Apply an object of the cluster as a whole. Of existing Secrets with keys (`MonKeyring`, `Token`) only the labels
    /// are changed.
    ApplySupport { kind: SupportKind },
    /// Delete such an object: with the MonCluster, or because the spec no longer wants it.
    DeleteSupport { kind: SupportKind },
    /// Apply a member's Service.
    ApplyService {
        member: MemberName,
        /// The IP that it must get; none for a new member, which takes any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ip: Option<String>,
        /// What gives it an IP that is reached from outside.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expose: Option<ExposeType>,
        /// Whether it leads nowhere.
        #[serde(default)]
        fenced: bool,
    },
    /// Delete a member's Service.
    DeleteService {
        member: MemberName,
        /// Which object exactly.
        target: Target,
    },
    /// Create a member's claim, with the other fields as annotations. If one of its name exists, that is an error.
    CreateClaim {
        member: MemberName,
        /// The cluster's id.
        fsid: String,
        /// The member's address, `IP:PORT`.
        address: String,
        /// What gave it the address, if that is reached from outside.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expose: Option<ExposeType>,
    },
    /// Remove a label from a claim that lets a GitOps tool prune it.
    ProtectClaim {
        member: MemberName,
        /// Which object exactly.
        target: Target,
    },
    /// Enlarge a claim.
    ResizeClaim {
        member: MemberName,
        /// Which object exactly.
        target: Target,
        bytes: u64,
    },
    /// Mark a claim as the volume of a replaced or removed member.
    RetireClaim {
        member: MemberName,
        /// Which object exactly.
        target: Target,
        /// When it may be deleted.
        until: Moment,
    },
    /// Write a member's new address to its claim.
    ReaddressClaim {
        member: MemberName,
        /// Which object exactly.
        target: Target,
        /// The address, `IP:PORT`.
        address: String,
        /// What gave it the address, if that is reached from outside.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expose: Option<ExposeType>,
    },
    DeleteClaim {
        member: MemberName,
        /// Which object exactly.
        target: Target,
    },
    /// Apply a member's StatefulSet with one replica, its update strategy OnDelete.
    ApplyStatefulSet {
        member: MemberName,
        /// What its pods are.
        role: Role,
        /// The cluster's id.
        fsid: String,
        /// The member's address, `IP:PORT`.
        address: String,
    },
    /// Let a member's next pods change its store instead of running the monitor: all but the survivors leave the
    /// monmap, and those who moved get their new addresses. This can be repeated.
    ShrinkMonmap {
        /// The member whose store it is.
        member: MemberName,
        /// The survivors.
        keep: Vec<MemberName>,
        /// Their new addresses, `IP:PORT`, if they cannot have their old ones again.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        moved: BTreeMap<MemberName, String>,
        /// Marks the StatefulSet and its pods as those that change a store.
        revision: String,
        /// The cluster's id.
        fsid: String,
        /// The member's address, `IP:PORT`.
        address: String,
    },
    /// Delete a member's StatefulSet, and with it its pod.
    DeleteStatefulSet {
        member: MemberName,
        /// Which object exactly.
        target: Target,
    },
    /// Evict a pod. If the disruption budget refuses, this is tried again.
    EvictPod {
        member: MemberName,
        /// Which object exactly.
        target: Target,
    },
    /// Delete the pod of a member that is not in quorum.
    DeletePod {
        member: MemberName,
        /// Which object exactly.
        target: Target,
    },
    /// Ask the leader for a change of the monmap.
    Monitor(MonitorCall),
    /// Add a member's msgr1 address to the monmap, or remove it. Its msgr2 address stays.
    SetMsgr1 {
        /// The monitor to ask.
        via: MemberName,
        member: MemberName,
        /// Its msgr2 address, `IP:PORT`.
        address: String,
        enabled: bool,
    },
    /// Give `client.admin` a new key of the same type.
    RotateAdminKey {
        /// The monitor to ask.
        via: MemberName,
    },
}

/// Identifies an object: it is read again before it is touched, and must still be this one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Target {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
}

/// A change that goes through Paxos. It is refused (412) if the monmap has changed since, and is made once for each
/// operation id.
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

/// A change of the monitors.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Verb {
    /// `POST /v1/learners`.
    AddLearner {
        name: MemberName,
        /// Where, `IP:PORT`.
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
        /// Where, `IP:PORT`.
        address: String,
        /// Whether it also gets a msgr1 address.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        msgr1: bool,
    },
    /// `DELETE /v1/members/{name}`.
    Remove { name: MemberName },
    /// `POST /v1/members/{voter}/replace`.
    Replace {
        /// The member that goes.
        voter: MemberName,
        /// The member that comes.
        learner: MemberName,
    },
    /// `POST /v1/leader/step-down`.
    StepDown,
}

impl Verb {
    /// Whether this makes a new monmap epoch.
    pub const fn changes_monmap(&self) -> bool {
        match self {
            Self::Add { .. } | Self::Remove { .. } | Self::Replace { .. } => true,
            Self::AddLearner { .. } | Self::RemoveLearner { .. } | Self::StepDown => false,
        }
    }
}

/// What a member's pods do when they start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Make the store of a new cluster, with this monitor as the only member, if there is no store; then run.
    Bootstrap,
    /// Make an empty store if there is none; then follow, without a vote until the monmap gives one.
    Learner,
    /// Run, and fail without a store. A voter never starts with an empty store.
    Voter,
}

impl Role {
    /// As the label [`moncluster_api::label::ROLE`] has it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Bootstrap => "bootstrap",
            Self::Learner => "learner",
            Self::Voter => "voter",
        }
    }
}

/// Objects of the cluster as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SupportKind {
    /// Secret: the key of `mon.`. It is made once, as the cluster's identity is lost with it.
    MonKeyring,
    /// Secret: the token of the monitors' HTTP endpoint.
    Token,
    /// Secret: authority and certificate of the monitors' HTTP endpoint.
    Tls,
    /// ConfigMap: options of the monitors.
    MonConfig,
    /// NetworkPolicy.
    NetworkPolicy,
    /// PodDisruptionBudget; see [`moncluster_api::disruption_budget`].
    DisruptionBudget,
    ClientService,
    /// ConfigMap for clients.
    ClientConfig,
    /// Secret for clients: the keyring of client.admin.
    ClientKeyring,
}

impl SupportKind {
    /// Whether the cluster depends on it for ever, so that it is made once and stays when the MonCluster is deleted.
    pub const fn is_identity(self) -> bool {
        match self {
            Self::MonKeyring => true,
            Self::Token
            | Self::Tls
            | Self::MonConfig
            | Self::NetworkPolicy
            | Self::DisruptionBudget
            | Self::ClientService
            | Self::ClientConfig
            | Self::ClientKeyring => false,
        }
    }
}

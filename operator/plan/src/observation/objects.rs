//! What Kubernetes says.

use moncluster_api::{ExposeType, Moment};
use serde::{Deserialize, Serialize};

use crate::action::{Role, SupportKind};

/// An object that belongs to the cluster as a whole.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SupportFact {
    pub kind: SupportKind,
    pub state: SupportState,
    /// Whether the API server refused just now to have it put right.
    #[serde(default)]
    pub refused: bool,
}

/// How an object is, compared with what it should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SupportState {
    /// As it should be.
    Current,
    /// It is not there.
    Missing,
    /// It is there and different, or its certificate runs out.
    Differs,
    /// It cannot be made yet: what goes into it is not known.
    Waiting,
    /// It is there and as it should be, but for a label that lets a GitOps tool prune it.
    Prunable,
    /// It is there, ours, and the spec wants none any more.
    Unwanted,
    /// People keep it, and it is not there or cannot be used; in words, with what to do.
    Unusable(String),
}

/// Something that the API server does not take from us, as long as it does not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Refusal {
    /// Whether it is because somebody else has an object of that name.
    #[serde(default)]
    pub taken: bool,
    /// What was tried, and why it was refused.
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
    /// The IP that its member has by it, once there is one: its cluster IP, or that of its load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// What gives it an IP that is reached from outside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeType>,
    /// Whether its load balancer has a name instead of an IP.
    #[serde(default)]
    pub only_named: bool,
    /// Whether it has the msgr1 port.
    #[serde(default)]
    pub msgr1: bool,
    /// Whether it leads nowhere, because the member is fenced.
    #[serde(default)]
    pub fenced: bool,
    /// Whether anything else of it is not as it should be; its address apart.
    #[serde(default)]
    pub outdated: bool,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
}

/// A member's claim with the volume behind it.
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
    /// What it asks for, in bytes.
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
    /// Whether its storage class lets it grow.
    #[serde(default)]
    pub expandable: bool,
    /// Whether it is bound to a volume that does not exist any more or has failed.
    #[serde(default)]
    pub volume_missing: bool,
    /// The nodes that its volume is tied to, existing or not; absent when it can be anywhere. With
    /// `storage.portability` other than `Auto`, what that says: `Portable` absent, `NodeLocal` the pod's node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<String>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClaimPhase {
    /// It has no volume yet.
    #[default]
    Pending,
    Bound,
    /// It had one.
    Lost,
}

/// A member's StatefulSet. Its update strategy is OnDelete: what it says is for the next pod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StatefulSetFact {
    pub uid: String,
    /// resourceVersion.
    #[serde(default)]
    pub resource_version: String,
    /// What its pods are.
    pub role: Role,
    /// Hash of its template, without the role: annotation [`moncluster_api::label::REVISION`].
    #[serde(default)]
    pub revision: String,
    /// What that hash would be if it were applied now.
    #[serde(default)]
    pub revision_wanted: String,
    /// How many pods it is to have; a member is one.
    #[serde(default = "one")]
    pub replicas: u32,
    /// Whether the ConfigMap that its pods mount is there and as it should be. The two are applied together.
    #[serde(default = "yes")]
    pub configured: bool,
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
}

impl StatefulSetFact {
    /// Whether a pod would come of it that can start.
    pub const fn is_whole(&self) -> bool {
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
    /// The node that it is on; absent while it is not scheduled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Whether the scheduler found no node for it.
    #[serde(default)]
    pub unschedulable: bool,
    /// Why, in its words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unschedulable_why: Option<String>,
    /// The monitor's container.
    #[serde(default)]
    pub container: ContainerState,
    /// Why the kubelet cannot start the container, such as `ImagePullBackOff`; absent while it only takes time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_error: Option<String>,
    /// How it ended last, whether or not it runs again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// Hash of the template that it was made from.
    #[serde(default)]
    pub revision: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PodPhase {
    /// Not started.
    #[default]
    Pending,
    /// Started.
    Running,
    /// Ended.
    Succeeded,
    /// Ended.
    Failed,
    /// The node does not say.
    Unknown,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ContainerState {
    /// Not started, or between two starts.
    #[default]
    Waiting,
    /// It runs.
    Running,
    /// It ended.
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
    /// Whether it is being deleted.
    #[serde(default)]
    pub deleting: bool,
    /// Whether a monitor may run there as far as node selector, affinity and taints say (those that come with being
    /// cordoned, not ready or unreachable apart).
    #[serde(default)]
    pub fits: bool,
    /// Whether a new claim would find no volume there: its class makes none, and those that there are have claims.
    #[serde(default)]
    pub no_volume: bool,
    /// Its value of `placement.topologyKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<String>,
}

//! The planner's output.

use moncluster_api::storage::CephStorageStatus;
use serde_json::{Value, json};

use crate::ClaimState;

/// What to publish and to do.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// Written before any task runs.
    pub status: CephStorageStatus,
    pub tasks: Vec<Task>,
    /// Questions for Ceph that have no answer in the observation. The decision has taken them as answered with no.
    pub queries: Vec<Query>,
    /// Events that describe the change of the status.
    pub events: Vec<Event>,
}

/// Actions that run in order until one fails.
#[derive(Debug, Clone, PartialEq)]
pub struct Task {
    pub actions: Vec<Action>,
    /// Published if all actions succeed.
    pub event: Option<Event>,
}

/// A Kubernetes event of the CephStorage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub is_warning: bool,
    pub reason: String,
    pub message: String,
}

/// One request to Kubernetes or Ceph. Each can be repeated.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Create a PVC or pod, write a StatefulSet, or bring an object of another kind up to date if it differs.
    Apply { kind: ObjectKind, manifest: Value },
    /// Like `Apply`, for a Secret to whose `stringData` the controller adds the entity's key.
    ApplyKey { manifest: Value, entity: String, format: KeyFormat },
    /// Delete an object of this CephStorage. `uid` and `resource_version` are preconditions unless they are empty.
    Delete { kind: ObjectKind, name: String, uid: String, resource_version: String },
    /// Evict a pod, which its PodDisruptionBudget may refuse.
    Evict { name: String, uid: String },
    /// Delete a pod without waiting for its node.
    ForceDelete { name: String, uid: String },
    /// Record the OSD's state in its PVC.
    MarkClaim { name: String, resource_version: String, state: ClaimState },
    /// Send a merge patch to a PVC. It has the resourceVersion as its precondition.
    PatchClaim { name: String, patch: Value },
    /// Label a running OSD pod with its CRUSH host.
    LabelPod { name: String, uid: String, host: String },
    /// Add or remove the finalizer [`moncluster_api::label::VOLUMES_FINALIZER`].
    SetGuard { object: Guarded, is_set: bool },
    /// Run a monitor or manager command.
    Command(Value),
}

impl Action {
    pub(crate) fn delete(kind: ObjectKind, name: String, uid: &str) -> Self {
        Self::Delete { kind, name, uid: uid.to_owned(), resource_version: String::new() }
    }
}

/// An object whose deletion waits while volumes use the storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guarded {
    Storage,
    Cluster,
}

/// The kinds of objects that a CephStorage has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    StatefulSet,
    Pod,
    Claim,
    Secret,
    ConfigMap,
    Budget,
    NetworkPolicy,
    StorageClass,
    SnapshotClass,
}

/// How a Secret holds a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyFormat {
    /// As the file `keyring`.
    Keyring,
    /// As ceph-csi's `userKey` and `adminKey`.
    Csi,
}

/// A question that Ceph answers with the return code of a command.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Query {
    OsdsOkToStop(Vec<u32>),
    MdsOkToStop(String),
    SafeToDestroy(u32),
    /// Whether this file system has ceph-csi's subvolume group.
    HasSubvolumeGroup(String),
}

impl Query {
    /// Returns the command. It must be sent without a `format`: with one, `osd safe-to-destroy` always returns 0.
    pub fn command(&self) -> Value {
        match self {
            Self::OsdsOkToStop(ids) => {
                json!({"prefix": "osd ok-to-stop", "ids": ids.iter().map(u32::to_string).collect::<Vec<_>>()})
            }
            Self::MdsOkToStop(name) => json!({"prefix": "mds ok-to-stop", "ids": [name]}),
            Self::SafeToDestroy(id) => json!({"prefix": "osd safe-to-destroy", "ids": [id.to_string()]}),
            Self::HasSubvolumeGroup(name) => {
                json!({"prefix": "fs subvolumegroup getpath", "vol_name": name, "group_name": "csi"})
            }
        }
    }
}

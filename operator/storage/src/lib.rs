//! The planner of a CephStorage: a pure function from an observation to a status and tasks.
//!
//! The controller calls [`plan()`], runs the decision's [`Query`]s if it has any, and calls it again with the answers.
//! Then it writes the status and executes the [`Task`]s. Tasks are independent: one that fails delays no other.
//! Every task is derived from the observed state, so the operator may crash between any two actions.
//!
//! docs/reference/storage.md has the rules.

mod ceph;
mod class_policy;
mod daemon;
mod decision;
mod manifest;
mod monitor_list;
mod observation;
mod plan;

pub use ceph::{Bucket, Ceph, Ciphers, Filesystem, KeyFact, MapOsd, Pool, Registered, Version};
pub use class_policy::ClassPolicy;
pub use daemon::{Daemon, DaemonKind};
pub use decision::{Action, Decision, Event, Guarded, KeyFormat, ObjectKind, Query, Task};
pub use monitor_list::{ListInput, ListedCluster, MonitorList};
pub use observation::{
    ClaimFact, ClaimState, ClientVolume, ClusterFacts, CsiFacts, Guard, MonitorPod, NodeFact, Observation,
    PendingClaim, PodFact, SecretFact, SetFact, UnboundVolume, VolumeFact,
};
pub use plan::plan;

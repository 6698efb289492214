//! The operator's planner: a pure function from an observation to one decision.
//!
//! ```text
//!   controller: observe --> Observation --> plan --> Decision --> controller: publish, then act
//! ```
//! [`plan`] uses no clock, randomness, hash order or IO, so the same observation yields the same decision.
//! docs/internals/operator.md has the decision table. Each row is a file in `row/`, and each operation a file in
//! `operation/`.
//!
//! The controller handles a [`Decision`] in this order, and stops at the first error:
//! 1. If `status` differs from the observed one, replace the status, under the observed resourceVersion; then write
//!    `recovery`.
//! 2. Execute `action`, if any, under its preconditions.
//! 3. Publish `events`.
//! 4. Observe again after `requeue`, or earlier when a watch fires.
//!
//! Because the status is written first, an operation is recorded before its first side effect.

mod action;
mod cause;
mod daemons;
mod danger;
mod decision;
mod observation;
mod operation;
mod placement;
mod plan;
mod planner;
mod report;
mod row;
mod storage_class;
mod template;
mod view;

pub use action::{Action, BackupTask, MonitorCall, Role, SupportKind, Target, Verb};
pub use daemons::{Daemon, DaemonChanges, DaemonPod, Daemons};
pub use decision::{Decision, Event, EventKind, Reason, Requeue, Row};
pub use observation::{
    Answer, BackupFacts, BackupPodFact, BackupPodState, Caches, CephFacts, ClaimFact, ClaimPhase, ClassState,
    ClusterFacts, CommittedMonmap, ContainerState, MapMember, MonState, NodeFact, Observation, OsdRelease,
    PodFact, PodPhase, Probe, RandomIds, RecoveryFact, Refusal, ServiceFact, StatefulSetFact, StoreCheck,
    SupportFact, SupportState, Voter,
};
pub use plan::plan;
pub use storage_class::class_for_new_members;

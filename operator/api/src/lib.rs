//! The MonCluster, MonRecovery and CephStorage resources: spec, status, schema and validation.
//!
//! `cargo xtask crds` generates `crds/` from this crate. The schema and [`ValidatedCluster`] reject the same specs.
//! Both are needed, because an object may be older than the schema.

mod address;
mod crds;
mod disruption_budget;
pub mod label;
mod moment;
mod name;
mod pod;
mod quantity;
// The derives generate `pub` items, and `type_` is repeated for each column.
#[allow(unreachable_pub, clippy::duplicated_attributes)]
mod recovery;
mod request;
mod span;
// The derives generate unreachable `pub` items.
#[allow(unreachable_pub)]
mod spec;
mod status;
// The derives generate `pub` items, and `type_` is repeated for each column.
#[allow(unreachable_pub, clippy::duplicated_attributes)]
pub mod storage;
mod validated;

pub use address::{addrvec, msgr1_address};
pub use crds::crds;
pub use disruption_budget::{disruption_budget, majority};
pub use moment::{BadMoment, Moment};
pub use name::{BadMemberName, MemberName, ObjectNames};
pub use pod::admin_port;
pub use quantity::parse_quantity;
pub use recovery::{MonRecovery, MonRecoverySpec, MonRecoveryStatus, RecoveryPhase};
pub use request::{BadRequest, Request, Verb};
pub use span::{BadSpan, Span};
pub use spec::{
    AdminSpec, AntiAffinity, AuthSpec, BackupClaim, BackupRetention, BackupS3, BackupSpec, CephRelease,
    ClaimResources, ClaimTemplate, DeletionPolicy, DisruptionSpec, DrainPolicy, ExposeSpec, ExposeType,
    HealingMode, HealingSpec, HostFailureSpec, ImageSpec, IpFamily, LogLevel, MSGR1_PORT, MonCluster,
    MonClusterSpec, NetworkSpec, PdbMode, PlacementSpec, PodTemplate, Portability, PullPolicy, ReplaceAfter,
    Retention, RetentionPolicy, SecretRef, StorageRequests, StorageSpec, TrafficPolicy, UpdateSpec,
    UpdateStrategy,
};
pub use status::{
    AuthStatus, BackupFile, BackupStatus, CLAIM_DELETED, Candidate, Condition, ConditionStatus, Endpoints,
    FencedNode, FinishedOperation, HealingStatus, Hold, HoldReason, MemberSpec, MemberState, MemberStatus,
    MonClusterStatus, Operation, OperationKind, OperationResult, OutageCause, PaxosStatus, QuorumState,
    QuorumStatus, Recovery, ReleaseStatus, ReplacementRecord, RequestResult, RequestStatus, Rollout,
    RunningBackup, STORE_DELETED, Step, VOLATILE_STORE, VersionStatus,
};
pub use validated::{Invalid, ValidatedCluster};

//! The status types of the monitor's HTTP API, shared by the daemon, its command line and the operator.
//!
//! They are separate from the core's snapshot, so that refactoring the core does not change the API by accident. The
//! operator also reads earlier versions of the monitor, so a new field needs a default.

use serde::{Deserialize, Serialize};

/// A snapshot of a monitor's status.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct StatusView {
    /// The monitor's name, without `mon.`.
    pub name: String,
    /// The cluster's fsid.
    pub fsid: String,
    /// The major Ceph release that the monitor presents.
    pub release: u8,
    /// The moncluster version.
    pub version: String,
    /// The monitor's state: `probing`, `synchronizing`, `electing`, `leader`, `peon`, `learner` or `shutdown`.
    pub state: String,
    /// Whether the monitor is in a quorum and serves reads and writes.
    pub ready: bool,
    /// The monitor's rank; absent while it is not in the monmap.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rank: Option<u32>,
    /// The quorum as this monitor sees it.
    pub quorum: QuorumView,
    /// The range of committed Paxos versions.
    pub paxos: PaxosView,
    /// Progress of the store sync, if one is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync: Option<SyncView>,
    /// The cluster's health.
    pub health: HealthView,
    /// Number of open client sessions.
    pub sessions: u64,
    /// Disk usage of the store.
    pub disk: DiskView,
    /// The monitor's wall clock, in Unix seconds.
    pub wall_clock: u64,
    /// A checksum of the file systems, their ranks and the OSD keys. A new backup is due when it changes.
    #[serde(default)]
    pub backup_digest: u32,
}

/// A quorum as one monitor sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct QuorumView {
    /// The leader's name, while there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// Names of the monitors in quorum, by rank.
    pub names: Vec<String>,
    /// The election epoch: odd while electing.
    pub election_epoch: u32,
    /// The monmap's epoch.
    pub monmap_epoch: u32,
    /// All monitors in the monmap, by rank, followed by the learners.
    pub members: Vec<MemberView>,
}

/// A monitor in the monmap, or a learner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MemberView {
    /// The member's name.
    pub name: String,
    /// The member's rank; absent for a learner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rank: Option<u32>,
    /// The member's addresses, as Ceph prints them.
    pub addrs: String,
    /// Whether the member is in the quorum.
    pub in_quorum: bool,
    /// Number of committed Paxos versions that the member lacks, if known. The leader knows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behind: Option<u64>,
}

/// The range of committed Paxos versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PaxosView {
    /// The oldest retained version.
    pub first_committed: u64,
    /// The newest committed version.
    pub last_committed: u64,
}

/// Progress of a store sync.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SyncView {
    /// Whether the whole store is copied, or only recent versions.
    pub full: bool,
    /// Keys received so far.
    pub keys: u64,
    /// Bytes received so far.
    pub bytes: u64,
    /// The monitor that provides the data.
    pub provider: String,
}

/// The cluster's health.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct HealthView {
    /// `HEALTH_OK`, `HEALTH_WARN` or `HEALTH_ERR`; empty before the first quorum.
    pub status: String,
    /// Summary of each failing health check, by check name.
    pub checks: std::collections::BTreeMap<String, String>,
    /// Names of the checks that are muted, and do not count for the status.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub muted: Vec<String>,
}

/// Disk usage of the store, in bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DiskView {
    /// Size of the file system.
    pub bytes_total: u64,
    /// Free space available to the monitor.
    pub bytes_available: u64,
    /// Size of the store.
    pub bytes_store: u64,
}

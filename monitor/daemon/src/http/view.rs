//! The status types of the HTTP API. They are separate from the core's snapshot, so that refactoring the core does
//! not change the API by accident.

use mon_core::consensus::Role;
use std::time::SystemTime;

use mon_core::status::{Member, Status};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A snapshot of a monitor's status.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PaxosView {
    /// The oldest retained version.
    pub first_committed: u64,
    /// The newest committed version.
    pub last_committed: u64,
}

/// Progress of a store sync.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DiskView {
    /// Size of the file system.
    pub bytes_total: u64,
    /// Free space available to the monitor.
    pub bytes_available: u64,
    /// Size of the store.
    pub bytes_store: u64,
}

impl From<&Status> for StatusView {
    fn from(status: &Status) -> Self {
        let Status { name, fsid, release, state, ready, rank, leader, quorum, .. } = status;
        let Status { election_epoch, monmap_epoch, members, paxos, sync, health, sessions, disk, .. } =
            status;
        Self {
            name: name.clone(),
            fsid: fsid.to_string(),
            release: *release,
            version: env!("CARGO_PKG_VERSION").into(),
            state: state.as_str().into(),
            ready: *ready,
            rank: rank.map(|rank| rank.0),
            quorum: QuorumView {
                leader: leader.clone(),
                names: quorum.clone(),
                election_epoch: election_epoch.0,
                monmap_epoch: monmap_epoch.0,
                members: members.iter().map(MemberView::from).collect(),
            },
            paxos: PaxosView {
                first_committed: paxos.first_committed.0,
                last_committed: paxos.last_committed.0,
            },
            sync: sync.as_ref().map(|sync| SyncView {
                full: sync.full,
                keys: sync.keys,
                bytes: sync.bytes,
                provider: sync.provider.clone(),
            }),
            health: HealthView {
                status: health.status.clone(),
                checks: health.checks.clone(),
                muted: health.muted.clone(),
            },
            sessions: *sessions,
            disk: DiskView {
                bytes_total: disk.bytes_total,
                bytes_available: disk.bytes_available,
                bytes_store: disk.bytes_store,
            },
            backup_digest: status.backup_digest.value,
            wall_clock: SystemTime::now()
                .duration_since(SystemTime::UNIX_EPOCH)
                .unwrap_or_default()
                .as_secs(),
        }
    }
}

impl From<&Member> for MemberView {
    fn from(member: &Member) -> Self {
        let Member { name, rank, addrs, in_quorum, behind } = member;
        Self {
            name: name.clone(),
            rank: rank.map(|rank| rank.0),
            addrs: addrs.clone(),
            in_quorum: *in_quorum,
            behind: *behind,
        }
    }
}

/// Returns why the monitor is not ready, or `None` if it is.
pub fn why_not_ready(status: &Status) -> Option<String> {
    match status.state {
        _ if status.ready => None,
        _ if status.is_disk_hung => Some("the disk is hung, not in quorum".into()),
        Role::Leader | Role::Peon => Some(format!("{}, not serving yet", status.state.as_str())),
        Role::Probing | Role::Synchronizing | Role::Electing | Role::Learner => {
            Some(format!("{}, not in quorum", status.state.as_str()))
        }
    }
}

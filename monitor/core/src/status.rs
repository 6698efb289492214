//! The snapshot of a monitor that the HTTP endpoint shows.
//!
//! The core publishes a new one when something has changed. Readers never wait for the core.

use std::collections::BTreeMap;

use mon_types::id::{Epoch, Fsid, MapEpoch, Pn, Rank, Version};
use serde::Serialize;

use crate::role::Role;

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Status {
    /// The monitor's name, without `mon.`.
    pub name: String,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// Number of the advertised release.
    pub release: u8,
    /// Number of the cluster's release, from the monmap; 0 before the first quorum.
    pub min_mon_release: u8,
    pub state: Role,
    /// Whether the monitor is in a quorum and serves reads and writes. `/readyz` reports this.
    pub ready: bool,
    /// Whether the monitor serves nobody because its disk is hung.
    pub is_disk_hung: bool,
    /// Whether the monitor's disk is down to `mon_data_avail_crit`.
    pub is_disk_full: bool,
    /// While the host's clock is not trusted: the trusted time minus the monotonic time, in milliseconds.
    pub wall_offset_ms: Option<i64>,
    /// The monitor's rank; `None` while it is not in the monmap.
    pub rank: Option<Rank>,
    pub leader: Option<String>,
    /// Names of the monitors in quorum, by rank.
    pub quorum: Vec<String>,
    /// The election epoch: odd during an election.
    pub election_epoch: Epoch,
    /// The monmap's epoch.
    pub monmap_epoch: MapEpoch,
    /// All monitors of the monmap by rank, then learners.
    pub members: Vec<Member>,
    /// The Paxos state.
    pub paxos: PaxosStatus,
    /// Progress of a running sync.
    pub sync: Option<SyncStatus>,
    /// The cluster's health, as last committed.
    pub health: Health,
    /// Open client sessions.
    pub sessions: u64,
    /// Open client sessions over msgr1.
    pub sessions_msgr1: u64,
    pub disk: DiskUse,
    /// Counts since the process started, by metric name (`election_call`, `election_win`, `commit`, ...).
    pub counters: BTreeMap<&'static str, u64>,
    pub overview: Overview,
    pub pgmap: PgMapTotals,
    pub backup_digest: BackupDigest,
}

/// A checksum that changes when a new backup is due: with the file systems, their ranks, or the keys of OSDs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct BackupDigest {
    /// The versions of the auth database, the FSMap and the gateway map that it was computed from.
    pub(crate) versions: [Version; 3],
    pub value: u32,
}

/// Details for the status page and the perf counters. Without a quorum they are the last known ones.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Overview {
    /// The cause of the last quorum change, as observed by this monitor.
    pub election_cause: String,
    /// The monitors of the monmap, by name.
    pub peers: BTreeMap<String, PeerOverview>,
    pub osdmap_epoch: MapEpoch,
    /// While far more OSD maps are stored than configured: their number, and what holds up trimming as far as known.
    pub untrimmed: Option<String>,
    pub osds: OsdCounts,
    /// PG counts, as the manager last reported them.
    pub pgs_by_state: BTreeMap<String, i32>,
    /// The managers and MDS daemons with their states, the active ones first.
    pub daemons: Vec<(String, String)>,
    /// Whether a manager is available, so that PG counts and capacity are current.
    pub has_manager: bool,
    /// The hosts of the daemons, while `mon_host_failure_timeout` applies.
    #[serde(serialize_with = "serialize_hosts")]
    pub hosts: std::sync::Arc<Vec<HostStatus>>,
}

/// serde supports `Arc` only with a further feature.
fn serialize_hosts<S: serde::Serializer>(hosts: &[HostStatus], serializer: S) -> Result<S::Ok, S::Error> {
    hosts.serialize(serializer)
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct HostStatus {
    pub ip: std::net::IpAddr,
    /// The CRUSH host of its OSDs.
    pub name: Option<String>,
    /// Why I/O would not resume within `mon_host_failure_timeout` if the host died now.
    pub obstacles: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct PeerOverview {
    /// Number of committed values that the monitor lacks. Only the leader knows.
    pub lag: Option<u64>,
    /// Seconds by which the monitor's clock differs from the leader's.
    pub clock_skew: Option<f64>,
    /// Round-trip time from the leader in seconds.
    pub round_trip: Option<f64>,
    /// Whether the monitor can reach each other monitor, as it last reported.
    pub reaches: BTreeMap<String, bool>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct OsdCounts {
    pub total: u32,
    pub up: u32,
    #[serde(rename = "in")]
    pub in_count: u32,
}

/// The cluster's totals, as the manager last reported them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct PgMapTotals {
    /// Raw capacity of all OSDs.
    pub bytes_total: u64,
    pub bytes_used: u64,
    pub bytes_available: u64,
    pub pools: u64,
    pub pgs: u64,
    pub pgs_active_clean: u64,
    pub pgs_active: u64,
    pub pgs_peering: u64,
    pub objects: u64,
    pub objects_degraded: u64,
    pub objects_misplaced: u64,
    pub objects_unfound: u64,
    /// Size of all objects, before replication.
    pub bytes_data: u64,
}

/// A monitor of the monmap, or a learner.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Member {
    pub name: String,
    /// The monitor's rank; `None` for a learner.
    pub rank: Option<Rank>,
    /// Addresses as Ceph prints them.
    pub addrs: String,
    /// Whether the monitor is in the quorum.
    pub in_quorum: bool,
    /// Number of committed values that the monitor lacks. Only the leader knows.
    pub behind: Option<u64>,
}

/// The Paxos state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PaxosStatus {
    /// The oldest version that is kept.
    pub first_committed: Version,
    /// The newest committed version.
    pub last_committed: Version,
    /// The highest proposal number that the monitor has promised.
    pub accepted_pn: Pn,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct SyncStatus {
    /// Whether the whole store is copied, or only recent values.
    pub full: bool,
    pub keys: u64,
    pub bytes: u64,
    pub provider: String,
}

/// The cluster's health.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Health {
    /// `HEALTH_OK`, `HEALTH_WARN` or `HEALTH_ERR`; empty before the first quorum.
    pub status: String,
    /// Summaries by check code.
    pub checks: BTreeMap<String, String>,
    /// Severity of each check, as in `status`.
    pub severities: BTreeMap<String, &'static str>,
    /// The codes of the checks that are muted, and do not count for `status`.
    pub muted: Vec<String>,
    /// The first detail lines of each check.
    pub details: BTreeMap<String, Vec<String>>,
}

/// The usage of the store's disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize)]
pub struct DiskUse {
    pub bytes_total: u64,
    /// Bytes available to this process.
    pub bytes_available: u64,
    /// Bytes used by the store; 0 if its files were deleted.
    pub bytes_store: u64,
}

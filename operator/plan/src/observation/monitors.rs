//! Facts reported by the monitors.

use std::collections::BTreeMap;

use moncluster_api::{CephRelease, FencedNode, MemberName, Moment};
use serde::{Deserialize, Serialize};

/// The last status probe of a monitor (`GET /v1/status`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Probe {
    /// Time at which the probe completed.
    pub at: Moment,
    /// The response; absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Answer>,
}

/// A monitor's own view; `StatusView` of monitor/daemon/openapi.json.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Answer {
    /// The cluster's fsid.
    pub fsid: String,
    /// The monitor's state.
    pub state: MonState,
    /// Whether the monitor is in a quorum and serves clients.
    #[serde(default)]
    pub ready: bool,
    /// The leader, according to this monitor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<MemberName>,
    /// The members in quorum, according to this monitor.
    #[serde(default)]
    pub quorum: Vec<MemberName>,
    #[serde(default)]
    pub election_epoch: u32,
    /// Epoch of the monitor's monmap.
    #[serde(default)]
    pub monmap_epoch: u32,
    /// The monitors in its monmap, followed by the learners.
    #[serde(default)]
    pub members: Vec<MapMember>,
    /// The oldest Paxos version that has not been trimmed.
    #[serde(default)]
    pub first_committed: u64,
    /// The newest committed Paxos version.
    #[serde(default)]
    pub last_committed: u64,
    /// Bytes that a running sync has copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync_bytes: Option<u64>,
    /// Health checks that are raised, by name.
    #[serde(default)]
    pub health_checks: BTreeMap<String, String>,
    /// Version of the monitor.
    #[serde(default)]
    pub version: String,
    /// Size of the store, in bytes.
    #[serde(default)]
    pub store_bytes: u64,
    /// Size of the store's file system, in bytes.
    #[serde(default)]
    pub disk_bytes_total: u64,
    /// Free space on the store's file system, in bytes.
    #[serde(default)]
    pub disk_bytes_available: u64,
    /// Checksum of the file systems, their ranks and the OSD keys; absent with an older monitor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_digest: Option<u32>,
}

/// `state` of a monitor's status. The monitor has its own enum: the two share only the HTTP interface and no crate,
/// so that their versions can differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MonState {
    /// Probing for peers.
    Probing,
    /// Copying the store from a peer.
    Synchronizing,
    /// In an election.
    Electing,
    Leader,
    /// In quorum, following the leader.
    Peon,
    /// Following the leader without a vote.
    Learner,
    /// Shutting down.
    Shutdown,
}

/// A member of a monitor's monmap, or a learner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MapMember {
    pub name: MemberName,
    /// Rank in the monmap; absent for a learner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<u32>,
    /// Whether the member is in quorum.
    #[serde(default)]
    pub in_quorum: bool,
    /// Number of committed Paxos versions that the member lags behind, if the leader reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind: Option<u64>,
}

/// A monmap that was read through the quorum: a leader served it, so a quorum existed then.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CommittedMonmap {
    /// Time at which the monmap was read.
    pub at: Moment,
    /// The monitor that it was read from.
    pub via: MemberName,
    pub epoch: u32,
    /// The cluster's fsid.
    pub fsid: String,
    /// The voters, by rank.
    pub voters: Vec<Voter>,
    /// The learners.
    #[serde(default)]
    pub learners: Vec<Voter>,
    /// `min_mon_release`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<CephRelease>,
}

/// Facts read through monitor commands.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct CephFacts {
    /// Whether the monitors' image is too old for `POST /v1/command`.
    pub no_commands: bool,
    /// The fingerprint of the key of `client.admin`. While a rotation is requested, it is from this observation.
    pub admin_key: Option<String>,
    /// Read only while `spec.release` waits to be accepted.
    pub osds: Option<OsdRelease>,
    /// The IP addresses whose clients are all blocklisted. Absent unless this observation has read them.
    pub blocklisted_hosts: Option<Vec<String>>,
    /// The fences that [`crate::Action::RecordFences`] has stored. Valid only with `blocklisted_hosts`.
    pub recorded_fences: Vec<FencedNode>,
}

/// The facts from the OSD map that constrain upgrades.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OsdRelease {
    pub count: usize,
    /// `require_osd_release`; absent if it is older than pacific.
    #[serde(default)]
    pub required: Option<CephRelease>,
}

/// A monitor's name and address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Voter {
    pub name: MemberName,
    /// msgr2 address, `IP:PORT`.
    pub address: String,
    /// Whether the monitor also has a msgr1 address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub msgr1: bool,
}

//! Status of one member.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ExposeType, MemberName, Moment};

/// Status of a member, or of a monitor that is being added.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// Name of the monitor.
    pub name: MemberName,
    /// Rank in the monmap. Absent for a non-voting member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<u32>,
    /// State of the monitor.
    #[serde(default)]
    pub state: MemberState,
    /// Whether the member is in quorum.
    #[serde(default)]
    pub in_quorum: bool,
    /// Time at which the member joined the quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_quorum_since: Option<Moment>,
    /// msgr2 address, as `IP:PORT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub address: Option<String>,
    /// Whether the member also has a msgr1 address, on port 6789.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub msgr1: bool,
    /// Type of Service that provides the member's external address. Absent for a cluster-internal address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeType>,
    /// Name of the member's pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub pod_name: Option<String>,
    /// UID of the member's pod.
    #[serde(default, rename = "podUID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub pod_uid: Option<String>,
    /// Name of the member's PVC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub pvc_name: Option<String>,
    /// UID of the member's PVC. A PVC with the same name and another UID does not hold this member's store.
    #[serde(default, rename = "pvcUID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub pvc_uid: Option<String>,
    /// Node that the member runs on, or last ran on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub node_name: Option<String>,
    /// Failure domain of the member's node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub topology: Option<String>,
    /// Version of the monitor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub version: Option<String>,
    /// Range of committed Paxos versions. May lag by 30 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paxos: Option<PaxosStatus>,
    /// Size of the store in bytes. May lag by 30 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_bytes: Option<u64>,
    /// Free space on the member's disk, in percent. May lag by 30 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_free_percent: Option<u8>,
    /// Time of the last answered probe. May lag by 30 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen_time: Option<Moment>,
    /// Time at which the member left the quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_since: Option<Moment>,
    /// Reason why the member is out of quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_cause: Option<OutageCause>,
    /// Time at which the node of a member that is out of quorum became usable again. The timeouts for its pod start then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_returned_time: Option<Moment>,
    /// Number of replacements that have failed on the member's own node since it left the quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_replacements: Option<u32>,
    /// Bytes received by the store sync when it last made progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync_bytes: Option<u64>,
    /// Time at which the store sync last made progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync_progress_time: Option<Moment>,
    /// Whether the member belongs to another cluster and is fenced off from clients.
    #[serde(default)]
    pub fenced: bool,
}

impl MemberStatus {
    /// Creates a status with only the name set.
    pub const fn new(name: MemberName) -> Self {
        Self {
            name,
            rank: None,
            state: MemberState::Unreachable,
            in_quorum: false,
            in_quorum_since: None,
            address: None,
            msgr1: false,
            expose: None,
            pod_name: None,
            pod_uid: None,
            pvc_name: None,
            pvc_uid: None,
            node_name: None,
            topology: None,
            version: None,
            paxos: None,
            store_bytes: None,
            disk_free_percent: None,
            last_seen_time: None,
            out_since: None,
            out_cause: None,
            node_returned_time: None,
            failed_replacements: None,
            sync_bytes: None,
            sync_progress_time: None,
            fenced: false,
        }
    }
}

/// Range of committed Paxos versions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PaxosStatus {
    /// Oldest version that has not been trimmed.
    pub first_committed: u64,
    /// Newest committed version.
    pub last_committed: u64,
}

/// State of a monitor.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum MemberState {
    /// The monitor leads the quorum.
    Leader,
    /// The monitor is in quorum and follows the leader.
    Peon,
    /// The monitor is in an election.
    Electing,
    /// The monitor is probing for its peers.
    Probing,
    /// The monitor is copying the store from a peer.
    Synchronizing,
    /// The monitor follows the leader without a vote.
    Learner,
    /// The monitor does not answer probes.
    #[default]
    Unreachable,
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Leader => "Leader",
            Self::Peon => "Peon",
            Self::Electing => "Electing",
            Self::Probing => "Probing",
            Self::Synchronizing => "Synchronizing",
            Self::Learner => "Learner",
            Self::Unreachable => "Unreachable",
        })
    }
}

/// Reason why a member is out of quorum. The causes that most certainly indicate a permanent failure come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum OutageCause {
    /// The PVC or its volume no longer exists.
    VolumeLost,
    /// The monitor reports a corrupt store.
    StoreCorrupt,
    /// The member's address is in use by something else.
    AddressLost,
    /// The node was deleted.
    NodeDeleted,
    /// The node has the out-of-service taint.
    OutOfService,
    /// The node is not ready.
    NodeUnreachable,
    /// The pod fails or does not start.
    PodFailing,
    /// The node is cordoned.
    Drained,
    /// The pod is running and the node is ready, but the monitor is unreachable.
    Partitioned,
    /// The store sync makes no progress.
    SyncStalled,
    /// The store sync is in progress.
    Synchronizing,
    /// The monitor answers probes but is not in quorum yet.
    Electing,
    /// The monitor belongs to another cluster.
    Foreign,
}

impl OutageCause {
    /// Returns whether the member's node is gone, down or under maintenance.
    pub const fn is_node_failure(self) -> bool {
        match self {
            Self::NodeDeleted | Self::OutOfService | Self::NodeUnreachable | Self::Drained => true,
            Self::VolumeLost
            | Self::StoreCorrupt
            | Self::AddressLost
            | Self::PodFailing
            | Self::Partitioned
            | Self::SyncStalled
            | Self::Synchronizing
            | Self::Electing
            | Self::Foreign => false,
        }
    }
}

impl fmt::Display for OutageCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::VolumeLost => "VolumeLost",
            Self::StoreCorrupt => "StoreCorrupt",
            Self::AddressLost => "AddressLost",
            Self::NodeDeleted => "NodeDeleted",
            Self::OutOfService => "OutOfService",
            Self::NodeUnreachable => "NodeUnreachable",
            Self::PodFailing => "PodFailing",
            Self::Drained => "Drained",
            Self::Partitioned => "Partitioned",
            Self::SyncStalled => "SyncStalled",
            Self::Synchronizing => "Synchronizing",
            Self::Electing => "Electing",
            Self::Foreign => "Foreign",
        })
    }
}

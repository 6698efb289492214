//! Status of the quorum.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{MemberName, Moment};

/// Status of the quorum, as observed by the operator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct QuorumStatus {
    /// State of the quorum.
    pub state: QuorumState,
    /// Number of members in quorum and total number of members, as `2/3`.
    #[schemars(length(max = 16))]
    pub summary: String,
    /// Names of the members in quorum.
    #[schemars(length(max = 32))]
    pub in_quorum: Vec<MemberName>,
    /// Number of voters in the monmap.
    pub size: u32,
    /// Number of voters required for a quorum.
    pub required: u32,
    /// Number of additional member failures that the quorum tolerates.
    pub fault_tolerance: u32,
    /// Name of the leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<MemberName>,
    /// Election epoch.
    pub election_epoch: u32,
    /// Epoch of the committed monmap.
    pub monmap_epoch: u32,
    /// Newest Paxos version that was observed as committed.
    pub last_committed: u64,
    /// Time since which no leader has been observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leaderless_since: Option<Moment>,
    /// Time at which a quorum was last observed. May lag by 30 s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_quorum_time: Option<Moment>,
    /// Time of this observation. May lag by 30 s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_time: Option<Moment>,
}

/// State of a quorum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum QuorumState {
    /// All voters are in quorum.
    Full,
    /// Some voters are out, and the quorum tolerates another failure.
    Degraded,
    /// Some voters are out, and another failure loses the quorum.
    AtRisk,
    /// There is no quorum, and none can form.
    Lost,
    /// The operator cannot determine the state.
    #[default]
    Unknown,
}

impl QuorumState {
    /// Returns whether there is a quorum.
    pub const fn has_quorum(self) -> bool {
        match self {
            Self::Full | Self::Degraded | Self::AtRisk => true,
            Self::Lost | Self::Unknown => false,
        }
    }
}

impl fmt::Display for QuorumState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Full => "Full",
            Self::Degraded => "Degraded",
            Self::AtRisk => "AtRisk",
            Self::Lost => "Lost",
            Self::Unknown => "Unknown",
        })
    }
}

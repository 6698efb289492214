//! A monitor's role in the quorum.

use serde::Serialize;

/// The monitor's role in the quorum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Discovering the other monitors.
    #[default]
    Probing,
    /// Copying the store from another monitor.
    Synchronizing,
    /// Taking part in an election.
    Electing,
    /// Leading a quorum.
    Leader,
    /// In a quorum that another monitor leads.
    Peon,
    /// Following a quorum without a vote.
    Learner,
}

impl Role {
    /// Returns Ceph's name for the role, as `mon_status` shows it. Ceph has no learners.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Probing => "probing",
            Self::Synchronizing => "synchronizing",
            Self::Electing => "electing",
            Self::Leader => "leader",
            Self::Peon => "peon",
            Self::Learner => "learner",
        }
    }
}

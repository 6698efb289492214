//! `ConnectionTracker`: connection scores between monitors, for connectivity elections.
//!
//! ```text
//! ConnectionTracker: ENCODE(1,1){ i32 rank | u32 epoch | u64 version | f64 half_life_s
//!                  | map<i32 rank, ConnectionReport> }
//! ConnectionReport:  ENCODE(1,1){ i32 rank | map<i32, bool> current | map<i32, f64> history
//!                  | u32 epoch | u64 epoch_version }
//! ```

use std::collections::BTreeMap;

use crate::encode::{Decode, Encode};

/// One monitor's copy of all members' connection reports.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ConnectionTracker {
    /// The rank of the monitor that owns the tracker, or -1 before it has one.
    pub rank: i32,
    /// The election epoch.
    pub epoch: u32,
    /// The number of changes within the epoch.
    pub version: u64,
    /// The half-life of a score, in seconds.
    pub half_life_s: f64,
    /// The newest report of each member.
    pub reports: BTreeMap<i32, ConnectionReport>,
}

/// One member's report on its connections.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ConnectionReport {
    /// The rank of the reporting member.
    pub rank: i32,
    /// Whether each other member is currently reachable.
    pub current: BTreeMap<i32, bool>,
    /// The score of each other member, from 0 (never reached) to 1 (always).
    pub history: BTreeMap<i32, f64>,
    /// The election epoch of the report.
    pub epoch: u32,
    /// The report's version within the epoch.
    pub epoch_version: u64,
}

impl ConnectionReport {
    /// Returns whether `other` is newer.
    #[must_use]
    pub fn is_older_than(&self, other: &Self) -> bool {
        (self.epoch, self.epoch_version) < (other.epoch, other.epoch_version)
    }
}

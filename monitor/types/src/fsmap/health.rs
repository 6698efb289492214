//! `MDSHealth`: the health metrics of an MDS, as sent in beacons and kept in the store.

use std::collections::BTreeMap;

use crate::encode::{Decode, Encode};

/// All health metrics of one daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct MdsHealth {
    pub metrics: Vec<MdsMetric>,
}

/// One health problem.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct MdsMetric {
    /// The type of problem.
    pub kind: MdsMetricKind,
    /// The severity, with the values of [`crate::health::Severity`]. Unknown values are preserved.
    pub severity: u8,
    /// The human-readable description.
    pub message: String,
    /// Details as key-value pairs.
    pub metadata: BTreeMap<String, String>,
}

/// The type of a metric. Newer releases add values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct MdsMetricKind(pub u16);

impl MdsMetricKind {
    /// The MDS is behind on trimming its journal.
    pub const TRIM: Self = Self(1);
    /// The cache exceeds its limit.
    pub const CACHE_OVERSIZED: Self = Self(11);
}

impl MdsHealth {
    /// Returns whether both have the same types, severities and messages. The metadata may differ.
    #[must_use]
    pub fn says_the_same(&self, other: &Self) -> bool {
        let messages = |health: &Self| -> Vec<_> {
            let metrics = health.metrics.iter();
            metrics.map(|metric| (metric.kind, metric.severity, metric.message.clone())).collect()
        };
        messages(self) == messages(other)
    }
}

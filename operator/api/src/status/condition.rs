//! Standard Kubernetes status conditions.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Moment;

/// One aspect of the cluster's state; `metav1.Condition`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// Type of the condition.
    #[serde(rename = "type")]
    #[schemars(length(min = 1, max = 64))]
    pub kind: String,
    /// Status of the condition: True, False or Unknown.
    pub status: ConditionStatus,
    /// Generation of the spec that the condition describes.
    pub observed_generation: i64,
    /// Time of the last change of `status`.
    pub last_transition_time: Moment,
    /// Machine-readable reason, in CamelCase.
    #[schemars(length(min = 1, max = 64))]
    pub reason: String,
    /// Human-readable details.
    #[schemars(length(max = 1024))]
    pub message: String,
}

/// Status of a condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ConditionStatus {
    /// The condition holds.
    True,
    /// The condition does not hold.
    False,
    /// The operator cannot determine the status.
    Unknown,
}

impl fmt::Display for ConditionStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        })
    }
}

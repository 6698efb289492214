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

/// The reasons of `Ready=False` that last until an administrator changes a spec or the chart's values.
const STALLED_REASONS: [&str; 7] = [
    "ClassForbidden",
    "Conflict",
    "FilesystemExists",
    "InvalidSpec",
    "NotExpandable",
    "ReleaseRefused",
    "RolledBack",
];

impl Condition {
    /// Derives kstatus's condition `Stalled` from `Ready`. It is present only while it is true.
    pub fn update_stalled(all: &mut Vec<Self>) {
        all.retain(|it| it.kind != "Stalled");
        if let Some(ready) =
            all.iter().find(|it| it.kind == "Ready" && STALLED_REASONS.contains(&it.reason.as_str()))
        {
            all.push(Self { kind: "Stalled".into(), status: ConditionStatus::True, ..ready.clone() });
        }
    }

    /// Sets `Ready` to False, and keeps the other conditions.
    pub fn set_not_ready(all: &mut Vec<Self>, generation: i64, now: Moment, reason: &str, message: &str) {
        let same = all.iter().find(|it| it.kind == "Ready" && it.status == ConditionStatus::False);
        let ready = Self {
            kind: "Ready".into(),
            status: ConditionStatus::False,
            observed_generation: generation,
            last_transition_time: same.map_or(now, |it| it.last_transition_time),
            reason: reason.into(),
            message: message.chars().take(1024).collect(),
        };
        all.retain(|it| it.kind != ready.kind);
        all.push(ready);
        Self::update_stalled(all);
    }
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

//! Healing: automatic replacement of members that are out of quorum.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Span;

/// Automatic replacement of members that are out of quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HealingSpec {
    /// Whether the operator heals automatically, or only reports.
    pub mode: HealingMode,
    /// Interval at which the operator probes each member.
    pub probe_interval: Span,
    /// Time a member may be out of quorum before it is replaced, by cause.
    pub replace_after: ReplaceAfter,
    /// Maximum number of replacements started within one hour.
    #[schemars(range(min = 0, max = 10))]
    pub max_replacements_per_hour: u32,
}

/// Whether the operator heals automatically, or only reports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HealingMode {
    /// The operator heals automatically.
    #[default]
    Automatic,
    /// The operator reports what it would do as events, and changes nothing.
    ObserveOnly,
    /// The operator reports status, and changes nothing.
    Disabled,
}

/// Time a member may be out of quorum before it is replaced, by cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplaceAfter {
    /// Timeout for a member whose node is not ready, or that its peers cannot reach. 0s: never.
    pub node_unreachable: Span,
    /// Timeout for a member whose pod fails or does not start. 0s: never.
    pub pod_failing: Span,
    /// Timeout for a member whose node is cordoned. 0s: never.
    pub drained: Span,
    /// Timeout for a member whose node is deleted or has the taint `node.kubernetes.io/out-of-service`. 0s: at once.
    pub node_deleted: Span,
    /// Timeout for a member whose PVC is lost or whose store is corrupt. 0s: at once.
    pub volume_lost: Span,
}

impl Default for HealingSpec {
    fn default() -> Self {
        Self {
            mode: HealingMode::Automatic,
            probe_interval: Span::seconds(5),
            replace_after: ReplaceAfter::default(),
            max_replacements_per_hour: 3,
        }
    }
}

impl Default for ReplaceAfter {
    fn default() -> Self {
        Self {
            node_unreachable: Span::minutes(5),
            pod_failing: Span::minutes(10),
            drained: Span::minutes(20),
            node_deleted: Span::seconds(0),
            volume_lost: Span::seconds(0),
        }
    }
}

//! Drains and evictions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The PodDisruptionBudget, and behaviour during node drains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DisruptionSpec {
    /// Whether the operator creates a PodDisruptionBudget.
    pub pdb: PdbMode,
    /// Number of members that may be evicted at once. The operator lowers it as needed to keep a majority.
    #[schemars(range(min = 1, max = 4))]
    pub max_unavailable: u32,
    /// Action when a member's node is cordoned and its volume is node-local.
    pub drain: DrainPolicy,
}

/// Whether the operator creates a PodDisruptionBudget.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PdbMode {
    /// Create a PodDisruptionBudget.
    #[default]
    Auto,
    /// Do not create a PodDisruptionBudget.
    Disabled,
}

/// Action when a member's node is cordoned and its volume is node-local.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DrainPolicy {
    /// Wait for the node to return. The PodDisruptionBudget lets nodes be drained one at a time.
    #[default]
    Wait,
    /// Replace the member before the node is drained, if there is a spare node.
    MakeBeforeBreak,
}

impl Default for DisruptionSpec {
    fn default() -> Self {
        Self { pdb: PdbMode::Auto, max_unavailable: 1, drain: DrainPolicy::Wait }
    }
}

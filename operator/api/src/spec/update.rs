//! Rolling updates.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Span;

/// Rolling restarts after a change of the image, the options or other pod settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct UpdateSpec {
    /// Whether the operator restarts outdated pods, or waits for their deletion.
    pub strategy: UpdateStrategy,
    /// How long a restarted member must be in quorum before the next one restarts.
    pub min_in_quorum: Span,
    /// Timeout after which a restart is rolled back.
    pub stall_timeout: Span,
}

/// Strategy for restarting outdated pods.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpdateStrategy {
    /// The operator restarts one pod at a time: peons first, then the leader after it has stepped down.
    #[default]
    QuorumAware,
    /// A pod is updated only when it is deleted.
    OnDelete,
}

impl Default for UpdateSpec {
    fn default() -> Self {
        Self {
            strategy: UpdateStrategy::QuorumAware,
            min_in_quorum: Span::seconds(10),
            stall_timeout: Span::minutes(10),
        }
    }
}

//! The monitors' volumes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Span;

/// The monitors' volumes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageSpec {
    /// Template for the members' PVCs.
    pub volume_claim_template: ClaimTemplate,
    /// Whether a volume can follow its pod to another node.
    pub portability: Portability,
    /// Retention of the PVCs of removed members.
    pub retention: Retention,
}

/// The members' PVCs. A larger size expands existing volumes; another class or access mode replaces the members.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClaimTemplate {
    /// StorageClass of the PVCs. Defaults to that of the existing members, or else to the Kubernetes cluster's default class.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// Access modes of the PVCs.
    #[schemars(length(min = 1, max = 4), inner(length(max = 32)))]
    pub access_modes: Vec<String>,
    /// Requested size of the PVCs, as `requests.storage`.
    pub resources: ClaimResources,
}

/// Resources of a PVC.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClaimResources {
    /// Resource requests of the PVC.
    pub requests: StorageRequests,
}

/// Resource requests of a PVC.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageRequests {
    /// Size of a volume. Existing volumes grow if their class allows it, and never shrink.
    #[schemars(
        length(min = 1, max = 20),
        regex(pattern = r"^[0-9]{1,12}(\.[0-9]{1,3})?(Ki|Mi|Gi|Ti|k|M|G|T)?$")
    )]
    pub storage: String,
}

/// Whether a volume can follow its pod to another node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Portability {
    /// Detect it from the PersistentVolume's node affinity.
    #[default]
    Auto,
    /// The volume can be attached to another node.
    Portable,
    /// The volume is bound to one node.
    NodeLocal,
}

/// Retention of the PVCs of removed members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Retention {
    /// What happens to a member's PVC after a scale-down.
    pub when_scaled_down: RetentionPolicy,
    /// How long the PVC of a replaced member is kept.
    pub failed_member: Span,
}

/// Retention policy for the PVC of a removed member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RetentionPolicy {
    /// Delete the PVC once all remaining members are in quorum.
    Delete,
    /// Keep the PVC for the duration of `failedMember`.
    Retain,
}

impl Default for StorageSpec {
    fn default() -> Self {
        Self {
            volume_claim_template: ClaimTemplate::default(),
            portability: Portability::Auto,
            retention: Retention::default(),
        }
    }
}

impl Default for ClaimTemplate {
    fn default() -> Self {
        Self {
            storage_class_name: None,
            access_modes: vec!["ReadWriteOnce".into()],
            resources: ClaimResources::default(),
        }
    }
}

impl Default for StorageRequests {
    fn default() -> Self {
        Self { storage: "10Gi".into() }
    }
}

impl Default for Retention {
    fn default() -> Self {
        Self { when_scaled_down: RetentionPolicy::Delete, failed_member: Span::minutes(24 * 60) }
    }
}

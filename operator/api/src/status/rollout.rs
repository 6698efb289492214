//! Rollout state: the progress of a spec change, and the settings to roll back to if it fails.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceRequirements;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::{
    AdminSpec, ClaimTemplate, ExposeSpec, ImageSpec, LogLevel, Moment, MonClusterSpec, PlacementSpec,
    PodTemplate,
};

/// State of the rollout of spec changes to the members.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// The settings with which all members last ran in quorum. Rollbacks and healing use them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object")]
    pub last_good: Option<Box<MemberSpec>>,
    /// Reason why the rollout is on hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// Time since which an existing or new member has failed to start while the spec differs from `lastGood`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<Moment>,
    /// Whether members are being replaced because the storage class or the access modes have changed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub moving_volumes: bool,
}

impl Rollout {
    /// Returns whether nothing is recorded.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A hold on the rollout of the spec. The next change of the spec clears it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// The generation of the spec that is held.
    pub generation: i64,
    /// Machine-readable reason for the hold.
    pub reason: HoldReason,
    /// Human-readable details of the cause.
    #[schemars(length(max = 512))]
    pub message: String,
}

/// Reason why the rollout is on hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HoldReason {
    /// A member failed to start with the spec. New members and members that are down get `lastGood`.
    Failed,
    /// A member is being replaced, with `lastGood`. The rollout continues afterwards.
    HealingWithLastGood,
    /// A member is being replaced, with the spec, because that was not possible with `lastGood`.
    HealingWithSpec,
}

impl HoldReason {
    /// Returns whether objects are built from `lastGood` instead of the spec.
    pub const fn falls_back(self) -> bool {
        match self {
            Self::Failed | Self::HealingWithLastGood => true,
            Self::HealingWithSpec => false,
        }
    }
}

/// The fields of the spec from which a member's pod, PVC and Service are built.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberSpec {
    /// `spec.image`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<ImageSpec>,
    /// `spec.storage.volumeClaimTemplate`.
    pub volume_claim_template: ClaimTemplate,
    /// `spec.placement`.
    pub placement: PlacementSpec,
    /// `spec.network.expose`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeSpec>,
    /// `spec.admin`.
    pub admin: AdminSpec,
    /// `spec.config`.
    pub config: BTreeMap<String, String>,
    /// `spec.resources`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// `spec.podTemplate`.
    pub pod_template: PodTemplate,
    /// `spec.logLevel`.
    pub log_level: LogLevel,
}

impl MemberSpec {
    /// Copies the fields from a spec.
    pub fn of(spec: &MonClusterSpec) -> Self {
        Self {
            image: spec.image.clone(),
            volume_claim_template: spec.storage.volume_claim_template.clone(),
            placement: spec.placement.clone(),
            expose: spec.network.expose.clone(),
            admin: spec.admin,
            config: spec.config.clone(),
            resources: spec.resources.clone(),
            pod_template: spec.pod_template.clone(),
            log_level: spec.log_level,
        }
    }

    /// Writes the fields into a spec.
    pub fn apply_to(self, spec: &mut MonClusterSpec) {
        spec.image = self.image;
        spec.storage.volume_claim_template = self.volume_claim_template;
        spec.placement = self.placement;
        spec.network.expose = self.expose;
        spec.admin = self.admin;
        spec.config = self.config;
        spec.resources = self.resources;
        spec.pod_template = self.pod_template;
        spec.log_level = self.log_level;
    }

    /// Returns whether both produce the same pods, ignoring PVCs and Services.
    pub fn has_same_pods(&self, other: &Self) -> bool {
        let (volume_claim_template, expose) = (other.volume_claim_template.clone(), other.expose.clone());
        Self { volume_claim_template, expose, ..self.clone() } == *other
    }
}

/// The values were validated in the spec. Repeating their schema would double the size of the CRD.
pub(super) fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

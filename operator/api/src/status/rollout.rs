//! How far a spec change has come, and what the operator falls back to if it does not work.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceRequirements;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::{
    AdminSpec, ClaimTemplate, ExposeSpec, ImageSpec, LogLevel, Moment, MonClusterSpec, PlacementSpec,
    PodTemplate,
};

/// The state of spec changes that reach members.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// The settings with which all members last ran in quorum. Rollbacks and healing use them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object")]
    pub last_good: Option<Box<MemberSpec>>,
    /// Why the spec is not being rolled out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// Since when a member or a newcomer has failed to start while the spec differs from `lastGood`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<Moment>,
    /// Whether members are being replaced because the storage class or the access modes have changed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub moving_volumes: bool,
}

impl Rollout {
    /// Whether nothing is recorded.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Why the spec is not being rolled out. It ends with the next change of the spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// The generation of the spec that is held.
    pub generation: i64,
    /// The reason.
    pub reason: HoldReason,
    /// The evidence.
    #[schemars(length(max = 512))]
    pub message: String,
}

/// Why the spec is not being rolled out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HoldReason {
    /// A member did not start with the spec. Members that are down and newcomers get `lastGood`.
    Failed,
    /// A member is being replaced, with `lastGood`. The rollout continues afterwards.
    HealingWithLastGood,
    /// A member is being replaced, with the spec, because that was not possible with `lastGood`.
    HealingWithSpec,
}

impl HoldReason {
    /// Whether objects are built from `lastGood` instead of the spec.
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

    /// Whether pods built from the two are the same, whatever their PVCs and Services are.
    pub fn has_same_pods(&self, other: &Self) -> bool {
        let (volume_claim_template, expose) = (other.volume_claim_template.clone(), other.expose.clone());
        Self { volume_claim_template, expose, ..self.clone() } == *other
    }
}

/// The values were validated in the spec. Repeating their schema would double the size of the CRD.
fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

//! Additions to the monitors' pods.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::PodSecurityContext;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::bounded;

/// Additions to the monitors' pods.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PodTemplate {
    /// Pod labels; the operator's own labels take precedence.
    #[schemars(schema_with = "bounded::labels")]
    pub labels: BTreeMap<String, String>,
    /// Pod annotations.
    #[schemars(schema_with = "bounded::annotations")]
    pub annotations: BTreeMap<String, String>,
    /// Pod security context, instead of the operator's default; `{}` leaves it to the namespace's policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub security_context: Option<PodSecurityContext>,
    /// Service account of the pods, for policies that match on it. Monitors never use its token. Defaults to the
    /// namespace's default account.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,
}

/// Log level of the monitors.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum LogLevel {
    /// Errors only.
    Error,
    /// Errors and warnings.
    Warn,
    /// Errors, warnings and state changes.
    #[default]
    Info,
    /// Debug messages in addition.
    Debug,
    /// All messages.
    Trace,
}

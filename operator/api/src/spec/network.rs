//! Addresses, ports and keys.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::bounded;

/// The msgr1 port that kernel clients use by default.
pub const MSGR1_PORT: u16 = 6789;

/// The monitors' addresses. Each member has its own Service, whose address never changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NetworkSpec {
    /// Port of the msgr2 protocol.
    #[schemars(range(min = 1024, max = 65535))]
    pub msgr2_port: u16,
    /// Also serve msgr1 on port 6789, which kernel clients without `ms_mode` need. msgr1 is not encrypted. If
    /// unset, a new cluster serves msgr1 and an existing one keeps its addresses. A change restarts the monitors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msgr1: Option<bool>,
    /// IP family of the members' Services.
    pub ip_family: IpFamily,
    /// Expose the monitors to clients outside the Kubernetes cluster. Setting or removing this replaces the members
    /// one by one, because a member's address cannot change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeSpec>,
    /// Create NetworkPolicies for the egress of the monitors, the backup pods and the plugin's pods, as a default-deny
    /// policy requires. If unset, this follows `network.policies` of the CephStorage, and stays when that is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policies: Option<bool>,
}

/// Exposes the monitors to clients outside the Kubernetes cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExposeSpec {
    /// Type of the members' Services.
    #[serde(rename = "type")]
    pub kind: ExposeType,
    /// Annotations of the members' Services, for the load balancer: for example an internal network or an address
    /// pool.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "bounded::annotations")]
    pub annotations: BTreeMap<String, String>,
    /// `loadBalancerClass` of the members' Services. Defaults to the Kubernetes cluster's load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub load_balancer_class: Option<String>,
    /// `externalTrafficPolicy` of the members' Services.
    #[serde(default)]
    pub external_traffic_policy: TrafficPolicy,
}

/// Type of Service that gives a member an external address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ExposeType {
    /// One LoadBalancer Service per member.
    LoadBalancer,
}

/// External traffic policy: the nodes that forward external traffic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TrafficPolicy {
    /// All nodes. Monitors see a node's address instead of the client's.
    #[default]
    Cluster,
    /// Only the member's node. Monitors see clients' own addresses.
    Local,
}

/// IP family of the members' Services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum IpFamily {
    /// The Kubernetes cluster's default IP family.
    #[default]
    Auto,
    /// IPv4.
    IPv4,
    /// IPv6.
    IPv6,
}

/// The monitors' HTTP endpoint for probes, metrics and the operator's admin requests. It always uses TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AdminSpec {
    /// Port of the HTTP endpoint.
    #[schemars(range(min = 1024, max = 65535))]
    pub port: u16,
}

/// cephx keys and their rotation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AuthSpec {
    /// Secret whose `keyring` entry holds the key of `mon.`. If unset, the operator generates a key once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keyring_secret_ref: Option<SecretRef>,
    /// Increase this number to rotate the key of `client.admin`. The old key stops working for new logins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admin_key_generation: Option<u32>,
}

/// Reference to a Secret in the same namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

impl Default for NetworkSpec {
    fn default() -> Self {
        Self { msgr2_port: 3300, msgr1: None, ip_family: IpFamily::Auto, expose: None, policies: None }
    }
}

impl Default for AdminSpec {
    fn default() -> Self {
        Self { port: 7480 }
    }
}

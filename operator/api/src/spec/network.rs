//! Addresses, ports and keys.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::bounded;

/// The port of the msgr1 protocol, where kernel clients look for it.
pub const MSGR1_PORT: u16 = 6789;

/// The monitors' addresses. Each member's is that of a Service of its own and never changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NetworkSpec {
    /// Port of the msgr2 protocol.
    #[schemars(range(min = 1024, max = 65535))]
    pub msgr2_port: u16,
    /// Also serve msgr1 on port 6789, which kernel clients without `ms_mode` need. It is not encrypted. Without this
    /// field a new cluster serves msgr1, and an existing one keeps its addresses. A change restarts the monitors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msgr1: Option<bool>,
    /// IP family of the members' Services.
    pub ip_family: IpFamily,
    /// Addresses that clients outside of the Kubernetes cluster reach, too. Members are replaced one by one when this is
    /// set or removed, as an address cannot change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expose: Option<ExposeSpec>,
}

/// Addresses that clients outside of the Kubernetes cluster reach, too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExposeSpec {
    /// Type of the members' Services.
    #[serde(rename = "type")]
    pub kind: ExposeType,
    /// Annotations of the members' Services, for what gives the addresses: an internal network, a pool of addresses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "bounded::annotations")]
    pub annotations: BTreeMap<String, String>,
    /// Which load balancer serves them; without it, the default of the Kubernetes cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub load_balancer_class: Option<String>,
    /// `externalTrafficPolicy` of the members' Services.
    #[serde(default)]
    pub external_traffic_policy: TrafficPolicy,
}

/// What gives a member an address that is reached from outside.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ExposeType {
    /// A Service of this type for each member.
    LoadBalancer,
}

/// Which nodes pass traffic from outside on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TrafficPolicy {
    /// All of them. Monitors see the address of a node instead of the client's.
    #[default]
    Cluster,
    /// Only the member's node. Monitors see clients' own addresses.
    Local,
}

/// IP family of the members' Services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum IpFamily {
    /// Whatever the Kubernetes cluster prefers.
    #[default]
    Auto,
    /// IPv4.
    IPv4,
    /// IPv6.
    IPv6,
}

/// The monitors' HTTP endpoint: probes, metrics and what the operator uses. Always with TLS.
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
    /// A Secret whose entry `keyring` holds the key of `mon.`; without it, the operator generates a key once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keyring_secret_ref: Option<SecretRef>,
    /// Raise this number to replace the key of `client.admin`. The old key stops working for new logins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admin_key_generation: Option<u32>,
}

/// A Secret of the same namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

impl Default for NetworkSpec {
    fn default() -> Self {
        Self { msgr2_port: 3300, msgr1: None, ip_family: IpFamily::Auto, expose: None }
    }
}

impl Default for AdminSpec {
    fn default() -> Self {
        Self { port: 7480 }
    }
}

//! What happens to Ceph's daemons and clients on a node that has died.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Span;

/// What happens to Ceph's daemons and clients on a node that has died.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HostFailureSpec {
    /// Time after which the monitors fail the daemons of a silent node: `mon_host_failure_timeout`, from 2s to 20s.
    /// A change restarts the monitors. If unset, `ceph config` decides.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Span>,
    /// Blocklist the addresses of a node that is not ready, until its taint `node.kubernetes.io/out-of-service` is
    /// removed. That ends the RBD locks and CephFS sessions of its clients.
    pub fence_out_of_service: bool,
}

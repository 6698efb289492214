//! `MMonHealthChecks`: a peon's own health, to the leader.

use super::PaxosServiceMessage;
use crate::encode::{Decode, Encode};
use crate::health::HealthCheckMap;

/// A peon's own health checks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonHealthChecks {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The failing checks.
    pub health_checks: HealthCheckMap,
}

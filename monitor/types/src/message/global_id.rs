//! `MMonGlobalID`: a peon's request for more global IDs.

use super::PaxosServiceMessage;
use crate::encode::{Decode, Encode};
use crate::id::GlobalId;

/// Asks the leader to raise the maximum global ID.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGlobalID {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The maximum global ID that the peon knows.
    pub old_max_id: GlobalId,
}

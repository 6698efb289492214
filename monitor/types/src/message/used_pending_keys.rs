//! `MMonUsedPendingKeys`: the pending keys that entities have authenticated with.

use std::collections::BTreeMap;

use super::PaxosServiceMessage;
use crate::crypto_key::CryptoKey;
use crate::encode::{Decode, Encode};
use crate::entity::EntityName;

/// A peon's report of used pending keys, so that the leader makes them the current keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonUsedPendingKeys {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The key that each entity authenticated with.
    pub keys: BTreeMap<EntityName, CryptoKey>,
}

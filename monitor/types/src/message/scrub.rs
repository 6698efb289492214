//! `MMonScrub`: comparing stores by checksums.

use std::collections::BTreeMap;

use super::op::wire_enum;
use crate::encode::{Decode, Encode};
use crate::id::Version;

wire_enum! {
    /// The operation of a scrub message.
    ScrubOp: u8, "scrub op" {
        /// The leader asks for the next keys.
        Scrub = 1,
        /// A peon's result.
        Result = 2,
    }
}

/// A scrub message.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MMonScrub {
    /// The operation.
    pub op: ScrubOp,
    /// The Paxos version that is scrubbed.
    pub version: Version,
    /// The result so far.
    pub result: ScrubResult,
    /// The number of keys to scrub.
    pub num_keys: i32,
    /// The prefix and key to continue from.
    pub key: (String, String),
}

/// Checksums of a part of the store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ScrubResult {
    /// CRC-32C by prefix.
    pub prefix_crc: BTreeMap<String, u32>,
    /// Number of keys by prefix.
    pub prefix_keys: BTreeMap<String, u64>,
}

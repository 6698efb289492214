//! `MTimeCheck2`: the leader compares wall clocks.

use std::collections::BTreeMap;

use super::op::wire_enum;
use crate::encode::{Decode, Encode};
use crate::id::Rank;
use crate::time::UTime;

wire_enum! {
    /// The operation of a time check message.
    TimeCheckOp: i32, "timecheck op" {
        /// The leader asks for the time.
        Ping = 1,
        /// A peon's time.
        Pong = 2,
        /// The round's result, to the peons.
        Report = 3,
    }
}

/// A message of a time check round.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct MTimeCheck2 {
    /// The operation.
    pub op: TimeCheckOp,
    /// The election epoch, as 64 bits here.
    pub epoch: u64,
    /// The round: odd while it runs, even once it is finished.
    pub round: u64,
    /// The peon's wall clock.
    pub timestamp: UTime,
    /// The clock skew of each monitor, in seconds.
    pub skews: BTreeMap<Rank, f64>,
    /// The round-trip time to each monitor, in seconds.
    pub latencies: BTreeMap<Rank, f64>,
}

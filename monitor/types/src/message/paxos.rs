//! `MMonPaxos`: the messages of the Paxos protocol.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::op::wire_enum;
use crate::encode::{Decode, Encode};
use crate::id::{Epoch, Pn, Version};
use crate::time::UTime;

wire_enum! {
    /// The operation of a Paxos message.
    PaxosOp: i32, "paxos op" {
        /// The leader requests its peons' state, under a new proposal number.
        Collect = 1,
        /// The reply to `Collect`.
        Last = 2,
        /// The leader proposes a value.
        Begin = 3,
        /// A peon has accepted the value.
        Accept = 4,
        /// The value is chosen.
        Commit = 5,
        /// Peons may serve reads until `lease_timestamp`.
        Lease = 6,
        /// The reply to `Lease`.
        LeaseAck = 7,
    }
}

/// A Paxos message.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MMonPaxos {
    /// The election epoch. Messages from another epoch are dropped.
    pub epoch: Epoch,
    /// The operation.
    pub op: PaxosOp,
    /// The oldest version that the sender keeps.
    pub first_committed: Version,
    /// The newest version that the sender knows to be committed.
    pub last_committed: Version,
    /// Unused by Ceph, 0. See [`MMonPaxos::TAKES_SHORT_COMMITS`].
    pub pn_from: u64,
    /// The proposal number.
    pub pn: Pn,
    /// The proposal number under which the sender's uncommitted value was accepted.
    pub uncommitted_pn: Pn,
    /// The lease's expiry time, by wall clock.
    pub lease_timestamp: UTime,
    /// The time at which the message was sent.
    pub sent_timestamp: UTime,
    /// Unused, 0.
    pub latest_version: Version,
    /// Unused, empty.
    pub latest_value: Bytes,
    /// Values by version.
    pub values: BTreeMap<Version, Bytes>,
    /// The features of the sender's clients, encoded; may be empty.
    pub feature_map: Bytes,
}

impl MMonPaxos {
    /// A moncluster extension, set as `pn_from` of an accept: the commit may omit the value that the sender has
    /// accepted under that proposal number.
    pub const TAKES_SHORT_COMMITS: u64 = 1;

    /// Creates a message without values or timestamps.
    #[must_use]
    pub fn new(epoch: Epoch, op: PaxosOp) -> Self {
        Self {
            epoch,
            op,
            first_committed: Version(0),
            last_committed: Version(0),
            pn_from: 0,
            pn: Pn(0),
            uncommitted_pn: Pn(0),
            lease_timestamp: UTime::default(),
            sent_timestamp: UTime::default(),
            latest_version: Version(0),
            latest_value: Bytes::new(),
            values: BTreeMap::new(),
            feature_map: Bytes::new(),
        }
    }
}

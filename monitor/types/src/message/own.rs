//! moncluster's extension messages, for quorums without a ceph-mon.
//!
//! Their type numbers are in a range that Ceph does not use. They are sent only to peers that advertise support for
//! them, so a ceph-mon never receives one.

use std::collections::{BTreeMap, BTreeSet};

use super::op::wire_enum;
use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::feature_map::FeatureMap;
use crate::id::{Epoch, Fsid, GlobalId, Pn, Rank, Version};

wire_enum! {
    /// The operation of a read-index message.
    ReadIndexOp: u8, "read index op" {
        /// A peon's request for the version that it must have applied before it serves a read.
        Request = 1,
        /// The leader's reply.
        Index = 2,
    }
}

/// Reads without leases. The leader replies with its last committed version once a majority has confirmed, after
/// the request, that it is still the leader.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ReadIndex {
    /// The election epoch. Messages from another epoch are dropped.
    pub epoch: Epoch,
    /// The operation.
    pub op: ReadIndexOp,
    /// The requester's ID for the request, echoed in the reply.
    pub round: u64,
    /// In an `Index`: the version to reach before reading.
    pub index: Version,
}

/// The leader steps down. The receivers start an election at once instead of waiting for a timeout.
/// From a peon to the leader, it means that the peon leaves the quorum.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct StepDown {
    /// The election epoch that ends.
    pub epoch: Epoch,
    /// The member that is to propose itself at once; the others wait for it.
    pub successor: Rank,
}

/// A learner asks to be sent what is committed after `last_committed`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Follow {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The learner's name, without `mon.`.
    pub name: String,
    /// The learner's last committed version.
    pub last_committed: Version,
}

/// The leader's heartbeat. It also carries the commit position, and asks peons to confirm the leadership.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Heartbeat {
    /// The election epoch.
    pub epoch: Epoch,
    /// An increasing counter, echoed in the reply.
    pub round: u64,
    /// The leader's rank.
    pub leader: Rank,
    /// The proposal number that the leader's peons promised it.
    pub pn: Pn,
    /// The current quorum. A leader continues without peons that died.
    pub quorum: BTreeSet<Rank>,
    /// The oldest version that the leader keeps.
    pub first_committed: Version,
    /// The newest committed version.
    pub last_committed: Version,
}

/// The reply to a [`Heartbeat`] whose proposal number is the highest that the sender has promised. At the time of
/// the reply, no later leader has the sender's promise.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct HeartbeatAck {
    /// The election epoch.
    pub epoch: Epoch,
    /// The heartbeat's round.
    pub round: u64,
    /// The sender's last committed version.
    pub last_committed: Version,
}

/// A peon's sessions, counted by type and features. With a ceph-mon in the quorum, the lease acknowledgement
/// carries them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct SessionFeatures {
    /// The counts, including the peon itself.
    pub features: FeatureMap,
}

wire_enum! {
    /// The operation of a [`DaemonProbe`].
    DaemonProbeOp: u8, "daemon probe op" {
        /// Sent up to version 0.3.0, and now ignored: the daemon has a session with the sender.
        Watch = 1,
        /// Sent up to version 0.3.0, and now ignored: the daemon's session with the sender has closed.
        Lost = 2,
        /// To the leader: the sender reached the daemon before, and the daemon is now gone.
        Gone = 3,
    }
}

/// A member's evidence that a manager or MDS is dead.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct DaemonProbe {
    /// The election epoch. Messages from another epoch are dropped.
    pub epoch: Epoch,
    /// The operation.
    pub op: DaemonProbeOp,
    /// The daemon's global ID.
    pub gid: GlobalId,
    /// The daemon's addresses in the map.
    pub addrs: AddrVec,
}

/// To the leader: a host that the sender reached before does not answer its probes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct HostSilence {
    /// The election epoch. Messages from another epoch are dropped.
    pub epoch: Epoch,
    /// The host's IP address.
    pub ip: String,
    /// The duration of the silence in milliseconds; 0 if the host has answered again.
    pub silent_ms: u32,
    /// The number of unanswered connection attempts.
    pub probes: u32,
    /// Whether the sender agrees that the daemons of the host are failed now.
    pub may_fail: bool,
}

/// To the other members: what the sender knows about hosts from its own sessions and probes. Hosts are IP addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 2, compat = 1)]
pub struct HostReport {
    /// Whether this only adds to `active` of the sender's last report.
    pub is_addition: bool,
    /// The hosts whose sessions have recently sent a message.
    pub active: BTreeSet<String>,
    /// The fenced hosts that have sent a message since they were fenced.
    pub fenced: BTreeSet<String>,
    /// Why I/O would not resume within `mon_host_failure_timeout` if a host died now.
    pub obstacles: BTreeMap<String, String>,
    /// The sender's `mon_host_failure_timeout` in milliseconds; 0 if it is off.
    pub timeout_ms: Appended<u32>,
}

/// A last field that earlier versions do not send.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Appended<T>(pub Option<T>);

impl<T: Encode> Encode for Appended<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.iter().for_each(|value| value.encode(out));
    }
}

impl<T: Decode> Decode for Appended<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        (input.remaining() > 0).then(|| T::decode(input)).transpose().map(Self)
    }
}

/// The state of the sender's disk. The default value means healthy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct DiskStatus {
    /// The sync latency in milliseconds, or 0 if it is negligible.
    pub sync_ms: u32,
    /// Whether syncs have been slow for a while.
    pub is_slow: bool,
    /// Whether the sender's disk is down to `mon_data_avail_crit`.
    pub is_full: bool,
}

impl DiskStatus {
    /// The sender has left the quorum because its disk is hung, and is silent from now on.
    pub const HUNG: Self = Self { sync_ms: u32::MAX, is_slow: true, is_full: false };
}

//! Messages that Ceph does not have, for quorums made of our monitors alone.
//!
//! Their numbers lie in a range that Ceph does not use, and they are only sent to peers that have said
//! that they take them: a stock monitor never sees one.

use std::collections::BTreeSet;

use super::op::wire_enum;
use crate::addr::AddrVec;
use crate::encode::{Decode, Encode};
use crate::feature_map::FeatureMap;
use crate::id::{Epoch, Fsid, GlobalId, Pn, Rank, Version};

wire_enum! {
    /// What a read-index message says.
    ReadIndexOp: u8, "read index op" {
        /// A peon asks the leader up to where it must have applied before it may answer a read.
        Request = 1,
        /// The leader's answer to the request.
        Index = 2,
    }
}

/// Reads without leases: the leader answers with its last committed version once a majority has
/// confirmed, after the request, that it still leads.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ReadIndex {
    /// The election epoch; messages of another are dropped.
    pub epoch: Epoch,
    /// What it says.
    pub op: ReadIndexOp,
    /// The asker's number for the question, repeated in the answer.
    pub round: u64,
    /// In an `Index`: the version to reach before reading.
    pub index: Version,
}

/// The leader gives up its place; the receivers elect at once instead of waiting for silence.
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
    /// The cluster.
    pub fsid: Fsid,
    /// The learner's name, without `mon.`.
    pub name: String,
    /// What it has.
    pub last_committed: Version,
}

/// The leader's sign of life, which also tells how far the quorum is, and asks whether it still leads.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Heartbeat {
    /// The election epoch.
    pub epoch: Epoch,
    /// Counts up; repeated in the answer.
    pub round: u64,
    /// The leader's rank.
    pub leader: Rank,
    /// The proposal number that the leader's peons promised it.
    pub pn: Pn,
    /// The members of the quorum now; a leader goes on without peons that died.
    pub quorum: BTreeSet<Rank>,
    /// The oldest version that the leader keeps.
    pub first_committed: Version,
    /// The newest that is committed.
    pub last_committed: Version,
}

/// The answer to a [`Heartbeat`] whose proposal number is the highest that the sender has promised: as of
/// this answer no later leader has the sender's promise.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct HeartbeatAck {
    /// The election epoch.
    pub epoch: Epoch,
    /// As in the heartbeat.
    pub round: u64,
    /// What the sender has.
    pub last_committed: Version,
}

/// The leader's answers to forwarded commands that have no output. Sent for those alone that came with
/// [`MForward::TAKES_BUNDLES`](super::MForward::TAKES_BUNDLES).
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Bundle {
    /// In the order in which the commands were carried out.
    pub answers: Vec<Bundled>,
}

/// One answer of a [`Bundle`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Bundled {
    /// The peon's number for the command.
    pub session_mon_tid: u64,
    /// 0, or a negative errno.
    pub code: i32,
    /// One line for people.
    pub message: String,
}

/// A peon's sessions, counted by type and features. Beside ceph-mon, the lease acknowledgement carries them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct SessionFeatures {
    /// The counts, with the peon itself.
    pub features: FeatureMap,
}

wire_enum! {
    /// What a [`DaemonProbe`] says.
    DaemonProbeOp: u8, "daemon probe op" {
        /// The daemon has a session with the sender: check that its address can be reached.
        Watch = 1,
        /// That session has closed: check whether the daemon is still there.
        Lost = 2,
        /// To the leader: the sender reached the daemon before, and it is not there any more.
        Gone = 3,
    }
}

/// A step in the proof that a manager or MDS is dead.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct DaemonProbe {
    /// The election epoch; messages of another are dropped.
    pub epoch: Epoch,
    /// What it says.
    pub op: DaemonProbeOp,
    /// The daemon's global id.
    pub gid: GlobalId,
    /// Its addresses in the map.
    pub addrs: AddrVec,
}

/// The state of the sender's disk. The default is that of a healthy one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct DiskStatus {
    /// How long a sync takes; 0 if that is too short to matter.
    pub sync_ms: u32,
    /// Whether syncs have been slow for a while.
    pub is_slow: bool,
    /// Whether the sender would reject writes as the leader.
    pub is_full: bool,
}

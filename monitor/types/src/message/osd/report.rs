//! What OSDs report of themselves and of each other.

use std::collections::BTreeMap;

use crate::addr::AddrVec;
use crate::encode::{Decode, Encode};
use crate::id::{Fsid, MapEpoch};
use crate::message::PaxosServiceMessage;
use crate::osd::{OsdId, PgId};
use crate::time::UTime;

/// Groups need to know that an OSD was up at an epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDAlive {
    /// The service prefix, with the newest map that the sender has.
    pub paxos: PaxosServiceMessage,
    /// Until when it has to have been up.
    pub want: MapEpoch,
}

/// A sign of life.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDBeacon {
    /// The service prefix, with the newest map that the sender has.
    pub paxos: PaxosServiceMessage,
    /// The groups that it leads.
    pub pgs: Vec<PgId>,
    /// Since when all of them are clean.
    pub min_last_epoch_clean: MapEpoch,
    /// When it last looked for remains of purged snapshots.
    pub last_purged_snaps_scrub: UTime,
    /// Seconds until the next one.
    pub interval_secs: i32,
}

/// What a failure report says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct FailureFlags(pub u8);

impl FailureFlags {
    /// The target does not answer; without this the report is taken back.
    pub const FAILED: Self = Self(1);
    /// Nobody listens at its address any more: it is dead for sure.
    pub const IMMEDIATE: Self = Self(2);

    /// Whether all bits of another are set.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

/// An OSD does not answer another one, or does again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDFailure {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The cluster.
    pub fsid: Fsid,
    /// The OSD that does not answer.
    pub target: OsdId,
    /// Where it was asked.
    pub target_addrs: AddrVec,
    /// The map that the reporter has.
    pub epoch: MapEpoch,
    /// What is said.
    pub flags: FailureFlags,
    /// For how many seconds.
    pub failed_for_secs: i32,
}

/// An OSD stops and waits until everybody knows; also the answer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDMarkMeDown {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The cluster.
    pub fsid: Fsid,
    /// Who.
    pub target: OsdId,
    /// Where it was.
    pub target_addrs: AddrVec,
    /// The map that it has.
    pub epoch: MapEpoch,
    /// Whether it waits for an answer.
    pub wants_answer: bool,
    /// Whether it is certain that it serves nobody any more.
    pub is_dead: bool,
}

/// An OSD that is down knows that it is dead.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDMarkMeDead {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The cluster.
    pub fsid: Fsid,
    /// Who.
    pub target: OsdId,
    /// The map that it has.
    pub epoch: MapEpoch,
}

/// How full an OSD is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDFull {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The map whose ratios it went by.
    pub map_epoch: MapEpoch,
    /// The bits of its state that say how full it is, as they should be.
    pub state: u32,
}

/// Asks which snapshots were purged in a range of epochs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetPurgedSnaps {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The first epoch.
    pub start: MapEpoch,
    /// The last.
    pub last: MapEpoch,
}

/// The answer to a [`MMonGetPurgedSnaps`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetPurgedSnapsReply {
    /// The service prefix.
    pub paxos: PaxosServiceMessage,
    /// The first epoch.
    pub start: MapEpoch,
    /// The last that is told; the asker goes on from there.
    pub last: MapEpoch,
    /// By epoch and pool: runs of snapshots, first and count.
    pub purged_snaps: BTreeMap<MapEpoch, BTreeMap<i64, BTreeMap<u64, u64>>>,
}

//! The interface between consensus and operations: [`Outcome`]s in one direction, [`ConsensusCommand`]s in the
//! other.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::addr::AddrVec;
use mon_types::features::{Features, MonFeatures};
use mon_types::id::{Epoch, Rank, Version};
use mon_types::message::ScrubResult;

/// ID of a read that waits until this member's store is recent enough to serve it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ReadId(pub u64);

/// The quorum that this monitor belongs to, or follows as a learner.
#[derive(Debug, Clone, PartialEq)]
pub struct QuorumView {
    /// The election epoch; even, because no election is in progress.
    pub epoch: Epoch,
    pub leader: Rank,
    pub leader_addrs: AddrVec,
    pub is_leader: bool,
    /// Whether this monitor follows without a vote.
    pub learner: bool,
    pub members: BTreeSet<Rank>,
    /// The msgr2 features that all members have.
    pub features: Features,
    /// The monitor features that all members have.
    pub mon_features: MonFeatures,
    /// The number of the oldest release among the members; 0 if one of them did not report it.
    pub release_min: u8,
    /// The metadata that members reported (`ceph mon metadata`). Only the leader has it.
    pub metadata: BTreeMap<Rank, BTreeMap<String, String>>,
    /// Whether no member is a ceph-mon, so that features beyond Ceph's can be used.
    pub all_moncluster: bool,
    /// Whether every monitor of the monmap has reported that it reads packed results. Only the leader knows.
    pub all_read_packed: bool,
}

/// A request from a command to the consensus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsensusCommand {
    /// Hand over leadership. Without effect on a peon.
    StepDown,
    /// The same, unless a netsplit would leave every successor with a smaller quorum.
    StepDownIfReplaceable,
    /// Leave the quorum, and stay out until [`ConsensusCommand::QuorumEnter`].
    QuorumExit,
    QuorumEnter,
    /// At the next start, replace the store's content with a copy of another member's.
    SyncForce,
    /// Also look for monitors at these addresses.
    AddPeerHint(AddrVec),
    ResetConnectionScores,
    /// Compare the stores of all members.
    Scrub,
}

/// An event that the consensus reports to the operations.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// This monitor is in a quorum, or follows one. Reads and proposals are possible from now on.
    QuorumFormed(QuorumView),
    /// This monitor has called an election.
    ElectionCalled,
    /// The quorum continues without a member that died. Nothing in flight is lost.
    QuorumChanged(QuorumView),
    /// The quorum was lost. A value in flight may or may not be committed later; requested reads are dropped.
    QuorumLost,
    /// All values up to this version are readable in the store.
    Committed { version: Version },
    /// A sync has replaced the content of the store.
    StoreReplaced {
        /// Whether the new content has a different history, which invalidates earlier version numbers.
        anew: bool,
    },
    /// The store contains every write that was acknowledged before this read was requested.
    ReadReady(ReadId),
    /// The stores of all members were compared.
    Scrubbed(ScrubReport),
}

/// The result of [`ConsensusCommand::Scrub`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ScrubReport {
    pub members: BTreeSet<Rank>,
    /// Number of keys by prefix.
    pub keys: BTreeMap<String, u64>,
    /// The first few parts of the store in which a member differs from the leader.
    pub differences: Vec<Difference>,
}

/// A part of the store in which a member differs from the leader.
#[derive(Debug, Clone, PartialEq)]
pub struct Difference {
    pub leader: Rank,
    pub member: Rank,
    /// The leader's result, only for prefixes that differ.
    pub leader_result: ScrubResult,
    /// The member's result for the same prefixes.
    pub member_result: ScrubResult,
}

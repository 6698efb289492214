//! What consensus and operations tell each other: [`Outcome`]s one way, [`ConsensusCommand`]s the other.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::addr::AddrVec;
use mon_types::features::{Features, MonFeatures};
use mon_types::id::{Epoch, Rank, Version};
use mon_types::message::ScrubResult;

/// A read that waits until this member's store is recent enough to answer it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ReadId(pub u64);

/// The quorum that this monitor belongs to, or follows as a learner.
#[derive(Debug, Clone, PartialEq)]
pub struct QuorumView {
    /// The election epoch: even, as no election is under way.
    pub epoch: Epoch,
    pub leader: Rank,
    pub leader_addrs: AddrVec,
    pub we_lead: bool,
    /// Whether this monitor follows without a vote.
    pub learner: bool,
    pub members: BTreeSet<Rank>,
    /// The msgr2 features that all members have.
    pub features: Features,
    /// The monitor features that all members have.
    pub mon_features: MonFeatures,
    /// The number of the oldest release among the members; 0 if one of them did not tell.
    pub release_min: u8,
    /// What members told of themselves (`ceph mon metadata`). Only the leader has it.
    pub metadata: BTreeMap<Rank, BTreeMap<String, String>>,
    /// Whether there is no stock monitor among the members, so that features beyond Ceph's can be used.
    pub all_ours: bool,
    /// Whether every monitor of the monmap has said that it reads packed results. Only the leader knows.
    pub all_read_packed: bool,
}

/// What a command asks of the consensus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsensusCommand {
    /// Hand over leadership. Without effect on a peon.
    StepDown,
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

/// What the consensus reports.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// This monitor is in a quorum, or follows one. Reads and proposals are possible from now on.
    QuorumFormed(QuorumView),
    /// This monitor has called an election.
    ElectionCalled,
    /// The quorum continues without a member that died. Nothing in flight is lost.
    QuorumChanged(QuorumView),
    /// The quorum has ended. A value in flight may or may not be committed later; requested reads are dropped.
    QuorumLost,
    /// The store shows all values up to this version.
    Committed { version: Version },
    /// A sync has replaced the content of the store.
    StoreReplaced {
        /// The new content has another history, so that versions from before mean nothing.
        anew: bool,
    },
    /// The store shows every write that was acknowledged before this read was requested.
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
    /// The leader's keys, only of prefixes that differ.
    pub ours: ScrubResult,
    /// The member's.
    pub theirs: ScrubResult,
}

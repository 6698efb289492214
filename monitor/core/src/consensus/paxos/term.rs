//! A term: the leader, quorum and rule that Paxos uses from one election to the next.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Rank, Version};

/// The rule for choosing values and serving reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Only moncluster members: a majority of the monmap accepts, and a majority confirms each read.
    Majority,
    /// With a ceph-mon: the whole quorum accepts, and reads use wall-clock leases.
    CephMon,
}

/// The parameters that hold from one election to the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Term {
    /// The election epoch, even.
    pub(crate) epoch: Epoch,
    pub(crate) leader: Rank,
    /// This monitor's rank; `None` on a learner.
    pub(crate) me: Option<Rank>,
    /// The quorum members, including this monitor. Shrinks under [`Rule::Majority`] when a peon dies.
    pub(crate) quorum: BTreeSet<Rank>,
    pub(crate) rule: Rule,
    /// Addresses of all monmap members, by rank.
    pub(crate) addrs: BTreeMap<Rank, AddrVec>,
    pub(crate) names: BTreeMap<Rank, String>,
    /// Each member's last committed version at the time of its vote, if the leader knows it.
    pub(crate) last_committed_by_rank: BTreeMap<Rank, Version>,
}

impl Term {
    /// Returns the size of a majority of the monmap.
    pub(crate) fn majority(&self) -> usize {
        self.addrs.len() / 2 + 1
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.me == Some(self.leader)
    }

    /// Returns the other quorum members with their addresses.
    pub(crate) fn others(&self) -> impl Iterator<Item = (Rank, &AddrVec)> {
        self.quorum
            .iter()
            .filter(|rank| Some(**rank) != self.me)
            .filter_map(|rank| self.addrs.get(rank).map(|addrs| (*rank, addrs)))
    }

    pub(crate) fn rank_of(&self, addrs: &AddrVec) -> Option<Rank> {
        self.addrs.iter().find(|(_, a)| *a == addrs).map(|(rank, _)| *rank)
    }

    pub(crate) fn leader_addrs(&self) -> Option<&AddrVec> {
        self.addrs.get(&self.leader)
    }
}

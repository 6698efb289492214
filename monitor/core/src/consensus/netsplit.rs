//! Partial netsplits under the `connectivity` strategy: a monitor that cannot reach the leader calls an election if
//! another leader would have a larger quorum.
//!
//! ceph-mon calls elections without end in that situation, and its peons ignore them unless the scores would change
//! the result (`ElectionLogic::propose_connectivity_handler`). moncluster checks the scores before it calls one.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::id::Rank;

use crate::bug::{self, Bug};
use crate::consensus::Consensus;
use crate::consensus::election::connectivity::has_better_leader;

/// The longest pause between elections that did not admit this monitor.
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default)]
pub(crate) struct Netsplit {
    /// When to call the next election; `None` while the leader is the best one.
    next_election: Option<Duration>,
    elections: u32,
}

impl Consensus {
    /// Returns whether to call an election now, although this monitor cannot reach the leader of `quorum`. The first
    /// one waits until all members have the same scores. Further ones back off, because the better member may be
    /// abstaining.
    pub(super) fn should_replace_leader(
        &mut self,
        now: Duration,
        leader: Rank,
        quorum: &BTreeSet<Rank>,
    ) -> bool {
        let candidates = quorum.iter().copied().chain(self.members.me());
        if !has_better_leader(self.elector.scores.tracker(), self.members.monmap(), leader, candidates)
            || bug::is_on(Bug::NetsplitKeepsLeader)
        {
            self.netsplit.next_election = None;
            return false;
        }
        let (netsplit, pause) = (&mut self.netsplit, self.config.ping_timeout);
        if now < *netsplit.next_election.get_or_insert(now + pause) || now < self.elector.not_before() {
            return false;
        }
        netsplit.elections += 1;
        netsplit.next_election =
            Some(now + (pause * (1 << netsplit.elections.min(8))).min(RETRY_INTERVAL_MAX));
        true
    }
}

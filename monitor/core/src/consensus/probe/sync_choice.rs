//! Decides from a probe reply whether this monitor must sync, and whether from that peer.

use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::message::MMonProbe;

use crate::bug::{self, Bug};
use crate::consensus::Consensus;
use crate::consensus::sync::Kind;

impl Consensus {
    /// Returns the kind of sync needed from this peer before this monitor can take part, if any.
    pub(super) fn sync_needed(&self, from: &AddrVec, m: &MMonProbe) -> Option<Kind> {
        let own_last = self.paxos.last_committed();
        let (first, last) = (m.paxos_first_version, m.paxos_last_version);
        // A complete store must not be replaced by an older one.
        let floor = self.marks.provider_version_min().max(self.paxos.last_committed());
        if self.marks.must_sync() && last < floor && !bug::is_on(Bug::FloorIgnored) {
            // The peer is behind this store, or behind what it held before an interrupted sync.
            return None;
        }
        let is_whole = !self.marks.is_half_filled() && own_last > Version(0);
        if self.marks.must_sync() && is_whole && self.members.rank_of(from).is_none() {
            // A removed member exits soon, possibly during the copy, and no other member may have the wiped data.
            return None;
        }
        if self.marks.must_sync() {
            return (last.0 > 0 && !self.forced_sync.is_being_cancelled()).then_some(Kind::Full);
        }
        if first > own_last.next() && first.0 > 1 {
            return Some(Kind::Full);
        }
        let drift = if self.knows_own_role() { self.config.paxos_max_join_drift } else { 0 };
        // A follower catches up by itself.
        (own_last.0 + drift < last.0 && self.following.is_none()).then_some(Kind::Recent)
    }

    /// Whether the store is recent enough to determine this monitor's role. If not, no drift is allowed, because a
    /// joining monitor must know the cluster it joins. It only has to reach the version first seen: under constant
    /// writes every sync ends a few versions behind, so it would never join.
    fn knows_own_role(&self) -> bool {
        if self.members.me().is_some() || self.learners.contains_key(&self.identity.name) {
            return true;
        }
        let knows_past = self.probe.first_seen.is_some_and(|seen| self.paxos.last_committed() >= seen);
        knows_past && !self.config.learner
    }

    /// Whether to postpone a forced sync from a peer that may have the very history being discarded. Other peers
    /// get some time to reply, and more if one is known to have diverged.
    pub(super) fn should_wait_for_other_provider(&mut self, now: Duration, from: &AddrVec) -> bool {
        let is_whole = !self.marks.is_half_filled() && self.paxos.last_committed() > Version(0);
        if !self.marks.forced || !is_whole || self.histories.has_diverged(from) {
            return false;
        }
        let probes = if self.histories.any_diverged() { 20 } else { 2 };
        now < *self.probe.first_source.get_or_insert(now) + self.config.probe_interval * probes
    }
}

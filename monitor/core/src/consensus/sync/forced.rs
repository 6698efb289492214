//! Tracks peers that cannot provide a sync, and cancels a forced sync that has no provider.
//!
//! `sync_force` makes a member copy the whole store from a peer at its next start. If it is set on all members, or
//! on one that is ahead of the rest, they wait for each other and no quorum forms. The store is still complete, so
//! the forced sync can be cancelled. Members cancel one at a time, so that the rest still sync.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::kv::Transaction;

use crate::consensus::sync::SyncMarks;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Level, WriteId};

/// State of the search for a provider.
#[derive(Debug, Clone, Default)]
pub(crate) struct ForcedSync {
    /// Peers that could not provide a sync, with the time of the last attempt.
    unusable: BTreeMap<AddrVec, Duration>,
    /// Since when so many peers cannot provide a sync that a quorum needs this monitor.
    needed_since: Option<Duration>,
    /// The write that cancels the forced sync.
    cancel_write: Option<WriteId>,
}

/// How long to search for a provider before cancelling the forced sync, and the extra time per rank.
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(2);
const PROVIDER_TIMEOUT_PER_RANK: Duration = Duration::from_millis(700);

impl ForcedSync {
    /// Records that a peer cannot provide a sync: it rejected the request, or is behind.
    pub(crate) fn record_rejection(&mut self, peer: &AddrVec, now: Duration) {
        self.unusable.insert(peer.clone(), now);
    }

    /// Records that a peer has started to serve a sync.
    pub(super) fn record_acceptance(&mut self, peer: &AddrVec) {
        self.unusable.remove(peer);
        self.needed_since = None;
    }

    /// Whether a peer rejected a sync too recently to retry.
    pub(crate) fn rejected_recently(&self, peer: &AddrVec, now: Duration, interval: Duration) -> bool {
        self.unusable.get(peer).is_some_and(|at| now < *at + interval)
    }

    /// Whether the forced sync is being cancelled.
    pub(crate) fn is_being_cancelled(&self) -> bool {
        self.cancel_write.is_some()
    }

    pub(super) fn finish_cancel(&mut self, id: WriteId) -> bool {
        self.cancel_write.take_if(|write| id >= *write).is_some()
    }
}

impl Consensus {
    /// Cancels the forced sync once enough members for a quorum have replied and none of them can provide it.
    pub(crate) fn tick_forced_sync(&mut self, cx: &mut Cx<'_>) {
        if !self.marks.forced || self.marks.in_sync || self.role != Role::Probing {
            return;
        }
        let (now, me) = (cx.now.mono, self.members.me());
        let there = |addrs: &AddrVec| self.forced_sync.unusable.contains_key(addrs);
        let count = self.members.others().filter(|(_, info)| there(&info.addrs)).count();
        // A non-member may be the only monitor with the data that the members need.
        if count + usize::from(me.is_some()) < self.members.majority() {
            self.forced_sync.needed_since = None;
            return;
        }
        let since = *self.forced_sync.needed_since.get_or_insert(now);
        let rank = me.map_or(0, |rank| rank.0);
        if now >= since + PROVIDER_TIMEOUT + PROVIDER_TIMEOUT_PER_RANK * rank {
            self.cancel_forced_sync(cx, "no peer can provide a sync");
        }
    }

    /// Cancels the forced sync. The bootstrap follows once the write is on disk.
    pub(crate) fn cancel_forced_sync(&mut self, cx: &mut Cx<'_>, why: &str) {
        if self.forced_sync.cancel_write.is_some() {
            return;
        }
        cx.out.log(Level::Warn, format!("cancelling the forced store sync: {why}"));
        let mut write = Transaction::new();
        SyncMarks::erase_force(&mut write);
        self.forced_sync.cancel_write = Some(cx.out.persist(write, true));
    }
}

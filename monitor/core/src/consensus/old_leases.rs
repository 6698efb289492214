//! Members that may still read under a lease of an earlier quorum with a stock monitor.
//!
//! A member that an election leaves out goes on answering under its lease, and a stock leader renews its own until it
//! misses acknowledgements. So a new leader commits nothing until such leases have ended, see [`crate::consensus::paxos::hold`].
//!
//! There is something to wait for if a stock monitor votes, or one of ours that was in a quorum with one. It writes that
//! down before anybody has a lease, and strikes it out when all leases that it had a part in have ended. Whoever
//! has a lease has it from a majority, of which one at least votes for the new leader: so somebody knows.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};

use super::Consensus;
use crate::consensus::paxos::Term;
use crate::cx::Cx;
use crate::effect::Halt;

const KEY: (&str, &str) = ("monitor", "leases_about");

/// What we know of leases that others may have.
#[derive(Debug, Clone, Default)]
pub(crate) struct OldLeases {
    /// Whether there may be any that we had a part in; on disk, too.
    may_be_held: bool,
    /// When all of them have ended; none while more are given.
    forget_at: Option<Duration>,
}

impl OldLeases {
    pub(crate) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(Self { may_be_held: store.read(KEY.0, KEY.1)?.is_some(), forget_at: None })
    }

    /// What we say as a voter.
    pub(crate) fn may_be_held(&self) -> bool {
        self.may_be_held
    }
}

impl Consensus {
    /// The members that a new leader must wait for; `may_be_held` if a voter knows of leases.
    pub(crate) fn lease_holders(&self, term: &Term, may_be_held: bool) -> BTreeSet<AddrVec> {
        // Under the first map nobody has read anything.
        if !may_be_held || self.members.monmap().epoch == MapEpoch(0) {
            return BTreeSet::new();
        }
        let missing = term.addrs.iter().filter(|(rank, _)| !term.quorum.contains(rank));
        missing.map(|(_, addrs)| addrs.clone()).collect()
    }

    /// A peer's host refuses connections. If that shows that its process has ended, it reads nothing any more.
    pub(crate) fn review_lease_holder(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), Halt> {
        match self.paxos.lease_wait_since() {
            Some(since) if self.liveness.has_ended_since(peer, since) => {
                self.paxos.lease_holder_ended(cx, peer)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// A quorum in which leases are given begins, and we are in it. Whoever promises anything in this term syncs that,
    /// and this with it.
    pub(crate) fn expect_leases(&mut self, cx: &mut Cx<'_>) {
        self.old_leases.forget_at = None;
        if !self.old_leases.may_be_held {
            self.old_leases.may_be_held = true;
            let mut write = Transaction::new();
            write.put_u64(KEY.0, KEY.1, 1);
            cx.out.persist(write, false);
        }
    }

    /// Forgets leases that have ended since we left the quorum that gave them.
    pub(crate) fn tick_old_leases(&mut self, cx: &mut Cx<'_>) {
        let given = self.view.as_ref().is_some_and(|view| !view.all_ours);
        if !self.old_leases.may_be_held || given {
            return;
        }
        let now = cx.now.mono;
        let at = *self.old_leases.forget_at.get_or_insert_with(|| now + self.config.old_lease_max());
        if now >= at {
            self.old_leases = OldLeases::default();
            let mut write = Transaction::new();
            write.erase(KEY.0, KEY.1);
            cx.out.persist(write, false);
        }
    }
}

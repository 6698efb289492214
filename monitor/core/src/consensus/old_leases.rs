//! Leases that may remain from an earlier quorum with a ceph-mon.
//!
//! A member left out of an election keeps serving reads under its lease, and a ceph-mon leader renews its own lease
//! until it misses acks. So a new leader commits nothing until such leases have expired (see
//! `paxos/lease_wait.rs`).
//!
//! The wait is needed if a voter is a ceph-mon, or a moncluster monitor that was in a quorum with one. The latter
//! persists a marker before any lease is granted, and erases it once all leases of that quorum have expired. Every
//! lease comes from a majority, and at least one member of that majority votes for the new leader, so the leader
//! always finds out.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::message::DiskStatus;

use super::Consensus;
use crate::consensus::paxos::Term;
use crate::cx::Cx;
use crate::effect::Halt;

const KEY: (&str, &str) = ("monitor", "leases_about");

/// Tracks whether other monitors may still hold leases.
#[derive(Debug, Clone, Default)]
pub(crate) struct OldLeases {
    /// Whether a lease from a quorum that included this monitor may still be valid. Also persisted.
    may_be_held: bool,
    /// When all such leases have expired; `None` while leases are still being granted.
    forget_at: Option<Duration>,
}

impl OldLeases {
    pub(crate) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(Self { may_be_held: store.read(KEY.0, KEY.1)?.is_some(), forget_at: None })
    }

    /// Returns the flag that this monitor reports in its election acks.
    pub(crate) fn may_be_held(&self) -> bool {
        self.may_be_held
    }
}

impl Consensus {
    /// Returns the members whose leases a new leader must wait out. `may_be_held` is true if any voter knows of
    /// leases.
    pub(crate) fn lease_holders(&self, now: Duration, term: &Term, may_be_held: bool) -> BTreeSet<AddrVec> {
        // No reads are served before the first monmap is committed.
        if !may_be_held || self.members.monmap().epoch == MapEpoch(0) {
            return BTreeSet::new();
        }
        // A monitor leaves its quorum before it reports a hung disk.
        let missing = term
            .addrs
            .iter()
            .filter(|(rank, _)| !term.quorum.contains(rank) && self.disk_of(**rank, now) != DiskStatus::HUNG);
        missing.map(|(_, addrs)| addrs.clone()).collect()
    }

    /// Handles a refused connection to a peer. If it proves that the process has exited, the peer's lease no longer
    /// matters.
    pub(crate) fn check_lease_holder_exited(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), Halt> {
        match self.paxos.lease_wait_since() {
            Some(since) if self.liveness.has_exited_since(peer, since) => {
                self.paxos.lease_holder_exited(cx, peer)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Writes the lease marker on joining a quorum that grants leases. The fsync of the first promise in the term
    /// also covers it.
    pub(crate) fn expect_leases(&mut self, cx: &mut Cx<'_>) {
        self.old_leases.forget_at = None;
        if !self.old_leases.may_be_held {
            self.old_leases.may_be_held = true;
            let mut write = Transaction::new();
            write.put_u64(KEY.0, KEY.1, 1);
            cx.out.persist(write, false);
        }
    }

    /// Erases the lease marker once the leases of the last such quorum have expired.
    pub(crate) fn tick_old_leases(&mut self, cx: &mut Cx<'_>) {
        let given = self.view.as_ref().is_some_and(|view| !view.all_moncluster);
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

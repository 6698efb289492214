//! A new leader's wait for the leases of earlier quorums. It commits nothing until they have expired, because a
//! lease holder would serve stale reads.
//!
//! The wait starts after phase 1. From then on no other quorum can grant leases, because it would need members of
//! this one. A lease holder whose process has exited in the meantime is not waited for.
//!
//! A leader that is reelected in the next epoch continues its wait, because no quorum fits in between. Otherwise a
//! member that calls an election every few seconds would prevent all commits.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Pn};
use mon_types::message::PaxosOp;

use super::log::Uncommitted;
use super::{Paxos, Phase, Rule};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// Members that may have a lease of an earlier quorum.
#[derive(Debug, Clone, Default)]
pub(super) struct LeaseHolders {
    holders: BTreeSet<AddrVec>,
    /// When the wait started.
    since: Option<Duration>,
    /// When the next keepalive to ceph-mon peons is due.
    next_keepalive: Duration,
}

/// The lease wait of the last term in which this monitor finished phase 1.
#[derive(Debug, Clone)]
pub(super) struct LastWait {
    epoch: Epoch,
    members: Vec<AddrVec>,
    /// The members that were granted no lease after `since`.
    absent: BTreeSet<AddrVec>,
    since: Duration,
}

/// The result of phase 1.
#[derive(Debug, Clone)]
pub(super) struct Phase1Result {
    pub(super) pn: Pn,
    /// A value that may have been chosen. It must be committed before any other.
    pub(super) best: Option<Uncommitted>,
}

impl LeaseHolders {
    pub(super) fn new(who: BTreeSet<AddrVec>) -> Self {
        Self { holders: who, ..Self::default() }
    }
}

impl Paxos {
    /// Continues with the result of phase 1, now or once the old leases have expired.
    pub(super) fn await_leases(&mut self, cx: &mut Cx<'_>, found: Phase1Result) -> Result<(), Halt> {
        let now = cx.now.mono;
        if self.lease_holders.holders.is_empty() || bug::is_on(Bug::OldLeasesIgnored) {
            return self.finish_recovery(cx, found);
        }
        if self.lease_holders.since.is_none() {
            self.start_lease_wait(cx);
        }
        self.lease_holders.next_keepalive = now;
        self.phase = Phase::AwaitingLeases(found);
        self.tick_lease_wait(cx)
    }

    fn start_lease_wait(&mut self, cx: &mut Cx<'_>) {
        let Some(term) = &self.term else { return };
        let members: Vec<AddrVec> = term.addrs.values().cloned().collect();
        let absent = self.lease_holders.holders.clone();
        let continued = self.last_lease_wait.take().filter(|last| {
            last.epoch.next().next() == term.epoch
                && last.members == members
                && absent.is_subset(&last.absent)
        });
        if continued.is_none() {
            let who: Vec<String> = absent.iter().map(ToString::to_string).collect();
            let text = format!("delaying commits until the leases of {} have expired", who.join(" "));
            cx.out.log(Level::Info, text);
        }
        let since = continued.map_or(cx.now.mono, |last| last.since);
        self.lease_holders.since = Some(since);
        self.last_lease_wait = Some(LastWait { epoch: term.epoch, members, absent, since });
    }

    /// Returns when the lease wait started, if it is in progress.
    pub(crate) fn lease_wait_since(&self) -> Option<Duration> {
        self.lease_holders.since.filter(|_| matches!(self.phase, Phase::AwaitingLeases(_)))
    }

    /// Stops waiting for a lease holder whose process has exited.
    pub(crate) fn lease_holder_exited(&mut self, cx: &mut Cx<'_>, reader: &AddrVec) -> Result<(), Halt> {
        self.lease_holders.holders.remove(reader);
        self.tick_lease_wait(cx)
    }

    pub(super) fn tick_lease_wait(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(since) = self.lease_wait_since() else { return Ok(()) };
        let now = cx.now.mono;
        if self.lease_holders.holders.is_empty() || now >= since + self.longest_lease() {
            self.lease_holders.holders.clear();
            let Phase::AwaitingLeases(found) = std::mem::replace(&mut self.phase, Phase::Applying) else {
                return Ok(());
            };
            return self.finish_recovery(cx, found);
        }
        if now >= self.lease_holders.next_keepalive
            && self.term.as_ref().is_some_and(|term| term.rule == Rule::CephMon)
        {
            self.lease_holders.next_keepalive = now + self.config.lease_renew_interval;
            // A ceph-mon peon times the leader out unless it receives leases. An expired lease allows no reads but
            // still counts (`Paxos::handle_lease` resets the timeout regardless of the timestamp).
            if let Some(ended) = self.message(cx, PaxosOp::Lease) {
                self.broadcast(cx, &ended, None);
            }
        }
        Ok(())
    }

    fn longest_lease(&self) -> Duration {
        if bug::is_on(Bug::LeaseByWallClock) { self.config.lease } else { self.config.old_lease_max() }
    }

    pub(super) fn lease_wait_deadline(&self) -> Option<Duration> {
        let end = self.lease_wait_since()? + self.longest_lease();
        let is_mixed = self.term.as_ref()?.rule == Rule::CephMon;
        Some(if is_mixed { end.min(self.lease_holders.next_keepalive) } else { end })
    }
}

//! A new leader's wait for the leases of members that its election has left out.
//!
//! ceph-mon relies on its timers for this: an election without all votes lasts 5 s, and peons call one only after their
//! leader has been silent for 10 s. moncluster elects sooner, and then commits nothing until a ceph-mon would have. It
//! does not wait for a process that has exited.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Pn;
use mon_types::message::PaxosOp;

use super::log::Uncommitted;
use super::{Paxos, Phase, Rule};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// Members that may have a lease of an earlier quorum.
#[derive(Debug, Clone, Default)]
pub(crate) struct LeaseHolders {
    holders: BTreeSet<AddrVec>,
    /// When the last vote arrived. No voter has granted or acked a lease since.
    voted_at: Duration,
    /// When the wait started.
    since: Option<Duration>,
    /// When the next keepalive to ceph-mon peons is due.
    next_keepalive: Duration,
}

impl LeaseHolders {
    pub(crate) fn new(holders: BTreeSet<AddrVec>, voted_at: Duration) -> Self {
        Self { holders, voted_at, ..Self::default() }
    }
}

/// The result of phase 1.
#[derive(Debug, Clone)]
pub(super) struct Phase1Result {
    pub(super) pn: Pn,
    /// A value that may have been chosen. It must be committed before any other.
    pub(super) best: Option<Uncommitted>,
}

impl Paxos {
    /// Continues with the result of phase 1, now or once the old leases have expired.
    pub(super) fn await_leases(&mut self, cx: &mut Cx<'_>, found: Phase1Result) -> Result<(), Halt> {
        let now = cx.now.mono;
        if now >= self.old_leases_end() || bug::is_on(Bug::OldLeasesIgnored) {
            return self.finish_recovery(cx, found);
        }
        if self.lease_holders.since.is_none() {
            self.lease_holders.since = Some(now);
            let who: Vec<String> = self.lease_holders.holders.iter().map(ToString::to_string).collect();
            let text = format!("delaying commits until the leases of {} have expired", who.join(" "));
            cx.out.log(Level::Info, text);
        }
        self.lease_holders.next_keepalive = now;
        self.phase = Phase::AwaitingLeases(found);
        self.tick_lease_wait(cx)
    }

    fn old_leases_end(&self) -> Duration {
        let LeaseHolders { holders, voted_at, .. } = &self.lease_holders;
        if holders.is_empty() {
            return Duration::ZERO;
        }
        // A leader that is cut off renews leases until it misses the acks.
        let absent_leader = self.last_lease_leader.as_ref().filter(|(leader, _)| holders.contains(leader));
        let timed_out = absent_leader.map(|(_, heard_at)| *heard_at + self.config.lease_ack_timeout);
        timed_out.unwrap_or_default().max(*voted_at)
            + self.config.lease.max(self.config.election_timeout_ceph_mon)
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
        let now = cx.now.mono;
        if self.lease_wait_since().is_none() {
            return Ok(());
        }
        if now >= self.old_leases_end() {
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
                // Otherwise this leader would grant leases after the wait, long after it has lost a member.
                self.expect_lease_acks(now);
            }
        }
        Ok(())
    }

    pub(super) fn lease_wait_deadline(&self) -> Option<Duration> {
        let end = self.lease_wait_since().map(|_| self.old_leases_end())?;
        let is_mixed = self.term.as_ref()?.rule == Rule::CephMon;
        Some(if is_mixed { end.min(self.lease_holders.next_keepalive) } else { end })
    }
}

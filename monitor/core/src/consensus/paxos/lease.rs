//! Reads under wall-clock leases, as in Ceph. Used in quorums with a ceph-mon.
//!
//! The leader renews leases while it is active, and the next BEGIN revokes a peon's lease. That is why every member
//! of such a quorum must accept before a value is chosen. A moncluster leader reads only under a lease that all its
//! peons have acked (a ceph-mon leader trusts its own). A new moncluster leader commits nothing while a monitor
//! left out of the election may still serve reads: see [`super::lease_wait`].

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Rank, Version};
use mon_types::message::{MMonPaxos, PaxosOp};
use mon_types::time::UTime;

use super::{Paxos, Phase, Rule};
use crate::bug::{self, Bug};
use crate::config::Config;
use crate::cx::Cx;
use crate::effect::Halt;

/// Lease state of the leader or a peon.
#[derive(Debug, Clone, Default)]
pub(super) struct Lease {
    /// Lease expiry. A peon uses the leader's wall-clock time, capped by `end` on the local monotonic clock so that
    /// setting the wall clock back does not extend the lease.
    wall_end: Option<UTime>,
    end: Duration,
    /// On the leader: when leases were last granted, when to renew them, which members have acked, and the ack
    /// deadline.
    given_at: Duration,
    overlaps: bool,
    renew_at: Duration,
    acked: BTreeSet<Rank>,
    ack_deadline: Option<Duration>,
    /// On a peon: when the leader times out.
    leader_deadline: Duration,
}

impl Lease {
    pub(super) fn follow(&mut self, now: Duration, config: &Config) {
        self.leader_deadline = now + config.lease_ack_timeout;
    }

    pub(super) fn revoke(&mut self) {
        if bug::is_on(Bug::LeaseNotRevoked) {
            return;
        }
        self.wall_end = None;
        self.end = Duration::ZERO;
    }
}

impl Paxos {
    /// Whether the lease shows that no value after the last local commit has been chosen.
    pub(super) fn is_leased(&self, cx: &Cx<'_>) -> bool {
        let Some(term) = &self.term else { return false };
        if self.log.last() == Version(0) {
            return false;
        }
        if bug::is_on(Bug::LeaseNeverEnds) {
            return !term.is_leader() || self.recovered;
        }
        if term.is_leader() {
            return self.recovered && (cx.now.mono < self.lease.end || term.quorum.len() == 1);
        }
        let by_wall = self.lease.wall_end.is_some_and(|end| cx.now.wall < end);
        by_wall && (cx.now.mono < self.lease.end || bug::is_on(Bug::LeaseByWallClock))
    }

    /// Renews the peons' leases.
    pub(super) fn extend_lease(&mut self, cx: &mut Cx<'_>) {
        let Some(mut m) = self.message(cx, PaxosOp::Lease) else { return };
        let now = cx.now.mono;
        // If the acks time out, the silent peons may elect another leader.
        let left = self.lease.ack_deadline.map_or(Duration::MAX, |deadline| deadline.saturating_sub(now));
        m.lease_timestamp = UTime::from_duration(cx.now.wall.to_duration() + self.config.lease.min(left));
        self.lease.overlaps = self.lease.ack_deadline.is_some();
        self.lease.given_at = now;
        self.lease.renew_at = now + self.config.lease_renew_interval;
        self.expect_lease_acks(now);
        self.broadcast(cx, &m, None);
        // A lone leader receives no other acks.
        self.note_acked(cx);
        self.release_reads(cx);
    }

    /// Starts to collect the acks of a lease that was just sent.
    pub(super) fn expect_lease_acks(&mut self, now: Duration) {
        self.lease.ack_deadline.get_or_insert(now + self.config.lease_ack_timeout);
        self.lease.acked = self.term.iter().filter_map(|term| term.me).collect();
    }

    /// Handles a lease ack on the leader. Once all peons have acked, the leader may read for as long as they may.
    pub(super) fn handle_lease_ack(&mut self, cx: &mut Cx<'_>, from: Rank, m: &MMonPaxos) {
        let is_expected = match self.phase {
            Phase::Active | Phase::AwaitingLeases(_) => true,
            // Under write load, every ack arrives during the next proposal.
            Phase::Proposing(_) => self.recovered,
            Phase::Recovering(_) | Phase::Applying | Phase::Idle | Phase::Following => false,
        };
        if !is_expected || m.last_committed != self.log.last() {
            return;
        }
        self.lease.acked.insert(from);
        self.note_acked(cx);
    }

    fn note_acked(&mut self, cx: &mut Cx<'_>) {
        if self.term.as_ref().is_some_and(|term| self.lease.acked.is_superset(&term.quorum)) {
            self.lease.ack_deadline = None;
            if matches!(self.phase, Phase::AwaitingLeases(_)) {
                return;
            }
            // An ack does not identify its lease. If the lease was renewed before all peons had replied, the ack
            // may be for the previous one.
            let doubt = if self.lease.overlaps { self.config.lease_renew_interval } else { Duration::ZERO };
            self.lease.end =
                self.lease.end.max((self.lease.given_at + self.config.lease).saturating_sub(doubt));
            self.release_reads(cx);
        }
    }

    /// Handles a lease on a peon. It may read until the lease timestamp, provided that it has every commit.
    pub(super) fn handle_lease(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonPaxos,
    ) -> Result<(), Halt> {
        self.lease.leader_deadline = cx.now.mono + self.config.lease_ack_timeout;
        if m.last_committed != self.log.last() || self.term.as_ref().is_none_or(|t| t.rule == Rule::Majority)
        {
            return Ok(());
        }
        self.lease.wall_end = Some(m.lease_timestamp);
        self.lease.end = cx.now.mono + self.config.lease;
        if let Some(ack) = self.message(cx, PaxosOp::LeaseAck) {
            cx.out.send(from, MMonPaxos { feature_map: self.feature_map.clone(), ..ack }, None);
        }
        self.release_reads(cx);
        Ok(())
    }

    pub(super) fn tick_lease_leading(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        match &self.phase {
            Phase::Recovering(c) if now >= c.since + self.config.accept_timeout => {
                self.bootstrap("timed out waiting for a peon's reply to collect");
            }
            Phase::Proposing(p) if now >= p.since + self.config.accept_timeout => {
                self.bootstrap("timed out waiting for a peon's accept");
            }
            Phase::Active | Phase::AwaitingLeases(_) => self.check_lease(cx),
            Phase::Recovering(_) | Phase::Proposing(_) | Phase::Applying => {
                // Leases are suspended while a value is in flight, and restart afterwards.
                self.lease.ack_deadline = None;
            }
            Phase::Idle | Phase::Following => {}
        }
        Ok(())
    }

    fn check_lease(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.mono;
        if self.lease.ack_deadline.is_some_and(|deadline| now >= deadline) {
            self.bootstrap("timed out waiting for a peon's lease ack");
            return;
        }
        if now >= self.lease.renew_at && matches!(self.phase, Phase::Active) {
            self.extend_lease(cx);
        }
    }

    pub(super) fn tick_lease_following(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let heard = self.heartbeats.leader_last_seen_at() + self.config.lease_ack_timeout;
        if cx.now.mono >= self.lease.leader_deadline.max(heard) {
            self.bootstrap("the leader's lease timed out");
        }
        self.release_reads(cx);
        Ok(())
    }

    pub(super) fn lease_deadline(&self) -> Option<Duration> {
        let term = self.term.as_ref()?;
        if !term.is_leader() {
            return Some(
                self.lease
                    .leader_deadline
                    .max(self.heartbeats.leader_last_seen_at() + self.config.lease_ack_timeout),
            );
        }
        match &self.phase {
            Phase::Recovering(c) => Some(c.since + self.config.accept_timeout),
            Phase::Proposing(p) => Some(p.since + self.config.accept_timeout),
            Phase::Active => Some(self.lease.ack_deadline.unwrap_or(Duration::MAX).min(self.lease.renew_at)),
            Phase::AwaitingLeases(_) => self.lease.ack_deadline,
            Phase::Applying | Phase::Idle | Phase::Following => None,
        }
    }
}

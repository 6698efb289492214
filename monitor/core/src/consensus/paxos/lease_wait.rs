//! A new leader's wait for the leases of earlier quorums. It commits nothing until they have expired, because a
//! lease holder would serve stale reads.
//!
//! The wait starts after phase 1. From then on no other quorum can grant leases, because it would need members of
//! this one. A lease holder whose process has exited in the meantime is not waited for.
//!
//! A leader that is reelected in the next epoch continues its wait, because no quorum fits in between. Otherwise a
//! member that calls an election every few seconds would prevent all commits.
//!
//! For the same reason, a leader that was in the quorum of the epoch before knows when its leases expire: no lease
//! is granted for long without every member's ack. A member that went silent was detected only after 10 s, so most
//! of its lease has usually passed by then. This also holds after one monitor was added or removed, because a quorum of
//! the old monmap would still need a member of this one.
//!
//! Failed elections skip epochs, and the connectivity strategy has many. The leader then asks its peons for their last
//! promise. A quorum in between would have had the promise of a majority, so there was none if a majority has promised
//! nothing since the leader's previous term.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Pn, Rank};
use mon_types::message::PaxosOp;

use super::log::Uncommitted;
use super::{Paxos, Phase, Rule, Term};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};

/// Members that may have a lease of an earlier quorum.
#[derive(Debug, Clone, Default)]
pub(super) struct LeaseHolders {
    holders: BTreeSet<AddrVec>,
    /// When their leases expire, if the previous term shows that.
    expiries: BTreeMap<AddrVec, Duration>,
    /// The epoch of that term.
    previous: Option<Epoch>,
    /// Set if epochs were skipped since that term. Without a majority of witnesses, the term shows nothing.
    inquiry: Option<Inquiry>,
    /// When the wait started.
    since: Option<Duration>,
    /// When the next keepalive to ceph-mon peons is due.
    next_keepalive: Duration,
}

/// The question whether another quorum has formed since the previous term.
#[derive(Debug, Clone)]
struct Inquiry {
    /// The proposal number of the previous term.
    pn: Pn,
    /// Peons whose next LAST is their answer, and no promise.
    asked: BTreeSet<Rank>,
    /// Members that had promised no higher number, including the leader.
    witnesses: usize,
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

/// What the current term, or else the last one, shows about leases.
#[derive(Debug, Clone)]
pub(super) struct TermLeases {
    term: Term,
    started: Duration,
    /// On the leader: when the leases that it has granted expire.
    pub(super) granted_until: Duration,
    /// On a peon: when it last sent a reply that lets the leader renew leases.
    acked_at: Duration,
    /// Members that have reported that they left the quorum.
    departed: BTreeSet<AddrVec>,
    /// The proposal number, once every member is known to have promised it.
    pn: Option<Pn>,
    /// On the leader: when the leases of absent members expire, as far as the term before has shown that.
    expiries: BTreeMap<AddrVec, Duration>,
}

/// The result of phase 1.
#[derive(Debug, Clone)]
pub(super) struct Phase1Result {
    pub(super) pn: Pn,
    /// A value that may have been chosen. It must be committed before any other.
    pub(super) best: Option<Uncommitted>,
}

impl Paxos {
    /// Starts the lease records of a term. `holders` are the monitors that its leader must wait for.
    pub(super) fn start_term_leases(&mut self, now: Duration, term: &Term, holders: BTreeSet<AddrVec>) {
        let skips_epochs = |previous: &TermLeases| previous.term.epoch.next().next() != term.epoch;
        let previous = self.term_leases.take().filter(|previous| match skips_epochs(previous) {
            true => previous.term.addrs == term.addrs && previous.pn.is_some(),
            false => previous.term.majorities_overlap(term),
        });
        let unsure = previous.as_ref().filter(|previous| skips_epochs(previous) && !holders.is_empty());
        let inquiry = unsure.and_then(|previous| previous.pn).map(|pn| Inquiry {
            pn,
            asked: term.others().map(|(rank, _)| rank).collect(),
            witnesses: 1,
        });
        let expiry = |holder: &AddrVec| Some((holder.clone(), self.lease_expiry(previous.as_ref()?, holder)));
        let expiries: BTreeMap<_, _> = holders.iter().filter_map(expiry).collect();
        let known = if inquiry.is_none() { expiries.clone() } else { BTreeMap::new() };
        let previous = previous.map(|previous| previous.term.epoch);
        self.lease_holders = LeaseHolders { holders, expiries, previous, inquiry, ..LeaseHolders::default() };
        self.term_leases = term.me.map(|_| TermLeases {
            term: term.clone(),
            started: now,
            granted_until: now,
            acked_at: now,
            departed: BTreeSet::new(),
            pn: None,
            expiries: known,
        });
    }

    /// Asks the peons for their last promise, if needed. They reject a COLLECT without a number, and reply with it.
    pub(super) fn ask_for_last_promises(&self, cx: &mut Cx<'_>, after: WriteId) {
        if let Some(mut m) =
            self.message(cx, PaxosOp::Collect).filter(|_| self.lease_holders.inquiry.is_some())
        {
            m.pn = Pn(0);
            self.broadcast(cx, &m, Some(after));
        }
    }

    /// Records the number in a peon's LAST. Returns whether that was the answer to [`Self::ask_for_last_promises`].
    pub(super) fn record_last_promise(&mut self, from: Rank, pn: Pn) -> bool {
        let Some(inquiry) = &mut self.lease_holders.inquiry else { return false };
        let is_answer = inquiry.asked.remove(&from);
        inquiry.witnesses += usize::from(is_answer && pn <= inquiry.pn);
        is_answer
    }

    /// Records that phase 1 has finished. In a quorum with leases, all members have then promised the same number.
    pub(super) fn record_phase_1_done(&mut self) {
        if let Some(leases) = self.term_leases.as_mut().filter(|leases| leases.term.rule == Rule::CephMon) {
            leases.pn.get_or_insert_with(|| self.log.accepted_pn());
        }
    }

    /// Returns when a monitor stops reading under a lease of the `previous` term or an earlier one.
    fn lease_expiry(&self, previous: &TermLeases, holder: &AddrVec) -> Duration {
        let TermLeases { term, started, granted_until, acked_at, departed, expiries, .. } = previous;
        let longest = self.config.old_lease_max();
        let rank = term.rank_of(holder).filter(|rank| term.quorum.contains(rank));
        match rank {
            None => expiries.get(holder).copied().unwrap_or(*started + longest),
            // A member dropped its earlier lease when it voted.
            Some(_) if term.rule == Rule::Majority || departed.contains(holder) => *started,
            Some(_) if term.is_leader() => *granted_until,
            // A leader stops reading when it misses the acks. Its peons keep their last lease.
            Some(rank) if rank == term.leader => *acked_at + longest.saturating_sub(self.config.lease),
            Some(_) => *acked_at + longest,
        }
    }

    /// Records a reply that may let the leader renew leases.
    pub(super) fn record_ack(&mut self, now: Duration) {
        if let Some(leases) = &mut self.term_leases {
            leases.acked_at = now;
        }
    }

    /// Records that a peer has left the quorum. Only between the leader and a peon is that report known to be newer
    /// than the election.
    pub(crate) fn peer_departed(&mut self, peer: &AddrVec) {
        let is_ordered =
            |leases: &&mut TermLeases| leases.term.is_leader() || leases.term.leader_addrs() == Some(peer);
        if let Some(leases) = self.term_leases.as_mut().filter(is_ordered) {
            leases.departed.insert(peer.clone());
        }
    }

    /// Continues with the result of phase 1, now or once the old leases have expired.
    pub(super) fn await_leases(&mut self, cx: &mut Cx<'_>, found: Phase1Result) -> Result<(), Halt> {
        let now = cx.now.mono;
        self.record_phase_1_done();
        let majority = self.term.as_ref().map_or(usize::MAX, Term::majority);
        if self.lease_holders.inquiry.as_ref().is_some_and(|inquiry| inquiry.witnesses < majority) {
            self.lease_holders.expiries.clear();
            self.lease_holders.previous = None;
        }
        let LeaseHolders { holders, expiries, .. } = &self.lease_holders;
        if let Some(leases) = &mut self.term_leases {
            leases.expiries.clone_from(expiries);
        }
        let has_expired = |holder| expiries.get(holder).is_some_and(|expiry| *expiry <= now);
        if holders.iter().all(has_expired) || bug::is_on(Bug::OldLeasesIgnored) {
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
            (last.epoch.next().next() == term.epoch || Some(last.epoch) == self.lease_holders.previous)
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
        let Some(end) = self.lease_wait_end() else { return Ok(()) };
        let now = cx.now.mono;
        if now >= end {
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
                // Otherwise this leader would grant leases after the wait, long after it has lost a member.
                self.expect_lease_acks(now);
            }
        }
        Ok(())
    }

    /// Returns when the last lease expires, if the wait is in progress.
    fn lease_wait_end(&self) -> Option<Duration> {
        let since = self.lease_wait_since()?;
        let longest =
            if bug::is_on(Bug::LeaseByWallClock) { self.config.lease } else { self.config.old_lease_max() };
        let LeaseHolders { holders, expiries, .. } = &self.lease_holders;
        let end =
            |holder| expiries.get(holder).map_or(since + longest, |expiry| (since + longest).min(*expiry));
        Some(holders.iter().map(end).max().unwrap_or(since))
    }

    pub(super) fn lease_wait_deadline(&self) -> Option<Duration> {
        let end = self.lease_wait_end()?;
        let is_mixed = self.term.as_ref()?.rule == Rule::CephMon;
        Some(if is_mixed { end.min(self.lease_holders.next_keepalive) } else { end })
    }
}

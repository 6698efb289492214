//! Paxos phase 1: a new leader learns its peons' values and has them promise to ignore older leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::Decode;
use mon_types::id::{Pn, Rank, Version};
use mon_types::kv::Transaction;
use mon_types::message::{MMonPaxos, PaxosOp};

use super::lease_wait::Phase1Result;
use super::log::Uncommitted;
use super::{Paxos, Phase, Rule, Write};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, WriteId};

/// State of phase 1 while it is in progress.
#[derive(Debug, Clone)]
pub(super) struct Collect {
    pub(super) pn: Pn,
    /// Members that promised, with their committed ranges. The leader is added once its promise is on disk.
    promised: BTreeMap<Rank, (Version, Version)>,
    /// The uncommitted value that was accepted with the highest proposal number.
    best: Option<Uncommitted>,
    write: WriteId,
    pub(super) since: Duration,
    pub(super) sent: Duration,
}

impl Paxos {
    /// Starts phase 1 with a proposal number greater than `above`.
    pub(super) fn collect(&mut self, cx: &mut Cx<'_>, above: Pn) -> Result<(), Halt> {
        let Some(me) = self.term.as_ref().and_then(|term| term.me) else { return Ok(()) };
        let (pn, write) = self.log.new_pn(me, above);
        let write = self.persist(cx, write, Write::Promise(pn));
        self.phase = Phase::Recovering(Collect {
            pn,
            promised: BTreeMap::new(),
            best: self.log.uncommitted().filter(|_| !bug::is_on(Bug::UncommittedOfLeaderDropped)).cloned(),
            write,
            since: cx.now.mono,
            sent: cx.now.mono,
        });
        let Some(m) = self.collect_message(cx) else { return Ok(()) };
        self.broadcast(cx, &m, Some(write).filter(|_| !bug::is_on(Bug::CollectBeforeSync)));
        Ok(())
    }

    /// Builds a COLLECT that understates `last_committed` by one. Peons then send that value too, which reveals a
    /// diverged history.
    fn collect_message(&self, cx: &Cx<'_>) -> Option<MMonPaxos> {
        let mut m = self.message(cx, PaxosOp::Collect)?;
        m.last_committed = m.last_committed.previous();
        Some(m)
    }

    /// Resends COLLECT to the moncluster peons that have not replied, in case their session lost it.
    pub(super) fn resend_collect(&mut self, cx: &mut Cx<'_>, only: Option<Rank>) {
        let Some(m) = self.collect_message(cx) else { return };
        let (Phase::Recovering(collect), Some(term)) = (&mut self.phase, &self.term) else { return };
        collect.sent = cx.now.mono;
        for (rank, addrs) in term.others() {
            if !collect.promised.contains_key(&rank) && only.is_none_or(|only| only == rank) {
                cx.out.send(addrs, m.clone(), Some(collect.write));
            }
        }
    }

    /// Resends COLLECT to a peon that reports, after phase 1, that it has not promised.
    pub(super) fn request_promise(&self, cx: &mut Cx<'_>, addrs: &AddrVec) {
        match &self.phase {
            Phase::AwaitingLeases(_) | Phase::Proposing(_) | Phase::Applying | Phase::Active => {
                if let Some(m) = self.collect_message(cx) {
                    cx.out.send(addrs, m, None);
                }
            }
            // Phase 1 has its own retries.
            Phase::Recovering(_) | Phase::Idle | Phase::Following => {}
        }
    }

    pub(super) fn self_promised(&mut self, cx: &mut Cx<'_>, pn: Pn) -> Result<(), Halt> {
        let have = (self.log.first(), self.log.last());
        let me = self.term.as_ref().and_then(|term| term.me);
        match (&mut self.phase, me) {
            (Phase::Recovering(collect), Some(me)) if collect.pn == pn => {
                collect.promised.insert(me, have);
                self.maybe_finish_collect(cx)
            }
            _ => Ok(()),
        }
    }

    /// Handles COLLECT on a peon: promises, and replies with its values.
    pub(super) fn handle_collect(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonPaxos,
    ) -> Result<(), Halt> {
        let Some(epoch) = self.term.as_ref().map(|term| term.epoch) else { return Ok(()) };
        if m.first_committed > self.log.last().next() {
            self.bootstrap("the leader has trimmed versions that this monitor lacks");
            return Ok(());
        }
        let mut answered_pn = self.log.accepted_pn();
        if m.pn > answered_pn {
            let write = self.log.promise(m.pn);
            let write = if bug::is_on(Bug::PromiseNotStored) { Transaction::new() } else { write };
            self.persist(cx, write, Write::Promise(m.pn));
            self.promised_in = Some((epoch, m.pn));
            answered_pn = m.pn;
        } else if m.pn == answered_pn
            && self.promised_in != Some((epoch, m.pn))
            && !bug::is_on(Bug::PromisedTwice)
        {
            // This number was promised to another leader (a monmap change can reassign ranks). The leader must pick
            // a higher one, and ceph-mon does so only if the reply contains a higher one.
            answered_pn = Pn(m.pn.0 + 100);
        }
        self.lease.revoke();
        let Some(mut last) = self.message(cx, PaxosOp::Last) else { return Ok(()) };
        last.pn = answered_pn;
        if m.last_committed < self.log.last() {
            last.values = self.log.values(cx.store, m.last_committed.next(), usize::MAX)?;
        }
        if let Some(uncommitted) = self.log.uncommitted() {
            last.values.insert(uncommitted.version, uncommitted.value.clone());
            let forgotten = bug::is_on(Bug::UncommittedNumberForgotten);
            last.uncommitted_pn = if forgotten { answered_pn } else { uncommitted.pn };
        }
        cx.out.send(from, last, self.last_sync.filter(|_| !bug::is_on(Bug::PromiseBeforeSync)));
        Ok(())
    }

    /// Handles LAST on the leader: stores the peon's values and counts its promise.
    pub(super) fn handle_last(&mut self, cx: &mut Cx<'_>, from: Rank, mut m: MMonPaxos) -> Result<(), Halt> {
        if m.first_committed > self.log.last().next() {
            self.bootstrap(format!("peon {from} has trimmed versions that this monitor lacks"));
            return Ok(());
        }
        let after = m.values.split_off(&m.last_committed.next());
        // The proposed value may be chosen by now. In that case the peon has diverged, and detects it from the
        // commit.
        if self.check_divergence(cx, &m.values)? || self.conflicts_with_proposal(&m.values) {
            return Ok(());
        }
        self.store_values(cx, &m.values)?;
        self.finish_if_already_committed(cx)?;
        let (have, last) = ((m.first_committed, m.last_committed), self.log.last());
        match &mut self.phase {
            Phase::Recovering(collect) if m.pn > collect.pn => self.collect(cx, m.pn),
            // A majority has promised, but this peon cannot: it promised a higher number to a leader that never
            // took office. Without it the quorum could not tolerate another failure.
            Phase::AwaitingLeases(_) | Phase::Proposing(_) | Phase::Applying | Phase::Active
                if m.pn > self.log.accepted_pn() =>
            {
                self.collect(cx, m.pn)
            }
            Phase::Recovering(collect) if m.pn == collect.pn => {
                collect.promised.insert(from, have);
                if let Some((version, value)) = after.into_iter().next()
                    && version == last.next()
                    && version == m.last_committed.next()
                    && !bug::is_on(Bug::UncommittedOfPeonDropped)
                    && collect.best.as_ref().is_none_or(|b| {
                        let higher = if bug::is_on(Bug::LowerUncommittedPreferred) {
                            b.pn >= m.uncommitted_pn
                        } else {
                            b.pn <= m.uncommitted_pn
                        };
                        b.version < version || higher
                    })
                {
                    collect.best = Some(Uncommitted { version, pn: m.uncommitted_pn, value });
                }
                self.maybe_finish_collect(cx)
            }
            Phase::AwaitingLeases(_) | Phase::Proposing(_) | Phase::Applying | Phase::Active
                if m.pn == self.log.accepted_pn() =>
            {
                // Phase 1 finished without this peon. Let it catch up.
                self.send_missing_to_peon(cx, from, m.last_committed)?;
                self.resend_begin(cx, Some(from));
                Ok(())
            }
            Phase::Recovering(_)
            | Phase::AwaitingLeases(_)
            | Phase::Proposing(_)
            | Phase::Applying
            | Phase::Active => Ok(()),
            Phase::Idle | Phase::Following => Ok(()),
        }
    }

    /// Whether a peon has committed a different value for the version being proposed. The majority that promised
    /// can only be unaware of it if it was restored from a backup.
    fn conflicts_with_proposal(&self, theirs: &BTreeMap<Version, Bytes>) -> bool {
        let Phase::Proposing(proposal) = &self.phase else { return false };
        theirs.get(&proposal.version).is_some_and(|value| *value != proposal.value)
    }

    /// Finishes phase 1 once enough members have promised.
    pub(super) fn maybe_finish_collect(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let (Phase::Recovering(collect), Some(term)) = (&mut self.phase, &self.term) else { return Ok(()) };
        let promised: BTreeSet<Rank> = collect.promised.keys().copied().collect();
        let enough = match term.rule {
            Rule::Majority => {
                // A value unknown to a majority was never chosen, unless that majority was restored from a backup.
                // Wait for a member that still has it, and continue from there.
                let newest = self.log.last().next();
                let knows_more =
                    |rank: &Rank| term.last_committed_by_rank.get(rank).is_some_and(|last| *last > newest);
                promised.len() + usize::from(bug::is_on(Bug::CollectFromMinority)) >= term.majority()
                    && !term.quorum.difference(&promised).any(knows_more)
            }
            Rule::CephMon => promised == term.quorum,
        };
        // The leader's own promise must be on disk too, so that the number is never reused.
        if !enough || term.me.is_none_or(|me| !promised.contains(&me)) {
            return Ok(());
        }
        let first = self.log.first();
        let too_far = |(_, last): &(Version, Version)| last.next() < first && first.0 > 1;
        if term.rule == Rule::CephMon && collect.promised.values().any(too_far) {
            self.bootstrap("a peon lacks versions that have been trimmed");
            return Ok(());
        }
        let pn = collect.pn;
        let best = collect.best.take();
        // By now the leader has caught up with any peon that was ahead.
        let others = collect.promised.iter().filter(|(rank, _)| term.me != Some(**rank));
        let behind: Vec<(Rank, Version)> = others.map(|(rank, (_, last))| (*rank, *last)).collect();
        for (rank, last) in behind {
            self.send_missing_to_peon(cx, rank, last)?;
        }
        self.await_leases(cx, Phase1Result { pn, best })
    }

    /// Continues after phase 1 and the lease wait: re-proposes the uncommitted value, if any.
    pub(super) fn finish_recovery(&mut self, cx: &mut Cx<'_>, found: Phase1Result) -> Result<(), Halt> {
        match found.best.filter(|best| best.version == self.log.last().next()) {
            Some(best) => {
                let changes = Transaction::from_bytes(&best.value).ok();
                self.begin(cx, found.pn, best.value, changes)
            }
            None => {
                self.phase = Phase::Applying;
                self.maybe_active(cx)
            }
        }
    }
}

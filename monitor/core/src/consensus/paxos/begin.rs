//! Paxos phase 2: proposing and accepting a value.

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::id::{Pn, Rank, Version};
use mon_types::kv::{Op, Transaction};
use mon_types::message::{MMonPaxos, PaxosOp};
use mon_types::monmap::MonMap;

use super::requirement::MapChange;
use super::{Paxos, Phase, Proposal, Requirement, Rule, Term, Write, log};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

impl Paxos {
    /// Proposes the services' changes as the next value. Requires [`Paxos::can_propose`].
    pub(crate) fn propose(&mut self, cx: &mut Cx<'_>, changes: Transaction) -> Result<(), Halt> {
        if !self.can_propose() {
            return Err(Halt::Invariant("a value was proposed while Paxos was not ready".into()));
        }
        let mut value = Transaction::new();
        if self.log.last() == Version(0) {
            value.append(log::initial_changes());
        }
        value.append(changes);
        if let Some(first_value_extra) = self.first_value_extra.take() {
            value.append(first_value_extra);
        }
        let config = &self.config;
        if let Some(trim) = self.log.trim(config.paxos_min, config.paxos_trim_min, config.paxos_trim_max) {
            value.append(trim);
        }
        self.begin(cx, self.log.accepted_pn(), value.to_bytes(), Some(value))
    }

    /// Whether the extra changes for the first value of this term are still pending.
    pub(crate) fn has_first_value_extra(&self) -> bool {
        self.first_value_extra.is_some()
    }

    /// Starts phase 2 for `value`. `changes` is the decoded value, if it can be decoded.
    pub(super) fn begin(
        &mut self,
        cx: &mut Cx<'_>,
        pn: Pn,
        value: Bytes,
        changes: Option<Transaction>,
    ) -> Result<(), Halt> {
        let Some(term) = &self.term else { return Ok(()) };
        let version = self.log.last().next();
        let map = changes.as_ref().and_then(find_monmap);
        let requirement = Requirement::new(term, map.map(|map| map_change(term, &map)));
        let early = term.me.filter(|_| bug::is_on(Bug::OwnAcceptEarly));
        let write = self.log.accept(pn, value.clone(), changes);
        self.persist(cx, write, Write::Accept(version, pn));
        self.phase = Phase::Proposing(Proposal {
            version,
            pn,
            value,
            accepted: early.into_iter().collect(),
            requirement,
            since: cx.now.mono,
            sent: cx.now.mono,
        });
        self.resend_begin(cx, None);
        Ok(())
    }

    /// Sends BEGIN to the peons that have not accepted, or only to `only`.
    pub(super) fn resend_begin(&mut self, cx: &mut Cx<'_>, only: Option<Rank>) {
        let Some(mut m) = self.message(cx, PaxosOp::Begin) else { return };
        let (Phase::Proposing(proposal), Some(term)) = (&mut self.phase, &self.term) else { return };
        proposal.sent = cx.now.mono;
        m.pn = proposal.pn;
        m.values.insert(proposal.version, proposal.value.clone());
        for (rank, addrs) in term.others() {
            if !proposal.accepted.contains(&rank) && only.is_none_or(|only| only == rank) {
                cx.out.send(addrs, m.clone(), None);
            }
        }
    }

    /// Handles BEGIN on a peon: persists the value, then sends ACCEPT.
    pub(super) fn handle_begin(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonPaxos,
    ) -> Result<(), Halt> {
        let (Some(term), Some((version, value))) = (&self.term, m.values.iter().next()) else {
            return Ok(());
        };
        // A learner has no vote, so its accept would not count.
        if term.me.is_none() || m.pn < self.log.accepted_pn() && !bug::is_on(Bug::AcceptLowerNumber) {
            return Ok(());
        }
        let gap = m.last_committed > self.log.last() && bug::is_on(Bug::AcceptWithGap);
        if !gap && (m.last_committed != self.log.last() || *version != self.log.last().next()) {
            // If this peon is behind, the leader sees that in the heartbeat reply. If it is ahead, the message is
            // stale.
            if term.rule == Rule::CephMon && m.last_committed > self.log.last() {
                self.bootstrap("the leader is ahead of this monitor");
            }
            return Ok(());
        }
        let changes = match Transaction::from_shared_bytes(value) {
            Ok(changes) => changes,
            Err(error) => {
                cx.out.log(Level::Error, format!("cannot decode the leader's proposal: {error}"));
                return Ok(());
            }
        };
        let known = self.log.uncommitted().is_some_and(|u| u.pn == m.pn && u.value == *value);
        if !known {
            let promises = m.pn > self.log.accepted_pn();
            let write = self.log.accept(m.pn, value.clone(), Some(changes));
            let id = self.persist(cx, write, Write::Accept(*version, m.pn));
            if promises {
                self.promise_write = Some(id);
            }
        }
        // From here on the value may be chosen without this peon knowing, so stop serving reads under the lease.
        self.lease.revoke();
        if let Some(mut accept) = self.message(cx, PaxosOp::Accept) {
            if self.term.as_ref().is_some_and(|term| term.rule == Rule::Majority) {
                accept.pn_from = MMonPaxos::TAKES_SHORT_COMMITS;
            }
            let after = self.last_sync.filter(|_| !bug::is_on(Bug::AcceptBeforeSync));
            cx.out.send(from, accept, after);
        }
        Ok(())
    }

    pub(super) fn handle_accept(&mut self, cx: &mut Cx<'_>, from: Rank, m: &MMonPaxos) -> Result<(), Halt> {
        if m.pn_from == MMonPaxos::TAKES_SHORT_COMMITS {
            self.short_commit_peons.insert(from);
        }
        match &mut self.phase {
            Phase::Proposing(p)
                if (m.pn == p.pn || bug::is_on(Bug::AcceptOfOtherNumber))
                    && (m.last_committed.next() == p.version || bug::is_on(Bug::AcceptOfOtherVersion)) =>
            {
                p.accepted.insert(from);
                self.commit_if_chosen(cx)
            }
            _ => Ok(()),
        }
    }

    pub(super) fn self_accepted(&mut self, cx: &mut Cx<'_>, version: Version, pn: Pn) -> Result<(), Halt> {
        let me = self.term.as_ref().and_then(|term| term.me);
        match (&mut self.phase, me) {
            (Phase::Proposing(p), Some(me)) if p.version == version && p.pn == pn => {
                p.accepted.insert(me);
                self.commit_if_chosen(cx)
            }
            _ => Ok(()),
        }
    }

    /// Finishes the proposal if a late promise has shown that the re-proposed value is already committed. No peon
    /// accepts it any more, and none needs to.
    pub(super) fn finish_if_already_committed(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Phase::Proposing(proposal) = &self.phase else { return Ok(()) };
        if self.log.last() < proposal.version {
            return Ok(());
        }
        let value = [(proposal.version, proposal.value.clone())].into();
        self.phase = Phase::Applying;
        self.announce_commit(cx, &value, false);
        self.maybe_active(cx)
    }

    fn commit_if_chosen(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Phase::Proposing(proposal) = &self.phase else { return Ok(()) };
        let mut accepted = proposal.accepted.clone();
        if bug::is_on(Bug::LearnerCounts) {
            let ranks = self.term.iter().flat_map(|term| term.addrs.keys().copied());
            accepted.extend(ranks.take(self.followers.addrs().count()));
        }
        if !proposal.requirement.is_met_by(&accepted) {
            return Ok(());
        }
        let value = [(proposal.version, proposal.value.clone())].into();
        let is_under_promise = proposal.pn == self.log.accepted_pn();
        self.phase = Phase::Applying;
        self.announce_commit(cx, &value, is_under_promise);
        self.store_values(cx, &value)?;
        self.maybe_active(cx)
    }
}

/// Returns how a new monmap affects the members of this term.
fn map_change(term: &Term, map: &MonMap) -> MapChange {
    let stays = |name: &str| map.rank_of(name).is_some();
    let staying = term.names.iter().filter(|(_, name)| stays(name)).map(|(rank, _)| *rank).collect();
    MapChange { size: map.size(), staying }
}

/// Returns the monmap in a value's changes, if any.
pub(super) fn find_monmap(changes: &Transaction) -> Option<MonMap> {
    changes.ops().iter().rev().find_map(|op| match op {
        Op::Put { prefix, key, value } if prefix == "monmap" && key.parse::<u64>().is_ok() => {
            MonMap::from_bytes(value).ok()
        }
        Op::Put { .. } | Op::Erase { .. } | Op::Compact { .. } | Op::EraseRange { .. } => None,
    })
}

//! Committing: every member writes a chosen value to its store, and lagging members are sent what they lack.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::id::{Rank, Version};
use mon_types::kv::StoreError;
use mon_types::message::{MMonPaxos, PaxosOp};

use super::log::Uncommitted;
use super::{Paxos, PaxosEvent, Phase, Rule, Term, Write};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// How long a COMMIT may wait to share a packet with the next message. No write reply waits for the peers to
/// receive the commit, and a read reply follows a message that flushes it. Under write load the next BEGIN flushes
/// it, which saves a packet and a wakeup of the receiver.
const COMMIT_LINGER: Duration = Duration::from_millis(2);

impl Paxos {
    /// Sends newly chosen values to peons and learners. This precedes the local commit: the values are chosen
    /// because a majority has them on disk. `as_proposed` means that `values` is the one value proposed under the
    /// current promise.
    pub(super) fn announce_commit(
        &mut self,
        cx: &mut Cx<'_>,
        values: &BTreeMap<Version, Bytes>,
        as_proposed: bool,
    ) {
        let (Some(mut m), Some((last, _))) = (self.message(cx, PaxosOp::Commit), values.last_key_value())
        else {
            return;
        };
        m.last_committed = *last;
        let whole = || MMonPaxos { values: values.clone(), ..m.clone() };
        for (rank, addrs) in self.term.iter().flat_map(Term::others) {
            let is_short = as_proposed && self.short_commit_peons.contains(&rank);
            cx.out.send_within(addrs, if is_short { m.clone() } else { whole() }, COMMIT_LINGER);
        }
        // A learner gets no proposals, and a delay would add to its lag.
        for addrs in self.followers.addrs() {
            cx.out.send(addrs, whole(), None);
        }
    }

    /// Sends a peon the committed values that it lacks, unless they have been trimmed.
    pub(super) fn send_missing_to_peon(
        &mut self,
        cx: &mut Cx<'_>,
        to: Rank,
        have: Version,
    ) -> Result<(), Halt> {
        let Some(addrs) = self.term.as_ref().and_then(|term| term.addrs.get(&to)).cloned() else {
            return Ok(());
        };
        let up_to = self.send_missing_values(cx, &addrs, have)?;
        self.heartbeats.sent(to, up_to);
        Ok(())
    }

    /// Sends a peer the committed values after `have`. Returns the last version sent.
    pub(super) fn send_missing_values(
        &mut self,
        cx: &mut Cx<'_>,
        to: &AddrVec,
        have: Version,
    ) -> Result<Version, Halt> {
        if have >= self.log.last() || (have.next() < self.log.first() && self.log.first().0 > 1) {
            return Ok(have);
        }
        // A ceph-mon peon expects everything at once. A moncluster peon requests more by reporting its version.
        let has_ceph_mon = self.term.as_ref().is_some_and(|term| term.rule == Rule::CephMon);
        let bytes_max = if has_ceph_mon { usize::MAX } else { self.config.share_bytes_max };
        let Some(mut m) = self.message(cx, PaxosOp::Commit) else { return Ok(have) };
        m.values = self.log.values(cx.store, have.next(), bytes_max)?;
        if let Some((last, _)) = m.values.last_key_value() {
            m.last_committed = *last;
        }
        if !has_ceph_mon && have >= self.log.first() {
            // Include a value that the peer already has, so that it can detect a diverged history.
            m.values.extend(self.log.values(cx.store, have, 1)?);
        }
        // The peer has ignored the value in flight, so a commit without the value would leave it behind again.
        if let Some(rank) = self.term.as_ref().and_then(|term| term.rank_of(to)) {
            self.short_commit_peons.remove(&rank);
        }
        let up_to = m.last_committed;
        cx.out.send(to, m, None);
        Ok(up_to)
    }

    pub(super) fn handle_commit(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonPaxos,
    ) -> Result<(), Halt> {
        if self.check_divergence(cx, &m.values)? {
            return Ok(());
        }
        let had = self.log.last();
        // A proposal number identifies one value per version. A peon that missed the value receives it once it is
        // seen to lag.
        let is_meant = |u: &&Uncommitted| u.version == m.last_committed && u.pn == m.pn;
        match self.log.uncommitted().filter(|_| m.values.is_empty()).filter(is_meant) {
            Some(u) => self.store_values(cx, &[(u.version, u.value.clone())].into())?,
            None => self.store_values(cx, &m.values)?,
        }
        self.report_progress(cx, from, had);
        Ok(())
    }

    /// Whether a member's committed values differ from the local ones. If so, none of them may be stored, and a
    /// bootstrap decides which history wins.
    pub(super) fn check_divergence(
        &mut self,
        cx: &Cx<'_>,
        theirs: &BTreeMap<Version, Bytes>,
    ) -> Result<bool, StoreError> {
        let other = self.log.first_divergence(cx.store, theirs)?;
        if let Some(version) = other {
            self.bootstrap(format!("a member of this quorum has a different value at version {version}"));
        }
        Ok(other.is_some())
    }

    /// Writes the committed values that follow the last local one. The write is not fsynced. Until the next fsync a
    /// power loss may undo it, and phase 1 then recovers the accepted value.
    pub(super) fn store_values(
        &mut self,
        cx: &mut Cx<'_>,
        values: &BTreeMap<Version, Bytes>,
    ) -> Result<(), Halt> {
        match self.log.commit(values) {
            Ok(None) => Ok(()),
            Ok(Some(write)) => {
                let last = self.log.last();
                self.persist(cx, write, Write::Commit(last));
                if bug::is_on(Bug::CommittedBeforeApplied) {
                    self.note_applied(cx, last)?;
                }
                Ok(())
            }
            Err(bad) => {
                cx.out.log(Level::Error, bad.to_string());
                Err(Halt::StoreDamaged(StoreError::from(bad)))
            }
        }
    }

    pub(super) fn note_applied(&mut self, cx: &mut Cx<'_>, version: Version) -> Result<(), Halt> {
        self.log.note_applied(version);
        self.events.push(PaxosEvent::Committed(version));
        self.release_reads(cx);
        self.maybe_active(cx)
    }

    /// Makes the leader active once nothing is in flight and all commits are in the store.
    pub(super) fn maybe_active(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if !matches!(self.phase, Phase::Applying) || self.log.applied() < self.log.last() {
            return Ok(());
        }
        self.phase = Phase::Active;
        self.recovered = true;
        match self.term.as_ref().map(|term| term.rule) {
            Some(Rule::CephMon) => self.extend_lease(cx),
            Some(Rule::Majority) => self.start_read_round(cx),
            None => {}
        }
        Ok(())
    }
}

//! Removal of a monitor from the monmap, including from a monmap of two.
//!
//! The monmap that removes a member may be known only to that member, if it was the leader and its commit was lost.
//! So it lingers and sends the monmap until enough of the remaining members have it. So does a monitor restarted
//! after its removal. Within the same time limit it also waits for the leader's replies to its clients. Otherwise
//! the client that requested the removal would retry elsewhere and get an error that the monitor does not exist.
//!
//! With two members each needs the other for a quorum, even to learn that it no longer does:
//! ```text
//! a, b    a leads, both accept "a is removed", a knows that it is chosen and is gone for good
//! b       has accepted it, goes by the map {a, b}, waits for the vote of a for ever
//! ```
//! However, phase 1 with two members includes both. A value that either has accepted on disk is re-proposed by
//! every later leader, so no other value can be chosen. The remaining member may therefore commit it alone. See
//! docs/internals/paxos.md for the proof.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Rank;
use mon_types::kv::StoreError;

use crate::bug::{self, Bug};
use crate::consensus::sync::make_durable;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};

/// State of a monitor that has been removed from the monmap and is about to exit.
#[derive(Debug, Clone)]
pub(crate) struct Leaving {
    deadline: Duration,
    /// Members of the new map that have received it.
    informed: BTreeSet<Rank>,
}

/// Probe replies to removed monitors that wait for an fsync. One write at a time covers all of them: a write per
/// probe would pile up on a disk whose latency reaches the probe interval.
#[derive(Debug, Clone, Default)]
pub(crate) struct MapHandover {
    write: Option<WriteId>,
    /// Peers that probed after that write began. The write may not cover later changes.
    waiting_peers: BTreeSet<AddrVec>,
}

/// Maximum time for which a removed member keeps sending the new monmap.
const LINGER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the remaining member of two waits for the other to return.
const SURVIVOR_TIMEOUT: Duration = Duration::from_secs(2);

impl Consensus {
    /// Starts to leave after removal from the monmap. If already leaving, restarts the count of informed members.
    pub(super) fn start_leaving(&mut self, cx: &mut Cx<'_>, source: &str) {
        if let Some(leaving) = &mut self.leaving {
            // A member that had the previous monmap may not have this one.
            leaving.informed.clear();
            return;
        }
        cx.out.log(Level::Error, format!("{source} no longer contains this monitor"));
        self.leaving = Some(Leaving { deadline: cx.now.mono + LINGER_TIMEOUT, informed: BTreeSet::new() });
    }

    /// Records that a peer has the new monmap. Halts once enough of the remaining members have it.
    pub(crate) fn note_informed(&mut self, rank: Option<Rank>) -> Result<(), Halt> {
        let Some(leaving) = &mut self.leaving else { return Ok(()) };
        leaving.informed.extend(rank);
        self.leave_if_done()
    }

    /// Sends the monmap and the last committed version to a removed member, after an fsync. That member exits once
    /// enough of the remaining members have both, so the reply must only report state that survives a power loss.
    pub(crate) fn send_durable_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        to: &AddrVec,
    ) -> Result<(), StoreError> {
        self.handover.waiting_peers.insert(to.clone());
        match self.handover.write {
            Some(_) => Ok(()),
            None => self.reply_to_waiting_peers(cx),
        }
    }

    pub(super) fn handover_persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), StoreError> {
        if self.handover.write.is_some_and(|write| id >= write) {
            self.handover.write = None;
            if !self.handover.waiting_peers.is_empty() {
                self.reply_to_waiting_peers(cx)?;
            }
        }
        Ok(())
    }

    fn reply_to_waiting_peers(&mut self, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        let answer = self.probe_reply(cx, self.paxos.last_committed())?;
        self.handover.write = make_durable(cx);
        for to in std::mem::take(&mut self.handover.waiting_peers) {
            cx.out.send(&to, answer.clone(), self.handover.write);
        }
        Ok(())
    }

    /// Whether this monitor has been removed from the monmap.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    /// Records whether clients of this monitor are still waiting for replies from the leader.
    ///
    /// # Errors
    /// [`Halt::Removed`], if only those replies were delaying the exit.
    pub fn set_replies_pending(&mut self, owed: bool) -> Result<(), Halt> {
        self.replies_pending = owed;
        self.leave_if_done()
    }

    fn leave_if_done(&self) -> Result<(), Halt> {
        let enough = if bug::is_on(Bug::LeavesTooEarly) { 1 } else { self.members.majority() };
        match &self.leaving {
            Some(leaving) if leaving.informed.len() >= enough && !self.replies_pending => Err(Halt::Removed),
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn tick_leaving(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        match self.leaving_deadline() {
            Some(due) if cx.now.mono >= due => Err(Halt::Removed),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns when a removed member exits even if its peers lack the new monmap. The deadline is extended while it
    /// serves a store sync, because the requester may have no other provider.
    #[must_use]
    pub fn leaving_deadline(&self) -> Option<Duration> {
        self.leaving.as_ref().map(|leaving| leaving.deadline.max(self.provider.serves_until()))
    }

    /// Commits the value that removes or replaces the other member of two, if that member does not return.
    pub(super) fn tick_survivor(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.survivor_deadline().is_none_or(|due| cx.now.mono < due) {
            return Ok(());
        }
        let Some(accepted) = self.paxos.uncommitted() else { return Ok(()) };
        cx.out.log(
            Level::Warn,
            format!(
                "committing {} alone: it removes the only other member from the monmap",
                accepted.version
            ),
        );
        self.paxos.learn(cx, &[(accepted.version, accepted.value)].into())?;
        self.run_until_idle(cx)
    }

    /// Returns when the remaining member of two may continue alone. Until then a ceph-mon may serve reads under its
    /// lease.
    pub(super) fn survivor_deadline(&self) -> Option<Duration> {
        // A forced sync that has not begun would wait for the removed member forever.
        let out = self.role == Role::Probing && self.seeks_quorum() && !self.marks.is_half_filled();
        let (Some(since), Some(me), true) = (self.out_of_quorum_since, self.members.me(), out) else {
            return None;
        };
        if self.members.size() != 2 && !bug::is_on(Bug::SurvivorOfMany) || !self.paxos.is_on_disk() {
            return None;
        }
        let map = self.paxos.accepted_map()?;
        let current = self.members.monmap();
        let stays = |rank| current.name_of(rank).is_some_and(|name| map.rank_of(name).is_some());
        let (_, other) = self.members.others().find(|(rank, _)| !stays(*rank))?;
        if map.epoch != current.epoch.next() || !stays(me) {
            return None;
        }
        let leases = self.config.lease_ack_timeout + self.config.lease;
        Some(since + if self.liveness.is_moncluster(&other.addrs) { SURVIVOR_TIMEOUT } else { leases })
    }
}

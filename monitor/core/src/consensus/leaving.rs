//! The end of a membership, and of a membership of two.
//!
//! The map that removes a member can be known to that member alone: it led, and the news did not get through. So it
//! stays for a moment and shows the map until enough of those who stay have it. So does one that is started again
//! after it was removed. Nor does it go before its clients have the answers that the leader owes them, if they come in
//! that time: whoever asked it for its own removal would ask again elsewhere, and hear that there is no such monitor.
//!
//! Of two members none can do without the other, not even to find out that it may from now on:
//! ```text
//! a, b    a leads, both accept "a is removed", a knows that it is chosen and is gone for good
//! b       has accepted it, goes by the map {a, b}, waits for the vote of a for ever
//! ```
//! But phase 1 under a map of two hears both. What either has accepted on its disk is taken up by every later leader,
//! so nothing else can be chosen any more: the one that stays may commit it without asking. docs/internals/paxos.md has the
//! argument.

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

/// A member that the map no longer holds, on its way out.
#[derive(Debug, Clone)]
pub(crate) struct Leaving {
    until: Duration,
    /// Members of the new map that have received it.
    informed: BTreeSet<Rank>,
}

/// What those who leave wait for before they are shown our map and values: the disk, with one write at a time for all
/// of them. A write for each question would pile up where a disk takes as long as they take to ask again.
#[derive(Debug, Clone, Default)]
pub(crate) struct MapHandover {
    write: Option<WriteId>,
    /// Peers that have asked since that write began. It need not hold what is new since then.
    asked_since: BTreeSet<AddrVec>,
}

/// How long a removed member shows the new map at most.
const LINGER: Duration = Duration::from_secs(5);
/// How long a survivor waits for the other one to come back.
const SURVIVOR_PATIENCE: Duration = Duration::from_secs(2);

impl Consensus {
    /// The map holds us no more, or another one does not either.
    pub(super) fn begin_to_leave(&mut self, cx: &mut Cx<'_>, source: &str) {
        if let Some(leaving) = &mut self.leaving {
            // A member that had the map before this one need not have this one.
            leaving.informed.clear();
            return;
        }
        cx.out.log(Level::Error, format!("{source} does not hold us any more"));
        self.leaving = Some(Leaving { until: cx.now.mono + LINGER, informed: BTreeSet::new() });
    }

    /// A peer has shown its map. Once enough of those who stay have ours, we are done.
    pub(crate) fn note_informed(&mut self, rank: Option<Rank>) -> Result<(), Halt> {
        let Some(leaving) = &mut self.leaving else { return Ok(()) };
        leaving.informed.extend(rank);
        self.leave_if_done()
    }

    /// Shows our map and how far our store is to one that has joined and is in the map no more. It goes once enough of
    /// those who stay have both, so it is shown what a power cut leaves us.
    pub(crate) fn show_on_disk(&mut self, cx: &mut Cx<'_>, to: &AddrVec) -> Result<(), StoreError> {
        self.handover.asked_since.insert(to.clone());
        match self.handover.write {
            Some(_) => Ok(()),
            None => self.show_to_all_who_asked(cx),
        }
    }

    pub(super) fn handover_persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), StoreError> {
        if self.handover.write.is_some_and(|write| id >= write) {
            self.handover.write = None;
            if !self.handover.asked_since.is_empty() {
                self.show_to_all_who_asked(cx)?;
            }
        }
        Ok(())
    }

    fn show_to_all_who_asked(&mut self, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        let answer = self.probe_reply(cx, self.paxos.last_committed())?;
        self.handover.write = make_durable(cx);
        for to in std::mem::take(&mut self.handover.asked_since) {
            cx.out.send(&to, answer.clone(), self.handover.write);
        }
        Ok(())
    }

    /// Whether the map holds us no more.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    /// Whether clients of ours wait for answers that the leader has still to give.
    ///
    /// # Errors
    /// When that was all that kept us.
    pub fn owe_answers(&mut self, owed: bool) -> Result<(), Halt> {
        self.answers_owed = owed;
        self.leave_if_done()
    }

    fn leave_if_done(&self) -> Result<(), Halt> {
        let enough = if bug::is_on(Bug::LeavesTooEarly) { 1 } else { self.members.majority() };
        match &self.leaving {
            Some(leaving) if leaving.informed.len() >= enough && !self.answers_owed => Err(Halt::Removed),
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn tick_leaving(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        match self.leaving_deadline() {
            Some(due) if cx.now.mono >= due => Err(Halt::Removed),
            Some(_) | None => Ok(()),
        }
    }

    /// When a removed member goes whoever has the map. Somebody who fills its store from ours may have nobody else to
    /// fill it from.
    #[must_use]
    pub fn leaving_deadline(&self) -> Option<Duration> {
        self.leaving.as_ref().map(|leaving| leaving.until.max(self.provider.serves_until()))
    }

    /// Commits what removes or replaces the other one of two, if that one does not come back.
    pub(super) fn tick_survivor(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.survivor_deadline().is_none_or(|due| cx.now.mono < due) {
            return Ok(());
        }
        let Some(accepted) = self.paxos.uncommitted() else { return Ok(()) };
        cx.out.log(
            Level::Warn,
            format!("committing {} alone: it takes the only other member out of the map", accepted.version),
        );
        self.paxos.learn(cx, &[(accepted.version, accepted.value)].into())?;
        self.run_until_idle(cx)
    }

    /// When a survivor of two may go on alone. A stock monitor may read under its lease meanwhile.
    pub(super) fn survivor_deadline(&self) -> Option<Duration> {
        let out = self.role == Role::Probing && !self.exited && !self.marks.must_sync();
        let (Some(since), Some(me), true) = (self.outside_since, self.members.me(), out) else { return None };
        if self.members.size() != 2 && !bug::is_on(Bug::SurvivorOfMany) || !self.paxos.is_on_disk() {
            return None;
        }
        let map = self.paxos.accepted_map()?;
        let ours = self.members.monmap();
        let stays = |rank| ours.name_of(rank).is_some_and(|name| map.rank_of(name).is_some());
        let (_, other) = self.members.others().find(|(rank, _)| !stays(*rank))?;
        if map.epoch != ours.epoch.next() || !stays(me) {
            return None;
        }
        let leases = self.config.lease_ack_timeout + self.config.lease;
        Some(since + if self.liveness.is_ours(&other.addrs) { SURVIVOR_PATIENCE } else { leases })
    }
}

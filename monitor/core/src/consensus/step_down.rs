//! Leadership handover without downtime: the leader finishes the value in flight, names a successor, and abstains.

use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Rank;
use mon_types::message::StepDown;

use crate::consensus::election::connectivity::has_better_leader;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// A handover in progress.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stepping {
    then: AfterStepDown,
    /// When to give up waiting.
    deadline: Duration,
    /// Whether the successor has been named.
    named: bool,
}

/// The action after a handover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AfterStepDown {
    /// Continue as a peon.
    TakePart,
    /// Leave the quorum.
    StayOut,
    /// Exit the process.
    Terminate,
}

/// Maximum duration of a handover.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(1500);

impl Consensus {
    pub(super) fn step_down(&mut self, cx: &mut Cx<'_>, then: AfterStepDown) -> Result<(), Halt> {
        let able = self.role == Role::Leader
            && self.view.as_ref().is_some_and(|view| view.all_moncluster && view.members.len() > 1)
            // A quorum must still be possible without this monitor, or the handover gains nothing.
            && (then == AfterStepDown::TakePart
                || self.view.as_ref().is_some_and(|view| view.members.len() > self.members.majority()));
        if able {
            // A terminating process must not exceed its grace period.
            let slack = if then == AfterStepDown::Terminate { Duration::ZERO } else { self.elector.slack };
            self.stepping =
                Some(Stepping { then, deadline: cx.now.mono + HANDOVER_TIMEOUT + slack, named: false });
            return self.continue_step_down(cx);
        }
        if then == AfterStepDown::TakePart {
            cx.out.log(Level::Warn, "cannot step down: not the leader of a moncluster-only quorum");
        }
        self.after_step_down(cx, then)
    }

    /// Steps down for a reason that is not worth a member of the quorum.
    pub(super) fn step_down_if_replaceable(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.successors(cx.now.mono).all(|rank| self.reaches_fewer(rank)) {
            cx.out.log(Level::Info, "not stepping down: no other member can lead as large a quorum");
            return Ok(());
        }
        self.step_down(cx, AfterStepDown::TakePart)
    }

    /// Whether a netsplit leaves a member with fewer peers than this monitor. Only the `connectivity` strategy knows.
    fn reaches_fewer(&self, member: Rank) -> bool {
        let (tracker, map) = (self.elector.scores.tracker(), self.members.monmap());
        has_better_leader(tracker, map, member, self.members.me().into_iter())
    }

    fn after_step_down(&mut self, cx: &mut Cx<'_>, then: AfterStepDown) -> Result<(), Halt> {
        match then {
            AfterStepDown::TakePart => Ok(()),
            AfterStepDown::StayOut => {
                // Otherwise the leader would list this peon until its heartbeat timeout.
                if let Some(view) =
                    self.view.as_ref().filter(|view| view.all_moncluster && self.role == Role::Peon)
                {
                    cx.out.send(
                        &view.leader_addrs,
                        StepDown { epoch: view.epoch, successor: view.leader },
                        None,
                    );
                }
                self.exited = true;
                self.bootstrap(cx, "quorum exit requested")
            }
            AfterStepDown::Terminate => {
                self.elector.store_scores(cx);
                Err(Halt::Terminated)
            }
        }
    }

    /// Cancels a pending `quorum exit` whose handover has not finished.
    pub(super) fn cancel_quorum_exit(&mut self) {
        self.stepping.take_if(|stepping| stepping.then == AfterStepDown::StayOut);
    }

    /// Names the successor once nothing is in flight.
    pub(super) fn continue_step_down(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(stepping) = self.stepping.filter(|s| !s.named && self.role == Role::Leader) else {
            return Ok(());
        };
        if self.paxos.is_busy() {
            return Ok(());
        }
        let Some(view) = &self.view else { return Ok(()) };
        let candidates = view.members.iter().copied().filter(|rank| *rank != view.leader);
        let flaws = |rank: &Rank| {
            let disk = self.disk_of(*rank, cx.now.mono);
            (disk.is_full, disk.is_slow, self.reaches_fewer(*rank))
        };
        let Some(successor) = self.successors(cx.now.mono).min_by_key(flaws) else { return Ok(()) };
        self.stepping = Some(Stepping { named: true, ..stepping });
        cx.out.log(Level::Info, format!("handing over to rank {successor}"));
        self.elector.abstain(cx.now.mono);
        for rank in candidates {
            if let Some(addrs) = self.members.addrs_of(rank) {
                cx.out.send(addrs, StepDown { epoch: view.epoch, successor }, None);
            }
        }
        Ok(())
    }

    /// Returns the other members of a moncluster-only quorum that could lead it.
    pub(super) fn successors(&self, now: Duration) -> impl Iterator<Item = Rank> {
        let view = self.view.as_ref().filter(|view| view.all_moncluster && !view.learner);
        let may_lead = self.members.others().filter(move |(rank, info)| {
            view.is_some_and(|view| view.members.contains(rank))
                && !self.liveness.is_dead(&info.addrs, now)
                && !self.members.monmap().is_barred(&info.name)
        });
        may_lead.map(|(rank, _)| rank)
    }

    /// Finishes the handover, once a new quorum has formed or the timeout has expired.
    pub(super) fn finish_step_down(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        match self.stepping.take() {
            Some(stepping) => self.after_step_down(cx, stepping.then),
            None => Ok(()),
        }
    }

    pub(super) fn tick_step_down(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        match self.stepping {
            Some(stepping) if cx.now.mono >= stepping.deadline => self.finish_step_down(cx),
            Some(_) => self.continue_step_down(cx),
            None => Ok(()),
        }
    }

    pub(super) fn step_down_deadline(&self) -> Option<Duration> {
        self.stepping.map(|stepping| stepping.deadline)
    }

    /// Handles the announcement that the leader steps down, or that a peon leaves the quorum.
    pub(super) fn handle_step_down(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &StepDown,
    ) -> Result<(), Halt> {
        if self.view.as_ref().is_some_and(|view| view.is_leader && view.epoch == m.epoch) {
            return self.lost_peer(cx, from, "it left the quorum");
        }
        let of_our_leader = self.view.as_ref().is_some_and(|view| {
            view.epoch == m.epoch && view.leader_addrs == *from && self.role == Role::Peon
        });
        if !of_our_leader {
            return Ok(());
        }
        if self.members.me() == Some(m.successor) {
            cx.out.log(Level::Info, "the leader hands over to this monitor");
            self.with_elector(cx, |elector, cx, input| elector.start(cx, input));
        } else {
            self.with_elector(cx, |elector, cx, input| elector.expect_successor(cx, input, m.successor));
        }
        Ok(())
    }
}

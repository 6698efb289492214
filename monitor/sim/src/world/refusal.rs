//! A scripted fault: a peon rejects the leader in the middle of a proposal. The leader collects again in the same
//! epoch, while an accept under its first proposal number is still in flight.
//!
//! ```text
//! old      leads, dies                         leads again, collects p      offers v under p | refused: collects p2
//! brief           leads, collects q, dies                                                    |
//! stubborn            promises q                    its refusal is slow ----------------------'  promises p2 only
//! slow                                                     accepts v under p: slow --------------------> too late
//! ```
//!
//! This needs a number q above p, so `brief` must have the higher rank. It also needs five members, so that phase 1
//! can finish without `stubborn`, and a majority needs one of the slow members.

use std::time::Duration;

use super::faults::Repair;
use super::scripted::POLL_INTERVAL;
use super::{SimEvent, World};
use crate::process::Process;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Refusal {
    until: Duration,
    old: usize,
    brief: usize,
    stubborn: usize,
    stage: Stage,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Stage {
    /// The old leader is dead, and an election is pending.
    Vacant,
    /// `brief` leads, and only `stubborn` receives its messages.
    Brief,
    /// `brief` is dead, and `old` must lead again.
    Again,
    /// `old` leads, and has collected from all but `stubborn`.
    Collected { pn: u64 },
    /// `old` has proposed a value.
    Offered { pn: u64 },
    /// `old` has received the rejection.
    Refused { pn: u64 },
}

/// Time limit of the whole fault.
const FAULT_TIMEOUT: Duration = Duration::from_secs(4);
/// Delay of the refusal and of late messages.
const REFUSAL: Duration = Duration::from_millis(30);
const TOO_LATE: Duration = Duration::from_millis(90);
const SLOWER: Duration = Duration::from_millis(400);

impl<P: Process> World<P> {
    /// Begins the fault. Returns false if that is impossible now.
    pub(super) fn begin_refusal(&mut self) -> bool {
        let Some(old) = self.leader() else { return false };
        let members = self.full_moncluster_quorum(old);
        let &[lowest, brief, stubborn, _, _, ..] = &members[..] else { return false };
        if lowest != old {
            return false;
        }
        let until = self.now + FAULT_TIMEOUT;
        self.kill_until(old, false, until);
        self.poll_refusal(Refusal { until, old, brief, stubborn, stage: Stage::Vacant });
        true
    }

    fn poll_refusal(&mut self, refusal: Refusal) {
        self.schedule(self.now + POLL_INTERVAL, SimEvent::Repair(Repair::Refusal(refusal)));
    }

    pub(super) fn refusal(&mut self, mut refusal: Refusal) {
        if self.faults_ended || self.now > refusal.until {
            return self.end_refusal(&refusal);
        }
        match self.next_stage(&refusal) {
            Some(stage) => refusal.stage = stage,
            None if self.is_hopeless(&refusal) => return self.end_refusal(&refusal),
            None => {}
        }
        self.poll_refusal(refusal);
    }

    /// Continues with the next stage when the condition of this one is met.
    fn next_stage(&mut self, refusal: &Refusal) -> Option<Stage> {
        let Refusal { until, old, brief, stubborn, .. } = *refusal;
        let rest: Vec<usize> =
            (0..self.nodes.len()).filter(|n| ![old, brief, stubborn].contains(n)).collect();
        match refusal.stage {
            Stage::Vacant if self.leads(brief) => {
                self.cut(rest.into_iter().map(|other| (brief, other)).collect(), until);
                self.start(old);
                Some(Stage::Brief)
            }
            Stage::Brief
                if self.promised(stubborn) == self.promised(brief)
                    && self.promised(brief) > self.promised(old) =>
            {
                self.kill_until(brief, false, until);
                Some(Stage::Again)
            }
            Stage::Again if self.leads(old) => {
                self.net.clogged.insert((stubborn, old), REFUSAL);
                (self.paxos_state(old) == "active").then(|| Stage::Collected { pn: self.promised(old) })
            }
            Stage::Collected { pn } => {
                self.write_without_reply(old);
                // Delay enough of the others that the rest is not a majority.
                let size = self.nodes[old].core()?.consensus().monmap().size();
                for slow in rest.into_iter().skip(size / 2 + 1 - 2) {
                    self.net.clogged.insert((slow, old), TOO_LATE);
                }
                self.net.clogged.remove(&(stubborn, old));
                Some(Stage::Offered { pn })
            }
            Stage::Offered { pn } => {
                // Members that have accepted receive nothing for a while.
                for slow in rest {
                    if self.net.clogged.contains_key(&(slow, old)) && self.accepted(slow) == pn {
                        self.net.clogged.insert((old, slow), SLOWER);
                    }
                }
                (self.promised(old) > pn).then_some(Stage::Refused { pn })
            }
            Stage::Refused { .. } if self.promised(stubborn) == self.promised(old) => {
                // It has promised, and does not receive the proposal.
                self.net.clogged.insert((old, stubborn), SLOWER);
                None
            }
            _ => None,
        }
    }

    fn is_hopeless(&self, refusal: &Refusal) -> bool {
        match refusal.stage {
            Stage::Vacant | Stage::Again => false,
            Stage::Brief => !self.leads(refusal.brief),
            Stage::Collected { .. } | Stage::Offered { .. } => !self.leads(refusal.old),
            Stage::Refused { pn } => {
                !self.leads(refusal.old)
                    || self.paxos_state(refusal.old) == "active" && self.accepted(refusal.old) > pn
            }
        }
    }

    fn end_refusal(&mut self, refusal: &Refusal) {
        let Refusal { old, .. } = *refusal;
        self.net.clogged.retain(|(from, to), _| *from != old && *to != old);
    }
}

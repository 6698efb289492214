//! A scripted fault: two leaders die one after the other, each with its own value for the same version. The third must
//! find out which of the two may have been chosen.
//!
//! ```text
//! first    leads, offers v under p: only it accepts | dies                                    starts again: has v, p
//! second                                              leads, offers w under q > p | commits w, dies
//! others                                                          accept w, and never hear of the commit: have w, q
//! ```
//!
//! It needs three members. The third leader collects v under p as well as w under q. That must be the first leader
//! itself, with the lowest rank of all that remain. So among five or more members, those with the lowest ranks may
//! first die for a moment: a leader stays when they return.

use std::time::Duration;

use super::faults::Repair;
use super::scripted::POLL_INTERVAL;
use super::{SimEvent, World};
use crate::process::Process;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Succession {
    until: Duration,
    members: Vec<usize>,
    first: usize,
    stage: Stage,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Stage {
    /// The lowest ranks are dead. Waiting for a leader with a full quorum after their return.
    Prelude,
    /// The first leader has been sent a write, and no peer receives its messages.
    Offered,
    /// The first leader is dead, with its own value for this version. An election is pending.
    Vacant { version: u64 },
    /// The second leader has been sent a write.
    Second { second: usize, version: u64 },
}

/// Time limit of the whole fault.
const FAULT_TIMEOUT: Duration = Duration::from_secs(6);
/// Number of ranks that die first, and for how long.
const DEPOSED: usize = 2;
const AWAY: Duration = Duration::from_millis(500);

impl<P: Process> World<P> {
    /// Begins the fault. Returns false if that is impossible now.
    pub(super) fn begin_succession(&mut self, with_prelude: bool) -> bool {
        let Some(first) = self.leader() else { return false };
        let members = self.full_moncluster_quorum(first);
        if members.len() < 3 || self.paxos_state(first) != "active" {
            return false;
        }
        let until = self.now + FAULT_TIMEOUT;
        let stage = if with_prelude && members.len() > 2 * DEPOSED {
            for node in &members[..DEPOSED] {
                self.kill_until(*node, false, self.now + AWAY);
            }
            Stage::Prelude
        } else {
            self.write_to_muted_leader(first, &members);
            Stage::Offered
        };
        self.poll_succession(Succession { until, members, first, stage });
        true
    }

    fn write_to_muted_leader(&mut self, first: usize, members: &[usize]) {
        self.delay_messages(first, members);
        self.write_without_reply(first);
    }

    fn poll_succession(&mut self, succession: Succession) {
        self.schedule(self.now + POLL_INTERVAL, SimEvent::Repair(Repair::Succession(succession)));
    }

    pub(super) fn succession(&mut self, mut succession: Succession) {
        let Succession { until, first, .. } = succession;
        if self.faults_ended || self.now > until {
            return self.end_succession(&succession);
        }
        match succession.stage {
            Stage::Prelude => {
                let leader = self.leader().filter(|leader| self.paxos_state(*leader) == "active");
                if let Some(leader) = leader.filter(|leader| !self.full_moncluster_quorum(*leader).is_empty())
                {
                    self.write_to_muted_leader(leader, &succession.members);
                    (succession.first, succession.stage) = (leader, Stage::Offered);
                }
            }
            Stage::Offered if !self.leads(first) => return self.end_succession(&succession),
            Stage::Offered => {
                let Some(version) = self.undecided(first) else { return self.poll_succession(succession) };
                self.kill_until(first, false, until);
                succession.stage = Stage::Vacant { version };
            }
            Stage::Vacant { version } => {
                let next = self.leader().filter(|leader| *leader != first);
                if let Some(second) = next.filter(|second| self.paxos_state(*second) == "active") {
                    if self.committed(second) >= version {
                        return self.end_succession(&succession);
                    }
                    self.write_without_reply(second);
                    succession.stage = Stage::Second { second, version };
                }
            }
            Stage::Second { second, version } => {
                // Members that have accepted receive nothing more.
                for other in succession.members.clone() {
                    if other != second && self.undecided(other) == Some(version) {
                        self.delay_messages(second, &[other]);
                    }
                }
                if self.committed(second) >= version {
                    self.kill_until(second, false, until);
                    self.end_succession(&succession);
                    return self.start(first);
                }
                if !self.leads(second) {
                    return self.end_succession(&succession);
                }
            }
        }
        self.poll_succession(succession);
    }

    /// Delays a member's messages to `listeners` until after it has died.
    fn delay_messages(&mut self, speaker: usize, listeners: &[usize]) {
        for listener in listeners {
            if *listener != speaker {
                self.net.clogged.insert((speaker, *listener), FAULT_TIMEOUT * 2);
            }
        }
    }

    fn end_succession(&mut self, succession: &Succession) {
        let Succession { members, .. } = succession;
        self.net.clogged.retain(|(from, to), _| !members.contains(from) || !members.contains(to));
    }
}

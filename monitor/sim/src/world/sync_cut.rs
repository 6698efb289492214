//! A fault that waits for what it brings about: a peon is told to take everything from the others, and dies at some
//! moment in the midst of the copy, while the others go on writing. What it finds at its next start is of no version.

use std::time::Duration;

use mon_core::quorum::ConsensusCommand;
use mon_types::kv::KvRead;

use super::faults::Repair;
use super::{SimEvent, World};
use crate::process::{Process, Request};

/// How far it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SyncCut {
    /// When it is given up.
    until: Duration,
    node: usize,
    /// How long the copy may go on.
    mercy: Duration,
    /// When the copy was seen first.
    seen: Option<Duration>,
}

/// How often it looks around.
const GLANCE: Duration = Duration::from_millis(2);
/// How long all of it may take.
const PATIENCE: Duration = Duration::from_secs(8);
/// How long the killed one is away.
const AWAY: Duration = Duration::from_millis(200);

impl<P: Process> World<P> {
    /// Begins it; says whether it can be.
    pub(super) fn begin_sync_cut(&mut self, node: usize, mercy: Duration) -> bool {
        let Some(leader) = self.leader() else { return false };
        if node == leader || !self.whole_quorum(leader).contains(&node) || !self.nodes[node].is_live() {
            return false;
        }
        self.ask(node, Request::Consensus(ConsensusCommand::SyncForce));
        self.plan_for(self.now + AWAY, SimEvent::Repair(Repair::Restart(node)));
        self.wait_for_copy(SyncCut { until: self.now + PATIENCE, node, mercy, seen: None });
        true
    }

    fn wait_for_copy(&mut self, cut: SyncCut) {
        self.plan_for(self.now + GLANCE, SimEvent::Repair(Repair::SyncCut(cut)));
    }

    pub(super) fn sync_cut(&mut self, mut cut: SyncCut) {
        if self.calm || self.now > cut.until {
            return;
        }
        // A memory store cannot fail.
        let copies = self.nodes[cut.node].store.read("mon_sync", "in_sync").is_ok_and(|mark| mark.is_some());
        if copies {
            let seen = *cut.seen.get_or_insert(self.now);
            if self.now >= seen + cut.mercy {
                self.strike_down(cut.node, false, self.now + AWAY);
                return;
            }
        } else if cut.seen.is_some() {
            // It was quicker.
            return;
        }
        self.wait_for_copy(cut);
    }
}

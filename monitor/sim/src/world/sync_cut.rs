//! A scripted fault: a peon gets `sync_force`, and is killed at some point during the copy while the others keep
//! writing. At its next start its store matches no version.

use std::time::Duration;

use mon_core::quorum::ConsensusCommand;
use mon_types::kv::KvRead;

use super::faults::Repair;
use super::{SimEvent, World};
use crate::process::{Process, Request};

/// The state of the fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SyncCut {
    /// When the fault is abandoned.
    until: Duration,
    node: usize,
    /// How long the copy may run before the kill.
    kill_after: Duration,
    /// When the copy was first seen.
    seen: Option<Duration>,
}

/// Interval between checks for the copy.
const SYNC_POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Time limit of the whole fault.
const FAULT_TIMEOUT: Duration = Duration::from_secs(8);
/// How long the killed peon is down.
const AWAY: Duration = Duration::from_millis(200);

impl<P: Process> World<P> {
    /// Begins the fault. Returns false if that is impossible now.
    pub(super) fn begin_sync_cut(&mut self, node: usize, mercy: Duration) -> bool {
        let Some(leader) = self.leader() else { return false };
        if node == leader
            || !self.full_moncluster_quorum(leader).contains(&node)
            || !self.nodes[node].is_live()
        {
            return false;
        }
        self.send_request(node, Request::Consensus(ConsensusCommand::SyncForce));
        self.schedule(self.now + AWAY, SimEvent::Repair(Repair::Restart(node)));
        self.wait_for_copy(SyncCut { until: self.now + FAULT_TIMEOUT, node, kill_after: mercy, seen: None });
        true
    }

    fn wait_for_copy(&mut self, cut: SyncCut) {
        self.schedule(self.now + SYNC_POLL_INTERVAL, SimEvent::Repair(Repair::SyncCut(cut)));
    }

    pub(super) fn sync_cut(&mut self, mut cut: SyncCut) {
        if self.faults_ended || self.now > cut.until {
            return;
        }
        // A memory store cannot fail.
        let copies = self.nodes[cut.node].store.read("mon_sync", "in_sync").is_ok_and(|mark| mark.is_some());
        if copies {
            let seen = *cut.seen.get_or_insert(self.now);
            if self.now >= seen + cut.kill_after {
                self.kill_until(cut.node, false, self.now + AWAY);
                return;
            }
        } else if cut.seen.is_some() {
            // The sync finished first.
            return;
        }
        self.wait_for_copy(cut);
    }
}

//! A scripted fault: a leader can still receive, but not send. It puts a forwarded write into a value that no other
//! member receives. The others elect a new leader, and the peon forwards the same write again. Then the old leader
//! returns as a peon with the operation, and must leave it to the peon that forwarded it.

use std::time::Duration;

use super::World;
use crate::process::Process;

/// How long the leader cannot send: until another one has led for a while.
const AWAY: Duration = Duration::from_secs(8);

impl<P: Process> World<P> {
    /// Begins the fault, with a write through a random peon. Returns false if that is impossible now.
    pub(super) fn mute_leader(&mut self, lot: usize) -> bool {
        let Some(leader) = self.leader() else { return false };
        let mut peons = self.full_moncluster_quorum(leader);
        peons.retain(|member| *member != leader && self.nodes[*member].is_live());
        if peons.len() < 2 || self.paxos_state(leader) != "active" {
            return false;
        }
        let others = (0..self.nodes.len()).filter(|other| *other != leader);
        self.cut(others.map(|other| (leader, other)).collect(), self.now + AWAY);
        self.write_without_reply(peons[lot % peons.len()]);
        true
    }
}

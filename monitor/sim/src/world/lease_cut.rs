//! A scripted fault for leases. A peon's wall clock is set back, and the peon is cut off. The leader dies, and the
//! next leader continues without both as soon as the peon's lease must have expired. The peon times its leader out
//! only some seconds later. Until then only the lease keeps it from serving stale data.
//!
//! It needs five members, as three must remain.

use std::time::Duration;

use super::World;
use crate::node::name;
use crate::process::Process;

/// How long the leader is down and the peon cut off: until the peon has timed the leader out.
const CUT: Duration = Duration::from_secs(12);
/// How far the wall clock is set back.
const SET_BACK_MS: i64 = 60_000;

impl<P: Process> World<P> {
    /// Begins the fault with a random peon. Returns false if that is impossible now.
    pub(super) fn lease_cut(&mut self, lot: usize) -> bool {
        let Some(leader) = self.leader() else { return false };
        let mut peons = self.full_quorum(leader);
        peons.retain(|member| *member != leader && self.nodes[*member].is_live());
        if !self.plan.config.ceph_mon_rule || peons.len() < 4 || self.paxos_state(leader) != "active" {
            return false;
        }
        let peon = peons[lot % peons.len()];
        self.trace.line(self.now, || format!("the wall clock of {} is set back", name(peon)));
        self.nodes[peon].clock.wall_ms -= SET_BACK_MS;
        let others = (0..self.nodes.len()).filter(|other| *other != peon);
        let links = others.flat_map(|other| [(peon, other), (other, peon)]).collect();
        self.cut(links, self.now + CUT);
        self.kill_until(leader, false, self.now + CUT)
    }
}

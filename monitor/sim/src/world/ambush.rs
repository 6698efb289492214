//! Faults that wait for a leader with a value in flight.

use std::time::Duration;

use mon_core::consensus::Role;
use rand::RngExt;

use super::faults::{Repair, both_directions};
use super::{SimEvent, World};
use crate::node::Node;
use crate::process::Process;

#[derive(Debug, Clone, Copy)]
pub(super) struct Ambush {
    /// When the ambush stops waiting.
    pub(super) until: Duration,
    /// When the fault ends.
    pub(super) end: Duration,
}

/// After this long, the start of a sequence of random poll times no longer affects their distribution.
const POLL_HORIZON: Duration = Duration::from_millis(5);

impl<P: Process> World<P> {
    pub(super) fn ambush(&mut self, ambush: Ambush) {
        let Ambush { until, end } = ambush;
        let Some(leader) = self.leader().filter(|leader| is_busy(&self.nodes[*leader])) else {
            if self.now < until {
                let again = self.next_poll(until);
                self.schedule(again, SimEvent::Repair(Repair::Ambush(ambush)));
            }
            return;
        };
        let count = self.nodes.len();
        if self.rng.random_bool(0.5) {
            let power = self.rng.random();
            self.kill_until(leader, power, end);
        } else {
            let others: Vec<usize> = (0..count).filter(|n| *n != leader).collect();
            let cut = others.into_iter().filter(|_| self.rng.random_bool(0.7)).collect::<Vec<_>>();
            self.cut(cut.into_iter().flat_map(|other| both_directions(leader, other)).collect(), end);
        }
    }

    /// Returns the next random poll time. Times before the next event are skipped, because nothing can have changed
    /// by then.
    fn next_poll(&mut self, until: Duration) -> Duration {
        let is_ambush = |what: &SimEvent| matches!(what, SimEvent::Repair(Repair::Ambush(_)));
        let changes = self.event_queue.next_of(|what| !is_ambush(what)).map_or(until, |at| at.min(until));
        // Much earlier poll times do not affect those near the next event.
        let mut again = self.now.max(changes.saturating_sub(POLL_HORIZON));
        loop {
            again += Duration::from_micros(self.rng.random_range(100..1000));
            if again >= changes {
                return again;
            }
        }
    }
}

fn is_busy<P: Process>(node: &Node<P>) -> bool {
    node.core().is_some_and(|core| {
        core.consensus().role() == Role::Leader && core.consensus().paxos_state().starts_with("updating")
    })
}

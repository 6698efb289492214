//! Helpers of scripted faults, which poll the state of processes and disks, and request writes.

use std::time::Duration;

use mon_core::consensus::Role;
use mon_types::kv::KvRead;

use super::World;
use crate::history::{Action, Key, Operation, Outcome};
use crate::node::{index_of, name};
use crate::process::{Process, Request};

/// How often scripted faults check the state.
pub(super) const POLL_INTERVAL: Duration = Duration::from_micros(60);

impl<P: Process> World<P> {
    /// Returns the machines of all members by rank, if this leader has all of them in a moncluster-only quorum.
    /// Otherwise returns an empty list.
    pub(super) fn full_moncluster_quorum(&self, leader: usize) -> Vec<usize> {
        let view = self.nodes[leader].core().and_then(|core| core.consensus().view());
        if view.is_some_and(|view| view.all_moncluster) { self.full_quorum(leader) } else { Vec::new() }
    }

    pub(super) fn full_quorum(&self, leader: usize) -> Vec<usize> {
        let Some(consensus) = self.nodes[leader].core().map(P::consensus) else { return Vec::new() };
        let map = consensus.monmap();
        match consensus.view() {
            Some(view) if view.members.len() == map.size() => {
                map.ranks.iter().map(|name| index_of(name)).collect()
            }
            Some(_) | None => Vec::new(),
        }
    }

    /// Requests a write whose outcome remains unknown.
    pub(super) fn write_without_reply(&mut self, node: usize) {
        let action = Action::Write(self.clients.fresh_value());
        self.trace.line(self.now, || format!("{} is sent a write", name(node)));
        self.send_request(node, Request::Client(Key(0), action));
        self.clients.history.push(Operation {
            client: usize::MAX,
            key: Key(0),
            action,
            invoked: self.now,
            returned: Duration::MAX,
            outcome: Outcome::Unknown,
        });
    }

    pub(super) fn leads(&self, node: usize) -> bool {
        self.nodes[node].core().is_some_and(|core| core.consensus().role() == Role::Leader)
    }

    pub(super) fn paxos_state(&self, node: usize) -> &'static str {
        self.nodes[node].core().map_or("", |core| core.consensus().paxos_state())
    }

    pub(super) fn promised(&self, node: usize) -> u64 {
        self.number(node, "accepted_pn")
    }

    pub(super) fn accepted(&self, node: usize) -> u64 {
        self.number(node, "pending_pn")
    }

    /// Returns the version that this member has accepted without knowing whether it was chosen.
    pub(super) fn undecided(&self, node: usize) -> Option<u64> {
        let next = self.committed(node) + 1;
        let is_there = |version: u64| {
            self.nodes[node].store.read("paxos", &version.to_string()).is_ok_and(|value| value.is_some())
        };
        (self.number(node, "pending_v") == next && is_there(next)).then_some(next)
    }

    pub(super) fn committed(&self, node: usize) -> u64 {
        self.number(node, "last_committed")
    }

    fn number(&self, node: usize, key: &str) -> u64 {
        // A memory store cannot fail.
        self.nodes[node].store.read_u64("paxos", key).ok().flatten().unwrap_or(0)
    }
}

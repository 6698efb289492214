//! The second phase of a run: all faults end, and within a time limit the cluster must work again.

use std::time::Duration;

use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_types::monmap::{ElectionStrategy, MonMap};

use super::World;
use crate::history::{Action, Key, Outcome};
use crate::node::{Node, name};
use crate::plan::Latencies;
use crate::process::{Process, Request};
use crate::register::stored_map;

/// Time limit for recovery, in simulated time.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

impl<P: Process> World<P> {
    /// Ends all faults. Then all members must form a quorum, accept writes, and have equal stores.
    pub fn heal_and_check(&mut self) {
        self.faults_ended = true;
        self.plan.latencies = Latencies::FAST;
        self.end_all_faults();
        let what_lacks = |world: &Self| world.lacks_quorum();
        // With a ceph-mon, elections take longer, and a new leader waits until leases have expired.
        let timeout = if self.plan.config.ceph_mon_rule { RECOVERY_TIMEOUT * 4 } else { RECOVERY_TIMEOUT };
        if let Some(lack) = self.wait_for(timeout, what_lacks) {
            // ceph-mon compares connection scores exactly, so each monitor may be best in some view.
            let by_scores = self.plan.strategy == ElectionStrategy::Connectivity;
            if self.is_unrecoverable() || self.plan.config.ceph_mon_rule && by_scores {
                return;
            }
            return self.violate("liveness: quorum", lack);
        }
        self.clients.abandon_all();
        for n in 0..10 {
            let fresh = self.clients.fresh_value();
            if !self.write_and_wait(Action::Write(fresh), timeout) {
                return self.violate("liveness: writes", format!("fresh write {n} was not acknowledged"));
            }
        }
        let unequal = |world: &Self| world.lagging_member();
        if let Some(lack) = self.wait_for(RECOVERY_TIMEOUT, unequal) {
            return self.violate("liveness: catching up", lack);
        }
        self.read_everything();
        if let Some(lack) = self.wait_for(RECOVERY_TIMEOUT, Self::users_waiting_for) {
            return self.violate("liveness: users", lack);
        }
        if let Some(what) = self.unauthorized_write() {
            self.violate("caps", what);
        }
        // Drills need a cluster in which nothing else happens.
        if self.plan.daemons {
            self.drill_failover()
        } else {
            self.drill()
        }
        if self.plan.daemons && self.plan.seed % 4 == 3 && self.violation.is_none() {
            self.drill_hosts();
        }
        if self.plan.daemons && self.plan.seed % 4 == 1 && self.violation.is_none() {
            self.drill_clocks();
        }
    }

    fn end_all_faults(&mut self) {
        for (from, to) in self.net.restore_all() {
            self.release(from, to);
        }
        for node in 0..self.nodes.len() {
            self.nodes[node].slow_until = Duration::ZERO;
            self.nodes[node].hung_until = Duration::ZERO;
            self.nodes[node].write_fails = false;
            self.speed_up_disk(node);
            self.free_disk(node);
            if self.plan.config.ceph_mon_rule {
                // ceph-mon leases expire by the wall clock, so a peon whose clock is ahead never serves reads.
                self.nodes[node].clock.wall_ms = 0;
            }
            if self.nodes[node].paused {
                self.resume(node);
            }
            if self.nodes[node].process.is_none() && self.nodes[node].incarnation > 0 {
                self.start(node);
            }
            if std::mem::take(&mut self.nodes[node].exited) && self.nodes[node].process.is_some() {
                self.send_request(node, Request::Consensus(ConsensusCommand::QuorumEnter));
            }
        }
    }

    /// Runs until nothing is missing or the time limit has passed. Returns what is still missing.
    pub(super) fn wait_for(
        &mut self,
        timeout: Duration,
        lack: impl Fn(&Self) -> Option<String>,
    ) -> Option<String> {
        let end = self.now + timeout;
        loop {
            let missing = lack(self)?;
            if self.violation.is_some() {
                return None;
            }
            if self.event_queue.next_at().is_none_or(|at| at > end) {
                self.now = self.now.max(end);
                return Some(missing);
            }
            self.step();
        }
    }

    /// Whether too few members of the newest monmap exist, because the administrator added a machine that had
    /// exited permanently while it was being removed.
    fn is_unrecoverable(&self) -> bool {
        let maps = self.nodes.iter().filter_map(|node| stored_map(&node.store).ok().flatten());
        let Some(map) = maps.max_by_key(|map| map.epoch) else { return false };
        // A monitor that exited although its own monmap still contains it is not excused.
        let let_go = |node: &Node<P>| {
            let own = stored_map(&node.store).ok().flatten();
            node.gone && own.is_some_and(|own| own.rank_of(&node.identity.name).is_none())
        };
        let voters = self.nodes.iter().filter(|node| map.rank_of(&node.identity.name).is_some());
        voters.filter(|node| !let_go(node)).count() < map.size() / 2 + 1
    }

    /// Returns why not all members are in quorum, or `None` if they are.
    pub(super) fn lacks_quorum(&self) -> Option<String> {
        let Some(leader) = self.leader() else { return Some("there is no leader".into()) };
        let Some(consensus) = self.nodes[leader].core().map(|core| core.consensus()) else {
            return Some("there is no leader".into());
        };
        let map = consensus.monmap();
        for (index, node) in self.nodes.iter().enumerate() {
            let voter = map.rank_of(&node.identity.name);
            let Some(core) = node.core() else {
                // A member whose machine is gone permanently cannot join.
                continue;
            };
            let (role, epoch) = (core.consensus().role(), core.consensus().epoch());
            let in_it = matches!(role, Role::Leader | Role::Peon) && epoch == consensus.epoch();
            if voter.is_some() && !in_it {
                return Some(format!("{} is {} in epoch {epoch}", name(index), role.as_str()));
            }
            let follows = consensus.learners().contains_key(&node.identity.name);
            let is_removed = voter.is_none() && !follows && core.consensus().has_ever_joined();
            if is_removed
                && self.may_learn(index)
                && !self.may_look_copied(index, map, core.consensus().monmap())
            {
                return Some(format!("{} was removed and continues as {}", name(index), role.as_str()));
            }
            if voter.is_some_and(|rank| !consensus.view().is_some_and(|view| view.members.contains(&rank))) {
                return Some(format!("{} is not in the quorum", name(index)));
            }
        }
        (!consensus.can_propose()).then(|| format!("{} is {}", name(leader), consensus.paxos_state()))
    }

    /// Whether a monitor with the monmap `old` may take `new` for that of a copied store, and ignore it. If a majority was
    /// replaced, only the time of the change tells the two apart, which fails if a member's clock is behind this one's.
    fn may_look_copied(&self, node: usize, new: &MonMap, old: &MonMap) -> bool {
        old.ranks.iter().filter(|name| new.rank_of(name).is_none()).count() >= old.majority()
            && (self.nodes.iter()).any(|other| {
                new.rank_of(&other.identity.name).is_some()
                    && other.clock.wall_ms < self.nodes[node].clock.wall_ms
            })
    }

    /// Whether a member of this monitor's own monmap is left to send it one without it. Only real sessions
    /// reconnect after the other side has closed.
    fn may_learn(&self, node: usize) -> bool {
        let Some(core) = self.nodes[node].core() else { return false };
        let map = core.consensus().monmap();
        let runs = |other: &usize| {
            *other != node
                && self.nodes[*other].is_live()
                && self.nodes[*other]
                    .core()
                    .is_some_and(|core| core.consensus().monmap().rank_of(&name(node)).is_none())
                && (self.wire.is_some() || self.has_session(node, *other))
        };
        (0..self.nodes.len()).filter(runs).any(|other| map.rank_of(&name(other)).is_some())
    }

    pub(super) fn lagging_member(&self) -> Option<String> {
        let leader = self.leader()?;
        let last = self.nodes[leader].core()?.consensus().last_committed();
        let map = self.nodes[leader].core()?.consensus().monmap();
        for (index, node) in self.nodes.iter().enumerate() {
            let Some(core) = node.core() else { continue };
            let takes_part =
                map.rank_of(&node.identity.name).is_some() || core.consensus().role() == Role::Learner;
            let has = core.consensus().last_committed();
            if takes_part && has != last {
                return Some(format!("{} has {has}, not {last}", name(index)));
            }
        }
        None
    }

    pub(super) fn write_and_wait(&mut self, action: Action, timeout: Duration) -> bool {
        let end = self.now + timeout;
        while self.now < end && self.violation.is_none() {
            let Some(leader) = self.leader() else {
                self.now += Duration::from_millis(10);
                self.wait_for(Duration::from_millis(10), |_| Some(String::new()));
                continue;
            };
            let id = self.send_request(leader, Request::Client(Key(0), action));
            self.clients.expect(0, id, self.now, Key(0), action);
            let open = |world: &Self| world.clients.open(id).map(|_| String::new());
            let answered = self.wait_for(Duration::from_secs(3), open).is_none();
            if answered
                && self
                    .clients
                    .history
                    .last()
                    .is_some_and(|last| last.action == action && last.outcome == Outcome::Written)
            {
                return true;
            }
            // Rejected or lost. Advance the time even if no event is pending.
            self.clients.abandon_all();
            self.now += Duration::from_millis(10);
        }
        self.violation.is_some()
    }

    /// Reads all registers through every running member, as the last operations of the history.
    fn read_everything(&mut self) {
        if self.plan.config.ceph_mon_rule {
            // A peon whose wall clock is ahead of its leader's never has a lease.
            return;
        }
        for node in 0..self.nodes.len() {
            let serves = self.nodes[node].core().is_some_and(|core| core.consensus().view().is_some());
            if !serves {
                continue;
            }
            for key in 0..self.plan.keys {
                let id = self.send_request(node, Request::Client(Key(key), Action::Read));
                self.clients.expect(0, id, self.now, Key(key), Action::Read);
                // A monitor that only now learns of its removal exits without replying.
                let life = self.nodes[node].incarnation;
                let open = |world: &Self| {
                    let runs = world.nodes[node].incarnation == life && world.nodes[node].process.is_some();
                    world.clients.open(id).filter(|_| runs).map(|_| String::new())
                };
                if self.wait_for(RECOVERY_TIMEOUT, open).is_some() {
                    return self.violate("liveness: reads", format!("{} does not answer a read", name(node)));
                }
            }
        }
    }
}

//! The last phase of a run: in a healthy cluster, one fault happens at a time, and recovery has a time limit.
//! During random faults no timing can be required, but here anything that takes too long or happens needlessly is
//! detected.
//!
//! Every run checks that a quorum stays as it is and that a write takes one round. With the whole monitor it also
//! checks commands (`command_checks.rs`). Every other run does one of the drills.

mod catalogue;

use std::time::Duration;

use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_types::id::Epoch;
use mon_types::kv::KvRead;
use mon_types::monmap::ElectionStrategy;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use self::catalogue::{
    Bounds, CEPH_MON_BOUNDS, Drill, ELECTION_BACKOFF_MAX, HUNG_DISK_MAX, MONCLUSTER_BOUNDS, NETSPLIT_MAX,
    SHORT, STALLS_REMEMBERED,
};
use super::faults::both_directions;
use super::{SimEvent, World};
use crate::history::Action;
use crate::node::name;
use crate::plan::Latencies;
use crate::process::{Process, Request};

/// A quorum that includes all members.
#[derive(Debug, Clone, PartialEq, Eq)]
struct FullQuorum {
    leader: usize,
    epoch: Epoch,
    peons: Vec<usize>,
}

impl<P: Process> World<P> {
    /// Runs the drill phase.
    pub(super) fn drill(&mut self) {
        let ceph_mon_rule = self.plan.config.ceph_mon_rule;
        let mut bounds = if ceph_mon_rule { CEPH_MON_BOUNDS } else { MONCLUSTER_BOUNDS };
        if self.plan.strategy == ElectionStrategy::Connectivity {
            // After a start, views must agree first, and a member that missed the first election waits for the leader's
            // next one.
            bounds.together += ELECTION_BACKOFF_MAX;
        }
        // All faults have ended, and no member must be replaced any more.
        self.event_queue.retain(|event| !matches!(event, SimEvent::Repair(_)));
        let _late = self.wait_for(bounds.together, Self::pending_join);
        self.run_for(Duration::from_secs(2));
        let Some(mut before) = self.stable_quorum() else { return };
        self.rest_for(bounds.rest, bounds);
        let has_jumped = self.nodes[before.leader].clock.wall_ms != 0;
        let is_explained = |now: &FullQuorum| {
            now.peons.len() > before.peons.len() || has_jumped && now.epoch != before.epoch
        };
        if let Some(changed) = self.stable_quorum().filter(is_explained) {
            // By now, members that were being added have joined, and a leader whose clock jumped has stepped down.
            // It wins again if all others have just stepped down too.
            before = changed;
            self.rest_for(bounds.rest, bounds);
        }
        if self.stable_quorum().as_ref() != Some(&before) {
            return self.fail_drill("rest", format!("{before:?} became {:?}", self.stable_quorum()));
        }
        self.write_in_time("rest", bounds.write);
        if let Some(lack) = self.wait_for(bounds.write, Self::lagging_member) {
            return self.fail_drill("rest", format!("after a write {lack}"));
        }
        self.check_commands();
        // The leader may be proposing the last command's audit entry.
        let _busy = self.wait_for(bounds.write, Self::lacks_quorum);
        if self.stable_quorum().as_ref() != Some(&before) {
            return self.fail_drill("commands", format!("{before:?} became {:?}", self.stable_quorum()));
        }
        let mut rng = ChaCha8Rng::seed_from_u64(self.plan.seed ^ 0x0064_7269_6c6c);
        if self.violation.is_some() || rng.random() {
            return;
        }
        if let Some(lack) = self.wait_for(STALLS_REMEMBERED, Self::extended_timeouts) {
            return self.fail_drill("rest", lack);
        }
        let members = before.peons.len() + 1;
        let by_scores = self.plan.strategy == ElectionStrategy::Connectivity;
        let suits = |drill: &Drill| drill.suits(members, ceph_mon_rule, by_scores);
        let drills: Vec<Drill> = Drill::ALL.into_iter().filter(suits).collect();
        let drill = drills[rng.random_range(0..drills.len())];
        let peon = before.peons.get(rng.random_range(0..members)).or_else(|| before.peons.first()).copied();
        // The daemon reconnects by itself, but this network only for a message, and peons may have none for each other.
        for (index, one) in before.peons.iter().enumerate() {
            before.peons[..index].iter().for_each(|other| self.try_connect(*one, *other));
        }
        if drill.elects() {
            self.run_for(ELECTION_BACKOFF_MAX.saturating_sub(bounds.rest));
        }
        self.trace.line(self.now, || format!("DRILL {drill:?}"));
        self.run_drill(drill, &before, peon.unwrap_or(before.leader), bounds);
        if self.violation.is_some() {
            return;
        }
        let together = self.wait_for(bounds.together, Self::lacks_quorum);
        if let Some(lack) = together.or_else(|| self.wait_for(bounds.together, Self::lagging_member)) {
            self.fail_drill(drill, lack);
        }
    }

    fn run_drill(&mut self, drill: Drill, initial: &FullQuorum, peon: usize, bounds: Bounds) {
        let FullQuorum { leader, epoch, .. } = *initial;
        let begun = self.now;
        let end = begun + bounds.away;
        let count = self.nodes.len();
        let others = |node: usize| (0..count).filter(move |other| *other != node);
        match drill {
            Drill::LeaderStops => {
                self.pause(leader, end);
                self.expect_new_leader(drill, leader, bounds.silence, bounds);
            }
            Drill::LeaderCut => {
                self.cut(others(leader).flat_map(|other| both_directions(leader, other)).collect(), end);
                self.expect_new_leader(drill, leader, bounds.silence, bounds);
                let leads = |world: &Self| {
                    world.role_of(leader).filter(|role| *role == Role::Leader).map(|_| String::new())
                };
                let left = (begun + bounds.peon_silent + SHORT).saturating_sub(self.now);
                if self.wait_for(left, leads).is_some() {
                    return self
                        .fail_drill(drill, format!("{} still leads without a majority", name(leader)));
                }
            }
            Drill::LeaderDies => {
                self.kill_until(leader, false, end);
                self.expect_new_leader(drill, leader, bounds.successor, bounds);
            }
            Drill::PeonCut => {
                self.cut(others(peon).flat_map(|other| both_directions(peon, other)).collect(), end);
                self.expect_leader_continues(drill, initial, peon, bounds.peon_silent, bounds);
            }
            Drill::PeonDies => {
                self.kill_until(peon, false, end);
                self.expect_leader_continues(drill, initial, peon, bounds.peon_gone, bounds);
            }
            Drill::LinkCut => {
                self.cut(both_directions(leader, peon), end);
                self.expect_leader_continues(drill, initial, peon, bounds.peon_silent, bounds);
            }
            Drill::Netsplit => {
                let end = begun + NETSPLIT_MAX + bounds.away;
                self.cut(both_directions(leader, peon), end);
                self.expect_new_leader(drill, leader, NETSPLIT_MAX, bounds);
                if let Some(lack) =
                    self.wait_for((begun + NETSPLIT_MAX).saturating_sub(self.now), Self::lacks_quorum)
                {
                    return self.fail_drill(drill, lack);
                }
                let formed = self.stable_quorum();
                self.rest_for(end.saturating_sub(self.now), bounds);
                if self.stable_quorum() != formed {
                    return self.fail_drill(drill, format!("{formed:?} became {:?}", self.stable_quorum()));
                }
            }
            Drill::LeaderDiskHangs => {
                self.hang_disk(leader, end + HUNG_DISK_MAX);
                let fresh = self.clients.fresh_value();
                self.write_and_wait(Action::Write(fresh), SHORT);
                self.expect_new_leader(
                    drill,
                    leader,
                    (begun + HUNG_DISK_MAX).saturating_sub(self.now),
                    bounds,
                );
                self.run_for((end + HUNG_DISK_MAX).saturating_sub(self.now));
            }
            Drill::PeonDiskHangs => {
                self.hang_disk(peon, end + HUNG_DISK_MAX);
                self.expect_leader_continues(drill, initial, peon, HUNG_DISK_MAX, bounds);
                self.run_for((end + HUNG_DISK_MAX).saturating_sub(self.now));
            }
            Drill::StepDown => {
                self.send_request(leader, Request::Consensus(ConsensusCommand::StepDown));
                self.expect_new_leader(drill, leader, bounds.handover, bounds);
            }
            Drill::Exit => {
                self.send_request(peon, Request::Consensus(ConsensusCommand::QuorumExit));
                self.expect_leader_continues(drill, initial, peon, bounds.peon_silent, bounds);
                self.send_request(peon, Request::Consensus(ConsensusCommand::QuorumEnter));
            }
            Drill::SlowDisks => {
                self.rejoin_in(
                    drill,
                    Latencies { sync: (2_000_000, 2_000_000), ..Latencies::FAST },
                    initial,
                    peon,
                );
            }
            Drill::DistantSites => {
                self.rejoin_in(
                    drill,
                    Latencies { delay: (50_000, 50_000), ..Latencies::FAST },
                    initial,
                    peon,
                );
                self.rejoin_far_away(drill);
            }
            Drill::Blackout => {
                let obeys = (0..count).any(|node| self.has_forced_sync(node));
                for node in 0..count {
                    self.kill_until(node, true, begun + Duration::from_millis(500));
                }
                self.run_for(Duration::from_secs(1));
                if let Some(lack) = self.wait_for(bounds.together, Self::lacks_quorum) {
                    return self.fail_drill(drill, lack);
                }
                self.write_in_time(drill, bounds.write);
                if !obeys {
                    self.best_must_lead(drill, epoch);
                }
            }
        }
        if self.violation.is_none() && end > self.now && drill != Drill::Blackout && drill != Drill::StepDown
        {
            self.run_for(end - self.now);
        }
    }

    /// Restarts a peon under high latency. The quorum must admit it within a few elections, and then stay stable.
    fn rejoin_in(&mut self, drill: Drill, latencies: Latencies, initial: &FullQuorum, peon: usize) {
        const LIMIT: Duration = Duration::from_secs(60);
        // Scores that change during an election can cost further rounds.
        let elections_max = if self.plan.strategy == ElectionStrategy::Connectivity { 4 } else { 2 };
        if self.has_forced_sync(peon) {
            return;
        }
        self.plan.latencies = latencies;
        self.kill_until(peon, false, self.now + SHORT);
        self.run_for(SHORT * 2);
        if let Some(lack) = self.wait_for(LIMIT, Self::lacks_quorum) {
            return self.fail_drill(drill, lack);
        }
        let formed = self.stable_quorum();
        self.run_for(ELECTION_BACKOFF_MAX);
        self.plan.latencies = Latencies::FAST;
        let _in_flight = self.wait_for(ELECTION_BACKOFF_MAX, Self::lacks_quorum);
        let is_quick =
            formed.as_ref().is_some_and(|formed| formed.epoch.0 <= initial.epoch.0 + 2 * elections_max);
        if !is_quick || self.stable_quorum() != formed {
            self.fail_drill(drill, format!("{initial:?} became {formed:?}, then {:?}", self.stable_quorum()));
        }
    }

    /// Raises the round-trip time to 1.5 s, and restarts a peon. It rises in steps, because a jump looks like a
    /// silent leader.
    fn rejoin_far_away(&mut self, drill: Drill) {
        let Some(quorum) = self.stable_quorum().filter(|_| self.violation.is_none()) else { return };
        let Some(peon) = quorum.peons.first().copied().filter(|peon| !self.has_forced_sync(*peon)) else {
            return;
        };
        for delay in (50_000..=750_000).step_by(100_000) {
            self.plan.latencies = Latencies { delay: (delay, delay), ..Latencies::FAST };
            self.run_for(SHORT);
        }
        self.rejoin_in(drill, self.plan.latencies, &quorum, peon);
    }

    /// Checks that another member leads in time and accepts a write.
    fn expect_new_leader(&mut self, drill: Drill, old: usize, within: Duration, bounds: Bounds) {
        let lack = |world: &Self| match world.leader() {
            Some(leader) if leader != old && world.can_propose(leader) => None,
            Some(_) | None => Some(format!("no leader has replaced {}", name(old))),
        };
        if let Some(lack) = self.wait_for(within, lack) {
            return self.fail_drill(drill, format!("{lack} after {within:?}"));
        }
        self.write_in_time(drill, bounds.write);
    }

    /// Checks that the leader continues without a peon in the same epoch, and accepts writes throughout.
    fn expect_leader_continues(
        &mut self,
        drill: Drill,
        initial: &FullQuorum,
        peon: usize,
        within: Duration,
        bounds: Bounds,
    ) {
        let ceph_mon_rule = self.plan.config.ceph_mon_rule;
        if !ceph_mon_rule {
            self.write_in_time(drill, bounds.write);
        }
        // With a ceph-mon the others hold an election, and wait for the leases of the missing members.
        let counts = |world: &Self| match world.leader() {
            Some(leader) if !world.can_propose(leader) => Some(format!("{} waits", name(leader))),
            _ => world.is_in_quorum(peon).then(|| format!("{} is still in the quorum", name(peon))),
        };
        if let Some(lack) = self.wait_for(within, counts) {
            return self.fail_drill(drill, format!("{lack} after {within:?}"));
        }
        if !ceph_mon_rule {
            // As long as the others would wait.
            self.run_for(SHORT);
        }
        self.write_in_time(drill, bounds.write);
        let epoch = self.epoch_of(initial.leader);
        if !ceph_mon_rule && epoch != Some(initial.epoch) {
            self.fail_drill(drill, format!("epoch {} became {epoch:?} for one peon", initial.epoch));
        }
    }

    /// Whether a forced sync is pending, which makes the next start take longer.
    fn has_forced_sync(&self, node: usize) -> bool {
        // A memory store cannot fail.
        self.nodes[node].store.read("mon_sync", "force_sync").is_ok_and(|mark| mark.is_some())
    }

    /// Checks that the best eligible member leads after a restart.
    fn best_must_lead(&mut self, drill: Drill, before: Epoch) {
        let Some(consensus) = self.leader().and_then(|leader| self.nodes[leader].core()).map(P::consensus)
        else {
            return;
        };
        let map = consensus.monmap();
        let may = |name: &&String| !map.disallowed_leaders.contains(*name);
        let best = match map.strategy {
            ElectionStrategy::Classic => map.ranks.first(),
            ElectionStrategy::Disallow => map.ranks.iter().find(may),
            ElectionStrategy::Connectivity => return,
        };
        let leads = consensus.rank().and_then(|rank| map.name_of(rank));
        if leads != best.map(String::as_str) {
            let what = format!("{leads:?} leads, not {best:?}");
            return self.fail_drill(drill, what);
        }
        if consensus.epoch() > Epoch(before.0 + 40) {
            let what = format!("epoch {before} became {}", consensus.epoch());
            self.fail_drill(drill, what);
        }
    }

    fn write_in_time(&mut self, drill: impl std::fmt::Debug, within: Duration) {
        if self.violation.is_some() {
            return;
        }
        let (begun, fresh) = (self.now, self.clients.fresh_value());
        let done = self.write_and_wait(Action::Write(fresh), within * 20);
        let took = self.now.saturating_sub(begun);
        if !done || took > within {
            self.fail_drill(drill, format!("a write takes {took:?}"));
        }
    }

    /// Describes a member that is still being added, which takes an election, or a learner that does not follow yet.
    fn pending_join(&self) -> Option<String> {
        let consensus = self.leader().and_then(|leader| self.nodes[leader].core())?.consensus();
        let comes = |node: &usize| {
            let (machine, name) = (&self.nodes[*node], name(*node));
            let is_awaited = !machine.learner
                || consensus.learners().contains_key(&name) && self.role_of(*node) != Some(Role::Learner);
            machine.is_live() && is_awaited && consensus.monmap().rank_of(&name).is_none()
        };
        (0..self.nodes.len()).find(comes).map(|node| format!("{} has not joined yet", name(node)))
    }

    /// Describes a monitor whose timeouts are still extended for the stalls among the random faults.
    fn extended_timeouts(&self) -> Option<String> {
        let is_extended = |node: &usize| {
            let (machine, now) = (&self.nodes[*node], self.nodes[*node].clock.at(self.now).mono);
            machine.core().is_some_and(|core| !core.consensus().stall_slack(now).is_zero())
        };
        (0..self.nodes.len()).find(is_extended).map(|node| format!("{} extends its timeouts", name(node)))
    }

    fn stable_quorum(&self) -> Option<FullQuorum> {
        if self.lacks_quorum().is_some() {
            return None;
        }
        let leader = self.leader()?;
        let consensus = self.nodes[leader].core()?.consensus();
        let map = consensus.monmap();
        let voters: Vec<usize> =
            (0..self.nodes.len()).filter(|node| map.rank_of(&name(*node)).is_some()).collect();
        let all_live = voters.iter().all(|node| self.nodes[*node].is_live());
        let whole = consensus.view().is_some_and(|view| view.members.len() == map.size());
        let peons = voters.into_iter().filter(|node| *node != leader).collect();
        (all_live && whole).then_some(FullQuorum { leader, epoch: consensus.epoch(), peons })
    }

    fn is_in_quorum(&self, node: usize) -> bool {
        let Some(consensus) = self.leader().and_then(|leader| self.nodes[leader].core()).map(P::consensus)
        else {
            return true;
        };
        let rank = consensus.monmap().rank_of(&name(node));
        rank.is_some_and(|rank| consensus.view().is_none_or(|view| view.members.contains(&rank)))
    }

    fn can_propose(&self, node: usize) -> bool {
        self.nodes[node].core().is_some_and(|core| core.consensus().can_propose())
    }

    fn role_of(&self, node: usize) -> Option<Role> {
        self.nodes[node].core().map(|core| core.consensus().role())
    }

    fn epoch_of(&self, node: usize) -> Option<Epoch> {
        self.nodes[node].core().map(|core| core.consensus().epoch())
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let _nothing_lacks = self.wait_for(time, |_| Some(String::new()));
    }

    /// Runs for `time`, and on until the commit of a value that the leader's tick has just proposed.
    fn rest_for(&mut self, time: Duration, bounds: Bounds) {
        self.run_for(time);
        let _busy = self.wait_for(bounds.write, Self::lacks_quorum);
    }

    fn fail_drill(&mut self, drill: impl std::fmt::Debug, what: String) {
        self.violate("drill", format!("{drill:?}: {what}"));
    }
}

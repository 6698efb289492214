//! Scenarios: the initial states of explorations, and their budgets.

use std::time::Duration;

use mon_core::config::Config;
use mon_core::consensus::{Consensus, Role};
use mon_types::id::MapEpoch;
use mon_types::monmap::{MonInfo, MonMap};

use super::catalogue::{Catalogue, ModelEvent};
use super::ledger::Ledger;
use super::member::Member;
use super::state::{Budget, State, Step};
use crate::node::{addrs, fsid, name};
use crate::process::Change;

/// The initial state of an exploration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// Three members that were just started: elections.
    Fresh,
    /// Like `Fresh`, but one of the three does not start.
    Pair,
    /// Two of three members have a quorum, and the third was just started.
    Join,
    /// Three members with a leader: Paxos rounds, and phase 1 of the next leader.
    Quorum,
    /// Three members with a leader, and a learner that replaces one of them: two monmap changes.
    Learner,
    /// Like `Learner`, with two members. This is small enough to explore completely.
    Couple,
}

impl Start {
    /// Returns the initial number of voters.
    fn voters(self) -> usize {
        if self == Self::Couple { 2 } else { 3 }
    }

    fn has_learner(self) -> bool {
        matches!(self, Self::Learner | Self::Couple)
    }
}

/// An initial state with a budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scenario {
    /// The name on the command line.
    pub name: &'static str,
    /// The initial state.
    pub start: Start,
    /// The faults and requests that may happen.
    pub budget: Budget,
}

const NONE: Budget = Budget { writes: 0, changes: 0, cuts: 0, deaths: 0, resets: 0, timers: 0 };

impl Scenario {
    /// All scenarios.
    pub const ALL: &[Self] = &[
        Self::new("start", Start::Fresh, NONE),
        Self::new("start-timer", Start::Fresh, Budget { timers: 1, ..NONE }),
        Self::new("pair", Start::Pair, Budget { timers: 2, ..NONE }),
        Self::new("join", Start::Join, Budget { writes: 1, ..NONE }),
        Self::new("round", Start::Quorum, Budget { writes: 2, ..NONE }),
        Self::new("timer", Start::Quorum, Budget { writes: 1, timers: 1, ..NONE }),
        Self::new("reset", Start::Quorum, Budget { writes: 1, resets: 1, ..NONE }),
        Self::new("death", Start::Quorum, Budget { writes: 2, deaths: 1, ..NONE }),
        Self::new("power", Start::Quorum, Budget { writes: 1, cuts: 1, ..NONE }),
        Self::new("swap", Start::Learner, Budget { changes: 1, ..NONE }),
        Self::new("learner", Start::Learner, Budget { writes: 1, ..NONE }),
        Self::new("couple-swap", Start::Couple, Budget { changes: 1, ..NONE }),
        Self::new("couple-replace", Start::Couple, Budget { changes: 2, ..NONE }),
        Self::new("replace", Start::Learner, Budget { changes: 2, ..NONE }),
        Self::new("replace-power", Start::Learner, Budget { changes: 2, cuts: 1, ..NONE }),
    ];

    const fn new(name: &'static str, start: Start, budget: Budget) -> Self {
        Self { name, start, budget }
    }

    /// Builds the initial state.
    ///
    /// # Panics
    /// When the core does not reach that state by itself.
    pub(super) fn begin(&self, catalogue: &mut Catalogue) -> State {
        let voters = self.start.voters();
        let mut map = MonMap { fsid: fsid(), ..MonMap::default() };
        for index in 0..voters {
            // Names and addresses differ, so that adding cannot fail.
            let _rank = map.add(MonInfo::new(name(index), addrs(index)));
        }
        map.epoch = MapEpoch(0);
        let count = voters + usize::from(self.start.has_learner());
        let members: Vec<_> = (0..count)
            .map(|index| catalogue.member(Member::new(index, &map, config(index >= voters))))
            .collect();
        let book = catalogue.intern_ledger(Ledger::new(0..voters));
        let mut path = Setup { catalogue, state: State::new(&members, book), voters: voters as u8 };
        let at_first = match self.start {
            Start::Pair | Start::Join => 2,
            Start::Fresh | Start::Quorum | Start::Learner | Start::Couple => count as u8,
        };
        (0..at_first).for_each(|index| path.boot(index));
        path.state.clear_links();
        for one in 0..at_first {
            (one + 1..at_first).for_each(|other| path.state.connect(path.catalogue, one, other));
        }
        match self.start {
            Start::Fresh | Start::Pair => {}
            Start::Quorum | Start::Learner | Start::Couple => path.settle(),
            Start::Join => {
                path.settle();
                path.boot(2);
                path.state.clear_links();
                (0..2).for_each(|other| path.state.connect(path.catalogue, 2, other));
            }
        }
        if self.start.has_learner() {
            let learner = (name(voters), addrs(voters));
            path.catalogue.changes = vec![Change::Follow(learner.0.clone(), learner.1.clone())];
            path.state.budget.changes = 1;
            let leader = path.leader();
            path.step(Step::Change(leader));
            path.settle();
            path.catalogue.changes =
                vec![Change::Replace(name(voters - 1), learner), Change::Remove(name(voters - 2))];
            path.catalogue.changes.truncate(self.budget.changes.into());
        }
        let mut state = path.state;
        state.budget = self.budget;
        catalogue.forget_outcomes();
        state
    }
}

/// Returns a config in which each timer matters on its own. Periodic messages are so rare that they never occur,
/// and a leader, reply or vote times out as soon as its timer fires once.
fn config(learner: bool) -> Config {
    let (second, never) = (Duration::from_secs(1), Duration::from_secs(1_000_000));
    Config {
        probe_interval: second,
        election_timeout: second,
        heartbeat_interval: second,
        leader_timeout: second,
        peon_timeout: second * 2,
        resend_interval: second,
        ping_interval: never,
        ping_timeout: never * 4,
        timecheck_interval: never,
        scrub_interval: Duration::ZERO,
        learner,
        // Time advances in jumps here, so it cannot measure disk latency.
        sync_time_max: Duration::ZERO,
        ..Config::default()
    }
}

/// Drives the members to a scenario's initial state.
struct Setup<'a> {
    catalogue: &'a mut Catalogue,
    state: State,
    voters: u8,
}

impl Setup<'_> {
    fn apply_event(&mut self, index: u8, event: ModelEvent) {
        let happened = self.state.apply_event(self.catalogue, index, event);
        happened.unwrap_or_else(|why| panic!("broken before the start: {why}"));
    }

    /// Starts a member and fires its immediately due timers, which are not worth exploring.
    fn boot(&mut self, index: u8) {
        self.apply_event(index, ModelEvent::Boot);
        self.apply_event(index, ModelEvent::Timer);
    }

    fn step(&mut self, step: Step) {
        let after = self.state.after(self.catalogue, step);
        self.state = after.unwrap_or_else(|why| panic!("broken before the start: {why}"));
    }

    /// Reaches a stable quorum in the most benign order, with messages and writes completing at once. Then time
    /// advances equally for all members, so that no backoff delays the next election.
    fn settle(&mut self) {
        for _ in 0..100 {
            self.drain();
            if self.is_settled() {
                break;
            }
            self.pass(Duration::from_millis(250));
        }
        for _ in 0..40 {
            self.pass(Duration::from_millis(250));
            self.drain();
        }
        assert!(self.is_settled(), "the members do not settle");
    }

    fn drain(&mut self) {
        let calm = |step: &&Step| matches!(step, Step::Arrive(..) | Step::Write(_));
        while let Some(step) = self.state.steps(self.catalogue).iter().find(calm) {
            self.step(*step);
        }
    }

    /// Advances all clocks. The leader fires its due timers first.
    fn pass(&mut self, time: Duration) {
        let clock = |index| self.catalogue.member_of(self.state.member(index)).clock();
        let until = self.state.indices().map(clock).max().unwrap_or_default() + time;
        for index in self.state.indices() {
            self.apply_event(index, ModelEvent::Pass(until.as_millis() as u32));
        }
        for index in self.state.indices() {
            if self.catalogue.member_of(self.state.member(index)).is_due() {
                self.apply_event(index, ModelEvent::Timer);
                self.drain();
            }
        }
    }

    fn consensus(&self, index: u8) -> Option<&Consensus> {
        self.catalogue.member_of(self.state.member(index)).consensus()
    }

    /// Whether all running voters are in one quorum that has committed a value.
    fn is_settled(&self) -> bool {
        let running: Vec<&Consensus> = (0..self.voters).filter_map(|index| self.consensus(index)).collect();
        let leads = |consensus: &&Consensus| {
            consensus.can_propose()
                && consensus.view().is_some_and(|view| view.members.len() == running.len())
        };
        let in_quorum = |consensus: &&Consensus| {
            matches!(consensus.role(), Role::Leader | Role::Peon) && consensus.last_committed().0 >= 1
        };
        running.iter().any(leads) && running.iter().all(in_quorum)
    }

    fn leader(&self) -> u8 {
        let leads = |index: &u8| self.consensus(*index).is_some_and(Consensus::can_propose);
        (0..self.voters).find(leads).unwrap_or(0)
    }
}

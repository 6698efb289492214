//! A state of the model, its possible steps, and their results.

use std::fmt;

use super::catalogue::{Catalogue, Id, ModelEvent};
use crate::hash::FastHasher;
use crate::node::name;

/// Maximum number of members.
pub(super) const MEMBERS_MAX: usize = 4;

/// The remaining faults and requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Budget {
    /// Values that are proposed.
    pub writes: u8,
    /// Changes of the monmap.
    pub changes: u8,
    /// Power cuts, each followed by a restart.
    pub cuts: u8,
    /// Members that die and do not come back.
    pub deaths: u8,
    /// Session resets, which lose the messages in flight.
    pub resets: u8,
    /// Timers that fire.
    pub timers: u8,
}

/// One step of the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The oldest message on a link arrives.
    Arrive(u8, u8),
    /// A disk finishes its oldest write.
    Write(u8),
    /// A timer fires.
    Timer(u8),
    /// A member loses power and restarts.
    Cut(u8),
    /// A member dies for good.
    Die(u8),
    /// A session is reset.
    Reset(u8, u8),
    /// A leader proposes.
    Propose(u8),
    /// A leader receives the request for the next monmap change.
    Change(u8),
}

/// The members, the ledger, the messages in flight, and the remaining budget. All are interned: see [`Catalogue`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct State {
    members: [Id; MEMBERS_MAX],
    /// The queue in flight on each link.
    links: [Id; MEMBERS_MAX * MEMBERS_MAX],
    ledger: Id,
    pub(super) budget: Budget,
    requests: u8,
    count: u8,
}

impl State {
    pub(super) fn new(members: &[Id], book: Id) -> Self {
        let mut all = [0; MEMBERS_MAX];
        all[..members.len()].copy_from_slice(members);
        Self {
            members: all,
            links: [Catalogue::EMPTY_LINK; MEMBERS_MAX * MEMBERS_MAX],
            ledger: book,
            budget: Budget::default(),
            requests: 0,
            count: members.len() as u8,
        }
    }

    pub(super) fn indices(&self) -> impl Iterator<Item = u8> + use<> {
        0..self.count
    }

    pub(super) fn member(&self, index: u8) -> Id {
        self.members[usize::from(index)]
    }

    pub(super) fn has_message(&self, from: u8, to: u8) -> bool {
        self.links[link(from, to)] != Catalogue::EMPTY_LINK
    }

    /// Returns the queue in flight on each link.
    pub(super) fn links(&self) -> &[Id] {
        &self.links
    }

    /// Returns a 64-bit hash of the state.
    pub(super) fn fingerprint(&self) -> u64 {
        FastHasher::of(self)
    }

    /// Returns all possible steps.
    pub(super) fn steps(&self, catalogue: &Catalogue) -> Vec<Step> {
        self.indices().flat_map(|index| self.steps_of(catalogue, index)).collect()
    }

    /// Returns the possible steps of one member. A step that involves two belongs to the first.
    pub(super) fn steps_of(&self, catalogue: &Catalogue, index: u8) -> impl Iterator<Item = Step> {
        let runs = move |index: u8| catalogue.facts(self.member(index)).runs;
        let (facts, budget) = (catalogue.facts(self.member(index)), &self.budget);
        let mail = self.indices().filter(move |from| self.has_message(*from, index));
        let others = self.indices().filter(move |other| *other > index && budget.resets > 0 && runs(*other));
        let local_steps = [
            (facts.writes, Step::Write(index)),
            (budget.timers > 0, Step::Timer(index)),
            (budget.cuts > 0, Step::Cut(index)),
            (budget.deaths > 0, Step::Die(index)),
            (facts.proposes && budget.writes > 0, Step::Propose(index)),
            (facts.proposes && budget.changes > 0, Step::Change(index)),
        ];
        let local_steps = local_steps.into_iter().filter(|(may, _)| *may).map(|(_, step)| step);
        let mail = mail.map(move |from| Step::Arrive(from, index));
        let resets = others.map(move |other| Step::Reset(index, other));
        mail.chain(resets).chain(local_steps).take_while(move |_| facts.runs)
    }

    /// Returns the state after a step, or the violation that it causes.
    pub(super) fn after(&self, catalogue: &mut Catalogue, step: Step) -> Result<Self, String> {
        let mut next = *self;
        match step {
            Step::Arrive(from, to) => {
                let item = next.pop(catalogue, from, to);
                next.apply_event(catalogue, to, ModelEvent::Arrival(from, item))?;
            }
            Step::Write(index) => next.apply_event(catalogue, index, ModelEvent::Write)?,
            Step::Timer(index) => {
                next.budget.timers -= 1;
                next.apply_event(catalogue, index, ModelEvent::Timer)?;
            }
            Step::Cut(index) => {
                next.budget.cuts -= 1;
                let others = next.running_others(catalogue, index);
                others.iter().for_each(|other| next.clear(index, *other));
                next.apply_event(catalogue, index, ModelEvent::Cut)?;
                for other in others {
                    next.connect(catalogue, index, other);
                }
                next.apply_event(catalogue, index, ModelEvent::Boot)?;
            }
            Step::Die(index) => {
                next.budget.deaths -= 1;
                for other in next.running_others(catalogue, index) {
                    next.clear(index, other);
                }
                next.apply_event(catalogue, index, ModelEvent::Cut)?;
            }
            Step::Reset(one, other) => {
                next.budget.resets -= 1;
                for (from, to) in [(one, other), (other, one)] {
                    next.clear(from, to);
                    next.push(catalogue, from, to, Catalogue::DOWN);
                    next.push(catalogue, from, to, Catalogue::UP);
                }
            }
            Step::Propose(index) => {
                next.budget.writes -= 1;
                next.requests += 1;
                next.apply_event(catalogue, index, ModelEvent::Propose(next.requests))?;
            }
            Step::Change(index) => {
                let which = catalogue.changes.len() as u8 - next.budget.changes;
                next.budget.changes -= 1;
                next.requests += 1;
                next.apply_event(catalogue, index, ModelEvent::Change(next.requests, which))?;
            }
        }
        Ok(next)
    }

    /// Drops all messages in flight, as if sent before their receivers listened.
    pub(super) fn clear_links(&mut self) {
        self.links = [Catalogue::EMPTY_LINK; MEMBERS_MAX * MEMBERS_MAX];
    }

    /// Connects two running members.
    pub(super) fn connect(&mut self, catalogue: &mut Catalogue, one: u8, other: u8) {
        self.push(catalogue, one, other, Catalogue::UP);
        self.push(catalogue, other, one, Catalogue::UP);
    }

    fn running_others(&self, catalogue: &Catalogue, index: u8) -> Vec<u8> {
        let lives = |other: &u8| *other != index && catalogue.facts(self.member(*other)).runs;
        self.indices().filter(lives).collect()
    }

    pub(super) fn apply_event(
        &mut self,
        catalogue: &mut Catalogue,
        index: u8,
        event: ModelEvent,
    ) -> Result<(), String> {
        let before = self.member(index);
        let id = catalogue.outcome(before, event);
        let outcome = catalogue.outcome_of(id);
        if let Some(why) = &outcome.broken {
            return Err(why.to_string());
        }
        let (after, is_news, sends) = (outcome.member, outcome.updates_ledger, outcome.sends.len());
        self.members[usize::from(index)] = after;
        for at in 0..sends {
            let (to, item) = catalogue.outcome_of(id).sends[at];
            if to < self.count && to != index && catalogue.facts(self.member(to)).runs {
                self.push(catalogue, index, to, item);
            }
        }
        if is_news {
            self.ledger = catalogue.update_ledger(self.ledger, usize::from(index), id)?;
            catalogue.check_durability(self.ledger, self.members)?;
        }
        if catalogue.facts(before).runs && !catalogue.facts(after).runs {
            // Its sessions close. Messages already sent still arrive.
            for other in self.running_others(catalogue, index) {
                self.clear(other, index);
                self.push(catalogue, index, other, Catalogue::DOWN);
            }
        }
        Ok(())
    }

    fn push(&mut self, catalogue: &mut Catalogue, from: u8, to: u8, item: Id) {
        let link = &mut self.links[link(from, to)];
        *link = catalogue.queue_with(*link, item);
    }

    fn pop(&mut self, catalogue: &Catalogue, from: u8, to: u8) -> Id {
        let link = &mut self.links[link(from, to)];
        let (first, rest) = catalogue.queues().split(*link);
        *link = rest;
        first
    }

    fn clear(&mut self, from: u8, to: u8) {
        self.links[link(from, to)] = Catalogue::EMPTY_LINK;
    }
}

fn link(from: u8, to: u8) -> usize {
    usize::from(from) * MEMBERS_MAX + usize::from(to)
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |index: &u8| name(usize::from(*index));
        match self {
            Self::Arrive(from, to) => write!(f, "{} -> {}", name(from), name(to)),
            Self::Write(index) => write!(f, "{} writes", name(index)),
            Self::Timer(index) => write!(f, "{} wakes", name(index)),
            Self::Cut(index) => write!(f, "{} loses power", name(index)),
            Self::Die(index) => write!(f, "{} dies", name(index)),
            Self::Reset(one, other) => write!(f, "{} and {} reconnect", name(one), name(other)),
            Self::Propose(index) => write!(f, "{} proposes", name(index)),
            Self::Change(index) => write!(f, "{} changes the map", name(index)),
        }
    }
}

//! Partial-order reduction: if no other member can affect one member's next steps, the others may wait until those
//! have happened. monitor/sim/src/model.rs explains why no violation is missed.

use super::catalogue::Catalogue;
use super::state::{Budget, State, Step};

/// Whether steps that commute are tried in one order only.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reduction {
    /// Explore every order of steps.
    Off,
    /// Members whose next steps no other member can affect go first.
    On,
}

/// A step and the state that it leads to.
pub(super) type Next = (Step, State);

/// A step that violates an invariant.
#[derive(Debug)]
pub(super) struct Broken {
    pub(super) step: Step,
    pub(super) why: String,
}

impl State {
    /// Returns all successor states.
    pub(super) fn all_next(&self, catalogue: &mut Catalogue) -> Result<Vec<Next>, Broken> {
        let steps = self.steps(catalogue);
        let leader = self.calm_leader(catalogue);
        self.next_by(catalogue, leader, steps)
    }

    /// Returns an ample set: the successors at the first member whose steps alone suffice.
    pub(super) fn ample(&self, catalogue: &mut Catalogue) -> Result<Option<Vec<Next>>, Broken> {
        let Budget { writes: _, changes: _, cuts, deaths, resets, timers } = self.budget;
        if cuts > 0 || deaths > 0 || resets > 0 || timers > 0 {
            return Ok(None);
        }
        let leader = self.calm_leader(catalogue);
        for index in self.indices() {
            let steps: Vec<Step> = self.steps_of(catalogue, index).collect();
            if steps.is_empty() || !self.is_closed(catalogue, leader, index, &steps) {
                continue;
            }
            let next = self.next_by(catalogue, leader, steps)?;
            if !next.iter().any(|(_, next)| self.is_visible(catalogue, next, index)) {
                return Ok(Some(next));
            }
        }
        Ok(None)
    }

    fn next_by(
        &self,
        catalogue: &mut Catalogue,
        leader: Option<u8>,
        steps: Vec<Step>,
    ) -> Result<Vec<Next>, Broken> {
        let mut all = Vec::with_capacity(steps.len());
        for step in steps {
            let next = self.after(catalogue, step).map_err(|why| Broken { step, why })?;
            if leader.is_some() && leader != next.calm_leader(catalogue) {
                let why = "the quorum changed in a calm state: see monitor/sim/src/model.rs, \"calm\"";
                return Err(Broken { step, why: why.into() });
            }
            all.push((step, next));
        }
        Ok(all)
    }

    /// Whether no steps of the other members alone can change this member's next steps.
    fn is_closed(&self, catalogue: &Catalogue, leader: Option<u8>, index: u8, steps: &[Step]) -> bool {
        // All members share the budget.
        if !steps.iter().all(|step| matches!(step, Step::Arrive(..) | Step::Write(_))) {
            return false;
        }
        let speaks_to = |from: u8, to: u8| leader.is_none_or(|leader| from == leader || to == leader);
        let others = || self.indices().filter(|other| *other != index);
        let mut awake: Vec<u8> =
            others().filter(|other| self.steps_of(catalogue, *other).next().is_some()).collect();
        let mut at = 0;
        while let Some(from) = awake.get(at).copied() {
            at += 1;
            if speaks_to(from, index) && !self.has_message(from, index) {
                return false;
            }
            let woken = others().filter(|to| catalogue.facts(self.member(*to)).runs && speaks_to(from, *to));
            let woken: Vec<u8> = woken.filter(|to| !awake.contains(to)).collect();
            awake.extend(woken);
        }
        true
    }

    /// Returns the leader if the state is calm: all members are in one quorum, and nothing in flight could disturb
    /// it. Then peons send only to the leader.
    fn calm_leader(&self, catalogue: &Catalogue) -> Option<u8> {
        let Budget { writes: _, changes, cuts, deaths, resets, timers } = self.budget;
        if changes + cuts + deaths + resets + timers > 0 || !catalogue.changes.is_empty() {
            return None;
        }
        let mut quorums = self.indices().map(|index| catalogue.facts(self.member(index))).filter(|m| m.runs);
        let (epoch, leader) = quorums.next()?.quorum?;
        let is_calm = quorums.all(|member| member.quorum == Some((epoch, leader)))
            && self.indices().all(|index| !catalogue.facts(self.member(index)).holds_termless_message)
            && self.links().iter().all(|link| catalogue.queues().latest_term(*link) <= epoch);
        is_calm.then_some(leader as u8)
    }

    /// Whether a step is visible: it could hide a violation, so the state before it must be checked too.
    fn is_visible(&self, catalogue: &Catalogue, next: &Self, index: u8) -> bool {
        let (before, after) = (catalogue.facts(self.member(index)), catalogue.facts(next.member(index)));
        before.durable.values != after.durable.values
            || before.durable.first != after.durable.first
            || before.runs != after.runs
    }
}

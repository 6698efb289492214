//! Goes through all states, each once.

use std::collections::HashSet;
use std::hash::{BuildHasherDefault, Hasher};

use super::catalogue::Catalogue;
use super::reduction::{Broken, Next, Reduction};
use super::scenario::Scenario;
use super::state::{State, Step};

/// How far to go.
#[derive(Debug, Clone, Copy)]
pub struct Search {
    /// After how many states to stop.
    pub states_max: usize,
    /// Which orders are left out.
    pub reduction: Reduction,
}

/// What a search came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// How many different states there were.
    pub states: usize,
    /// How many steps led to them.
    pub steps: usize,
    /// How many steps the longest way had.
    pub depth: usize,
    /// How many different members there were in them, and how often one was asked what it does.
    pub members: usize,
    /// See [`Self::members`].
    pub asked: usize,
    /// What it means.
    pub verdict: Verdict,
}

/// What a search means.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// There are no more states within the budget.
    Complete,
    /// There are, beyond the number of states.
    Bounded,
    /// Something does not hold after these steps.
    Broken {
        /// The way there.
        way: Vec<Step>,
        /// What does not hold.
        why: String,
    },
}

/// How many scouts there are, and what part of the bound each may use.
const SCOUTS: u64 = 32;
const SCOUT_SHARE: usize = 100;
/// Makes numbers of scouts differ in all their bits.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// A state on the way that is being followed, with what was not tried yet.
struct Open {
    fingerprint: u64,
    left: Vec<Next>,
}

impl Search {
    /// Depth first, so that only one way is in memory.
    #[must_use]
    pub fn run(self, scenario: &Scenario) -> Found {
        let mut catalogue = Catalogue::new();
        let start = scenario.begin(&mut catalogue);
        self.run_in(&mut catalogue, start)
    }

    /// As [`Self::run`], with the core as it is after `prepare`, which the way to the start is not.
    #[must_use]
    pub fn run_with(self, scenario: &Scenario, prepare: impl FnOnce()) -> Found {
        let mut catalogue = Catalogue::new();
        let start = scenario.begin(&mut catalogue);
        prepare();
        self.run_in(&mut catalogue, start)
    }

    /// Depth first stays in one corner of a space that is larger than the bound. So scouts go first, each a little way
    /// and in an order of its own.
    fn run_in(self, catalogue: &mut Catalogue, start: State) -> Found {
        let scout = Self { states_max: self.states_max / SCOUT_SHARE, ..self };
        for order in 1..=SCOUTS {
            let found = scout.go(catalogue, start, order);
            if found.verdict != Verdict::Bounded {
                return found;
            }
        }
        self.go(catalogue, start, 0)
    }

    fn go(self, catalogue: &mut Catalogue, start: State, order: u64) -> Found {
        let mut found =
            Found { states: 1, steps: 0, depth: 0, members: 0, asked: 0, verdict: Verdict::Complete };
        let mut seen: Seen = HashSet::default();
        let mut way: Vec<Step> = Vec::new();
        let mut open: Vec<Open> = Vec::new();
        let mut on_way: Seen = HashSet::default();
        let mut next = Some((start, start.fingerprint()));
        seen.insert(start.fingerprint());
        loop {
            if let Some((state, fingerprint)) = next.take() {
                match self.expand(catalogue, &state, fingerprint ^ order.wrapping_mul(SPREAD), &on_way) {
                    Ok(left) => {
                        on_way.insert(fingerprint);
                        open.push(Open { fingerprint, left });
                    }
                    Err(Broken { step, why }) => {
                        way.push(step);
                        found.verdict = Verdict::Broken { way, why };
                        break;
                    }
                }
            }
            let Some(last) = open.last_mut() else { break };
            let Some((step, state)) = last.left.pop() else {
                on_way.remove(&last.fingerprint);
                open.pop();
                way.pop();
                continue;
            };
            found.steps += 1;
            let fingerprint = state.fingerprint();
            if !seen.insert(fingerprint) {
                continue;
            }
            found.states += 1;
            if found.states >= self.states_max {
                found.verdict = Verdict::Bounded;
                break;
            }
            way.push(step);
            found.depth = found.depth.max(way.len());
            next = Some((state, fingerprint));
        }
        (found.members, found.asked) = catalogue.sizes();
        found
    }

    /// What can come next, in an order that differs from state to state, so that a search that ends early has been
    /// everywhere a little.
    fn expand(
        self,
        catalogue: &mut Catalogue,
        state: &State,
        order: u64,
        on_way: &Seen,
    ) -> Result<Vec<Next>, Broken> {
        if self.reduction == Reduction::On
            && let Some(ample) = state.ample(catalogue)?
        {
            // Members must not wait for ever: not in a circle.
            let is_circle = |next: &Next| on_way.contains(&next.1.fingerprint()) || next.1 == *state;
            if !ample.iter().any(is_circle) {
                return Ok(ample);
            }
        }
        let mut all = state.all_next(catalogue)?;
        if !all.is_empty() {
            let first = (order % all.len() as u64) as usize;
            all.rotate_left(first);
        }
        Ok(all)
    }
}

type Seen = HashSet<u64, BuildHasherDefault<AsItIs>>;

/// Fingerprints are spread evenly already.
#[derive(Default)]
struct AsItIs(u64);

impl Hasher for AsItIs {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(*byte);
        }
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = number;
    }
}

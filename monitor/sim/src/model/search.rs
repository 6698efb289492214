//! Depth-first search that visits each state once.

use std::collections::HashSet;
use std::hash::{BuildHasherDefault, Hasher};

use super::catalogue::Catalogue;
use super::reduction::{Broken, Next, Reduction};
use super::scenario::Scenario;
use super::state::{State, Step};

/// The parameters of a search.
#[derive(Debug, Clone, Copy)]
pub struct Search {
    /// Maximum number of states.
    pub states_max: usize,
    /// Whether to use partial-order reduction.
    pub reduction: Reduction,
}

/// The result of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchResult {
    /// Number of distinct states.
    pub states: usize,
    /// Number of steps taken.
    pub steps: usize,
    /// Length of the longest path, in steps.
    pub depth: usize,
    /// Number of distinct member states.
    pub members: usize,
    /// Number of events that the core was run for.
    pub core_runs: usize,
    /// The verdict.
    pub verdict: Verdict,
}

/// The verdict of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// There are no more states within the budget.
    Complete,
    /// The search stopped at the state limit.
    Bounded,
    /// An invariant is violated.
    Broken {
        /// The steps that lead to the violation.
        way: Vec<Step>,
        /// A description of the violation.
        why: String,
    },
}

/// Number of short preliminary searches (scouts), and the divisor of the state limit that each gets.
const SCOUTS: u64 = 32;
const SCOUT_SHARE: usize = 100;
/// Spreads a scout's index over all bits.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// A state on the current path, with its untried successors.
struct Open {
    fingerprint: u64,
    left: Vec<Next>,
}

impl Search {
    /// Explores a scenario depth first, so that only one path is in memory.
    #[must_use]
    pub fn run(self, scenario: &Scenario) -> SearchResult {
        let mut catalogue = Catalogue::new();
        let start = scenario.begin(&mut catalogue);
        self.run_in(&mut catalogue, start)
    }

    /// Like [`Self::run`], but calls `prepare` between building the initial state and the search.
    #[must_use]
    pub fn run_with(self, scenario: &Scenario, prepare: impl FnOnce()) -> SearchResult {
        let mut catalogue = Catalogue::new();
        let start = scenario.begin(&mut catalogue);
        prepare();
        self.run_in(&mut catalogue, start)
    }

    /// A depth-first search stays in one corner of a space larger than the limit. So short scouts run first, each
    /// in its own order.
    fn run_in(self, catalogue: &mut Catalogue, start: State) -> SearchResult {
        let scout = Self { states_max: self.states_max / SCOUT_SHARE, ..self };
        for order in 1..=SCOUTS {
            let found = scout.search_from(catalogue, start, order);
            if found.verdict != Verdict::Bounded {
                return found;
            }
        }
        self.search_from(catalogue, start, 0)
    }

    fn search_from(self, catalogue: &mut Catalogue, start: State, order: u64) -> SearchResult {
        let mut found = SearchResult {
            states: 1,
            steps: 0,
            depth: 0,
            members: 0,
            core_runs: 0,
            verdict: Verdict::Complete,
        };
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
        (found.members, found.core_runs) = catalogue.sizes();
        found
    }

    /// Returns a state's successors, in an order that varies by state, so that a search that stops early has
    /// sampled broadly.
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
            // Cycle condition: an ample set that closes a cycle could starve the other members.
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

type Seen = HashSet<u64, BuildHasherDefault<IdentityHasher>>;

/// An identity hasher, because fingerprints are already evenly distributed.
#[derive(Default)]
struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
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

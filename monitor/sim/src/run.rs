//! One run from its plan to its verdict.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use crate::fault::Class;
use crate::invariant::Violation;
use crate::plan::Plan;
use crate::process::Process;
use crate::whole_monitor::register;
use crate::world::World;

/// Result of a run.
#[derive(Debug, Clone)]
pub struct Report {
    pub seed: u64,
    /// Planned number of events in the first phase.
    pub events_planned: u64,
    /// Number of events that processes have handled.
    pub events: u64,
    pub simulated: Duration,
    /// Number of the clients' operations.
    pub operations: usize,
    /// Number of registers whose history the search could not decide.
    pub undecided: usize,
    /// Number of faults by kind.
    pub faults: BTreeMap<Class, u64>,
    pub faults_drawn: u64,
    /// The trace's hash.
    pub hash: u64,
    /// The violated invariant, if any.
    pub violation: Option<Violation>,
    pub lines: Vec<String>,
}

/// Runs a plan: first with faults, then without.
pub fn run<P: Process>(plan: Plan, readable: bool) -> Report {
    let (seed, events_planned) = (plan.seed, plan.events);
    let mut world: World<P> = World::new(plan, readable);
    let undecided = catch_unwind(AssertUnwindSafe(|| run_world(&mut world))).unwrap_or_else(|_| {
        world.violate("panic", PANIC.take());
        0
    });
    Report {
        seed,
        events_planned,
        events: world.events,
        simulated: world.now,
        operations: world.clients.history.len(),
        undecided,
        faults: world.faults,
        faults_drawn: world.faults_drawn,
        hash: world.trace.hash(),
        violation: world.violation,
        lines: world.trace.lines().to_vec(),
    }
}

/// Runs the world to the end and checks its history. Returns the number of registers that could not be decided.
fn run_world<P: Process>(world: &mut World<P>) -> usize {
    while world.events < world.plan.events && world.violation.is_none() && world.now < SIMULATED_TIME_MAX {
        if !world.step() {
            break;
        }
    }
    if world.violation.is_none() {
        world.heal_and_check();
        world.drill_second_cluster();
    }
    if world.violation.is_some() {
        return 0;
    }
    world.clients.abandon_all();
    let committed = world.invariants.committed();
    match world.clients.history.check(|key| committed.twice.contains(&register(key))) {
        Ok(undecided) => undecided.len(),
        Err((key, found)) => {
            let what = format!("register {} after {} operations: {:?}", key.0, found.explained, found.stuck);
            world.violate("linearizability", what);
            0
        }
    }
}

thread_local! {
    static PANIC: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Captures panics for the report, with their location, instead of printing them.
pub fn capture_panics() {
    std::panic::set_hook(Box::new(|info| PANIC.set(info.to_string())));
}

/// Maximum simulated duration of a run's fault phase.
const SIMULATED_TIME_MAX: Duration = Duration::from_secs(3600);

//! Command line of the model checker: explores each scenario and reports state counts and violations.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use clap::Parser;
use mon_core::bug::Bug;
use mon_sim::model::{Reduction, Scenario, Search, Verdict};

#[derive(Parser)]
#[command(
    name = "cargo xtask model",
    about = "Model-check the consensus core with three members and small fault budgets"
)]
struct Arguments {
    /// Maximum number of states per scenario.
    #[arg(long, default_value_t = 1_500_000)]
    states: usize,
    /// Run only this scenario. May be repeated.
    #[arg(long)]
    scenario: Vec<String>,
    /// Disable partial-order reduction: explore every order of steps, even of steps that commute.
    #[arg(long)]
    unreduced: bool,
    /// Number of scenarios to explore in parallel.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Enable this planted bug. The run then succeeds only if the bug is found.
    #[arg(long)]
    bug: Option<String>,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let bug = match &arguments.bug {
        None => None,
        Some(wanted) => match Bug::ALL.iter().find(|bug| format!("{bug:?}") == *wanted) {
            Some(bug) => Some(*bug),
            None => {
                eprintln!("unknown planted bug {wanted}: see monitor/core/src/bug.rs");
                return ExitCode::FAILURE;
            }
        },
    };
    let wanted = |scenario: &&Scenario| {
        arguments.scenario.is_empty() || arguments.scenario.iter().any(|name| name == scenario.name)
    };
    let scenarios: Vec<&Scenario> = Scenario::ALL.iter().filter(wanted).collect();
    let reduction = if arguments.unreduced { Reduction::Off } else { Reduction::On };
    let search = Search { states_max: arguments.states, reduction };
    let (next, broken) = (AtomicUsize::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        for _ in 0..arguments.jobs.max(1) {
            scope.spawn(|| {
                while let Some(scenario) = scenarios.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if explore(search, scenario, bug) {
                        broken.store(true, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    if broken.into_inner() == bug.is_some() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Explores a scenario and prints the result. Returns whether an invariant was violated.
fn explore(search: Search, scenario: &Scenario, bug: Option<Bug>) -> bool {
    let start = Instant::now();
    plant(None);
    let found = search.run_with(scenario, || plant(bug));
    let seconds = start.elapsed().as_secs_f64();
    let mut text = format!(
        "{:<14} {:>10} states, {:>11} steps, depth {:>4}, {:>6} members asked {:>7} times, {seconds:>6.1} s: ",
        scenario.name, found.states, found.steps, found.depth, found.members, found.core_runs,
    );
    text += &match &found.verdict {
        Verdict::Complete => "all states explored, no violation".to_owned(),
        Verdict::Bounded => "state limit reached, no violation".to_owned(),
        Verdict::Broken { why, .. } => format!("BROKEN: {why}"),
    };
    if let Verdict::Broken { way, .. } = &found.verdict {
        way.iter().for_each(|step| text += &format!("\n    {step}"));
    }
    println!("{text}");
    matches!(found.verdict, Verdict::Broken { .. })
}

#[cfg(feature = "planted-bugs")]
fn plant(bug: Option<Bug>) {
    mon_core::bug::plant(bug);
}

#[cfg(not(feature = "planted-bugs"))]
fn plant(bug: Option<Bug>) {
    if let Some(bug) = bug {
        eprintln!("{bug:?} cannot be planted: this was built without the feature planted-bugs");
    }
}

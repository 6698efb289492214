//! The simulator's command line. Run it with `cargo xtask sim`.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::{Parser, Subcommand};
#[cfg(feature = "planted-bugs")]
use mon_core::bug::Bug;
use mon_sim::fault::Class;
use mon_sim::mode::Mode;
use mon_sim::run::{Report, capture_panics};

/// Runs constantly allocate and free small values. mimalloc makes them about 8% faster.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Clone, Parser)]
#[command(
    name = "mon-sim",
    about = "Simulate monitor clusters deterministically, in one thread and from one seed"
)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Number of seeds to run.
    #[arg(long, global = true, default_value_t = 500)]
    seeds: u64,
    /// First seed to run.
    #[arg(long, global = true, default_value_t = 0)]
    from: u64,
    /// Run only this seed, with a readable trace.
    #[arg(long, global = true)]
    seed: Option<u64>,
    /// Number of events in each run before faults stop and the cluster must recover.
    #[arg(long, global = true, default_value_t = 20_000)]
    events: u64,
    /// What to simulate: consensus only (`consensus`, the default), the whole monitor with client sessions
    /// (`monitor`), either of them over real msgr2 frames (`wire`), or the whole monitor with OSDs, managers and
    /// MDS daemons (`daemons`). With `bugs`, only the bugs of this mode are tested; without `--mode`, all are.
    #[arg(long, global = true)]
    mode: Option<Mode>,
    /// Reduce a failing run to the faults that it needs.
    #[arg(long, global = true)]
    minimize: bool,
    /// Number of lines to print from the end of a trace.
    #[arg(long, global = true, default_value_t = 400)]
    lines: usize,
    /// Number of parallel runs. Defaults to the number of cores.
    #[arg(long, global = true)]
    jobs: Option<usize>,
    /// Enable a planted bug, by a name that `bugs` lists.
    #[cfg(feature = "planted-bugs")]
    #[arg(long, global = true)]
    bug: Option<String>,
}

#[derive(Clone, Subcommand)]
enum Command {
    /// Enable each planted bug in turn and check that it is found.
    #[cfg(feature = "planted-bugs")]
    Bugs,
    /// Print the trace hash of each seed, to compare two processes.
    Hashes,
}

impl Arguments {
    fn mode(&self) -> Mode {
        self.mode.unwrap_or(Mode::Consensus)
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    // Violations that are panics are part of the report.
    capture_panics();
    #[cfg(feature = "planted-bugs")]
    if !plant_named(&arguments) {
        return ExitCode::FAILURE;
    }
    match (&arguments.command, arguments.seed) {
        #[cfg(feature = "planted-bugs")]
        (Some(Command::Bugs), _) => bugs(&arguments),
        (Some(Command::Hashes), _) => hashes(&arguments),
        (None, Some(seed)) => replay(&arguments, seed),
        (None, None) => swarm(&arguments),
    }
}

/// Enables the bug named by `--bug`. Returns false if the name or the combination of arguments is invalid.
#[cfg(feature = "planted-bugs")]
fn plant_named(arguments: &Arguments) -> bool {
    let Some(name) = &arguments.bug else { return true };
    let Some(bug) = Bug::ALL.iter().find(|bug| format!("{bug:?}") == *name) else {
        eprintln!("unknown planted bug; `mon-sim bugs` lists them");
        return false;
    };
    match (&arguments.command, arguments.seed) {
        (Some(Command::Bugs), None) => true,
        (None, Some(_)) => {
            plant(Some(*bug));
            true
        }
        _ => {
            eprintln!(
                "--bug requires --seed, to replay one run with the bug, or `bugs`, to search for only that bug"
            );
            false
        }
    }
}

/// Enables one bug in this thread and disables all others.
#[cfg(feature = "planted-bugs")]
fn plant(bug: Option<Bug>) {
    mon_core::bug::plant(bug);
    mon_wire::bug::plant_replays(bug == Some(Bug::FramesReplayedTwice));
}

fn hashes(arguments: &Arguments) -> ExitCode {
    let mode = arguments.mode();
    for seed in arguments.from..arguments.from + arguments.seeds {
        let report = mode.run(mode.plan(seed, arguments.events), false);
        println!("{seed} {:016x}", report.hash);
    }
    ExitCode::SUCCESS
}

fn replay(arguments: &Arguments, seed: u64) -> ExitCode {
    let mode = arguments.mode();
    let mut plan = mode.plan(seed, arguments.events);
    let mut report = mode.run(plan.clone(), true);
    if arguments.minimize && report.violation.is_some() {
        let (small, _) = mode.minimize(&plan, &report);
        plan = small;
        report = mode.run(plan.clone(), true);
        let left = (0..report.faults_drawn).filter(|fault| !plan.skipped.contains(fault)).count();
        println!("{left} of {} faults are needed", report.faults_drawn);
    }
    for line in report.lines.iter().rev().take(arguments.lines).collect::<Vec<_>>().into_iter().rev() {
        println!("{line}");
    }
    println!(
        "{} voters, {} spares, {:?}, {:?}, {:?}",
        plan.voters, plan.spares, plan.strategy, plan.latencies, plan.fault_mix
    );
    print_report(&report, mode)
}

fn print_report(report: &Report, mode: Mode) -> ExitCode {
    match &report.violation {
        None => {
            println!(
                "seed {}: {} events, {:.1} simulated seconds, {} operations, hash {:016x}: all holds",
                report.seed,
                report.events,
                report.simulated.as_secs_f64(),
                report.operations,
                report.hash
            );
            if report.undecided > 0 {
                println!("no verdict: {}", undecided(report.undecided));
                return ExitCode::from(2);
            }
            ExitCode::SUCCESS
        }
        Some(violation) => {
            println!("seed {} after {} events: {violation}", report.seed, report.events);
            println!("commit: {}", std::env::var(COMMIT_VARIABLE).as_deref().unwrap_or("unknown"));
            let mode = mode.name();
            let (seed, events) = (report.seed, report.events_planned);
            println!("replay: cargo xtask sim --mode {mode} --seed {seed} --events {events} --minimize");
            ExitCode::FAILURE
        }
    }
}

/// The variable in which `cargo xtask sim` passes the Git commit. It is not compiled in, so that builds are
/// reproducible.
const COMMIT_VARIABLE: &str = "MON_SIM_COMMIT";

/// One run in this many may leave a history that the checker cannot decide. The other invariants are still checked
/// for it.
const UNDECIDED_ONE_IN: u64 = 50;

fn undecided(registers: usize) -> String {
    format!(
        "too many unknown outcomes to tell whether the histories of {registers} registers are linearizable"
    )
}

/// Results of many runs.
#[derive(Default)]
struct Totals {
    runs: u64,
    events: u64,
    operations: usize,
    simulated: Duration,
    /// Number of faults by class, including classes that were selected but never occurred.
    faults: BTreeMap<Class, u64>,
    failed: Vec<Report>,
    /// Number of registers whose history the checker could not decide, by seed.
    undecided: BTreeMap<u64, usize>,
}

/// Interval between progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Reports progress periodically on standard error, because a soak takes minutes.
struct Progress {
    begun: Instant,
    last_report: Instant,
    seeds: u64,
}

impl Progress {
    fn new(seeds: u64) -> Self {
        let now = Instant::now();
        Self { begun: now, last_report: now, seeds }
    }

    fn report(&mut self, sum: &Totals) {
        if self.last_report.elapsed() < PROGRESS_INTERVAL {
            return;
        }
        self.last_report = Instant::now();
        let took = self.begun.elapsed().as_secs_f64();
        let (runs, seeds, failed) = (sum.runs, self.seeds, sum.failed.len());
        let speed = sum.events as f64 / took;
        eprintln!("{runs} of {seeds} seeds after {took:.0} s, {speed:.0} events/s, {failed} failed");
    }
}

/// The type of a planted bug.
#[cfg(feature = "planted-bugs")]
type Planted = Bug;
#[cfg(not(feature = "planted-bugs"))]
type Planted = std::convert::Infallible;

/// Runs seeds on several threads, each run in one thread. Stops early after `failures` failures.
fn run_many(
    arguments: &Arguments,
    mode: Mode,
    seeds: std::ops::Range<u64>,
    failures: usize,
    bug: Option<Planted>,
) -> Totals {
    let next = AtomicU64::new(seeds.start);
    let sum = Mutex::new((Totals::default(), Progress::new(seeds.end - seeds.start)));
    let jobs = arguments.jobs.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from));
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                #[cfg(feature = "planted-bugs")]
                plant(bug);
                #[cfg(not(feature = "planted-bugs"))]
                let _none = bug;
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    let plan = mode.plan(seed, arguments.events);
                    let menu: Vec<Class> = plan.fault_mix.weights.keys().copied().collect();
                    #[cfg_attr(not(feature = "planted-bugs"), allow(unused_mut))]
                    let mut report = mode.run(plan.clone(), false);
                    #[cfg(feature = "planted-bugs")]
                    if bug.is_some() && report.violation.is_some() {
                        // Only a run that passes without the bug says something about the bug.
                        plant(None);
                        if mode.run(plan, false).violation.is_some() {
                            report.violation = None;
                        }
                        plant(bug);
                    }
                    // A panic outside of a run leaves nothing half done in the sum.
                    let mut sum = sum.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                    let (sum, progress) = &mut *sum;
                    sum.runs += 1;
                    sum.events += report.events;
                    sum.operations += report.operations;
                    sum.simulated += report.simulated;
                    for class in menu {
                        *sum.faults.entry(class).or_default() +=
                            report.faults.get(&class).copied().unwrap_or(0);
                    }
                    if report.undecided > 0 {
                        sum.undecided.insert(seed, report.undecided);
                    }
                    if report.violation.is_some() {
                        if bug.is_none() {
                            eprintln!("seed {} failed", report.seed);
                        }
                        sum.failed.push(report);
                        if sum.failed.len() >= failures {
                            next.store(seeds.end, Ordering::Relaxed);
                        }
                    }
                    if bug.is_none() {
                        progress.report(sum);
                    }
                }
            });
        }
    });
    let (mut sum, _) = sum.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    sum.failed.sort_by_key(|report| report.seed);
    sum
}

fn swarm(arguments: &Arguments) -> ExitCode {
    let begun = Instant::now();
    let seeds = arguments.from..arguments.from + arguments.seeds;
    let sum = run_many(arguments, arguments.mode(), seeds, 20, None);
    let took = begun.elapsed().as_secs_f64();
    println!(
        "{} runs, {} events, {} operations in {took:.1} s: {:.0} events/s, {:.0} simulated seconds per second",
        sum.runs,
        sum.events,
        sum.operations,
        sum.events as f64 / took,
        sum.simulated.as_secs_f64() / took
    );
    let mut missing = Vec::new();
    for (class, count) in &sum.faults {
        println!("  {class:<12?} {count}");
        if *count == 0 {
            missing.push(*class);
        }
    }
    for report in &sum.failed {
        print_report(report, arguments.mode());
    }
    if !sum.failed.is_empty() {
        return ExitCode::FAILURE;
    }
    if !sum.undecided.is_empty() {
        let seeds: Vec<&u64> = sum.undecided.keys().collect();
        println!("{} (seeds {seeds:?})", undecided(sum.undecided.values().sum()));
        if sum.undecided.len() as u64 * UNDECIDED_ONE_IN > sum.runs {
            println!("no verdict: too many runs are undecided");
            return ExitCode::from(2);
        }
    }
    if !missing.is_empty() && arguments.seeds >= 200 {
        println!("no verdict: these faults never happened: {missing:?}");
        return ExitCode::from(2);
    }
    ExitCode::SUCCESS
}

#[cfg(feature = "planted-bugs")]
fn bugs(arguments: &Arguments) -> ExitCode {
    let mut missed = 0;
    println!("{:<28} {:<9} {:>6} {:>8}  found by", "bug", "mode", "seeds", "seconds");
    for bug in Bug::ALL {
        let mode = match () {
            () if bug.needs_daemons() => Mode::Daemons,
            () if bug.needs_frames() => Mode::Wire,
            () if bug.needs_services() => Mode::Monitor,
            () => Mode::Consensus,
        };
        let name = format!("{bug:?}");
        let named = arguments.bug.as_ref().is_none_or(|wanted| *wanted == name);
        if !named || arguments.mode.is_some_and(|wanted| wanted != mode) {
            continue;
        }
        // A bug in the services shows up early in a run, or with another seed.
        let arguments =
            &Arguments { events: arguments.events.min(mode.events_per_bug()), ..arguments.clone() };
        let begun = Instant::now();
        // Skip seed 0: in monitor mode its history takes seconds to check, which would delay every bug.
        let sum = run_many(arguments, mode, 1..arguments.seeds.max(4000) + 1, 1, Some(*bug));
        let took = begun.elapsed().as_secs_f64();
        let found = sum.failed.first().and_then(|report| report.violation.as_ref());
        missed += u32::from(found.is_none());
        let by = found.map_or("NOT FOUND", |violation| violation.invariant);
        println!("{name:<28} {:<9} {:>6} {took:>8.1}  {by}", mode.name(), sum.runs);
    }
    if missed > 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

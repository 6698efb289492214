//! The differential tester: two clusters, one on ceph-mon and one on moncluster, get the same seeded steps. After
//! each step the return codes, the outputs and the clusters' maps must be equal. docs/internals/testing.md explains
//! how to run it.

mod arguments;
mod batched;
mod client;
mod coverage;
mod episodes;
mod epochs;
mod explained;
mod gateways;
mod generator;
mod live;
mod masked;
mod pair;
mod rejected;
mod shrink;
mod side;
mod state;
mod step;
mod stores;
mod texts;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};

pub(crate) use self::gateways::gateways;

use self::coverage::Coverage;
use self::generator::Generator;
use self::pair::{Difference, Outcome, Pair, Setup};
use self::step::Step;
use crate::ceph_root::CephRoot;
use crate::runner::{World, note};

/// Without daemons, a step that takes longer is reported.
const SLOW_STEP: Duration = Duration::from_secs(2);

/// With a `--total` of at least this many steps, unexplained coverage fails the run.
const FULL_COVERAGE_STEPS: usize = 100_000;

/// A sample that compared fewer steps fails.
const SAMPLE_STEPS_MIN: usize = 200;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The Ceph release to compare with: 16, 18 or 20.
    #[arg(long, default_value_t = 18)]
    release: u8,
    /// The first seed. Default: a random one.
    #[arg(long)]
    seed: Option<u32>,
    /// Number of consecutive seeds to run, each on new clusters.
    #[arg(long, default_value_t = 1)]
    seeds: u32,
    /// Continue with further seeds until this many steps have run in all. A crash of ceph-mon ends a seed early.
    /// From 100,000 on, a command that is listed as `UNEXPLAINED` fails the run.
    #[arg(long, default_value_t = 0, value_name = "STEPS")]
    total: usize,
    /// Steps per seed. The last live episode runs to its end.
    #[arg(long, default_value_t = 1000)]
    steps: usize,
    /// Run three OSDs, a manager and an MDS in each cluster, and add I/O and daemon failures to the steps.
    #[arg(long)]
    live: bool,
    /// Run each live episode once, instead of a number of steps.
    #[arg(long, requires = "live", conflicts_with = "steps")]
    all_episodes: bool,
    /// Also send the writes in batches to a second moncluster monitor, which must give the same results.
    #[arg(long, conflicts_with_all = ["live", "quorum"])]
    batched: bool,
    /// Run three monitors in each cluster, and add elections, monmap changes and stretch mode to the steps.
    #[arg(long)]
    quorum: bool,
    /// Run ceph-mon as this monitor (a, b or c) of moncluster's cluster too, for a mixed quorum.
    #[arg(long, value_name = "NAME", requires = "quorum", value_parser = ["a", "b", "c"])]
    mixed: Option<String>,
    /// After the live steps, freeze the daemons and send this many commands from the signature table.
    #[arg(long, default_value_t = 0, value_name = "STEPS", requires = "live")]
    frozen: usize,
    /// Generate only commands that start with one of these texts, and live episodes with a step that contains one.
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// Do not compare the fields with this name in the clusters' states, to look past a known difference.
    #[arg(long, value_name = "FIELD")]
    ignore: Vec<String>,
    /// Also compare the messages of replies and health checks. Many differ on purpose, so review the report by hand.
    #[arg(long)]
    texts: bool,
    /// Maximum number of reruns for shrinking each new difference.
    #[arg(long, default_value_t = 40, value_name = "RUNS")]
    shrink: usize,
    /// Save each failing seed in this directory: its steps in `SEED.jsonl`, its last states in `SEED.json`, and its logs in `SEED/`.
    #[arg(long, value_name = "DIRECTORY")]
    save: Option<PathBuf>,
    /// Run the steps in this file, one JSON object per line, instead of generated ones.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "seeds", "steps", "only"])]
    replay: Option<PathBuf>,
}

/// Runs the tester and prints the differences. Returns `true` if there were none, and a long run covered all commands.
pub(crate) fn run(binary: &Path, roots: &Path, options: &Options) -> Result<bool> {
    let ceph_root = CephRoot::find(roots, options.release).map_err(|why| anyhow!(why))?;
    let setup = Setup {
        binary,
        ceph_root: &ceph_root,
        is_live: options.live,
        is_quorum: options.quorum,
        is_batched: options.batched,
        mixed: options.mixed.as_deref(),
        ignored: &options.ignore,
        compares_texts: options.texts,
    };
    if let Some(file) = &options.replay {
        let text =
            std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
        let found = Pair::replay(setup, &step::parse(&text)?)?;
        println!("{}", found.as_ref().map_or_else(|| "no difference".to_owned(), Difference::to_string));
        return Ok(found.is_none());
    }
    if let Some(folder) = &options.save {
        std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    }
    let first = options.seed.unwrap_or_else(rand::random);
    let (mut coverage, mut kinds) = (Coverage::default(), BTreeSet::new());
    let plan = Plan {
        steps: options.steps,
        all_episodes: options.all_episodes,
        frozen: options.frozen,
        only: &options.only,
        save: options.save.as_deref(),
    };
    for number in 0..u32::MAX {
        if number >= options.seeds && coverage.steps() >= options.total {
            break;
        }
        let seed = first.wrapping_add(number);
        let run = explore(setup, seed, plan, &mut coverage)?;
        println!(
            "seed {seed}: {} steps, {} differences{}",
            run.steps.len(),
            run.differences.len(),
            run.remark
        );
        for (at, difference) in run.differences {
            if kinds.insert(difference.kind()) {
                println!("{difference}");
                if options.shrink > 0 && !difference.is_of_stores() {
                    let steps =
                        shrink::shrink(setup, &run.steps[..=at], &run.inert, &difference, options.shrink)?;
                    println!("  steps for --replay:\n{}", step::print(&steps));
                }
            }
        }
    }
    println!("{coverage}{} kinds of differences", kinds.len());
    let lacks_coverage = options.total >= FULL_COVERAGE_STEPS && !coverage.is_explained();
    if lacks_coverage {
        println!(
            "some commands are UNEXPLAINED: generate the missing result, or add a reason to explained.rs"
        );
    }
    Ok(kinds.is_empty() && !lacks_coverage)
}

/// The steps to generate for each seed, and where to save a failure, as in [`Options`].
#[derive(Clone, Copy)]
struct Plan<'a> {
    steps: usize,
    all_episodes: bool,
    frozen: usize,
    only: &'a [String],
    save: Option<&'a Path>,
}

/// The result of one seed.
#[derive(Default)]
struct Run {
    steps: Vec<Step>,
    /// For each step, whether it only read or was rejected.
    inert: Vec<bool>,
    /// The differences, each with the index of the step that showed it.
    differences: Vec<(usize, Difference)>,
    /// The reason why the run ended early, if it did.
    remark: String,
}

/// Runs a seed on new clusters, and saves it if it fails.
fn explore(setup: Setup<'_>, seed: u32, plan: Plan<'_>, coverage: &mut Coverage) -> Result<Run> {
    let (mut pair, mut run) = (Pair::launch(setup)?, Run::default());
    let generator = Generator::new(seed, &pair.descriptions, plan, setup)?;
    if !setup.is_live || plan.frozen > 0 {
        coverage.expect(generator.commands());
    }
    let result = pair.prepare().and_then(|()| run_steps(setup, &mut pair, generator, coverage, &mut run));
    // Without daemons, random commands crash ceph-mon too often to keep its logs.
    let has_failed =
        result.is_err() || !run.differences.is_empty() || (setup.is_live && !run.remark.is_empty());
    if let Some(folder) = plan.save.filter(|_| has_failed) {
        match save(&folder.join(seed.to_string()), &pair, &run) {
            Ok(()) => println!("seed {seed} is saved in {}", folder.display()),
            Err(error) => println!("cannot save seed {seed} in {}: {error:#}", folder.display()),
        }
    }
    result.with_context(|| format!("seed {seed}"))?;
    Ok(run)
}

/// Writes the logs into a directory, and the steps and the last states beside it.
fn save(folder: &Path, pair: &Pair, run: &Run) -> Result<()> {
    std::fs::write(folder.with_extension("jsonl"), step::print(&run.steps))?;
    std::fs::write(folder.with_extension("json"), pair.dump_states().to_string())?;
    pair.save_logs(folder)
}

/// Runs steps until all are done or the clusters' states have diverged.
fn run_steps(
    setup: Setup<'_>,
    pair: &mut Pair,
    mut generator: Generator,
    coverage: &mut Coverage,
    run: &mut Run,
) -> Result<()> {
    while let Some(step) = generator.next(pair)? {
        let at = run.steps.len();
        run.steps.push(step.clone());
        let start = Instant::now();
        let outcome = pair.run(&step).with_context(|| format!("step {at}: {step}"))?;
        if !setup.is_live && start.elapsed() > SLOW_STEP {
            println!("slow step, {:.1?}: {:.200}", start.elapsed(), step.to_string());
        }
        coverage.count(&step, &outcome);
        run.inert.push(pair.is_inert(&step, &outcome));
        match outcome {
            Outcome::Same { .. } | Outcome::Explained => {}
            Outcome::RepliesDiffer(difference) => run.differences.push((at, difference)),
            Outcome::Diverged(difference) => {
                run.remark = format!(", then the states differed ({})", difference.kind());
                run.differences.push((at, difference));
                return Ok(());
            }
            Outcome::CephMonCrashed(reason) => {
                run.remark = format!(", then ceph-mon crashed on {step}: {reason}");
                return Ok(());
            }
        }
    }
    if let Some(step) = run.steps.last() {
        run.differences
            .extend(pair.compare_stores(step)?.map(|difference| (run.steps.len() - 1, difference)));
    }
    Ok(())
}

/// Runs two seeds of generated steps, one of them batched.
pub(crate) fn sample(world: &World) -> Result<()> {
    let mut coverage = Coverage::default();
    let plan = Plan { steps: 1000, all_episodes: false, frozen: 0, only: &[], save: None };
    for (seed, is_batched) in [(world.seed, false), (world.seed.wrapping_add(1), true)] {
        let (setup, flag) =
            (Setup { is_batched, ..Setup::of(world) }, if is_batched { " --batched" } else { "" });
        if let Some((_, difference)) = explore(setup, seed, plan, &mut coverage)?.differences.first() {
            bail!(
                "cargo xtask differ --release {} --seed {seed}{flag}\n{difference}",
                world.ceph_root.release
            );
        }
    }
    ensure!(
        coverage.steps() >= SAMPLE_STEPS_MIN,
        "ceph-mon crashed early in seeds {} and the next: only {} steps were compared",
        world.seed,
        coverage.steps()
    );
    note(format!("{} steps from seed {}", coverage.steps(), world.seed));
    Ok(())
}

/// Replays steps that once showed a difference between the monitors alone.
pub(crate) fn regressions(world: &World) -> Result<()> {
    // An empty line starts new clusters.
    let setup = Setup::of(world);
    include_str!("differ/regressions.jsonl").split("\n\n").try_for_each(|steps| replay(setup, steps))
}

/// Replays steps that once showed a difference with OSDs, a manager and an MDS running.
pub(crate) fn live_regressions(world: &World) -> Result<()> {
    replay(Setup { is_live: true, ..Setup::of(world) }, include_str!("differ/live-regressions.jsonl"))
}

fn replay(setup: Setup<'_>, steps: &str) -> Result<()> {
    Pair::replay(setup, &step::parse(steps)?)?.map_or(Ok(()), |difference| bail!("{difference}"))
}

//! Builds the simulator with optimizations and runs it. The daemon cannot enable its planted-bugs feature.

mod planted;

use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

use crate::image::git;
use crate::report::Report;
use crate::rotation::Rotation;
use crate::{gate, paths};
use planted::Planted;

/// The gate's runs: mode, number of seeds, and events per seed before the run settles. Over frames, a `MutedLeader`
/// seldom finds an idle quorum: in fewer runs it is never injected, and a fault that was never injected fails the
/// gate.
const MODES: [(&str, u32, &str); 4] =
    [("consensus", 500, EVENTS), ("monitor", 300, "2500"), ("wire", 800, "3000"), ("daemons", 150, "8000")];
const EVENTS: &str = "20000";
/// Number of model states per scenario: about a minute in total.
const MODEL_STATES: u32 = 1_500_000;
/// Planted bugs that the model must find, each in the scenario that covers what it breaks.
const MODEL_BUGS: [(&str, &str); 16] = [
    ("start", "EpochNotStored"),
    ("start", "VoteBeforeSync"),
    ("start", "VoteTwice"),
    ("start", "PromiseNotStored"),
    ("pair", "ElectedByMinority"),
    ("round", "CommitWithMinority"),
    ("round", "AcceptBeforeSync"),
    ("round", "OwnAcceptEarly"),
    ("round", "AcceptOfOtherVersion"),
    ("timer", "PromiseBeforeSync"),
    ("timer", "CollectBeforeSync"),
    ("death", "CollectFromMinority"),
    ("death", "UncommittedOfPeonDropped"),
    ("death", "UncommittedOfLeaderDropped"),
    ("swap", "ReplaceByOldMajority"),
    ("learner", "LearnerCounts"),
];
/// Environment variable that passes the commit to the simulator.
const COMMIT: &str = "MON_SIM_COMMIT";
/// Number of seeds that must produce the same trace in two processes.
const DETERMINISM_SEEDS: &str = "50";

/// Runs the simulator; its arguments are documented by `cargo xtask sim -- --help`.
pub(crate) fn sim(arguments: &[String]) -> Result<()> {
    let status = command("run").env(COMMIT, commit()).arg("--").args(arguments).status()?;
    if !status.success() {
        bail!("the simulator found a violation, or was inconclusive: {status}");
    }
    Ok(())
}

/// Model-checks the core exhaustively at small size (monitor/sim/src/model.rs).
pub(crate) fn model(arguments: &[String]) -> Result<()> {
    let status = command("run").args(["--bin", "mon-model", "--"]).args(arguments).status()?;
    if !status.success() {
        bail!("the model found a broken state, or missed a planted bug: {status}");
    }
    Ok(())
}

/// The amount of simulation to run.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Effort {
    /// All seeds, and the rotation's planted bugs, or all of them if the simulator has changed.
    Gate(Rotation),
    /// Ten times as many seeds, and all planted bugs.
    Soak,
}

/// Checks every invariant over many seeds, that planted bugs are found, and that runs are deterministic.
pub(crate) fn check(effort: Effort, report: &mut Report) -> Result<()> {
    if !report.step("build with planted bugs", &mut command("build")) {
        return Ok(());
    }
    let commit = commit();
    // Run the binaries directly: cargo would check for changes a hundred times.
    let program = |name: &str, arguments: &[&str]| {
        let mut program = Command::new(paths::target_of("sim").join(name));
        program.env(COMMIT, &commit).args(arguments);
        program
    };
    let run = |arguments: &[&str]| program("mon-sim", arguments);
    let model = |arguments: &[&str]| program("mon-model", arguments);
    let more = if matches!(effort, Effort::Soak) { 10 } else { 1 };
    for (mode, seeds, events) in MODES {
        let seeds = (seeds * more).to_string();
        let arguments = ["--mode", mode, "--seeds", &seeds, "--events", events];
        report.step(&format!("mode {mode}, {seeds} seeds of {events} events"), &mut run(&arguments));
    }
    let states = (MODEL_STATES * more).to_string();
    report.step("model, small clusters in every order", &mut model(&["--states", &states]));
    let planted = Planted::choose(effort)?;
    report.note(planted.to_string());
    let mut all_found = true;
    for bug in &planted.bugs {
        all_found &= report.step("planted bugs", &mut run(&["bugs", "--events", EVENTS, "--bug", bug]));
    }
    for (number, (scenario, bug)) in MODEL_BUGS.iter().enumerate() {
        if planted.has(number) {
            let mut model = model(&["--scenario", scenario, "--bug", bug]);
            all_found &= report.step("model, planted bugs", &mut model);
        }
    }
    if all_found {
        planted.remember()?;
    }
    let hashes =
        || run(&["hashes", "--seeds", DETERMINISM_SEEDS, "--events", EVENTS]).stdout(Stdio::piped()).spawn();
    check_determinism(report, [hashes()?, hashes()?])
}

/// Checks that both processes print the same, non-empty output.
fn check_determinism(report: &mut Report, children: [Child; 2]) -> Result<()> {
    report.heading(&format!("determinism, {DETERMINISM_SEEDS} seeds in two processes"));
    let [one, other] = children.map(Child::wait_with_output);
    let (one, other) = (one.context(NO_HASHES)?, other.context(NO_HASHES)?);
    if one.stdout == other.stdout && !one.stdout.is_empty() {
        report.pass();
    } else {
        report.fail("the same seed gave two different traces (`cargo xtask sim hashes`)");
    }
    Ok(())
}

const NO_HASHES: &str = "a run gave no hashes";

/// Returns the current commit, as far as it is known. A seed is meaningless without it.
fn commit() -> String {
    let Ok(commit) = git(&["rev-parse", "HEAD"]) else { return "unknown".into() };
    match git(&["status", "--porcelain", "--untracked-files=no"]) {
        Ok(changes) if !changes.is_empty() => format!("{commit}, with changes that are not committed"),
        Ok(_) | Err(_) => commit,
    }
}

fn command(verb: &str) -> Command {
    let mut command = gate::cargo();
    command.args([verb, "--quiet", "--profile", "sim", "--package", "mon-sim", "--features", "planted-bugs"]);
    command
}

//! Runs the simulator and the model: a sample in the tests' build, and everything else in an optimized build with
//! planted bugs.

use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

use crate::image::git;
use crate::report::Report;
use crate::{gate, paths};

/// A mode of the simulator, and how much of it the tiers run.
pub(crate) struct Mode {
    pub(crate) name: &'static str,
    /// Number of events per seed before the run settles.
    events: &'static str,
    /// Number of seeds in `make test`, from 0 on.
    sample: u32,
    /// Number of seeds in `make test-system`. From 200 on, a run fails unless every fault class has occurred.
    system: u32,
    /// Number of fresh seeds in `make soak`.
    soak: u32,
}

pub(crate) const MODES: [Mode; 4] = [
    Mode { name: "consensus", events: EVENTS, sample: 8, system: 200, soak: 5000 },
    Mode { name: "monitor", events: "2500", sample: 8, system: 250, soak: 3000 },
    Mode { name: "wire", events: "3000", sample: 12, system: 800, soak: 8000 },
    Mode { name: "daemons", events: "8000", sample: 4, system: 200, soak: 1500 },
];
const EVENTS: &str = "20000";
/// Number of model states per scenario.
const MODEL_STATES: &str = "15000000";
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
/// The optimized Cargo profile.
const PROFILE: &str = "sim";
/// Environment variable that passes the commit to the simulator.
const COMMIT: &str = "MON_SIM_COMMIT";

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

/// Runs the fixed sample of each mode. It uses the `dev` profile, because an optimized build takes longer than the
/// sample.
pub(crate) fn sample(report: &mut Report) -> Result<()> {
    MODES.iter().for_each(|mode| run_seeds("dev", mode, 0, mode.sample, report));
    check_determinism("dev", &["--seeds", "2", "--events", "3000"], report)
}

/// Runs the fixed seeds of `make test-system`, after [`build`]. Without optimization they would take 45 minutes of
/// CPU time.
pub(crate) fn system(report: &mut Report) {
    MODES.iter().for_each(|mode| run_seeds(PROFILE, mode, 0, mode.system, report));
}

/// Runs many seeds of a mode, and checks that its runs are deterministic.
pub(crate) fn soak(mode: &Mode, first_seed: u32, report: &mut Report) -> Result<()> {
    if !build(report) {
        return Ok(());
    }
    run_seeds(PROFILE, mode, first_seed, mode.soak, report);
    let from = first_seed.to_string();
    check_determinism(
        PROFILE,
        &["--mode", mode.name, "--from", &from, "--seeds", "50", "--events", mode.events],
        report,
    )
}

/// Searches all scenarios of the model, and checks that it finds its planted bugs.
pub(crate) fn soak_model(report: &mut Report) {
    if build(report) {
        let model = || program(PROFILE, "mon-model");
        report.step("model, small clusters in every order", model().args(["--states", MODEL_STATES]));
        for (scenario, bug) in MODEL_BUGS {
            report.step("model, planted bugs", model().args(["--scenario", scenario, "--bug", bug]));
        }
    }
}

/// Checks that the simulator finds every planted bug.
pub(crate) fn find_planted_bugs(report: &mut Report) {
    if build(report) {
        report.step("planted bugs", program(PROFILE, "mon-sim").args(["bugs", "--events", EVENTS]));
    }
}

/// Builds the optimized simulator and model.
pub(crate) fn build(report: &mut Report) -> bool {
    report.step("build with planted bugs", &mut command("build"))
}

fn run_seeds(profile: &str, mode: &Mode, first: u32, count: u32, report: &mut Report) {
    let Mode { name, events, .. } = mode;
    let mut run = program(profile, "mon-sim");
    run.args([
        "--mode",
        name,
        "--from",
        &first.to_string(),
        "--seeds",
        &count.to_string(),
        "--events",
        events,
    ]);
    report.step(&format!("mode {name}, {count} seeds of {events} events"), &mut run);
}

/// Returns the command for a built program.
fn program(profile: &str, name: &str) -> Command {
    let mut program = Command::new(paths::target_of(profile).join(name));
    program.env(COMMIT, commit());
    program
}

/// Checks that two processes print the same trace hashes for the seeds that `arguments` select.
fn check_determinism(profile: &str, arguments: &[&str], report: &mut Report) -> Result<()> {
    report.heading("determinism, the same seeds in two processes");
    let start = || program(profile, "mon-sim").arg("hashes").args(arguments).stdout(Stdio::piped()).spawn();
    let [one, other] = [start()?, start()?].map(Child::wait_with_output);
    let (one, other) = (one.context(NO_HASHES)?, other.context(NO_HASHES)?);
    if one.stdout == other.stdout && !one.stdout.is_empty() {
        report.pass();
    } else {
        let arguments = arguments.join(" ");
        report
            .fail(format!("the same seed gave two different traces (`cargo xtask sim hashes {arguments}`)"));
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
    command.args([
        verb,
        "--quiet",
        "--profile",
        PROFILE,
        "--package",
        "mon-sim",
        "--features",
        "planted-bugs",
    ]);
    command
}

//! The first tier of tests (`make test`), the static checks (`make check`), and the cargo commands that all tiers
//! share. `system.rs` and `soak.rs` have the other two tiers.

use std::collections::BTreeSet;
use std::panic::resume_unwind;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::output::output;
use crate::report::Report;
use crate::system::LONG_TESTS;
use crate::{conda, crds, disk_space, native, sim, tidy};

/// Tests in a module of this name need root, Ceph or IPv6. `make test-system` runs them and [`LONG_TESTS`], and
/// `make test` all others.
pub(crate) const SYSTEM_TIER: &str = "system_tier::";
/// Niceness of the simulations. They yield to the tests' daemons, which would otherwise miss heartbeats.
pub(crate) const SIMULATION_NICENESS: i32 = 19;
/// The long test targets that use no real clock. They run beside the others, which often wait for daemons.
const SIMULATIONS: [&str; 8] =
    ["consensus", "corpus", "crash_points", "crush", "golden", "model", "plan", "runs"];

/// Ensures that the named programs of the workspace are built.
pub(crate) type Build<'a> = &'a (dyn Fn(&[&str], &mut Report) -> bool + Sync);

/// Runs the tests that need no root, with fixed seeds.
pub(crate) fn test(report: &mut Report) -> Result<()> {
    report.forbid_skips();
    disk_space::ensure()?;
    native::require_for_tests(report)?;
    check_style(report)?;
    // jemalloc is the slowest dependency to compile. CI needs it for the next tier anyway, which then reuses this build.
    let features: &[&str] = if std::env::var_os("CI").is_some() { &[] } else { &["--no-default-features"] };
    // Compile everything first, because daemons with timeouts must not run beside a compiler.
    if !build_tests(features, report) || !build_now(&["mon-sim"], report) {
        return Ok(());
    }
    crds::crds(true, report)?;
    let targets = test_targets()?;
    let (simulations, others): (Vec<_>, _) =
        targets.iter().partition(|name| SIMULATIONS.contains(&name.as_str()));
    let run = |name: &str, kinds: &[&str], targets: &[&String], report: &mut Report| {
        let targets = targets.iter().flat_map(|name| ["--test", name]);
        let mut arguments: Vec<_> = kinds.iter().chain(features).copied().chain(targets).collect();
        arguments.extend(["--", "--skip", SYSTEM_TIER]);
        arguments.extend(LONG_TESTS.iter().flat_map(|test| ["--skip", test]));
        cargo_test(name, &arguments, &[], report);
    };
    report.in_parallel(vec![
        (
            "tests",
            Box::new(|report| {
                run("unit tests", &["--lib", "--bins"], &others, report);
                run("doc tests", &["--doc"], &[], report);
                Ok(())
            }),
        ),
        (
            "simulations",
            Box::new(|report| {
                with_niceness(SIMULATION_NICENESS, || {
                    run("tests without a real clock", &[], &simulations, report);
                    sim::sample(report)
                })
            }),
        ),
    ]);
    Ok(())
}

/// Returns the names of the workspace's integration tests.
fn test_targets() -> Result<BTreeSet<String>> {
    let packages = workspace_packages()?;
    let targets = packages.iter().filter_map(|package| package["targets"].as_array()).flatten();
    let tests = targets.filter(|target| target["kind"][0] == "test");
    Ok(tests.filter_map(|target| Some(target["name"].as_str()?.to_owned())).collect())
}

/// Returns cargo's metadata of each package in the workspace.
pub(crate) fn workspace_packages() -> Result<Vec<Value>> {
    let metadata = output(cargo().args(["metadata", "--no-deps", "--format-version", "1"]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    metadata["packages"].as_array().cloned().context("cargo metadata names no packages")
}

/// Checks the dependencies against the RustSec database. It is not part of `check`, which works offline.
pub(crate) fn advisories(report: &mut Report) -> Result<()> {
    let program = cargo_deny(report)?;
    report.step("advisories", Command::new(program).args(["check", "advisories"]));
    Ok(())
}

/// Runs the static checks.
pub(crate) fn check(report: &mut Report) -> Result<()> {
    native::require_for_build(report)?;
    check_style(report)?;
    // No other build of CI has the planted bugs.
    let clippy = ["clippy", "--workspace", "--all-targets", "--features", "mon-sim/planted-bugs"];
    report.step("lints", cargo().args(clippy).args(["--", "-D", "warnings"]));
    match cargo_deny(report) {
        Ok(program) => {
            let check =
                ["check", "--hide-inclusion-graph", "--allow", "duplicate", "bans", "licenses", "sources"];
            report.step("dependency policy", Command::new(program).args(check));
        }
        Err(error) => report.skip(format!("dependency policy: {error:#}; run `cargo install cargo-deny`")),
    }
    Ok(())
}

fn check_style(report: &mut Report) -> Result<()> {
    report.step("format", cargo().args(["fmt", "--all", "--check"]));
    report.heading("tidy");
    tidy::tidy(false, report)
}

/// Builds the tests of all crates, with these arguments for cargo.
pub(crate) fn build_tests(arguments: &[&str], report: &mut Report) -> bool {
    report.step("build the tests", cargo().args(["test", "--workspace", "--no-run"]).args(arguments))
}

/// Runs `cargo test` on the workspace with these arguments and environment variables. Fails if no test ran.
pub(crate) fn cargo_test(name: &str, arguments: &[&str], settings: &[(&str, &str)], report: &mut Report) {
    let mut tests = cargo();
    tests.args(["test", "--workspace", "--no-fail-fast"]).args(arguments).envs(settings.iter().copied());
    let before = report.total();
    report.tests(name, &|_| None, &mut tests);
    if report.total() == before {
        report.fail(format!("{name}: no test ran"));
    }
}

fn cargo_deny(report: &Report) -> Result<PathBuf> {
    if native::on_path("cargo-deny") {
        return Ok("cargo-deny".into());
    }
    Ok(conda::provide(&["cargo-deny=0.19.0"], report)?.join("cargo-deny"))
}

/// Runs `work` in a thread with this niceness, which the programs that it starts inherit.
pub(crate) fn with_niceness<T: Send>(niceness: i32, work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let working = scope.spawn(|| {
            // On Linux, niceness is per thread. If it cannot be set, the run only takes a little longer.
            let _ = rustix::process::setpriority_process(None, niceness);
            work()
        });
        working.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Builds programs immediately.
pub(crate) fn build_now(programs: &[&str], report: &mut Report) -> bool {
    report.step(&format!("build {}", programs.join(", ")), &mut build(programs))
}

/// Returns the command that builds programs in the `dev` profile, reusing what the tests have compiled. With `-p`
/// the dependencies would have other features and be compiled again. The example brings in the features of
/// `[dev-dependencies]`.
pub(crate) fn build(programs: &[&str]) -> Command {
    let mut command = cargo();
    command.args(["build", "--workspace", "--example", "crd"]);
    command.args(programs.iter().flat_map(|name| ["--bin", name]));
    command
}

/// Returns a command for the cargo that runs xtask.
pub(crate) fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // jemalloc's build runs make, which would take over the flags and variables of `make soak PART=...`.
    cargo.env_remove("MAKEFLAGS");
    // Remove the variables that cargo set for xtask. Build scripts read some of them (ring's does), so a clone in
    // another directory would recompile those crates and their dependents.
    for (name, _) in std::env::vars_os() {
        if name
            .to_str()
            .is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
        {
            cargo.env_remove(name);
        }
    }
    cargo
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_processes_inherit_the_niceness() {
        let niceness = || Command::new("nice").output().unwrap().stdout;
        let before = niceness();
        assert_eq!(with_niceness(SIMULATION_NICENESS, niceness), b"19\n");
        assert_eq!(niceness(), before);
    }
}

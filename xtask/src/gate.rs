//! The gate: the checks that must pass before a change lands. `make test` and CI run the same.
//!
//! ```text
//!  build the programs --+-- interop, nemesis, Kubernetes: daemons, which mostly wait
//!                       +-- lints, docs, unit tests
//!  simulator ------------   uses the spare CPU time
//! ```

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use anyhow::Result;

use crate::report::{Report, Track};
use crate::rotation::Rotation;
use crate::sim::{self, Effort};
use crate::{conda, crds, disk_space, dist, interop, k8s, native, nemesis, tidy};

/// The crates that link RocksDB. They are left out if it cannot be installed.
const NATIVE: [&str; 4] = ["mon-rocksdb", "mon-lib-daemon", "mon-daemon", "mon-nemesis"];
/// The programs that run in parallel with the lints. They are built first, by one command, because cargo runs only
/// one build at a time.
const PROGRAMS: [&str; 6] =
    ["mon", "mon-interop", "mon-nemesis", "moncluster-k8s", "moncluster-operator", "kubectl-moncluster"];
/// Niceness of compilers and the simulator, and of tests. They yield to the daemons, which would otherwise miss
/// heartbeats.
const BUILD_NICENESS: i32 = 19;
const TEST_NICENESS: i32 = 5;

/// Ensures that the named programs of the workspace are built.
pub(crate) type Build<'a> = &'a (dyn Fn(&[&str], &mut Report) -> bool + Sync);

/// Runs the gate, with this rotation's part of the large suites.
pub(crate) fn test(with_interop: bool, rotation: Option<u64>, report: &mut Report) -> Result<()> {
    disk_space::ensure()?;
    let rotation = Rotation::choose(rotation);
    report.note(rotation.to_string());
    let native = native::all(report);
    if !native {
        report.skip(
            "the RocksDB store, the daemon, interop, nemesis, Kubernetes: the packages above are missing",
        );
    }
    if !with_interop {
        report.skip("interop with Ceph: left out as requested");
    }
    let programs = OnceLock::new();
    let built = |_: &[&str], _: &mut Report| *programs.wait();
    let mut tracks: Vec<Track<'_>> = vec![
        (
            "code",
            Box::new(|report| {
                // Set it even if the build fails, because the other tracks wait for it.
                programs.get_or_init(|| native && report.step("build the programs", &mut build(&PROGRAMS)));
                check_code(native, rotation, report)
            }),
        ),
        (
            "simulator",
            Box::new(|report| with_niceness(BUILD_NICENESS, || sim::check(Effort::Gate(rotation), report))),
        ),
    ];
    if native && with_interop {
        tracks.push(("interop", Box::new(|report| interop::run("", Some(rotation), &built, report))));
    }
    if native {
        tracks.push(("nemesis", Box::new(|report| nemesis::gate(&built, report))));
        tracks.push(("kubernetes", Box::new(|report| k8s::gate(&built, report))));
    }
    report.in_parallel(tracks);
    if native && with_interop {
        dist::test("dev", &built, report)?;
    }
    Ok(())
}

/// Runs the static checks.
pub(crate) fn check(report: &mut Report) -> Result<()> {
    let native = native::setup(report);
    lints(native, report)
}

fn check_code(native: bool, rotation: Rotation, report: &mut Report) -> Result<()> {
    with_niceness(BUILD_NICENESS, || {
        lints(native, report)?;
        crds::crds(true, report)?;
        report.step("build the tests", workspace_command(native, "test").args(["--no-run"]));
        anyhow::Ok(())
    })?;
    with_niceness(TEST_NICENESS, || {
        unit_tests(native, &[("CRASH_THIRD", &(rotation.0 % 3).to_string())], report)
    });
    Ok(())
}

/// Runs the tests of all crates. The interop tests have their own runner.
pub(crate) fn unit_tests(native: bool, settings: &[(&str, &str)], report: &mut Report) {
    let mut tests = workspace_command(native, "test");
    report.tests("unit tests", &|_| None, tests.arg("--no-fail-fast").envs(settings.iter().copied()));
}

fn lints(native: bool, report: &mut Report) -> Result<()> {
    report.step("format", cargo().args(["fmt", "--all", "--check"]));
    report.heading("tidy");
    tidy::tidy(false, report)?;
    report.step("lints", workspace_command(native, "clippy").args(["--all-targets", "--", "-D", "warnings"]));
    report.step("docs", workspace_command(native, "doc").arg("--no-deps").env("RUSTDOCFLAGS", "-D warnings"));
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
            // On Linux, niceness is per thread. If it cannot be set, the gate only takes a little longer.
            let _ = rustix::process::setpriority_process(None, niceness);
            work()
        });
        working.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Builds a cargo command for the workspace, without the crates that cannot be built here.
fn workspace_command(native: bool, verb: &str) -> Command {
    let mut command = cargo();
    command.args([verb, "--workspace"]);
    if !native {
        command.args(NATIVE.iter().flat_map(|name| ["--exclude", name]));
    }
    command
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
        assert_eq!(with_niceness(BUILD_NICENESS, niceness), b"19\n");
        assert_eq!(niceness(), before);
    }
}

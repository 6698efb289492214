//! The gate: what must hold before a change lands. `make test` and CI run the same.
//!
//! ```text
//!  build the programs --+-- interop, nemesis, Kubernetes: daemons, which mostly wait
//!                       +-- lints, docs, unit tests
//!  simulator ------------   takes what the others leave
//! ```

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use anyhow::Result;

use crate::report::{Report, Track};
use crate::rotation::Rotation;
use crate::sim::{self, Effort};
use crate::{conda, crds, dist, interop, k8s, native, nemesis, room, tidy};

/// The crates that link RocksDB; left out where it cannot be installed.
const NATIVE: [&str; 4] = ["mon-rocksdb", "mon-lib-daemon", "mon-daemon", "mon-nemesis"];
/// What runs beside the lints: built before them, and by one command, as cargo does one thing at a time.
const PROGRAMS: [&str; 6] =
    ["mon", "mon-interop", "mon-nemesis", "moncluster-k8s", "moncluster-operator", "kubectl-moncluster"];
/// How far work gives way to daemons, which would else miss their heartbeats: compilers and the simulator, and tests.
const COMPUTES: i32 = 19;
const TESTS: i32 = 5;

/// Sees that programs of the workspace are built.
pub(crate) type Build<'a> = &'a (dyn Fn(&[&str], &mut Report) -> bool + Sync);

/// Everything, of the large suites what has its turn.
pub(crate) fn test(with_interop: bool, rotation: Option<u64>, report: &mut Report) -> Result<()> {
    room::ensure()?;
    let rotation = Rotation::choose(rotation);
    report.note(rotation.to_string());
    let native = native::all(report);
    if !native {
        report.skip(
            "the RocksDB store, the daemon, interop, nemesis, Kubernetes: the packages above are missing",
        );
    }
    if !with_interop {
        report.skip("interop with stock Ceph: left out as asked");
    }
    let programs = OnceLock::new();
    let built = |_: &[&str], _: &mut Report| *programs.wait();
    let mut tracks: Vec<Track<'_>> = vec![
        (
            "code",
            Box::new(|report| {
                // Set whatever comes of it: others wait for it.
                programs.get_or_init(|| native && report.step("build the programs", &mut build(&PROGRAMS)));
                code(native, rotation, report)
            }),
        ),
        ("simulator", Box::new(|report| gently(COMPUTES, || sim::check(Effort::Gate(rotation), report)))),
    ];
    if native && with_interop {
        tracks.push(("interop", Box::new(|report| interop::run("", Some(rotation), &built, report))));
    }
    if native {
        tracks.push(("nemesis", Box::new(|report| nemesis::gate(&built, report))));
        tracks.push(("kubernetes", Box::new(|report| k8s::gate(&built, report))));
    }
    report.beside(tracks);
    if native && with_interop {
        dist::test("dev", &built, report)?;
    }
    Ok(())
}

/// What can be seen without running anything.
pub(crate) fn check(report: &mut Report) -> Result<()> {
    let native = native::setup(report);
    lints(native, report)
}

fn code(native: bool, rotation: Rotation, report: &mut Report) -> Result<()> {
    gently(COMPUTES, || {
        lints(native, report)?;
        crds::crds(true, report)?;
        report.step("build the tests", scoped(native, "test").args(["--no-run"]));
        anyhow::Ok(())
    })?;
    gently(TESTS, || unit_tests(native, &[("CRASH_THIRD", &(rotation.0 % 3).to_string())], report));
    Ok(())
}

/// The tests of all crates. Those against stock Ceph have their own runner.
pub(crate) fn unit_tests(native: bool, settings: &[(&str, &str)], report: &mut Report) {
    let mut tests = scoped(native, "test");
    report.tests("unit tests", &|_| None, tests.arg("--no-fail-fast").envs(settings.iter().copied()));
}

fn lints(native: bool, report: &mut Report) -> Result<()> {
    report.step("format", cargo().args(["fmt", "--all", "--check"]));
    report.say("tidy");
    tidy::tidy(false, report)?;
    report.step("lints", scoped(native, "clippy").args(["--all-targets", "--", "-D", "warnings"]));
    report.step("docs", scoped(native, "doc").arg("--no-deps").env("RUSTDOCFLAGS", "-D warnings"));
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

/// Does work in a thread that gives way to others; so do the programs that it starts.
pub(crate) fn gently<T: Send>(niceness: i32, work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let working = scope.spawn(|| {
            // On Linux it is that of a thread. Where it cannot be set, things take a little longer.
            let _ = rustix::process::setpriority_process(None, niceness);
            work()
        });
        working.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// A cargo command over the workspace, or what of it can be built here.
fn scoped(native: bool, verb: &str) -> Command {
    let mut command = cargo();
    command.args([verb, "--workspace"]);
    if !native {
        command.args(NATIVE.iter().flat_map(|name| ["--exclude", name]));
    }
    command
}

/// Builds programs at once.
pub(crate) fn build_now(programs: &[&str], report: &mut Report) -> bool {
    report.step(&format!("build {}", programs.join(", ")), &mut build(programs))
}

/// Builds programs of the workspace from what its tests have compiled, in the profile `dev`. With `-p` their dependencies
/// would have other features, and all of them be compiled again; the example brings in those of `[dev-dependencies]`.
pub(crate) fn build(programs: &[&str]) -> Command {
    let mut command = cargo();
    command.args(["build", "--workspace", "--example", "crd"]);
    command.args(programs.iter().flat_map(|name| ["--bin", name]));
    command
}

/// The cargo that runs us.
pub(crate) fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // What cargo told us of ourselves. Build scripts look at some of it (ring's does), and a clone in another folder would
    // compile them, and all that is built on them, anew.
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
    fn gentle_work_starts_gentle_programs() {
        let niceness = || Command::new("nice").output().unwrap().stdout;
        let before = niceness();
        assert_eq!(gently(COMPUTES, niceness), b"19\n");
        assert_eq!(niceness(), before);
    }
}

//! Runs the tests against unmodified Ceph (tests/interop).

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::gate::{Build, build_now, cargo};
use crate::output::output;
use crate::report::Report;
use crate::{conda, kernel, native, paths, previous, stock};

/// The tests' S3 server, on conda-forge.
pub(crate) const SEAWEEDFS: &str = "seaweedfs=4.18";

/// Builds the daemon and the runner, provides what the cases need, and runs them. `arguments` are those of
/// `mon-interop test`: filters, `--exclude` and `--seed`.
pub(crate) fn run(arguments: &[impl AsRef<OsStr>], build: Build<'_>, report: &mut Report) -> Result<()> {
    if !build(&["mon", "mon-interop"], report) {
        return Ok(());
    }
    let command = || {
        let mut runner = Command::new(paths::target().join("mon-interop"));
        runner.arg("test").arg("--mon").arg(paths::target().join("mon")).arg("--stock").arg(stock::folder());
        runner.args(arguments);
        runner
    };
    let cases = output(command().arg("--list"))?;
    let has = |prefix: &str| cases.lines().any(|case| case.starts_with(prefix));
    let mut runner = command();
    stock::provide(&stock::RELEASES, report)?;
    if has("nautilus::") || has("verdicts::") {
        stock::provide(&[14], report)?;
    }
    if has("kernel::") {
        kernel::provide(report);
    }
    if has("ui::") {
        native::browser(report);
    }
    if has("backup::to_s3") && !native::on_path("weed") {
        match conda::provide(&[SEAWEEDFS], report) {
            Ok(folder) => {
                runner.env("PATH", native::path_with(folder)?);
            }
            Err(error) => report.note(format!("SeaweedFS: {error:#}")),
        }
    }
    if has("rust_client::")
        && let Some(program) = build_rados_client(report)
    {
        runner.arg("--rados-client").arg(program);
    }
    if has("upgrade::from_previous_version")
        && let Some(program) = previous::provide(report)
    {
        runner.env("PREVIOUS_MON", program);
    }
    let again = |test: &str| Some(format!("cargo xtask interop {test}"));
    report.tests("interop", &again, &mut runner);
    Ok(())
}

/// Builds the test program of the independent Rust client. It is a separate workspace, which keeps its many
/// dependencies out of this one.
fn build_rados_client(report: &mut Report) -> Option<PathBuf> {
    let target = paths::target().join("rados-client");
    let mut build = cargo();
    build.args(["build", "--locked", "--manifest-path", "tests/rados-client/Cargo.toml", "--target-dir"]);
    let is_built = report.step("build the independent Rust client", build.arg(&target));
    is_built.then(|| target.join("debug/rados-client-check"))
}

/// Runs the differential tester with these options.
pub(crate) fn differ(arguments: &[impl AsRef<OsStr>], report: &mut Report) -> Result<()> {
    ensure!(native::setup(report), "the monitor cannot be built without the packages above");
    stock::provide(&stock::RELEASES, report)?;
    if build_now(&["mon", "mon-interop"], report) {
        let mut tester = Command::new(paths::target().join("mon-interop"));
        tester
            .arg("differ")
            .arg("--mon")
            .arg(paths::target().join("mon"))
            .arg("--stock")
            .arg(stock::folder());
        report.step("differential tester", tester.args(arguments));
    }
    Ok(())
}

/// Updates the recorded commands, options and messages of a release.
pub(crate) fn capture(release: u8, report: &mut Report) -> Result<()> {
    if !stock::root(release).exists() {
        stock::provide(&[release], report)?;
    }
    if build_now(&["mon-interop"], report) {
        let mut recorder = Command::new(paths::target().join("mon-interop"));
        recorder.arg("capture").arg("--stock").arg(stock::folder());
        report.step("capture", recorder.args(["--workspace", ".", &release.to_string()]));
    }
    Ok(())
}

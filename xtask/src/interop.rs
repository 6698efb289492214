//! Runs the tests against unmodified Ceph (tests/interop).

use std::ffi::OsStr;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::gate::{Build, build_now, cargo};
use crate::report::Report;
use crate::rotation::{self, Rotation};
use crate::{kernel, native, paths, previous, stock};

/// Provides the Ceph roots, builds the daemon and the runner, and runs the tests whose name contains the filter,
/// against all releases or those of the rotation.
pub(crate) fn run(
    filter: &str,
    rotation: Option<Rotation>,
    build: Build<'_>,
    report: &mut Report,
) -> Result<()> {
    stock::provide(&stock::RELEASES, report)?;
    if filter.starts_with("kernel") || "kernel".contains(filter) {
        kernel::provide(report);
    }
    // A separate workspace, which keeps its many dependencies out of this one.
    let client = paths::target().join("rados-client");
    let mut independent = cargo();
    independent
        .args(["build", "--locked", "--manifest-path", "tests/rados-client/Cargo.toml", "--target-dir"])
        .arg(&client);
    let has_client = report.step("build the independent Rust client", &mut independent);
    if !build(&["mon", "mon-interop"], report) {
        return Ok(());
    }
    let mut runner = Command::new(paths::target().join("mon-interop"));
    runner.arg("test").arg("--mon").arg(paths::target().join("mon")).arg("--stock").arg(stock::folder());
    runner.args(["--seed", &rotation::seed().to_string()]);
    if has_client {
        runner.arg("--rados-client").arg(client.join("debug/rados-client-check"));
    }
    let upgrades = filter.starts_with("upgrade::from") || "upgrade::from_previous_version".contains(filter);
    if rotation.is_none()
        && upgrades
        && let Some(program) = previous::provide(report)
    {
        runner.env("PREVIOUS_MON", program);
    }
    if let Some(Rotation(turn)) = rotation {
        runner.args(["--rotation", &turn.to_string()]);
    }
    let again = |test: &str| Some(format!("cargo xtask interop {test}"));
    report.tests("interop", &again, runner.arg(filter));
    Ok(())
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

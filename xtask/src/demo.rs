//! `make demo`: builds everything from scratch and runs the demo in tests/interop/src/demo.rs.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::gate::{self, cargo};
use crate::report::Report;
use crate::{native, paths, stock};

/// The release whose CLI the demo uses: the one of Debian 12.
const RELEASE: u8 = 16;

/// Installs the prerequisites, builds, and runs the demo.
pub(crate) fn demo(report: &mut Report) -> Result<()> {
    ensure!(native::setup(report), "the monitor cannot be built without the packages above");
    let (mut build, folder) = build();
    report.in_parallel(vec![
        ("stock", Box::new(|report| stock::provide(&[RELEASE], report))),
        (
            "build",
            Box::new(|report| {
                report.step("the monitor and the demo", &mut build);
                Ok(())
            }),
        ),
    ]);
    if !report.failed() {
        let mut demo = Command::new(folder.join("mon-interop"));
        demo.arg("demo").arg("--mon").arg(folder.join("mon")).arg("--stock").arg(stock::folder());
        report.step("demo", &mut demo);
    }
    Ok(())
}

/// Returns the build command and its output directory. It builds only what the demo needs, because the operator and
/// its dependencies are most of the workspace. If the workspace is already built, that build is reused.
fn build() -> (Command, PathBuf) {
    if paths::target().join("moncluster-operator").exists() {
        return (gate::build(&["mon", "mon-interop"]), paths::target());
    }
    let mut build = cargo();
    build.args(["build", "--profile", "demo", "-p", "mon-daemon", "-p", "mon-interop", "--bins"]);
    build.arg("--no-default-features");
    (build, paths::target_of("demo"))
}

//! Qualifies a Ceph build: compares its tables and replies with moncluster's, and takes one of its clusters over and back.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::gate::build_now;
use crate::report::Report;
use crate::{image, native, paths, stock};

/// The folders that a capture writes to.
const CAPTURED: [&str; 4] =
    ["monitor/core/data", "monitor/core/testdata", "monitor/options/data", "monitor/types/testdata"];
/// The cases that take a cluster over, and back.
const CASES: [&str; 2] = ["takeover::is_checked", "migration::there_and_back"];

/// `build` is an image archive or a root directory. The differential tester runs `steps` steps.
pub(crate) fn qualify(build: &Path, steps: usize, report: &mut Report) -> Result<()> {
    report.forbid_skips();
    ensure!(rustix::process::geteuid().is_root(), "running Ceph in a chroot needs root");
    ensure!(native::setup(report), "the monitor cannot be built without the packages above");
    let scratch = tempfile::Builder::new().prefix("qualify-").tempdir_in("/var/tmp")?;
    let root = match build.is_dir() {
        true => build.canonicalize()?,
        false => image::unpack(build, scratch.path())
            .with_context(|| format!("cannot unpack {}", build.display()))?,
    };
    let version = stock::version(&root)?;
    let release = stock::major(&version).filter(|release| (16..=20).contains(release));
    let release = release
        .with_context(|| format!("moncluster supports Ceph 16 to 20, but this is {version}"))?
        .to_string();
    report.note(format!("the build is {version}"));
    let roots = scratch.path().join("roots");
    fs::create_dir(&roots)?;
    std::os::unix::fs::symlink(&root, roots.join(&release))?;
    if !build_now(&["mon", "mon-interop"], report) {
        return Ok(());
    }
    let runner = |task: &str| {
        let mut runner = Command::new(paths::target().join("mon-interop"));
        runner.arg(task).arg("--stock").arg(&roots);
        runner
    };
    let (copy, mon) = (copy_tables(scratch.path())?, paths::target().join("mon"));
    if report.step("capture", runner("capture").arg("--workspace").arg(&copy).arg(&release)) {
        for (name, file) in [
            ("commands equal moncluster's", format!("monitor/core/data/commands-{release}.txt")),
            ("options equal moncluster's", "monitor/options/data/options.txt".into()),
        ] {
            report.step(name, Command::new("diff").args(["-U0", "-I", "^#", &file]).arg(copy.join(&file)));
        }
    }
    let differ = ["--release", &release, "--seed", "1", "--total", &steps.to_string(), "--shrink", "0"];
    report.step("differential tester", runner("differ").arg("--mon").arg(&mon).args(differ));
    report.tests(
        "takeover and rollback",
        &|_| None,
        runner("test").arg("--mon").arg(&mon).args(["--release", &release]).args(CASES),
    );
    Ok(())
}

/// Returns a workspace with a copy of the recorded data.
fn copy_tables(scratch: &Path) -> Result<PathBuf> {
    let copy = scratch.join("workspace");
    fs::create_dir(&copy)?;
    let status = Command::new("cp").args(["-r", "--parents"]).args(CAPTURED).arg(&copy).status()?;
    ensure!(status.success(), "cannot copy the recorded data");
    Ok(copy)
}

//! Builds the previous version of `mon` from git history, for the rolling upgrade test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::gate::cargo;
use crate::paths;
use crate::report::Report;

/// The last released version.
const COMMIT: &str = "d7fac2a";

/// Returns the program that `PREVIOUS_MON` names, or else one built from [`COMMIT`]. Without one the test is
/// skipped.
pub(crate) fn provide(report: &mut Report) -> Option<PathBuf> {
    if let Some(given) = std::env::var_os("PREVIOUS_MON") {
        return Some(given.into());
    }
    let folder = paths::target_of(&format!("previous-{COMMIT}"));
    let program = folder.join("target/debug/mon");
    if program.exists() {
        return Some(program);
    }
    if let Err(error) = export(&folder) {
        report.skip(format!("moncluster {COMMIT} for the upgrade test: {error:#}"));
        return None;
    }
    let mut build = cargo();
    build.current_dir(&folder).args([
        "build",
        "--locked",
        "--bin",
        "mon",
        "-p",
        "mon-daemon",
        "--target-dir",
        "target",
    ]);
    report.step("build the previous version", &mut build).then_some(program)
}

fn export(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let archive = folder.join("source.tar");
    let git = Command::new("git").args(["archive", COMMIT, "--output"]).arg(&archive).output()?;
    ensure!(
        git.status.success(),
        "needs the full git history: {}",
        String::from_utf8_lossy(&git.stderr).trim()
    );
    let tar = Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(folder).status()?;
    ensure!(tar.success(), "cannot unpack {}", archive.display());
    Ok(())
}

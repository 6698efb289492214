//! Builds the previous version from git history, for the upgrade tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::gate::cargo;
use crate::report::Report;
use crate::{image, paths};

/// The last released version.
const COMMIT: &str = "e50fe91";
/// Its unoptimized profile, and so the directory of its programs.
const PROFILE: &str = "demo";

/// Returns the program that `PREVIOUS_MON` names, or else one built from [`COMMIT`]. Without one the test is
/// skipped.
pub(crate) fn provide(report: &mut Report) -> Option<PathBuf> {
    let given = std::env::var_os("PREVIOUS_MON").map(PathBuf::from);
    given.or_else(|| Some(programs(&build(report)?).join("mon")))
}

/// Returns a directory with the source of [`COMMIT`], and its image `image.tar` with the tag `previous`.
pub(crate) fn provide_image(report: &mut Report) -> Result<Option<PathBuf>> {
    let Some(folder) = build(report) else { return Ok(None) };
    image::pack(&programs(&folder), "previous", &folder.join("image.tar"))?;
    Ok(Some(std::path::absolute(folder)?))
}

fn programs(folder: &Path) -> PathBuf {
    folder.join("target").join(PROFILE)
}

/// Builds the programs of the image once. Returns the directory with the source.
fn build(report: &mut Report) -> Option<PathBuf> {
    let folder = paths::target_of(&format!("previous-{COMMIT}"));
    if image::PROGRAMS.iter().all(|(name, _)| programs(&folder).join(name).exists()) {
        return Some(folder);
    }
    if let Err(error) = export(&folder) {
        report.skip(format!("moncluster {COMMIT} for the upgrade test: {error:#}"));
        return None;
    }
    let mut build = cargo();
    build.current_dir(&folder).args([
        "build",
        "--locked",
        "--profile",
        PROFILE,
        "--no-default-features",
        "--bins",
    ]);
    build
        .args(["--target-dir", "target"])
        .args(image::PROGRAMS.iter().flat_map(|(_, package)| ["-p", package]));
    report.step("build the previous version", &mut build).then_some(folder)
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

//! Installs programs from conda-forge, if micromamba, mamba or conda is available.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::native::on_path;
use crate::paths;
use crate::report::Report;

/// Returns the directory with the programs of these packages, each given as `name=version`.
pub(crate) fn folder(packages: &[&str]) -> PathBuf {
    prefix(packages).join("bin")
}

/// Returns whether [`provide`] has finished for these packages.
pub(crate) fn is_installed(packages: &[&str]) -> bool {
    prefix(packages).join("complete").exists()
}

/// Installs the packages into the cache, once. Returns [`folder`].
pub(crate) fn provide(packages: &[&str], report: &Report) -> Result<PathBuf> {
    let prefix = prefix(packages);
    let parent = paths::cache().join("conda");
    fs::create_dir_all(&parent)?;
    let lock = File::create(parent.join("lock"))?;
    lock.lock().context("cannot lock the folder of conda environments")?;
    if !is_installed(packages) {
        let installer = ["micromamba", "mamba", "conda"].into_iter().find(|name| on_path(name));
        let installer = installer.context("neither micromamba nor conda is installed")?;
        report.heading(&format!("installing from conda-forge: {}", packages.join(" ")));
        if prefix.exists() {
            fs::remove_dir_all(&prefix)?;
        }
        let mut create = Command::new(installer);
        create.args([
            "create",
            "--yes",
            "--quiet",
            "--override-channels",
            "--channel",
            "conda-forge",
            "--prefix",
        ]);
        let result = create.arg(&prefix).args(packages).output()?;
        ensure!(result.status.success(), "{installer}: {}", String::from_utf8_lossy(&result.stderr).trim());
        fs::write(prefix.join("complete"), "")?;
    }
    Ok(folder(packages))
}

fn prefix(packages: &[&str]) -> PathBuf {
    paths::cache().join("conda").join(packages.join("_").replace('=', "-"))
}

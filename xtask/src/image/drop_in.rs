//! An unmodified Ceph image with one more layer, in which `ceph-mon` is moncluster. Dockerfile.ceph builds the same
//! layer.
//!
//! ```text
//! /usr/bin/mon              moncluster
//! /usr/bin/ceph-mon         a link to it
//! /usr/bin/ceph-mon.stock   the original, whose version moncluster presents
//! /usr/lib/moncluster/      the loader and libraries of the build host, since the image's may be older
//! ```

use std::fs::{self, File};
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use serde_json::json;

use super::base::Base;
use super::files::Files;
use super::layer::Layer;
use super::{archive, created, libraries, tag};
use crate::gate::cargo;
use crate::output::output;
use crate::report::Report;
use crate::{native, paths};

const CEPH: &str = "usr/bin/ceph";
const CEPH_MON: &str = "usr/bin/ceph-mon";
const ORIGINAL_MON: &str = "usr/bin/ceph-mon.stock";
const LIBRARIES: &str = "usr/lib/moncluster";

/// Adds the layer to the image `from`. Builds `mon` in the profile, unless a binary is given.
pub(crate) fn image(
    from: &Path,
    mon: Option<PathBuf>,
    profile: &str,
    out: Option<PathBuf>,
    report: &mut Report,
) -> Result<()> {
    let target = paths::target_of(profile);
    fs::create_dir_all(&target)?;
    let out = out.unwrap_or_else(|| target.join("ceph-moncluster-image.tar"));
    let scratch = archive::scratch_beside(&out)?;
    // Check the base image before the build, which takes minutes.
    let base =
        CephImage::read(from, scratch.path()).with_context(|| format!("cannot use {}", from.display()))?;
    native::image(report);
    if mon.is_none() {
        ensure!(native::setup(report), "the monitor cannot be built without the packages above");
        let mut build = cargo();
        build.args(["build", "--locked", "--profile", profile, "-p", "mon-daemon"]);
        if !report.step(&format!("build the monitor ({profile})"), &mut build) {
            return Ok(());
        }
    }
    let name = format!("localhost/ceph-moncluster:v{}-{}", base.version, tag());
    let size = base.write_with(&mon.unwrap_or_else(|| target.join("mon")), &name, scratch.path(), &out)?;
    report.line(&format!("    {}: {:.1} MB as {name}", out.display(), size as f64 / 1e6));
    report.pass();
    Ok(())
}

/// An image with a supported version of Ceph.
struct CephImage {
    base: Base,
    /// Such as `20.2.4`.
    version: String,
    ceph_mon: Vec<u8>,
}

impl CephImage {
    fn read(path: &Path, scratch: &Path) -> Result<Self> {
        let base = Base::read(path, scratch)?;
        let mut files = base.files(&[CEPH, CEPH_MON, ORIGINAL_MON])?;
        ensure!(
            !files.contains_key(ORIGINAL_MON),
            "it already has moncluster: start from an unmodified Ceph image"
        );
        let mut take = |path: &str| {
            let content = files.remove(path).filter(|content| !content.is_empty());
            content.with_context(|| format!("it is not a Ceph image: /{path} is missing, or a link"))
        };
        let (ceph, ceph_mon) = (take(CEPH)?, take(CEPH_MON)?);
        Ok(Self { base, version: supported_version(&String::from_utf8_lossy(&ceph))?, ceph_mon })
    }

    fn write_with(self, mon: &Path, name: &str, scratch: &Path, out: &Path) -> Result<u64> {
        let layer = self.layer(mon, scratch)?;
        let Base { mut config, mut layers } = self.base;
        let created = created();
        if let Some(diff_ids) = config["rootfs"]["diff_ids"].as_array_mut() {
            diff_ids.push(format!("sha256:{}", layer.digest).into());
        }
        if let Some(history) = config.get_mut("history").and_then(|history| history.as_array_mut()) {
            history.push(json!({"created": created, "created_by": "cargo xtask image --from"}));
        }
        let mut labels = config["config"]["Labels"].as_object().cloned().unwrap_or_default();
        labels.insert("io.moncluster.version".into(), tag().into());
        config["config"]["Labels"] = labels.into();
        config["created"] = created.into();
        layers.push(layer);
        archive::write(name, &config, &layers, out)
    }

    fn layer(&self, mon: &Path, scratch: &Path) -> Result<Layer> {
        let (path, patched) = (scratch.join("moncluster.tar"), scratch.join("mon"));
        output(Command::new("strip").arg("-o").arg(&patched).arg(mon))?;
        let mut files = Files::new(BufWriter::new(File::create(&path)?));
        files.directory(LIBRARIES)?;
        for library in libraries::needed(std::slice::from_ref(&patched))? {
            let name = library.file_name().unwrap_or_default().to_string_lossy();
            let place = format!("{LIBRARIES}/{name}");
            files.file(&place, &fs::read(&library)?, 0o755)?;
            if name.starts_with("ld-") {
                // An RPATH, unlike a RUNPATH, also applies to the libraries' own dependencies.
                let paths =
                    ["--set-interpreter", &format!("/{place}"), "--set-rpath", &format!("/{LIBRARIES}")];
                output(Command::new("patchelf").arg("--force-rpath").args(paths).arg(&patched))?;
            }
        }
        files.file("usr/bin/mon", &fs::read(&patched)?, 0o755)?;
        super::add_licenses(&mut files)?;
        files.symlink(CEPH_MON, "mon")?;
        files.file(ORIGINAL_MON, &self.ceph_mon, 0o755)?;
        files.finish()?;
        Layer::open(&path)
    }
}

/// Returns the version in the source of the `ceph` command, if it is supported, so that nothing in the image has to
/// run. The monitor does the same check at startup (`startup/replaced.rs`).
fn supported_version(ceph: &str) -> Result<String> {
    let line = ceph.lines().find_map(|line| line.strip_prefix("CEPH_GIT_NICE_VER"));
    let version = line.context("/usr/bin/ceph names no version")?.trim_matches([' ', '=', '"']);
    let parts: Option<Vec<u8>> = version.split(['.', '-']).take(3).map(|part| part.parse().ok()).collect();
    match parts.as_deref() {
        Some([18 | 19, 2, _] | [20, 2, 4..=u8::MAX]) => Ok(version.to_owned()),
        Some([20, 2, _]) => bail!("Ceph {version} lacks the feature cephx_auth_aes256k: use 20.2.4 or later"),
        Some(_) | None => bail!("Ceph {version} is not supported: use an image of 18.2, 19.2 or 20.2"),
    }
}

#[cfg(test)]
mod tests;

//! A Debian kernel and an initramfs with its Ceph modules, which the interop tests boot in QEMU.

use std::fs::{self, File};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::report::Report;
use crate::{native, stock};

/// Builds the kernel and initramfs beside the Ceph roots, unless they exist. Without them the kernel tests are
/// skipped.
pub(crate) fn provide(report: &mut Report) {
    native::kernel(report);
    if let Err(error) = build() {
        report.skip(format!("the Linux kernel for the interop tests: {error:#}"));
    }
}

fn build() -> Result<()> {
    fs::create_dir_all(stock::folder())?;
    let lock = File::create(stock::folder().join("kernel.lock"))?;
    lock.lock().context("cannot lock the kernel's directory")?;
    let (done, scratch) = (stock::folder().join("kernel"), stock::folder().join("kernel.new"));
    if done.exists() {
        return Ok(());
    }
    if scratch.exists() {
        fs::remove_dir_all(&scratch)?;
    }
    fs::create_dir(&scratch)?;
    let mut script = Command::new("sh");
    script.args(["-c", include_str!("kernel/build.sh")]).env("INIT", include_str!("kernel/init.sh"));
    let output = script.current_dir(&scratch).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(fs::rename(scratch, done)?)
}

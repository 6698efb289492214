//! A chroot with one release of unmodified Ceph, created by `cargo xtask stock`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use tempfile::TempDir;

/// Timeout in seconds for a tool in the root.
const TOOL_TIMEOUT_S: u32 = 120;

/// Returns the name of a release from 16 on. Later releases get the newest known name.
pub fn release_name(release: u8) -> &'static str {
    match release {
        ..=16 => "pacific",
        17 => "quincy",
        18 => "reef",
        19 => "squid",
        _ => "tentacle",
    }
}

/// A Ceph root.
#[derive(Debug, Clone)]
pub struct CephRoot {
    /// 14, 16, 18 or 20.
    pub release: u8,
    root: PathBuf,
}

impl CephRoot {
    /// Finds the root of a release under `folder`, or returns why it cannot be used.
    pub fn find(folder: &Path, release: u8) -> Result<Self, String> {
        let root = folder.join(release.to_string());
        if !root.join("usr/bin/ceph-mon").exists() {
            return Err(format!("no Ceph {release} here (cargo xtask stock {release})"));
        }
        if !rustix::process::geteuid().is_root() {
            return Err("the Ceph chroot needs root privileges".to_owned());
        }
        Ok(Self { release, root })
    }

    /// Returns the root of another release, if it is installed.
    pub fn other_release(&self, release: u8) -> Option<Self> {
        Self::find(self.root.parent()?, release).ok()
    }

    /// Returns the directory beside the roots that has the Linux kernel and its initramfs.
    pub fn kernel(&self) -> PathBuf {
        self.root.with_file_name("kernel")
    }

    /// Returns whether the root has a program.
    pub fn has(&self, program: &str) -> bool {
        self.root.join("usr/bin").join(program).exists()
    }

    /// Creates a directory that both the host and the chroot see. It is removed on drop unless `keep` is set.
    pub fn scratch(&self, keep: bool) -> Result<TempDir> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("mi-").disable_cleanup(keep);
        builder
            .tempdir_in(self.root.join("tmp"))
            .context("cannot create a scratch directory in the Ceph root")
    }

    /// Converts a host path to the path inside the chroot.
    pub fn chroot_path(&self, path: &Path) -> PathBuf {
        path.strip_prefix(&self.root).map_or_else(|_| path.to_owned(), |rest| Path::new("/").join(rest))
    }

    /// Builds the command for a short-running program of the root.
    pub fn tool(&self, program: impl AsRef<OsStr>) -> Command {
        self.tool_within(TOOL_TIMEOUT_S, program)
    }

    /// Builds the command for a program of the root that must exit within `seconds`.
    pub fn tool_within(&self, seconds: u32, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("timeout");
        command.args(["-k", "5", &seconds.to_string(), "chroot"]).arg(&self.root).arg(program);
        command
    }

    /// Builds the command for a program of the root that runs until it is stopped or the test runner exits.
    pub fn daemon(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "chroot"]).arg(&self.root).arg(program);
        command
    }
}

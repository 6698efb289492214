//! The launcher of real clusters: it creates keys and stores, and builds the commands of monitors and Ceph's daemons.
//! The caller provides the addresses and the configuration, and runs each command as a [`Process`](crate::process::Process).

mod bootstrap;

use std::fmt;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::ceph_root::CephRoot;
use crate::outcome::RunOutcome;

/// The program that a monitor runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// moncluster, the program under test.
    Moncluster,
    /// The ceph-mon of the Ceph root.
    CephMon,
}

/// The programs and files of one cluster.
#[derive(Debug, Clone)]
pub struct Launcher {
    /// The program under test.
    pub binary: PathBuf,
    /// Without a Ceph root, only moncluster can run.
    pub ceph_root: Option<CephRoot>,
    /// The directory with `ceph.conf`, the keyrings and the monmap. The Ceph root must see it too.
    pub folder: PathBuf,
    /// The name of moncluster's configuration file in that directory.
    pub conf: &'static str,
}

impl Launcher {
    /// Returns the Ceph root.
    pub fn ceph_root(&self) -> Result<&CephRoot> {
        self.ceph_root.as_ref().context("this cluster has no Ceph root")
    }

    /// Returns a path in the cluster's directory, as Ceph's programs see it.
    fn chroot_path(&self, name: &str) -> Result<PathBuf> {
        Ok(self.ceph_root()?.chroot_path(&self.folder.join(name)))
    }

    /// Builds the command that runs a monitor. It dies with the thread that starts it.
    pub fn monitor(&self, kind: Kind, name: &str) -> Result<Command> {
        let mut command = self.ceph_mon(kind, name, |root| root.daemon("ceph-mon"))?;
        command.arg("-f");
        Ok(command)
    }

    /// Creates a monitor's store from the file `mon.keyring`, and from the file `monmap` if there is one.
    pub fn mkfs(&self, kind: Kind, name: &str, options: &[&str]) -> Result<()> {
        let mut command = self.ceph_mon(kind, name, |root| root.tool("ceph-mon"))?;
        command.arg("--mkfs").args(options).arg("--keyring").arg(self.path_for(kind, "mon.keyring")?);
        if self.folder.join("monmap").exists() {
            command.arg("--monmap").arg(self.path_for(kind, "monmap")?);
        }
        RunOutcome::run(&mut command, "")?.ok().map(drop)
    }

    fn ceph_mon(&self, kind: Kind, name: &str, in_root: fn(&CephRoot) -> Command) -> Result<Command> {
        let (mut command, conf) = match kind {
            Kind::CephMon => (in_root(self.ceph_root()?), "ceph.conf"),
            Kind::Moncluster => {
                let mut command = Command::new("setpriv");
                command.args(["--pdeathsig", "KILL"]).arg(&self.binary).arg("ceph-mon");
                (command, self.conf)
            }
        };
        command.args(["-i", name, "-c"]).arg(self.path_for(kind, conf)?);
        Ok(command)
    }

    fn path_for(&self, kind: Kind, name: &str) -> Result<PathBuf> {
        match kind {
            Kind::Moncluster => Ok(self.folder.join(name)),
            Kind::CephMon => self.chroot_path(name),
        }
    }

    /// Creates the directory of an OSD, manager or MDS, with its keyring.
    pub fn create_daemon(&self, name: &str, keyring: &[u8]) -> Result<()> {
        fs::create_dir_all(self.folder.join(name))?;
        fs::write(self.folder.join(name).join("keyring"), keyring).context("cannot write a keyring")
    }

    /// Creates the object store in an OSD's directory.
    pub fn mkfs_osd(&self, name: &str, uuid: &str, options: &[&str]) -> Result<()> {
        let mut command = self.ceph_daemon(name, |root, program| root.tool(program))?;
        RunOutcome::run(command.args(["--mkfs", "--osd-uuid", uuid]).args(options), "")?.ok().map(drop)
    }

    /// Builds the command that runs an OSD, manager or MDS.
    pub fn daemon(&self, name: &str) -> Result<Command> {
        let mut command = self.ceph_daemon(name, |root, program| root.daemon(program))?;
        command.arg("-f");
        Ok(command)
    }

    fn ceph_daemon(&self, name: &str, in_root: fn(&CephRoot, String) -> Command) -> Result<Command> {
        let (kind, id) = name.split_once('.').context("a daemon's name has a dot")?;
        // An MDS or manager respawns with the path that it was started with.
        let mut command = in_root(self.ceph_root()?, format!("/usr/bin/ceph-{kind}"));
        let data = self.chroot_path(name)?;
        command.args(["-i", id, "-c"]).arg(self.chroot_path("ceph.conf")?);
        command.arg(format!("--{kind}-data")).arg(&data).arg("--keyring").arg(data.join("keyring"));
        Ok(command)
    }
}

/// The caps of an OSD's key.
pub const OSD_CAPS: [&str; 6] = ["mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *"];

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Moncluster => "moncluster",
            Self::CephMon => "ceph-mon",
        })
    }
}

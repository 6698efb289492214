//! Moves a running cluster to another release or program.

use std::fs;
use std::path::Path;

use anyhow::Result;
use rustix::process::Signal;

use super::{Cluster, Kind, Mon};
use crate::ceph_root::{CephRoot, release_name};

impl Cluster {
    /// Returns the same cluster in a new directory, for another Ceph root and another build of moncluster. It runs
    /// no monitor until one is handed over.
    pub(crate) fn successor(
        &self,
        binary: &Path,
        ceph_root: &CephRoot,
        keep: bool,
        kind: Kind,
    ) -> Result<Self> {
        let folder = ceph_root.scratch(keep)?;
        let mons = self.mons.iter().map(|mon| Mon::new(folder.path(), &mon.name, kind, mon.port));
        let next = Self {
            ceph_root: ceph_root.clone(),
            mons: mons.collect(),
            fsid: self.fsid.clone(),
            binary: binary.to_owned(),
            settings: self.settings.clone(),
            sets_release: true,
            folder,
        };
        next.write_configuration()?;
        fs::copy(self.path("admin.keyring"), next.path("admin.keyring"))?;
        Ok(next)
    }

    /// Restarts a monitor on its data directory with the program and the release of `next`.
    pub(crate) fn hand_over(&mut self, name: &str, next: &mut Self) -> Result<()> {
        self.stop(name, Signal::TERM)?;
        fs::rename(self.data(name), next.data(name))?;
        next.start(name)?;
        next.wait_until_in_quorum(name)
    }

    /// Recreates the moncluster monitors at the release before the root's. None of them may have run yet.
    pub(crate) fn create_one_release_older(&self) -> Result<()> {
        let release = self.ceph_root.release - 1;
        let conf = fs::read_to_string(self.path("moncluster.conf"))?;
        fs::write(
            self.path("moncluster.conf"),
            conf.replace(release_name(self.ceph_root.release), release_name(release)),
        )?;
        // Without the monmap: monmaptool 20 cannot create one of an older release.
        fs::remove_file(self.path("monmap"))?;
        for mon in &self.mons {
            fs::remove_dir_all(self.data(&mon.name))?;
            fs::create_dir(self.data(&mon.name))?;
            self.launcher().mkfs(
                mon.kind,
                &mon.name,
                &["--public-addrv", &format!("[v2:127.0.0.1:{}]", mon.port)],
            )?;
        }
        Ok(())
    }
}

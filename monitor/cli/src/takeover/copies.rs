//! The two copies of the store that a takeover makes: one to rehearse on, and one to keep.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use mon_daemon::offline::private_copy::private_directory;
use mon_daemon::offline::rehearsal;

use super::local::Local;
use super::{ClusterArgs, Report, rehearse};

pub(super) const KEPT: &str = "before-takeover";

/// The directories of the copies.
pub(super) struct Copies {
    private: tempfile::TempDir,
    /// It replaces [`KEPT`] only when the takeover has succeeded.
    pub(super) pending: PathBuf,
}

impl Copies {
    pub(super) fn new(data: &Path) -> Result<Self, String> {
        let private = private_directory("mon-rehearsal-").map_err(|why| why.message)?;
        Ok(Self { private, pending: data.join(KEPT).with_extension("partial") })
    }

    pub(super) fn paths(&self) -> [&Path; 2] {
        [self.private.path(), &self.pending]
    }

    /// Copies the stopped monitor's store, rehearses, and removes the private copy.
    pub(super) fn rehearse(&self, local: &Local, args: &ClusterArgs) -> Result<(), String> {
        let (data, private, mut report) = (&local.data, self.private.path(), Report::default());
        println!("copying the store to {}", data.join(KEPT).display());
        let copy = || -> Result<(), Box<dyn std::error::Error>> {
            remove(&self.pending).and_then(|()| DirBuilder::new().mode(0o700).create(&self.pending))?;
            rehearsal::copy_data(data, &self.pending)?;
            Ok(rustix::fs::syncfs(fs::File::open(&self.pending)?)?)
        };
        copy().map_err(|why| {
            self.discard();
            format!("cannot keep a copy of the store, which --skip-rehearsal would omit: {why}")
        })?;
        println!("rehearsing on a private copy");
        let rehearsed = rehearse::copy_store(data, private).map_err(|why| why.message).and_then(|()| {
            rehearse::rehearse(args, Some(&local.name), data, private, &mut report)
                .map_err(|why| format!("the rehearsal has failed: {why}"))
        });
        let _removed_again_on_drop = remove(private);
        rehearsed.and_then(|()| report.conclude())
    }

    pub(super) fn keep(&self) {
        let kept = self.pending.with_extension("");
        if let Err(error) = remove(&kept).and_then(|()| fs::rename(&self.pending, &kept)) {
            println!("warning: the copy stays in {}: {error}", self.pending.display());
        }
    }

    pub(super) fn discard(&self) {
        if let Err(error) = remove(&self.pending) {
            println!("warning: cannot remove {}: {error}", self.pending.display());
        }
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    fs::remove_dir_all(folder)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

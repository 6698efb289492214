//! Keeps other test runs off the machine while a soak part measures times.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use anyhow::{Context, Result};

use crate::report::Report;

/// How a run uses the machine.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Access {
    /// Beside other shared runs.
    Shared,
    /// Beside no other run.
    Exclusive,
}

/// Waits until the runs of all clones allow this access. It lasts until the result is dropped.
pub(crate) fn lock(access: Access, report: &Report) -> Result<File> {
    let path = std::env::temp_dir().join("moncluster-machine.lock");
    let waiting = || report.line(&format!("waiting for another test run, which holds {}", path.display()));
    lock_at(&path, access, waiting).with_context(|| format!("cannot lock {}", path.display()))
}

fn lock_at(path: &Path, access: Access, waiting: impl FnOnce()) -> Result<File> {
    // It is a directory, because Linux keeps users from opening each other's files in /tmp with O_CREAT.
    fs::create_dir_all(path)?;
    let lock = File::open(path)?;
    let attempt = match access {
        Access::Shared => lock.try_lock_shared(),
        Access::Exclusive => lock.try_lock(),
    };
    if let Err(TryLockError::WouldBlock) = attempt {
        waiting();
    }
    match access {
        Access::Shared => lock.lock_shared()?,
        Access::Exclusive => lock.lock()?,
    }
    Ok(lock)
}

#[cfg(test)]
mod tests {
    use super::Access::{Exclusive, Shared};
    use super::*;

    #[test]
    fn only_shared_runs_overlap() {
        for (first, second, waits) in [
            (Shared, Shared, false),
            (Shared, Exclusive, true),
            (Exclusive, Shared, true),
            (Exclusive, Exclusive, true),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let mut held = Some(lock_at(folder.path(), first, || panic!("the machine is free")).unwrap());
            lock_at(folder.path(), second, || held = None).unwrap();
            assert_eq!(held.is_none(), waits, "{first:?}, then {second:?}");
        }
    }
}

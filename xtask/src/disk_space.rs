//! Checks that the disks have the free space that monitors require.
//!
//! At 5 % of free space (`mon_data_avail_crit`) a monitor raises `MON_DISK_CRIT` and steps down, however many gigabytes
//! that is, and ceph-mon does not start. On Kubernetes the monitors run with the defaults, as users have them.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::paths;

/// Minimum free space in percent. Monitors round down.
const PERCENT_MIN: u64 = 6;
/// Bytes that the test Kubernetes cluster uses for its nodes' images and disks.
const KUBERNETES_BYTES: u64 = 3_000_000_000;

/// Fails unless every directory in which tests run monitors has enough free space.
pub(crate) fn ensure() -> Result<()> {
    let folders =
        [(std::env::temp_dir(), 0), (paths::cache(), 0), (PathBuf::from("/var/tmp"), KUBERNETES_BYTES)];
    folders.iter().try_for_each(|(folder, used_bytes)| {
        let (total_bytes, free_bytes) = measure(folder)?;
        check_free_space(folder, total_bytes, free_bytes, *used_bytes)
    })
}

/// Fails unless the disk of `folder` has this many gigabytes free.
pub(crate) fn ensure_gigabytes(folder: &Path, needed: u64) -> Result<()> {
    let free = measure(folder)?.1 / 1_000_000_000;
    ensure!(
        free >= needed,
        "the disk of {} has {free} GB free and this part needs {needed}; free some",
        folder.display()
    );
    Ok(())
}

/// Returns the total and the free bytes of the disk that has `folder`, or will have it.
fn measure(folder: &Path) -> Result<(u64, u64)> {
    let existing = folder.ancestors().find(|path| path.exists()).unwrap_or(folder);
    let disk = rustix::fs::statvfs(existing)
        .with_context(|| format!("cannot measure the disk of {}", folder.display()))?;
    Ok((disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize))
}

fn check_free_space(folder: &Path, total_bytes: u64, free_bytes: u64, used_bytes: u64) -> Result<()> {
    let needed_bytes = total_bytes / 100 * PERCENT_MIN + used_bytes;
    let gigabytes = |bytes: u64| bytes as f64 / 1e9;
    ensure!(
        free_bytes >= needed_bytes,
        "the disk of {} has {:.1} GB free and the tests need {:.1}, as monitors raise MON_DISK_CRIT at 5 % of free space; free some",
        folder.display(),
        gigabytes(free_bytes),
        gigabytes(needed_bytes),
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_free_space_is_too_little_on_a_large_disk() {
        const GB: u64 = 1_000_000_000;
        check_free_space(Path::new("/x"), 50 * GB, 7 * GB, 3 * GB).unwrap();
        check_free_space(Path::new("/small"), GB, GB / 2, 0).unwrap();
        let error = check_free_space(Path::new("/x"), 250 * GB, 7 * GB, 3 * GB).unwrap_err().to_string();
        assert!(error.starts_with("the disk of /x has 7.0 GB free and the tests need 18.0"), "{error}");
    }

    #[test]
    fn a_part_needs_its_gigabytes_also_before_its_folder_exists() {
        let folder = std::env::temp_dir().join("not/yet/created");
        ensure_gigabytes(&folder, 0).unwrap();
        let error = ensure_gigabytes(&folder, 9_000_000).unwrap_err().to_string();
        assert!(error.contains("this part needs 9000000"), "{error}");
    }
}

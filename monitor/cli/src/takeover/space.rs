//! The free space that copies of a store need, and that ceph-mon needs to start.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use mon_options::{Options, opt};
use mon_store::DiskSpace;

/// What a rehearsal writes, however small the store is.
const TRIAL_BYTES: u64 = 16 << 20;

/// Fails unless the copies of the store in `data` fit, and ceph-mon can start while they exist. One copy goes into `data` if
/// `keeps_copy`, and one into `private`.
pub(super) fn check(
    data: &Path,
    options: &Options,
    keeps_copy: bool,
    private: Option<&Path>,
) -> Result<(), String> {
    let files = std::fs::read_dir(data.join("store.db")).into_iter().flatten().flatten();
    let store: u64 = files.filter_map(|file| file.path().metadata().ok()).map(|about| about.len()).sum();
    let (device, space) = measure(data)?;
    let mut needed = if keeps_copy { store } else { 0 };
    if let Some(private) = private {
        // The trial may rewrite every file of its copy.
        let (bytes, (other_device, other)) = (2 * store + TRIAL_BYTES, measure(private)?);
        // Subvolumes of btrfs share their space, but not their device.
        if other_device == device || other.bytes_total == space.bytes_total {
            needed += bytes;
        } else if other.bytes_available < bytes {
            let (path, bytes, free) = (private.display(), bytes >> 20, other.bytes_available >> 20);
            return Err(format!(
                "the rehearsal needs {bytes} MiB in {path}, which has {free} MiB: set TMPDIR"
            ));
        }
    }
    check_threshold(space, needed, options.get(opt::MON_DATA_AVAIL_CRIT))
        .map_err(|why| format!("{} {why}", data.display()))
}

fn measure(path: &Path) -> Result<(u64, DiskSpace), String> {
    let measured = path.metadata().and_then(|about| Ok((about.dev(), DiskSpace::measure(path)?)));
    measured.map_err(|error| format!("cannot measure the free space of {}: {error}", path.display()))
}

/// ceph-mon compares the rounded-down percentage before it opens the store, so the config database does not count (`ceph_mon.cc`).
fn check_threshold(space: DiskSpace, needed: u64, critical_percent: i64) -> Result<(), String> {
    let left = DiskSpace { bytes_available: space.bytes_available.saturating_sub(needed), ..space };
    let percent = left.available_percent();
    if i64::from(percent) > critical_percent {
        return Ok(());
    }
    let free = match needed {
        0 => format!("has {percent} % free"),
        _ => format!("would have {percent} % free beside {} MiB of copies", needed >> 20),
    };
    Err(format!(
        "{free}, and ceph-mon starts only with more than {critical_percent} %: free space, or lower mon_data_avail_crit in ceph.conf"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ceph_mon_must_be_able_to_start_beside_the_copies() {
        let fits = |bytes_available, needed, percent| {
            check_threshold(DiskSpace { bytes_total: 1000, bytes_available }, needed, percent).is_ok()
        };
        assert!(fits(60, 0, 5) && !fits(59, 0, 5) && fits(40, 0, 3));
        assert!(fits(70, 10, 5) && !fits(70, 11, 5) && !fits(70, 100, 0));
    }
}

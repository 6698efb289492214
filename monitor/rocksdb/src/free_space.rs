//! The free space that RocksDB needs. Debian's build aborts the process when an append finds the disk full, so RocksDB
//! gets no work on a full disk.

use std::path::Path;

use mon_types::kv::StoreError;

/// Bytes that must stay free, because a compaction may write that much at any moment.
pub(crate) const RESERVE_BYTES: u64 = 4 << 20;
/// Inodes that must stay free for the files of a flush and a compaction.
const RESERVE_INODES: u64 = 16;

/// Fails unless `bytes` fit on the disk beside the reserve. Returns how many more would fit.
pub(crate) fn check_free_space(path: &Path, bytes: u64) -> Result<u64, StoreError> {
    let disk = rustix::fs::statvfs(path)
        .map_err(|error| StoreError::Backend(format!("measuring the disk: {error}")))?;
    // A file system without a limit reports no inodes.
    if disk.f_files > 0 && disk.f_favail < RESERVE_INODES {
        return Err(StoreError::NoSpace(format!("{} has {} inodes left", path.display(), disk.f_favail)));
    }
    let (free, needed) = (disk.f_bavail.saturating_mul(disk.f_frsize), RESERVE_BYTES + bytes);
    free.checked_sub(needed).ok_or_else(|| {
        let (left, needed) = (free >> 10, needed >> 10);
        StoreError::NoSpace(format!("{} has {left} kB of space left and needs {needed}", path.display()))
    })
}

//! The free space that RocksDB needs. Debian's build aborts the process when an append finds the disk full, so RocksDB
//! gets no work on a full disk.

use std::path::Path;

use mon_store::DiskSpace;
use mon_types::kv::StoreError;

/// Bytes that must stay free, because a compaction may write that much at any moment.
pub(crate) const RESERVE_BYTES: u64 = 4 << 20;

/// Fails unless `bytes` fit on the disk beside the reserve. Returns how many more would fit.
pub(crate) fn check_free_space(path: &Path, bytes: u64) -> Result<u64, StoreError> {
    let measured = DiskSpace::measure(path);
    let free = measured.map_err(|error| StoreError::Backend(format!("measuring the disk: {error}")))?;
    let needed = RESERVE_BYTES + bytes;
    free.bytes_available.checked_sub(needed).ok_or_else(|| {
        let (left, needed) = (free.bytes_available >> 10, needed >> 10);
        StoreError::NoSpace(format!("{} has {left} kB of space left and needs {needed}", path.display()))
    })
}

//! Measures the free space on the store's disk, and compares it with the limits.

use std::io;
use std::path::Path;

/// The size and free space of a file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// The total size in bytes.
    pub bytes_total: u64,
    /// Bytes available to this process, excluding the reserve for root.
    pub bytes_available: u64,
}

impl DiskSpace {
    /// Whether less than `percent` would be free after a write of `bytes`.
    #[must_use]
    pub fn leaves_less_than(&self, percent: u8, bytes: u64) -> bool {
        Self { bytes_available: self.bytes_available.saturating_sub(bytes), ..*self }.available_percent()
            < percent
    }

    /// Measures the file system that holds `path`.
    ///
    /// # Errors
    /// When `statvfs` fails.
    pub fn measure(path: &Path) -> io::Result<Self> {
        let stat = rustix::fs::statvfs(path)?;
        Ok(Self {
            bytes_total: stat.f_blocks.saturating_mul(stat.f_frsize),
            bytes_available: stat.f_bavail.saturating_mul(stat.f_frsize),
        })
    }

    /// Returns the free space in percent, rounded down. A file system without a size counts as empty.
    #[must_use]
    pub fn available_percent(&self) -> u8 {
        let percent = (u128::from(self.bytes_available) * 100).checked_div(u128::from(self.bytes_total));
        percent.map_or(100, |percent| percent.min(100) as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_file_system_has_a_size() {
        let space = DiskSpace::measure(Path::new(".")).unwrap();
        assert!(space.bytes_total > 0 && space.bytes_available <= space.bytes_total);
    }
}

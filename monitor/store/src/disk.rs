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

/// Thresholds of free space, in percent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskLimits {
    /// Warn at or below this (`mon_data_avail_warn`).
    pub warn_percent: u8,
    /// Reject writes at or below this (`mon_data_avail_crit`).
    pub stop_percent: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskLevel {
    /// Enough space.
    Enough,
    /// Low: warn.
    Low,
    /// Full: reject writes while there is still room to keep the store intact.
    Critical,
}

impl Default for DiskLimits {
    /// Returns Ceph's defaults.
    fn default() -> Self {
        Self { warn_percent: 30, stop_percent: 5 }
    }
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

    /// Returns the level of the free space under these limits.
    #[must_use]
    pub fn level(&self, limits: DiskLimits) -> DiskLevel {
        let percent = self.available_percent();
        if percent <= limits.stop_percent {
            DiskLevel::Critical
        } else if percent <= limits.warn_percent {
            DiskLevel::Low
        } else {
            DiskLevel::Enough
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_include_their_value() {
        let level =
            |bytes_available| DiskSpace { bytes_total: 1000, bytes_available }.level(DiskLimits::default());
        assert_eq!(level(1000), DiskLevel::Enough);
        assert_eq!(level(310), DiskLevel::Enough);
        assert_eq!(level(309), DiskLevel::Low);
        assert_eq!(level(60), DiskLevel::Low);
        assert_eq!(level(59), DiskLevel::Critical);
        assert_eq!(level(0), DiskLevel::Critical);
        assert_eq!(DiskSpace::default().level(DiskLimits::default()), DiskLevel::Enough);
    }

    #[test]
    fn this_file_system_has_a_size() {
        let space = DiskSpace::measure(Path::new(".")).unwrap();
        assert!(space.bytes_total > 0 && space.bytes_available <= space.bytes_total);
    }
}

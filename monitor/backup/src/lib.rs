//! Monitor backups: the archive format ([`Writer`], [`Reader`]), where archives are stored ([`Target`]), and which of them
//! are kept ([`Retention`]). An archive is a sequence of store transactions; this crate does not know what their keys mean.

pub mod agent;
mod archive;
mod cipher;
mod name;
mod retention;
mod target;

pub use archive::{Manifest, Reader, Summary, Writer, read_manifest, verify};
pub use cipher::Secret;
pub use name::Name;
pub use retention::Retention;
pub use target::{Entry, Listed, Target, Upload};

/// The free space that a copy leaves on a file system that a monitor may use. Below it, a monitor with the default
/// `mon_data_avail_crit` raises `MON_DISK_CRIT`, and ceph-mon does not start.
pub const SHARED_DISK_PERCENT: u8 = 6;

/// Why a backup cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file is truncated, altered, or not a backup.
    #[error("invalid backup: {0}")]
    Invalid(String),
    /// The key is missing, unusable or not the backup's.
    #[error("{0}")]
    Key(String),
    /// The directory or bucket is misconfigured, or rejects a request.
    #[error("{0}")]
    Target(String),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

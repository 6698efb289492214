//! Errors from opening a store. The messages include the remedy.

use std::io;
use std::path::{Path, PathBuf};

use mon_types::kv::DAMAGE_ADVICE;
use rocksdb::ErrorKind;

/// The reason why a store cannot be opened. Each variant has its own exit code in the daemon.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// There is no store.
    #[error("no monitor store in {}: run mkfs first, or check the data path", .0.display())]
    Missing(PathBuf),
    /// Another process has the store open.
    #[error(
        "the store {} is in use by another process: a monitor (or a store tool) is already running on it; stop \
         that one first",
        .0.display()
    )]
    Locked(PathBuf),
    /// Files are missing or corrupt.
    #[error("the store {} is damaged: {why}; {DAMAGE_ADVICE}", .path.display())]
    Damaged {
        /// The store's directory.
        path: PathBuf,
        /// RocksDB's error message.
        why: String,
    },
    /// The store is not writable.
    #[error("cannot write to {}: {why}; check the owner, the mode and whether the mount is read-only", .path.display())]
    ReadOnly {
        /// The path that is not writable.
        path: PathBuf,
        /// The system's error message.
        why: String,
    },
    /// The disk is full.
    #[error("no space left for the store {}: free some, the store itself cannot be trimmed while it is closed", .0.display())]
    NoSpace(PathBuf),
    /// `kv_backend` names another kind of store.
    #[error(
        "the store {} is of kind '{found}', only rocksdb is supported: convert it with ceph-mon first",
        .path.display()
    )]
    OtherBackend {
        /// The data directory.
        path: PathBuf,
        /// The content of `kv_backend`.
        found: String,
    },
    /// Anything else that RocksDB or the system reports.
    #[error("cannot open the store {}: {why}", .path.display())]
    Failed {
        /// The store's directory.
        path: PathBuf,
        /// The error message.
        why: String,
    },
}

impl OpenError {
    pub(crate) fn from_io(path: &Path, error: &io::Error) -> Self {
        let path = path.to_path_buf();
        match error.kind() {
            io::ErrorKind::NotFound => Self::Missing(path),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::NoSpace(path),
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
                Self::ReadOnly { path, why: error.to_string() }
            }
            _ => Self::Failed { path, why: error.to_string() },
        }
    }

    pub(crate) fn from_rocksdb(path: &Path, error: &rocksdb::Error) -> Self {
        Self::classify(path, error.kind(), error.as_ref())
    }

    /// Classifies a RocksDB error by its message: RocksDB reports the system error only as text.
    fn classify(path: &Path, kind: ErrorKind, text: &str) -> Self {
        let path = path.to_path_buf();
        let why = text.to_owned();
        let contains = |part: &str| text.contains(part);
        match kind {
            ErrorKind::IOError if contains("No space left on device") || contains("Disk quota exceeded") => {
                Self::NoSpace(path)
            }
            ErrorKind::IOError if contains("While lock file") || contains("lock hold by current process") => {
                if contains("Permission denied") || contains("Read-only file system") {
                    Self::ReadOnly { path, why }
                } else {
                    Self::Locked(path)
                }
            }
            ErrorKind::IOError if contains("Permission denied") || contains("Read-only file system") => {
                Self::ReadOnly { path, why }
            }
            ErrorKind::Corruption => Self::Damaged { path, why },
            // A referenced file is missing, or CURRENT names a manifest that does not exist.
            ErrorKind::IOError | ErrorKind::NotFound | ErrorKind::InvalidArgument
                if contains("No such file or directory") || contains("does not exist") =>
            {
                Self::Damaged { path, why }
            }
            _ => Self::Failed { path, why },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rocksdb_errors_are_classified() {
        let classify = |kind, text: &str| OpenError::classify(Path::new("/d"), kind, text);
        let io = |text: &str| classify(ErrorKind::IOError, text);
        assert_eq!(
            io("IO error: No space left on device: While appending to file: /d/1.log"),
            OpenError::NoSpace("/d".into())
        );
        assert_eq!(
            io("IO error: While lock file: /d/LOCK: Resource temporarily unavailable"),
            OpenError::Locked("/d".into())
        );
        assert_eq!(
            io(
                "IO error: lock hold by current process, acquire time 1 acquiring thread 2: /d/LOCK: No locks available"
            ),
            OpenError::Locked("/d".into())
        );
        assert!(matches!(
            io("IO error: While lock file: /d/LOCK: Read-only file system"),
            OpenError::ReadOnly { .. }
        ));
        assert!(matches!(
            io("IO error: While open a file for appending: /d/2.log: Permission denied"),
            OpenError::ReadOnly { .. }
        ));
        assert!(matches!(
            io("IO error: No such file or directory: While opening /d/MANIFEST-000004"),
            OpenError::Damaged { .. }
        ));
        assert!(matches!(io("IO error: Input/output error"), OpenError::Failed { .. }));
        assert!(matches!(
            classify(ErrorKind::Corruption, "Corruption: CURRENT file"),
            OpenError::Damaged { .. }
        ));
    }
}

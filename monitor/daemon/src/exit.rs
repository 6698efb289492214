//! Exit codes. docs/reference/exit-codes.md documents each one.

use std::process::ExitCode;

use mon_rocksdb::OpenError;
use mon_types::kv::StoreError;

/// An exit code with its meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Exit {
    /// Success, or terminated on request.
    Success = 0,
    /// An error without a more specific code.
    Failure = 1,
    /// The command line is invalid.
    Usage = 2,
    /// A configuration file or an option value cannot be used.
    Configuration = 10,
    /// The keyring is missing, unreadable, or lacks the key.
    Keyring = 11,
    /// There is no store, or mkfs did not finish.
    StoreMissing = 20,
    /// Another process has the store open.
    StoreLocked = 21,
    /// The store's content cannot be trusted.
    StoreDamaged = 22,
    /// The store belongs to another cluster.
    WrongFsid = 23,
    /// The store or the cluster needs a newer release than this monitor presents.
    FeaturesMissing = 24,
    /// The disk is full.
    NoSpace = 25,
    /// The data directory cannot be written.
    ReadOnly = 26,
    /// A write or fsync failed while running.
    WriteFailed = 27,
    /// An address is in use.
    AddressInUse = 30,
    /// An address is not local, or this monitor's address is unknown.
    Address = 31,
    /// The monitor was removed from the monmap.
    Removed = 40,
    /// A broken invariant.
    Invariant = 41,
}

impl Exit {
    #[cfg(test)]
    /// All codes, with their text in docs/reference/exit-codes.md.
    pub const ALL: [(Self, &str, &str); 17] = [
        (Self::Success, "success, or shutdown on request", "nothing"),
        (Self::Failure, "any other failure", "read the message"),
        (Self::Usage, "invalid command line", "see `mon --help`"),
        (
            Self::Configuration,
            "invalid configuration file or option value",
            "correct the line that the message names",
        ),
        (
            Self::Keyring,
            "the keyring is missing or unreadable, or lacks the key of `mon.`",
            "install the keyring; `ceph auth get mon.` on another monitor shows the key",
        ),
        (Self::StoreMissing, "there is no store in the data directory", "run mkfs, or correct the data path"),
        (Self::StoreLocked, "another process has the store open", "stop the other process"),
        (
            Self::StoreDamaged,
            "the store is corrupt",
            "if the other monitors have a quorum, [recreate the monitor](../guides/recovery.md#add-or-recreate-a-monitor); if this is the last store, [salvage it](../guides/recovery.md#salvage-the-last-store)",
        ),
        (Self::WrongFsid, "the store belongs to another cluster", "correct fsid or the data path"),
        (
            Self::FeaturesMissing,
            "the store or the cluster needs a newer release than the one presented, or is more than two releases older",
            "correct or unset `mon_release`; after Ceph 20, run ceph-mon",
        ),
        (Self::NoSpace, "the disk is full", "free space, then restart"),
        (Self::ReadOnly, "the data directory cannot be written", "check owner, mode and mount"),
        (
            Self::WriteFailed,
            "a write or fsync failed while running",
            "check the disk, then restart; acknowledged writes are safe",
        ),
        (
            Self::AddressInUse,
            "the address is in use by another process",
            "stop the other process, or choose another port",
        ),
        (
            Self::Address,
            "the monitor's address is unknown, or is not on this host",
            "set `public_addr`, or correct the monmap",
        ),
        (
            Self::Removed,
            "the monitor was removed from the monmap",
            "nothing; to use the name again, recreate the monitor once the others have a quorum",
        ),
        (Self::Invariant, "an internal invariant is violated", "report it, with the log"),
    ];

    /// Returns the code for a store that cannot be opened.
    pub fn of_open(error: &OpenError) -> Self {
        match error {
            OpenError::Missing(_) => Self::StoreMissing,
            OpenError::Locked(_) => Self::StoreLocked,
            OpenError::Damaged { .. } => Self::StoreDamaged,
            OpenError::ReadOnly { .. } => Self::ReadOnly,
            OpenError::NoSpace(_) => Self::NoSpace,
            OpenError::OtherBackend { .. } | OpenError::Failed { .. } => Self::Failure,
        }
    }

    /// Returns the code for an address that cannot be bound.
    pub fn of_bind(error: &std::io::Error) -> Self {
        match error.kind() {
            std::io::ErrorKind::AddrInUse => Self::AddressInUse,
            std::io::ErrorKind::AddrNotAvailable => Self::Address,
            _ => Self::Failure,
        }
    }

    /// Returns the code for a store that cannot be read.
    pub fn of_store(error: &StoreError) -> Self {
        match error {
            StoreError::Damaged { .. } | StoreError::AuthDatabaseLost { .. } => Self::StoreDamaged,
            StoreError::Backend(_) => Self::Failure,
            StoreError::NoSpace(_) => Self::NoSpace,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// A fatal error: a message for the administrator, and the exit code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failed {
    pub exit: Exit,
    pub message: String,
}

impl Failed {
    pub fn new(exit: Exit, message: impl std::fmt::Display) -> Self {
        Self { exit, message: message.to_string() }
    }
}

impl From<OpenError> for Failed {
    fn from(error: OpenError) -> Self {
        Self::new(Exit::of_open(&error), error)
    }
}

impl From<StoreError> for Failed {
    fn from(error: StoreError) -> Self {
        Self::new(Exit::of_store(&error), error)
    }
}

impl From<mon_options::InvalidOption> for Failed {
    fn from(error: mon_options::InvalidOption) -> Self {
        Self::new(Exit::Configuration, error)
    }
}

impl From<crate::config::ceph_conf::BadConf> for Failed {
    fn from(error: crate::config::ceph_conf::BadConf) -> Self {
        Self::new(Exit::Configuration, error)
    }
}

impl From<mon_options::BadYaml> for Failed {
    fn from(error: mon_options::BadYaml) -> Self {
        Self::new(Exit::Configuration, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_lists_every_code() {
        let mut table = String::from("| code | meaning | what to do |\n|---|---|---|\n");
        for (exit, meaning, action) in Exit::ALL {
            table.push_str(&format!("| {} | {meaning} | {action} |\n", exit as u8));
        }
        crate::docs::check("reference/exit-codes.md", &table);
    }
}

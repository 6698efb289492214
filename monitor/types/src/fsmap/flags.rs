//! File system flags.

use std::fmt;

use crate::encode::{Decode, Encode};

/// The flags of a file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct FsFlags(pub u32);

impl FsFlags {
    /// No daemon may take over a rank.
    pub const NOT_JOINABLE: Self = Self(1);
    /// Clients may create snapshots.
    pub const ALLOW_SNAPS: Self = Self(1 << 1);
    /// Clients may create snapshots with multiple ranks too.
    pub const ALLOW_MULTIMDS_SNAPS: Self = Self(1 << 4);
    /// Standby daemons follow the ranks' journals.
    pub const ALLOW_STANDBY_REPLAY: Self = Self(1 << 5);
    /// New client sessions are rejected.
    pub const REFUSE_CLIENT_SESSION: Self = Self(1 << 6);
    /// Standbys that belong to another file system are not used for this one.
    pub const REFUSE_STANDBY_FOR_ANOTHER_FS: Self = Self(1 << 7);
    /// Ranks balance directories automatically.
    pub const BALANCE_AUTOMATE: Self = Self(1 << 8);

    /// The flags of a new file system.
    pub const INITIAL: Self = Self(Self::ALLOW_SNAPS.0 | Self::ALLOW_MULTIMDS_SNAPS.0);

    /// The flags with their names, in listing order.
    pub const NAMES: [(Self, &'static str); 6] = [
        (Self::ALLOW_SNAPS, "allow_snaps"),
        (Self::ALLOW_MULTIMDS_SNAPS, "allow_multimds_snaps"),
        (Self::ALLOW_STANDBY_REPLAY, "allow_standby_replay"),
        (Self::REFUSE_CLIENT_SESSION, "refuse_client_session"),
        (Self::REFUSE_STANDBY_FOR_ANOTHER_FS, "refuse_standby_for_another_fs"),
        (Self::BALANCE_AUTOMATE, "balance_automate"),
    ];

    /// Returns whether all flags in `other` are set.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Sets or clears flags.
    pub fn set(&mut self, other: Self, on: bool) {
        if on {
            self.0 |= other.0;
        } else {
            self.0 &= !other.0;
        }
    }
}

impl fmt::Display for FsFlags {
    /// Formats the flags in hexadecimal.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

//! Ceph releases.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A Ceph release that monitors can present.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CephRelease {
    /// Ceph 16.
    Pacific = 16,
    /// Ceph 17.
    Quincy,
    /// Ceph 18.
    Reef,
    /// Ceph 19.
    Squid,
    /// Ceph 20.
    Tentacle,
}

impl CephRelease {
    const ALL: [Self; 5] = [Self::Pacific, Self::Quincy, Self::Reef, Self::Squid, Self::Tentacle];

    /// Returns the release with this major version.
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|release| release.number() == number)
    }

    /// Returns the release with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|release| release.to_string() == name)
    }

    /// Returns the major version.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Returns the newest release that Ceph can upgrade to from this one in one step.
    #[must_use]
    pub fn furthest_upgrade(self) -> Self {
        Self::from_number(self.number() + 2).unwrap_or(Self::Tentacle)
    }
}

impl fmt::Display for CephRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Pacific => "pacific",
            Self::Quincy => "quincy",
            Self::Reef => "reef",
            Self::Squid => "squid",
            Self::Tentacle => "tentacle",
        })
    }
}

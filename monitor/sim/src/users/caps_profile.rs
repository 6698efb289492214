//! The caps of users, and a model of what they permit that is independent of the core.

use mon_types::caps::MonCap;

use super::user_op::UserOp;
use crate::history::{Action, Key};

/// See the module documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CapsProfile {
    Admin,
    /// May read and write config keys.
    Keeper,
    /// May read everything except config keys.
    Reader,
    /// May read and write one config key.
    OneKey,
    Nobody,
}

impl CapsProfile {
    /// All profiles. Those with more caps occur more often.
    pub const ALL: [Self; 8] = [
        Self::Admin,
        Self::Admin,
        Self::Keeper,
        Self::Keeper,
        Self::Keeper,
        Self::Reader,
        Self::OneKey,
        Self::Nobody,
    ];

    /// Returns the caps for the core.
    #[must_use]
    pub fn caps(self) -> MonCap {
        let text = match self {
            Self::Admin => "allow *",
            Self::Keeper => "allow service config-key rw",
            Self::Reader => "allow r",
            Self::OneKey => {
                "allow command \"config-key get\" with key=\"r\", allow command \"config-key set\" with key=\"r\""
            }
            Self::Nobody => "",
        };
        // Invalid caps would permit nothing, which every permitted operation would show.
        text.parse().unwrap_or_default()
    }

    /// Whether it permits an operation.
    #[must_use]
    pub fn permits(self, op: &UserOp) -> bool {
        match (self, op) {
            (Self::Admin, _)
            | (Self::Reader, UserOp::MapVersion)
            | (Self::Keeper, UserOp::Kv { .. } | UserOp::Get { .. }) => true,
            (Self::OneKey, UserOp::Get { key } | UserOp::Kv { key, action: Action::Write(_), .. }) => {
                *key == Key(0)
            }
            (Self::Keeper | Self::Reader | Self::OneKey | Self::Nobody, _) => false,
        }
    }

    #[must_use]
    pub fn may_subscribe(self, name: &str) -> bool {
        match self {
            Self::Admin => true,
            Self::Keeper => name == "monmap" || name.starts_with("kv:"),
            Self::Reader => name == "monmap" || name.starts_with("log-"),
            Self::OneKey | Self::Nobody => name == "monmap",
        }
    }

    /// Whether it may read a config key.
    #[must_use]
    pub fn may_see(self, key: &str) -> bool {
        match self {
            Self::Admin | Self::Keeper => true,
            Self::OneKey => key == "r",
            Self::Reader | Self::Nobody => false,
        }
    }
}

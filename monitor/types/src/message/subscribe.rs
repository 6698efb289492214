//! `MMonSubscribe` and its acknowledgement.

use std::collections::BTreeMap;

use super::Payload;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::{Fsid, Version};

/// A client's subscriptions, by name (`monmap`, `config`, `osdmap`, `log-info`, `kv:prefix` ...).
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonSubscribe {
    /// The subscriptions, each replacing an earlier one of the same name.
    pub what: BTreeMap<String, SubscribeItem>,
    /// The client's host name, for selecting its configuration.
    pub hostname: String,
}

/// One subscription.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct SubscribeItem {
    /// The first version that the client does not have yet.
    pub start: Version,
    /// [`SubscribeItem::ONETIME`] or 0.
    pub flags: u8,
}

impl SubscribeItem {
    /// The subscription ends after the first reply.
    pub const ONETIME: u8 = 1;

    /// Returns whether the subscription ends after the first reply.
    #[must_use]
    pub fn is_onetime(self) -> bool {
        self.flags & Self::ONETIME != 0
    }
}

impl Payload for MMonSubscribe {
    const KIND: u16 = 15;
    const VERSION: u16 = 3;

    /// Version 2, which Linux sends, has no host name. Version 1 gives the last map that the client has instead of
    /// the first that it lacks.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match version {
            0 | 1 => {
                let what = BTreeMap::<String, OldItem>::decode(input)?;
                let what = what.into_iter().map(|(name, old)| (name, old.into())).collect();
                Ok(Self { what, hostname: String::new() })
            }
            2 => Ok(Self { what: Decode::decode(input)?, hostname: String::new() }),
            _ => Self::decode(input),
        }
    }
}

/// A subscription in the encoding of version 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
struct OldItem {
    unused: u64,
    have: u64,
    onetime: u8,
}

impl From<OldItem> for SubscribeItem {
    fn from(old: OldItem) -> Self {
        let start = if old.have == 0 { 0 } else { old.have.saturating_add(1) };
        Self { start: Version(start), flags: if old.onetime == 0 { 0 } else { Self::ONETIME } }
    }
}

/// Notifies clients without stateful subscriptions of the renewal interval.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonSubscribeAck {
    /// Seconds until the subscription lapses.
    pub interval: u32,
    /// The cluster's fsid.
    pub fsid: Fsid,
}

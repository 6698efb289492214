//! `MMonGetVersion`: the range of versions that exist of a map.

use crate::encode::{Decode, Encode};
use crate::id::Version;

/// Asks for a map's versions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetVersion {
    /// The request ID, echoed in the reply.
    pub handle: u64,
    /// The map (`osdmap`, `monmap`, `mdsmap`, `fsmap`).
    pub what: String,
}

/// The reply to an [`MMonGetVersion`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetVersionReply {
    /// The request's `handle`.
    pub handle: u64,
    /// The newest version.
    pub version: Version,
    /// The oldest version that is kept.
    pub oldest_version: Version,
}

//! Bodies of the frames that identify a session: a new one (CLIENT_IDENT, SERVER_IDENT) or a resumed one
//! (SESSION_RECONNECT).

use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::encode::{Decode, Encode};

/// The ident flag for a lossy session, which keeps nothing for a reconnect.
pub const FLAG_LOSSY: u64 = 1;

/// CLIENT_IDENT: the connecting side opens a session.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ClientIdent {
    /// The sender's addresses.
    pub addrs: AddrVec,
    /// The address that the sender intends to reach. It must be one of the receiver's.
    pub target: EntityAddr,
    /// The sender's rank or global ID.
    pub number: i64,
    /// A counter that increases with every connection attempt of the process, to distinguish stale attempts from
    /// fresh ones.
    pub global_seq: u64,
    pub features_supported: u64,
    /// Features that the other side must have.
    pub features_required: u64,
    /// [`FLAG_LOSSY`].
    pub flags: u64,
    /// The cookie that identifies the client's half of the session.
    pub cookie: u64,
}

/// SERVER_IDENT: the accepting side confirms the session.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ServerIdent {
    /// The sender's addresses.
    pub addrs: AddrVec,
    /// The sender's rank.
    pub number: i64,
    /// As in [`ClientIdent`].
    pub global_seq: u64,
    pub features_supported: u64,
    /// Features that the other side must have.
    pub features_required: u64,
    /// [`FLAG_LOSSY`].
    pub flags: u64,
    /// The cookie that identifies the server's half of the session, or 0 for a lossy one.
    pub cookie: u64,
}

/// SESSION_RECONNECT: either side resumes a session whose connection broke.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Reconnect {
    /// The sender's addresses.
    pub addrs: AddrVec,
    /// The cookie of the side that opened the session.
    pub client_cookie: u64,
    /// The cookie of the side that accepted the session.
    pub server_cookie: u64,
    /// As in [`ClientIdent`].
    pub global_seq: u64,
    /// The number of reconnects of the session. It decides which side yields when both reconnect at once.
    pub connect_seq: u64,
    /// The sequence number of the last message that the sender received.
    pub msg_seq: u64,
}

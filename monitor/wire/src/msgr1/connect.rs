//! The start of a connection: banners, the client's connect request and the monitor's reply.
//!
//! ```text
//! connect: u64 features | u32 host type | u32 global_seq | u32 connect_seq | u32 protocol
//!          | u32 authorizer protocol | u32 authorizer length | u8 flags
//! reply:   u8 tag | u64 features | u32 global_seq | u32 connect_seq | u32 protocol | u32 authorizer length | u8 flags
//! ```

use std::net::SocketAddr;

use mon_types::addr::{AddrType, EntityAddr};
use mon_types::encode::{Decode, Encode, Reader};
use mon_types::entity::EntityType;

use super::Msgr1Error;
use crate::Identity;

/// The first bytes of both sides.
pub const BANNER: &[u8; 9] = b"ceph v027";
/// `CEPH_MONC_PROTOCOL`.
pub const PROTOCOL: u32 = 15;
/// Length of the client's banner with its address.
pub(super) const GREETING_LEN: usize = BANNER.len() + EntityAddr::LEGACY_LEN;
pub(super) const CONNECT_LEN: usize = 33;

const MSGR2_BANNER_START: &[u8] = b"ceph v2";
/// The connection is accepted.
pub const TAG_READY: u8 = 1;
const TAG_BAD_PROTOCOL: u8 = 10;
const TAG_FEATURES: u8 = 12;
/// Like [`TAG_READY`], and each side then sends the `u64` sequence number that it has received.
pub const TAG_SEQ: u8 = 13;
/// The connect request must be repeated with the response to a challenge.
pub const TAG_CHALLENGE: u8 = 16;
const FLAG_LOSSY: u8 = 1;

/// A client's connect request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct Connect {
    /// The client's wire features.
    pub features: u64,
    /// The client's entity type.
    pub host_type: u32,
    /// Counts the client's connections.
    pub global_seq: u32,
    /// Counts the connections of this session.
    pub connect_seq: u32,
    /// [`PROTOCOL`].
    pub protocol: u32,
    /// The authorizer's method.
    pub authorizer_protocol: u32,
    /// The length in bytes of the authorizer that follows.
    pub authorizer_len: u32,
    /// Unused by the monitor.
    pub flags: u8,
}

/// The reply to a connect request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct ConnectReply {
    /// The outcome, such as [`TAG_READY`].
    pub tag: u8,
    /// The server's wire features.
    pub features: u64,
    global_seq: u32,
    connect_seq: u32,
    protocol: u32,
    /// The length in bytes of the reply to the authorizer that follows.
    pub authorizer_len: u32,
    flags: u8,
}

impl ConnectReply {
    /// The encoded length in bytes.
    pub const LEN: usize = 26;
}

/// Returns the monitor's banner.
pub(super) fn greeting(public: SocketAddr, remote: SocketAddr) -> Vec<u8> {
    let mut out = BANNER.to_vec();
    for socket in [public, remote] {
        EntityAddr { kind: AddrType::Legacy, nonce: 0, socket: Some(socket) }.encode_legacy(&mut out);
    }
    out
}

/// Returns the client's address once its banner is complete. If the client does not know its IP yet, the socket's
/// is used.
pub(super) fn decode_greeting(input: &[u8], remote: SocketAddr) -> Result<Option<EntityAddr>, Msgr1Error> {
    if input.starts_with(MSGR2_BANNER_START) {
        return Err(Msgr1Error::Msgr2Banner);
    }
    if input.iter().zip(BANNER).any(|(received, expected)| received != expected) {
        return Err(Msgr1Error::Banner);
    }
    let Some(addr) = input.get(BANNER.len()..GREETING_LEN) else { return Ok(None) };
    let mut addr = EntityAddr::decode_legacy(&mut Reader::new(addr))?;
    if addr.socket.is_none_or(|socket| socket.ip().is_unspecified()) {
        addr.socket = Some((remote.ip(), addr.socket.map_or(0, |socket| socket.port())).into());
    }
    Ok(Some(addr))
}

impl Connect {
    /// Appends the reply, which includes the reason if the client is rejected.
    pub(super) fn write_reply(&self, monitor: &Identity, out: &mut Vec<u8>) -> Result<(), Msgr1Error> {
        let missing = monitor.features_required & !self.features;
        let (tag, result) = if self.host_type == EntityType::Mon as u32 {
            (TAG_BAD_PROTOCOL, Err(Msgr1Error::Monitor))
        } else if self.protocol != PROTOCOL {
            (TAG_BAD_PROTOCOL, Err(Msgr1Error::Protocol(self.protocol)))
        } else if missing != 0 {
            (TAG_FEATURES, Err(Msgr1Error::Features { has: self.features, missing }))
        } else if self.authorizer_len != 0 {
            return Err(Msgr1Error::Authorizer(self.authorizer_len));
        } else {
            (TAG_READY, Ok(()))
        };
        let (features, global_seq, connect_seq, flags) = match result {
            // The global_seq only orders connections of lossless sessions.
            Ok(()) => (monitor.features_supported, 1, self.connect_seq.wrapping_add(1), FLAG_LOSSY),
            Err(_) => (self.features & monitor.features_supported | monitor.features_required, 0, 0, 0),
        };
        ConnectReply { tag, features, global_seq, connect_seq, protocol: PROTOCOL, authorizer_len: 0, flags }
            .encode(out);
        result
    }
}

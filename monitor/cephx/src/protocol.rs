//! The unencrypted parts of cephx payloads, as defined in CephxProtocol.h.

use mon_types::encode::{Decode, DecodeError, Encode, Reader};

use crate::ticket::TicketBlob;

/// `CEPHX_GET_AUTH_SESSION_KEY`: prove a key, get an AUTH ticket.
pub(crate) const GET_AUTH_SESSION_KEY: u16 = 0x0100;
/// `CEPHX_GET_PRINCIPAL_SESSION_KEY`: present an AUTH ticket, get service tickets.
pub(crate) const GET_PRINCIPAL_SESSION_KEY: u16 = 0x0200;
/// `CEPHX_GET_ROTATING_KEY`: a daemon gets its service's secrets.
pub(crate) const GET_ROTATING_KEY: u16 = 0x0400;

/// First payload byte of a peer that presents an authorizer; it doubles as the authorizer's version.
pub(crate) const AUTH_MODE_AUTHORIZER: u8 = 1;
/// First payload byte of a client or daemon that logs in at a monitor.
pub const AUTH_MODE_MON: u8 = 10;

/// Length in bytes of the connection secret in secure mode; 40 bytes are used.
pub const CONNECTION_SECRET_BYTES: usize = 64;

/// The header of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ResponseHeader {
    /// The type of the request.
    pub(crate) request: u16,
    /// 0 or a negative errno.
    pub(crate) status: i32,
}

/// `CephXServerChallenge`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub(crate) struct ServerChallenge {
    pub(crate) challenge: u64,
}

/// `CephXAuthenticate`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Authenticate {
    /// The client's challenge.
    pub(crate) challenge: u64,
    /// The proof over both challenges.
    pub(crate) proof: u64,
    /// The AUTH ticket of the global ID that the client reclaims.
    pub(crate) old_ticket: TicketBlob,
    /// The services for which the client requests tickets, as a set of entity types.
    pub(crate) other_keys: u32,
    /// Whether the client predates version 3, which fixed CVE-2021-20288, and so cannot be required to present its
    /// old ticket.
    pub(crate) is_legacy: bool,
}

impl Encode for Authenticate {
    fn encode(&self, out: &mut Vec<u8>) {
        let version: u8 = if self.is_legacy { 2 } else { 3 };
        version.encode(out);
        self.challenge.encode(out);
        self.proof.encode(out);
        self.old_ticket.encode(out);
        self.other_keys.encode(out);
    }
}

impl Decode for Authenticate {
    /// A newer version may append fields, which extend to the end of the payload.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = u8::decode(input)?;
        Ok(Self {
            challenge: u64::decode(input)?,
            proof: u64::decode(input)?,
            old_ticket: TicketBlob::decode(input)?,
            other_keys: if version >= 2 { u32::decode(input)? } else { 0 },
            is_legacy: version < 3,
        })
    }
}

/// `CephXServiceTicketRequest`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub(crate) struct ServiceTicketRequest {
    /// Services, as a set of entity types.
    pub(crate) keys: u32,
}

//! `MAuth` and `MAuthReply`: further tickets and rotating keys inside a session.

use bytes::Bytes;

use super::PaxosServiceMessage;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::GlobalId;

/// A request to the authentication service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MAuth {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// `CEPH_AUTH_*`: 2 for cephx.
    pub protocol: u32,
    /// The protocol-specific payload.
    pub auth_payload: Bytes,
    /// The sender's monmap epoch, or 0 if it has no monmap.
    pub monmap_epoch: u32,
}

/// The reply to an [`MAuth`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MAuthReply {
    /// `CEPH_AUTH_*`.
    pub protocol: u32,
    /// 0, or a negative errno.
    pub result: i32,
    /// The client's global ID.
    pub global_id: GlobalId,
    /// The protocol-specific payload.
    pub result_bl: Bytes,
    /// The human-readable reason.
    pub result_msg: String,
}

impl Encode for MAuth {
    fn encode(&self, out: &mut Vec<u8>) {
        self.paxos.encode(out);
        self.protocol.encode(out);
        self.auth_payload.encode(out);
        self.monmap_epoch.encode(out);
    }
}

impl Decode for MAuth {
    /// Old clients omit the monmap epoch.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            paxos: Decode::decode(input)?,
            protocol: Decode::decode(input)?,
            auth_payload: Decode::decode(input)?,
            monmap_epoch: if input.remaining() > 0 { Decode::decode(input)? } else { 0 },
        })
    }
}

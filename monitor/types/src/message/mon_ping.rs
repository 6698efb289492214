//! `MMonPing`: pings that measure the connections between monitors.

use bytes::Bytes;

use super::op::wire_enum;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::time::UTime;

wire_enum! {
    /// The operation of a ping message.
    MonPingOp: u8, "mon ping op" {
        /// The request.
        Ping = 1,
        /// The reply.
        PingReply = 2,
    }
}

/// A ping between monitors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MMonPing {
    /// The operation.
    pub op: MonPingOp,
    /// The time at which the ping was sent, echoed in the reply.
    pub stamp: UTime,
    /// The sender's encoded `ConnectionTracker`.
    pub tracker: Bytes,
}

impl Encode for MMonPing {
    fn encode(&self, out: &mut Vec<u8>) {
        self.op.encode(out);
        self.stamp.encode(out);
        self.tracker.encode(out);
        // Empty padding.
        0u32.encode(out);
    }
}

impl Decode for MMonPing {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let ping = Self {
            op: Decode::decode(input)?,
            stamp: Decode::decode(input)?,
            tracker: Decode::decode(input)?,
        };
        input.slice()?;
        Ok(ping)
    }
}

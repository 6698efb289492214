//! The frames of an authenticated session: identification, messages and acknowledgements.

use bytes::{Bytes, BytesMut};
use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::message::RawMessage;

use crate::crypto::CipherError;
use crate::frame::{Frame, FrameWriter};
use crate::ident::{ClientIdent, Reconnect, ServerIdent};
use crate::tag::Tag;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SessionFrame {
    /// Opens a session.
    ClientIdent(ClientIdent),
    /// Accepts a session.
    ServerIdent(ServerIdent),
    /// Rejects a session, with the feature bits that the connecting side lacks.
    MissingFeatures(u64),
    /// Resumes a session.
    Reconnect(Reconnect),
    /// There is no such session: open a new one.
    Reset {
        /// Whether the messages sent in the old session are discarded.
        full: bool,
    },
    /// The reconnect's `connect_seq` is behind this one: try again.
    Retry {
        /// The accepting side's `connect_seq`.
        connect_seq: u64,
    },
    /// The `global_seq` is behind this one: try again.
    RetryGlobal {
        /// The accepting side's `global_seq`.
        global_seq: u64,
    },
    /// Accepts a reconnect.
    ReconnectOk {
        /// The last message that the accepting side has received.
        msg_seq: u64,
    },
    /// The accepting side is connecting too, and its attempt wins.
    Wait,
    Message {
        /// The sequence number in this direction of the session, starting at 1.
        seq: u64,
        /// The last message that the sender has received.
        ack_seq: u64,
        /// The remaining header fields and the payload.
        message: RawMessage,
    },
    /// Acknowledges all messages up to a sequence number.
    Ack {
        /// The last sequence number received.
        seq: u64,
    },
}

/// `ceph_msg_header2`, the first segment of a MESSAGE.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct MessageHeader {
    seq: u64,
    tid: u64,
    kind: u16,
    priority: u16,
    version: u16,
    data_padding: u32,
    data_offset: u16,
    ack_seq: u64,
    flags: u8,
    compat: u16,
    reserved: u16,
}

/// The length of a [`MessageHeader`] in bytes.
pub(crate) const MESSAGE_HEADER_LEN: usize = 41;

/// Decodes a frame body. Trailing bytes, which a newer peer may append, are ignored.
pub(crate) fn decode_body<T: Decode>(bytes: &Bytes) -> Result<T, DecodeError> {
    T::decode(&mut Reader::new(bytes))
}

impl SessionFrame {
    /// Decodes a session frame. Returns the frame as `Err` if its tag belongs to another phase.
    pub(crate) fn decode(frame: Frame) -> Result<Result<Self, Frame>, DecodeError> {
        let [first, front, middle, data] = &frame.segments;
        Ok(Ok(match frame.tag {
            Tag::ClientIdent => Self::ClientIdent(decode_body(first)?),
            Tag::ServerIdent => Self::ServerIdent(decode_body(first)?),
            Tag::IdentMissingFeatures => Self::MissingFeatures(decode_body(first)?),
            Tag::SessionReconnect => Self::Reconnect(decode_body(first)?),
            Tag::SessionReset => Self::Reset { full: decode_body(first)? },
            Tag::SessionRetry => Self::Retry { connect_seq: decode_body(first)? },
            Tag::SessionRetryGlobal => Self::RetryGlobal { global_seq: decode_body(first)? },
            Tag::SessionReconnectOk => Self::ReconnectOk { msg_seq: decode_body(first)? },
            Tag::Wait => Self::Wait,
            Tag::Ack => Self::Ack { seq: decode_body(first)? },
            Tag::Message => {
                let header: MessageHeader = decode_body(first)?;
                let message = RawMessage {
                    tid: header.tid,
                    kind: header.kind,
                    priority: header.priority,
                    version: header.version,
                    compat: header.compat,
                    front: front.clone(),
                    middle: middle.clone(),
                    data: data.clone(),
                };
                Self::Message { seq: header.seq, ack_seq: header.ack_seq, message }
            }
            Tag::Hello
            | Tag::AuthRequest
            | Tag::AuthBadMethod
            | Tag::AuthReplyMore
            | Tag::AuthRequestMore
            | Tag::AuthDone
            | Tag::AuthSignature
            | Tag::Keepalive2
            | Tag::Keepalive2Ack
            | Tag::CompressionRequest
            | Tag::CompressionDone => return Ok(Err(frame)),
        }))
    }

    /// Appends the frame's bytes.
    pub(crate) fn write(&self, writer: &mut FrameWriter, out: &mut BytesMut) -> Result<(), CipherError> {
        let mut control = |tag, body: &dyn Encode| {
            let mut bytes = Vec::new();
            body.encode(&mut bytes);
            writer.write(tag, [&bytes, &[], &[], &[]], out)
        };
        match self {
            Self::ClientIdent(ident) => control(Tag::ClientIdent, ident),
            Self::ServerIdent(ident) => control(Tag::ServerIdent, ident),
            Self::MissingFeatures(features) => control(Tag::IdentMissingFeatures, features),
            Self::Reconnect(reconnect) => control(Tag::SessionReconnect, reconnect),
            Self::Reset { full } => control(Tag::SessionReset, full),
            Self::Retry { connect_seq } => control(Tag::SessionRetry, connect_seq),
            Self::RetryGlobal { global_seq } => control(Tag::SessionRetryGlobal, global_seq),
            Self::ReconnectOk { msg_seq } => control(Tag::SessionReconnectOk, msg_seq),
            Self::Wait => writer.write(Tag::Wait, [&[]; 4], out),
            Self::Ack { seq } => control(Tag::Ack, seq),
            Self::Message { seq, ack_seq, message } => write_message(writer, *seq, *ack_seq, message, out),
        }
    }
}

/// Appends a MESSAGE frame.
pub(crate) fn write_message(
    writer: &mut FrameWriter,
    seq: u64,
    ack_seq: u64,
    message: &RawMessage,
    out: &mut BytesMut,
) -> Result<(), CipherError> {
    let header = MessageHeader {
        seq,
        tid: message.tid,
        kind: message.kind,
        priority: message.priority,
        version: message.version,
        data_padding: 0,
        data_offset: 0,
        ack_seq,
        flags: 0,
        compat: message.compat,
        reserved: 0,
    };
    let mut bytes = Vec::with_capacity(MESSAGE_HEADER_LEN);
    header.encode(&mut bytes);
    writer.write(Tag::Message, [&bytes, &message.front, &message.middle, &message.data], out)
}

#[cfg(test)]
mod tests;

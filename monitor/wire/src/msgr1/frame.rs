//! msgr1 frames, which follow the connect reply: a tag and its body.
//!
//! ```text
//! 7 message     header | front | middle | data | footer
//! 8 ack         u64 seq
//! 9 keepalive
//! 14 keepalive2, 15 its ack     u32 seconds | u32 nanoseconds
//! footer: u32 crc of front, middle, data | u64 signature, if both sides have MSG_AUTH | u8 flags
//! ```
//! Checksums are CRC-32C from 0. Messages between clients and monitors are never signed, those to and from a manager are.

use bytes::{Buf, BytesMut};
use mon_types::encode::{Decode, Encode, Reader};
use mon_types::features::Features;
use mon_types::message::RawMessage;

use super::Msgr1Error;
use crate::frame::crc32c;

const TAG_CLOSE: u8 = 6;
const TAG_MESSAGE: u8 = 7;
const TAG_ACK: u8 = 8;
const TAG_KEEPALIVE: u8 = 9;
const TAG_KEEPALIVE2: u8 = 14;
const TAG_KEEPALIVE2_ACK: u8 = 15;

/// The header length in bytes, without the checksum that follows it.
const HEADER_LEN: usize = 49;
const PAYLOAD_AT: usize = 1 + HEADER_LEN + 4;
const FLAG_COMPLETE: u8 = 1;
const FLAG_NO_DATA_CRC: u8 = 2;
const FLAG_SIGNED: u8 = 4;

/// Returns the signature for the summary of a message, or `None` if the session key is unusable.
pub type Signer = dyn Fn(&[u8]) -> Option<u64> + Send + Sync;

/// One unit of an open connection, in either direction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    /// A message.
    Message {
        /// The sequence number in the connection, starting at 1.
        seq: u64,
        /// The sender's entity type and ID. They are not authenticated.
        source: (u8, i64),
        /// The message.
        message: RawMessage,
    },
    /// The sender has received messages up to this sequence number.
    Ack(u64),
    /// A keepalive that gets no reply.
    Keepalive,
    /// A keepalive with the sender's time.
    Keepalive2(u64),
    /// The keepalive reply, with the same time.
    Keepalive2Ack(u64),
}

#[derive(Encode, Decode)]
struct Header {
    seq: u64,
    tid: u64,
    kind: u16,
    priority: u16,
    version: u16,
    front_len: u32,
    middle_len: u32,
    data_len: u32,
    data_offset: u16,
    source: (u8, i64),
    compat: u16,
    reserved: u16,
}

fn signature_len(features: Features) -> usize {
    if features.contains(Features::MSG_AUTH) { 8 } else { 0 }
}

impl Frame {
    /// Appends the frame for a connection with these common features. Each segment must be shorter than 4 GiB.
    pub fn encode(&self, features: Features, out: &mut Vec<u8>) {
        match self {
            Self::Message { seq, source, message } => encode_message(*seq, *source, message, features, out),
            Self::Ack(seq) => (TAG_ACK, *seq).encode(out),
            Self::Keepalive => TAG_KEEPALIVE.encode(out),
            Self::Keepalive2(time) => (TAG_KEEPALIVE2, *time).encode(out),
            Self::Keepalive2Ack(time) => (TAG_KEEPALIVE2_ACK, *time).encode(out),
        }
    }

    /// Removes the first frame from `input`, or returns `None` if it is incomplete. Nothing is allocated for
    /// announced lengths.
    ///
    /// # Errors
    /// Fails on an unknown tag, a bad checksum, or a message larger than `bytes_max`.
    pub fn decode(
        input: &mut BytesMut,
        features: Features,
        bytes_max: usize,
    ) -> Result<Option<Self>, Msgr1Error> {
        let frame: fn(u64) -> Self = match input.first() {
            None => return Ok(None),
            Some(&TAG_MESSAGE) => return decode_message(input, features, bytes_max),
            Some(&TAG_KEEPALIVE) => {
                input.advance(1);
                return Ok(Some(Self::Keepalive));
            }
            Some(&TAG_ACK) => Self::Ack,
            Some(&TAG_KEEPALIVE2) => Self::Keepalive2,
            Some(&TAG_KEEPALIVE2_ACK) => Self::Keepalive2Ack,
            Some(&TAG_CLOSE) => return Err(Msgr1Error::Closed),
            Some(&other) => return Err(Msgr1Error::Tag(other)),
        };
        let Some(value) = input.get(1..9) else { return Ok(None) };
        let value = u64::from_bytes(value)?;
        input.advance(9);
        Ok(Some(frame(value)))
    }
}

/// Signs an encoded message, whose footer has room for that.
pub(super) fn sign(frame: &mut [u8], signer: &Signer) {
    if let Some((end, signature)) = signature_of(frame, signer) {
        frame[end - 9..end - 1].copy_from_slice(&signature.to_le_bytes());
        frame[end - 1] |= FLAG_SIGNED;
    }
}

/// Returns whether `input` starts with a complete message whose signature is right.
pub(super) fn is_signed(input: &[u8], signer: &Signer) -> bool {
    signature_of(input, signer)
        .is_some_and(|(end, signature)| input[end - 9..end - 1] == signature.to_le_bytes())
}

/// Returns the length and the right signature of the complete message that `input` starts with.
fn signature_of(input: &[u8], signer: &Signer) -> Option<(usize, u64)> {
    let (header, crc) = <(Header, u32)>::from_bytes(input.get(1..PAYLOAD_AT)?).ok()?;
    let lengths = [header.front_len, header.middle_len, header.data_len];
    let footer_at = lengths.iter().try_fold(PAYLOAD_AT, |at, len| at.checked_add(*len as usize))?;
    let footer = input.get(footer_at..)?.get(..21)?;
    let mut summary = crc.to_le_bytes().to_vec();
    for (crc, len) in footer.chunks(4).zip(lengths) {
        summary.extend_from_slice(crc);
        len.encode(&mut summary);
    }
    (header.seq as u32).encode(&mut summary);
    Some((footer_at + footer.len(), signer(&summary)?))
}

fn encode_message(seq: u64, source: (u8, i64), message: &RawMessage, features: Features, out: &mut Vec<u8>) {
    let segments = [&message.front, &message.middle, &message.data];
    let [front_len, middle_len, data_len] = segments.map(|segment| segment.len() as u32);
    let RawMessage { tid, kind, priority, version, compat, .. } = *message;
    out.reserve(PAYLOAD_AT + message.payload_len() + 21);
    out.push(TAG_MESSAGE);
    let start = out.len();
    Header {
        seq,
        tid,
        kind,
        priority,
        version,
        front_len,
        middle_len,
        data_len,
        data_offset: 0,
        source,
        compat,
        reserved: 0,
    }
    .encode(out);
    crc32c(0, &out[start..]).encode(out);
    segments.iter().for_each(|segment| out.extend_from_slice(segment));
    segments.iter().for_each(|segment| crc32c(0, segment).encode(out));
    out.resize(out.len() + signature_len(features), 0);
    out.push(FLAG_COMPLETE);
}

fn decode_message(input: &mut BytesMut, features: Features, max: usize) -> Result<Option<Frame>, Msgr1Error> {
    let Some(head) = input.get(1..PAYLOAD_AT) else { return Ok(None) };
    let (header, crc) = <(Header, u32)>::from_bytes(head)?;
    if crc32c(0, &head[..HEADER_LEN]) != crc {
        return Err(Msgr1Error::Checksum("header"));
    }
    let lengths = [header.front_len, header.middle_len, header.data_len];
    let bytes: u64 = lengths.into_iter().map(u64::from).sum();
    let payload_len = usize::try_from(bytes).ok().filter(|len| *len <= max);
    let footer_len = 13 + signature_len(features);
    if input.len() - PAYLOAD_AT < payload_len.ok_or(Msgr1Error::TooLarge { bytes, max })? + footer_len {
        return Ok(None);
    }
    input.advance(PAYLOAD_AT);
    let [front, middle, data] = lengths.map(|len| input.split_to(len as usize).freeze());
    let footer = input.split_to(footer_len);
    let flags = footer[footer_len - 1];
    if flags & FLAG_COMPLETE == 0 {
        return Err(Msgr1Error::Aborted);
    }
    let mut crcs = Reader::new(&footer);
    for (name, segment, is_checked) in
        [("front", &front, true), ("middle", &middle, true), ("data", &data, flags & FLAG_NO_DATA_CRC == 0)]
    {
        let crc = u32::decode(&mut crcs)?;
        if is_checked && crc32c(0, segment) != crc {
            return Err(Msgr1Error::Checksum(name));
        }
    }
    let Header { seq, tid, kind, priority, version, source, compat, .. } = header;
    let message = RawMessage { tid, kind, priority, version, compat, front, middle, data };
    Ok(Some(Frame::Message { seq, source, message }))
}

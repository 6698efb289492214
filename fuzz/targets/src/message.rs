//! Fuzz target for message decoding.

use bytes::Bytes;
use mon_types::message::{Envelope, RawMessage};

/// The input is type, version, compat and data length (each a le16), then the front and data segments.
pub(crate) fn message(input: &[u8]) {
    let Some((header, rest)) = input.split_first_chunk::<8>() else { return };
    let number = |at: usize| u16::from_le_bytes([header[at], header[at + 1]]);
    let front_len = rest.len() - rest.len().min(usize::from(number(6)));
    let (front, data) = rest.split_at(front_len);
    let raw = RawMessage {
        tid: 7,
        kind: number(0),
        priority: 127,
        version: number(2),
        compat: number(4),
        front: Bytes::copy_from_slice(front),
        middle: Bytes::new(),
        data: Bytes::copy_from_slice(data),
    };
    let Ok(envelope) = Envelope::decode(&raw) else { return };
    let again = envelope.to_raw();
    let decoded = Envelope::decode(&again).expect("an encoded message must decode");
    assert_eq!(decoded.to_raw(), again, "encoding is not stable: {envelope:?}");
}

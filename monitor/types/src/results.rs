//! A moncluster extension: the packed results of the commands in one Paxos value. Adjacent results mostly differ in
//! only a few digits.
//!
//! ```text
//! result   text sender | number tid | le32 checksum | number code | text message | text output
//! text     number of bytes shared with the same field of the result before | number of other bytes | those
//! number   seven bits in each byte, the lowest first; the eighth says that more follow
//! ```

use bytes::Bytes;

use crate::encode::{Decode, DecodeError, Encode, Reader};

/// The result of a command, with its sender.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CommandResult<'a> {
    pub sender: &'a [u8],
    /// The sender's tid for the command.
    pub tid: u64,
    /// The checksum of the command.
    pub checksum: u32,
    pub code: i32,
    pub message: &'a [u8],
    pub output: &'a [u8],
}

/// Packs results. They compress best when sorted by sender.
#[must_use]
pub fn pack<'a>(results: impl Iterator<Item = CommandResult<'a>>) -> Bytes {
    let (mut out, mut before) = (Vec::with_capacity(24 * results.size_hint().0), CommandResult::default());
    for result in results {
        put_text(&mut out, result.sender, before.sender);
        put_varint(&mut out, result.tid);
        result.checksum.encode(&mut out);
        put_varint(&mut out, result.code.wrapping_neg().cast_unsigned().into());
        put_text(&mut out, result.message, before.message);
        put_text(&mut out, result.output, before.output);
        before = result;
    }
    out.into()
}

/// Calls `visit` for each result, in the order in which they were packed.
///
/// # Errors
/// Fails if the bytes are not valid output of [`pack`].
pub fn unpack(bytes: &[u8], mut visit: impl FnMut(CommandResult<'_>)) -> Result<(), DecodeError> {
    let input = &mut Reader::new(bytes);
    let [mut sender, mut message, mut output] = [const { Vec::new() }; 3];
    while input.remaining() > 0 {
        take_text(input, &mut sender)?;
        let (tid, checksum) = (take_varint(input)?, u32::decode(input)?);
        let code = take_varint::<u32>(input)?.cast_signed().wrapping_neg();
        take_text(input, &mut message)?;
        take_text(input, &mut output)?;
        visit(CommandResult { sender: &sender, tid, checksum, code, message: &message, output: &output });
    }
    Ok(())
}

fn put_text(out: &mut Vec<u8>, text: &[u8], before: &[u8]) {
    let shared = text.iter().zip(before).take_while(|(a, b)| a == b).count();
    put_varint(out, shared as u64);
    put_varint(out, (text.len() - shared) as u64);
    out.extend_from_slice(&text[shared..]);
}

fn take_text(input: &mut Reader<'_>, text: &mut Vec<u8>) -> Result<(), DecodeError> {
    let (shared, other): (usize, usize) = (take_varint(input)?, take_varint(input)?);
    if shared > text.len() {
        return Err(DecodeError::Invalid { what: "shared bytes of a result", value: shared as u64 });
    }
    text.truncate(shared);
    text.extend_from_slice(input.take(other)?);
    Ok(())
}

fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

fn take_varint<T: TryFrom<u64>>(input: &mut Reader<'_>) -> Result<T, DecodeError> {
    let invalid = |value| DecodeError::Invalid { what: "number in a result", value };
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = u8::decode(input)?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return T::try_from(number).map_err(|_| invalid(number));
        }
    }
    Err(invalid(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: CommandResult<'_> = CommandResult {
        sender: b"client.a/1f",
        tid: 300,
        checksum: 7,
        code: 0,
        message: b"set k1",
        output: b"",
    };
    const SECOND: CommandResult<'_> =
        CommandResult { sender: b"client.a/2", tid: 1, code: -2, message: b"set", ..FIRST };

    #[test]
    fn stored_format_is_stable() {
        let stored =
            b"\0\x0bclient.a/1f\xac\x02\x07\0\0\0\0\0\x06set k1\0\0\x09\x012\x01\x07\0\0\0\x02\x03\0\0\0";
        assert_eq!(pack([FIRST, SECOND].into_iter()), &stored[..]);
    }

    #[test]
    fn results_round_trip_and_corruption_does_not_panic() {
        let extreme = CommandResult { tid: u64::MAX, code: i32::MIN, output: &[9; 200], ..SECOND };
        let results =
            [FIRST, SECOND, extreme, CommandResult { code: 1, ..extreme }, CommandResult::default()];
        let bytes = pack(results.into_iter());
        let mut whole = 0;
        for length in 0..=bytes.len() {
            let mut expected = results.iter();
            let read = unpack(&bytes[..length], |result| assert_eq!(Some(&result), expected.next()));
            whole += usize::from(read.is_ok());
            let _value_or_error = unpack(&[&bytes[..length], &[0xff; 11], &bytes[length..]].concat(), |_| {});
        }
        assert_eq!(whole, results.len() + 1, "only between results");
    }
}

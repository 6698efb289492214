//! Ceph's strings are bytes, and Rust's are UTF-8. This module converts between them without loss.
//!
//! A byte that is not UTF-8 becomes an *escape*: the private-use character U+10FF00 plus the byte. The UTF-8 of such
//! a character is escaped too, byte by byte. So [`to_bytes`] always returns what [`from_bytes`] was given.
//!
//! Two rules follow for code that handles names:
//! * A string from elsewhere may have escapes that together are valid UTF-8. [`normalize`] it, or two different
//!   strings would have the same bytes.
//! * Escapes do not sort like their bytes. Where Ceph's order matters, as for store keys, compare the bytes.

use std::borrow::Cow;

/// The escape of a byte is this code point plus the byte. Only bytes from 0x80 on are escaped.
const ESCAPE_BASE: u32 = 0x10_ff00;
/// The first byte in the UTF-8 of every escape. Text without it needs no conversion.
const ESCAPE_LEAD: u8 = 0xf4;

/// Converts Ceph's bytes to a string.
#[must_use]
#[inline]
pub fn from_bytes(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(text) if !may_have_escapes(text) => Cow::Borrowed(text),
        _ => Cow::Owned(escape(bytes)),
    }
}

/// Converts a string to Ceph's bytes.
#[must_use]
#[inline]
pub fn to_bytes(text: &str) -> Cow<'_, [u8]> {
    if may_have_escapes(text) { Cow::Owned(unescape(text)) } else { Cow::Borrowed(text.as_bytes()) }
}

/// Returns the string that `text` is after it was stored and read again.
#[must_use]
pub fn normalize(text: &str) -> Cow<'_, str> {
    if may_have_escapes(text) { Cow::Owned(escape(&unescape(text))) } else { Cow::Borrowed(text) }
}

/// Converts the output of a monitor to a string. moncluster prints escapes, and ceph-mon prints the bytes.
#[must_use]
pub fn from_output(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map_or_else(|_| from_bytes(bytes), normalize)
}

/// Returns false if no conversion changes `text`.
#[must_use]
#[inline]
pub fn may_have_escapes(text: &str) -> bool {
    text.as_bytes().contains(&ESCAPE_LEAD)
}

#[cold]
fn escape(bytes: &[u8]) -> String {
    let escape_of = |byte: &u8| char::from_u32(ESCAPE_BASE + u32::from(*byte));
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            if escaped_byte(c).is_some() {
                text.extend(c.encode_utf8(&mut [0; 4]).as_bytes().iter().filter_map(escape_of));
            } else {
                text.push(c);
            }
        }
        text.extend(chunk.invalid().iter().filter_map(escape_of));
    }
    text
}

#[cold]
fn unescape(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    for c in text.chars() {
        match escaped_byte(c) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    bytes
}

fn escaped_byte(c: char) -> Option<u8> {
    u8::try_from(u32::from(c).checked_sub(ESCAPE_BASE)?).ok().filter(|byte| !byte.is_ascii())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Random bytes are seldom UTF-8, so whole characters are mixed in.
    fn any_bytes() -> impl Strategy<Value = Vec<u8>> {
        let utf8 = |c: char| c.to_string().into_bytes();
        let part = prop_oneof![
            any::<u8>().prop_map(|byte| vec![byte]),
            any::<char>().prop_map(utf8),
            prop::char::range('\u{10ff70}', char::MAX).prop_map(utf8),
        ];
        prop::collection::vec(part, 0..12).prop_map(|parts| parts.concat())
    }

    proptest! {
        #[test]
        fn all_bytes_round_trip(bytes in any_bytes()) {
            let text = from_bytes(&bytes);
            prop_assert_eq!(&*to_bytes(&text), &bytes[..]);
            prop_assert_eq!(&*normalize(&text), &*text);
            prop_assert_eq!(&*from_output(text.as_bytes()), &*text);
        }

        #[test]
        fn normalizing_keeps_the_bytes(text in "[a\u{e9}\u{10ff7f}-\u{10ffff}]{0,8}") {
            let (normal, bytes) = (normalize(&text), to_bytes(&text));
            prop_assert_eq!(&*to_bytes(&normal), &*bytes);
            prop_assert_eq!(&*from_bytes(&bytes), &*normal);
        }
    }

    #[test]
    fn only_invalid_bytes_and_escapes_are_escaped() {
        for (bytes, text) in [
            ("café 😀 \u{10ff7f}".as_bytes(), "café 😀 \u{10ff7f}"),
            (b"caf\xe9", "caf\u{10ffe9}"),
            (b"\xed\xa0\xbd", "\u{10ffed}\u{10ffa0}\u{10ffbd}"),
            ("\u{10ff80}".as_bytes(), "\u{10fff4}\u{10ff8f}\u{10ffbe}\u{10ff80}"),
        ] {
            assert_eq!(from_bytes(bytes), text);
        }
        assert_eq!(normalize("caf\u{10ffc3}\u{10ffa9}"), "café");
        assert_eq!(from_output(b"caf\xe9"), "caf\u{10ffe9}");
    }
}

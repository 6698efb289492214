//! Strings as Ceph stores them: arbitrary bytes.

use std::borrow::Cow;
use std::fmt;

use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::text;

/// A user-chosen name or value. It sorts by its bytes, unlike a string with escapes: the map's CRC depends on the
/// order of its entries.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Text(Vec<u8>);

impl Text {
    /// Returns the bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Converts to a string, with escapes for bytes that are not UTF-8.
    #[must_use]
    pub fn to_str(&self) -> Cow<'_, str> {
        text::from_bytes(&self.0)
    }

    /// Whether the text is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<&str> for Text {
    fn from(string: &str) -> Self {
        Self(text::to_bytes(string).into_owned())
    }
}

impl From<String> for Text {
    fn from(string: String) -> Self {
        string.as_str().into()
    }
}

impl From<&[u8]> for Text {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }
}

impl PartialEq<str> for Text {
    fn eq(&self, other: &str) -> bool {
        *self.0 == *text::to_bytes(other)
    }
}

impl PartialEq<&str> for Text {
    fn eq(&self, other: &&str) -> bool {
        *self == **other
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_str().fmt(f)
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.to_str(), f)
    }
}

impl Encode for Text {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0[..].encode(out);
    }
}

impl Decode for Text {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(input.slice()?.into())
    }
    const SIZE_MIN: usize = 4;
}

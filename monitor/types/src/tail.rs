//! Unknown trailing fields that a newer release appended to a structure that moncluster stores and forwards.
//!
//! Dropping them would lose data silently: a leader with an older encoding that rewrites a monmap would erase the
//! cipher policy of a newer one.

use bytes::Bytes;

use crate::encode::Reader;

/// The bytes of an envelope after all known fields, with the writer's version.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tail {
    version: u8,
    bytes: Bytes,
}

impl Tail {
    /// Takes the rest of an envelope that was written in `version`, when the decoder supports `known`.
    pub(crate) fn take(version: u8, known: u8, input: &mut Reader<'_>) -> Self {
        let bytes = Bytes::copy_from_slice(input.take_rest());
        Self { version: if version > known { version } else { 0 }, bytes }
    }

    /// Returns the version to write: `known`, or the newer version that the tail came from.
    pub(crate) fn version(&self, known: u8) -> u8 {
        self.version.max(known)
    }

    /// Appends the bytes as they were read.
    pub(crate) fn append(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.bytes);
    }

    /// Returns whether there were no unknown fields.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }
}

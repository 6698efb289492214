//! The cursor that all decoding goes through. It checks bounds, counts and depth.

use std::borrow::Cow;

use super::{Decode, DecodeError};
use crate::text;

/// The maximum nesting depth of envelopes and sub-readers. Ceph's deepest monitor structure (an OSDMap inside a
/// transaction inside a Paxos message) has fewer than ten levels.
pub const DEPTH_MAX: u8 = 32;

/// A bounds-checked cursor over input bytes.
#[derive(Debug, Clone)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    depth: u8,
}

impl<'a> Reader<'a> {
    /// Creates a reader at the first byte.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, depth: 0 }
    }

    /// Returns the number of bytes left.
    #[must_use]
    #[inline]
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    /// Checks that the input is fully consumed.
    ///
    /// # Errors
    /// [`DecodeError::Trailing`] when bytes are left.
    #[inline]
    pub fn end(&self) -> Result<(), DecodeError> {
        match self.remaining() {
            0 => Ok(()),
            count => Err(DecodeError::Trailing { count }),
        }
    }

    /// Takes the next `count` bytes.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] when there are fewer.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let Some((head, tail)) = self.bytes.split_at_checked(count) else {
            return Err(DecodeError::Truncated { wanted: count, left: self.bytes.len() });
        };
        self.bytes = tail;
        Ok(head)
    }

    /// Takes all remaining bytes, such as unknown trailing fields that must be preserved.
    pub fn take_rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.bytes)
    }

    /// Takes a fixed number of bytes as an array.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] when there are fewer.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let mut out = [0; N];
        out.copy_from_slice(self.take(N)?);
        Ok(out)
    }

    /// Takes a u32 length and that many bytes (a bufferlist or string) without copying.
    ///
    /// # Errors
    /// [`DecodeError::TooMany`] when the length exceeds the input.
    #[inline]
    pub fn slice(&mut self) -> Result<&'a [u8], DecodeError> {
        let count = u32::decode(self)?;
        self.check_count(u64::from(count), 1)?;
        self.take(count as usize)
    }

    /// Takes a string. It is copied only if it needs escapes.
    ///
    /// # Errors
    /// As [`Reader::slice`].
    #[inline]
    pub fn text(&mut self) -> Result<Cow<'a, str>, DecodeError> {
        self.slice().map(text::from_bytes)
    }

    /// Reads a u32 element count and checks it against the minimum element size.
    ///
    /// # Errors
    /// [`DecodeError::TooMany`] when the elements cannot fit in the remaining input.
    pub fn count(&mut self, element_size_min: usize) -> Result<usize, DecodeError> {
        let count = u32::decode(self)?;
        self.check_count(u64::from(count), element_size_min)?;
        Ok(count as usize)
    }

    #[inline]
    fn check_count(&self, count: u64, element_size_min: usize) -> Result<(), DecodeError> {
        if count.saturating_mul(element_size_min.max(1) as u64) > self.bytes.len() as u64 {
            return Err(DecodeError::TooMany { count, left: self.bytes.len() });
        }
        Ok(())
    }

    /// Reads the leading version byte of an old-style structure.
    ///
    /// # Errors
    /// [`DecodeError::Incompatible`] when it is newer than `known`.
    pub fn version_byte(&mut self, what: &'static str, known: u8) -> Result<u8, DecodeError> {
        let version = u8::decode(self)?;
        if version > known {
            return Err(DecodeError::Incompatible { what, compat: version, known });
        }
        Ok(version)
    }

    /// Reads a versioned envelope: `body` gets the writer's version and a reader over the envelope's
    /// content alone; what it leaves unread is skipped.
    ///
    /// # Errors
    /// [`DecodeError::Incompatible`] when the writer's compat is above `known`, and any error from `body`.
    pub fn envelope<T>(
        &mut self,
        what: &'static str,
        known: u8,
        body: impl FnOnce(u8, &mut Self) -> Result<T, DecodeError>,
    ) -> Result<T, DecodeError> {
        let version = u8::decode(self)?;
        let compat = u8::decode(self)?;
        if compat > known {
            return Err(DecodeError::Incompatible { what, compat, known });
        }
        let mut inner = self.nested()?;
        body(version, &mut inner)
    }

    /// Reads the value at the start of a length-prefixed part (a bufferlist around a structure), and skips the rest.
    ///
    /// # Errors
    /// As [`Reader::nested`] and [`Decode::decode`].
    pub fn contained<T: Decode>(&mut self) -> Result<T, DecodeError> {
        T::decode(&mut self.nested()?)
    }

    /// Takes a length-prefixed part as a reader of its own, one level deeper.
    ///
    /// # Errors
    /// [`DecodeError::TooDeep`] past [`DEPTH_MAX`], and as [`Reader::slice`].
    #[inline]
    pub fn nested(&mut self) -> Result<Self, DecodeError> {
        let depth = self.depth + 1;
        if depth > DEPTH_MAX {
            return Err(DecodeError::TooDeep);
        }
        Ok(Self { bytes: self.slice()?, depth })
    }
}

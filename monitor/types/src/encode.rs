//! Ceph's encoding: little endian, unaligned, length-prefixed, with versioned envelopes.
//!
//! [`Encode`] and [`Decode`] implement it. Decoding is total: any input yields a value or a [`DecodeError`]. A
//! count or length is checked against the remaining input before anything is allocated for it, and nesting is
//! bounded by [`DEPTH_MAX`]. A string may have any bytes: see [`crate::text`].
//!
//! ```text
//! ENCODE_START(v, c):  u8 v | u8 c | u32 len | body (len bytes, newer releases append to it)
//! ```

mod reader;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
pub use mon_derive::{Decode, Encode};
use rpds::RedBlackTreeMapSync;

pub use self::reader::{DEPTH_MAX, Reader};
use crate::text;

/// A value that can be written in Ceph's encoding.
pub trait Encode {
    /// Appends the encoding to `out`.
    fn encode(&self, out: &mut Vec<u8>);

    /// Returns the encoding in a new buffer.
    fn to_bytes(&self) -> Bytes {
        // Most values are small, and would otherwise be reallocated four times while they grow.
        let mut out = Vec::with_capacity(128);
        self.encode(&mut out);
        out.into()
    }
}

/// A value that can be read from Ceph's encoding.
pub trait Decode: Sized {
    /// Reads the value and leaves `input` after it.
    ///
    /// # Errors
    /// Fails if the input is not a valid encoding of the value.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError>;

    /// Reads a value that must fill `bytes` entirely.
    ///
    /// # Errors
    /// Fails like [`Decode::decode`], and with [`DecodeError::Trailing`] if bytes remain.
    fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let value = Self::decode(&mut input)?;
        input.end().map(|()| value)
    }

    /// Reads the value at the start of `bytes`, and ignores further bytes, as ceph-mon does with what it has stored.
    /// For example, it appends the metadata of a manager that registers twice before a commit.
    ///
    /// # Errors
    /// Fails like [`Decode::decode`].
    fn from_stored(bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::decode(&mut Reader::new(bytes))
    }

    /// The minimum encoded size in bytes. It bounds element counts before allocation.
    const SIZE_MIN: usize = 1;
}

/// A decoding error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input ends inside the value.
    #[error("input ends early: {wanted} bytes wanted, {left} left")]
    Truncated {
        /// The number of bytes that the next part needs.
        wanted: usize,
        left: usize,
    },
    /// A count or length exceeds the remaining input.
    #[error("count {count} cannot fit in the {left} bytes left")]
    TooMany {
        /// The count as read.
        count: u64,
        /// Bytes left after it.
        left: usize,
    },
    /// The value's compat version is newer than this decoder supports.
    #[error("{what}: needs a reader of version {compat}, this one knows {known}")]
    Incompatible {
        /// The type.
        what: &'static str,
        /// The decoder version that the writer requires.
        compat: u8,
        /// The newest version that this decoder supports.
        known: u8,
    },
    /// A field has an invalid value.
    #[error("{what}: invalid value {value}")]
    Invalid {
        /// The type or field.
        what: &'static str,
        /// The raw value.
        value: u64,
    },
    /// Never returned, because a string may have any bytes. Programs that use the client library may match on it.
    #[error("text is not valid UTF-8")]
    NotUtf8,
    /// Values nested deeper than [`DEPTH_MAX`].
    #[error("values are nested too deeply")]
    TooDeep,
    /// Bytes are left after a value that should have filled the input.
    #[error("{count} bytes left after the value")]
    Trailing { count: usize },
    /// A checksum over part of the value does not match.
    #[error("{what}: checksum mismatch")]
    Checksum {
        /// The data that the checksum covers.
        what: &'static str,
    },
}

/// Writes a versioned envelope around what `body` appends.
#[inline]
pub fn envelope(out: &mut Vec<u8>, version: u8, compat: u8, body: impl FnOnce(&mut Vec<u8>)) {
    out.push(version);
    out.push(compat);
    prefixed(out, body);
}

/// Writes a u32 length prefix around what `body` appends.
#[inline]
pub fn prefixed(out: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    body(out);
    let length = length_u32(out.len() - start - 4);
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
}

/// Converts a length to Ceph's 32 bits. The message and value limits keep lengths far smaller, so an overflow is a
/// bug in moncluster.
#[inline]
fn length_u32(length: usize) -> u32 {
    assert!(u32::try_from(length).is_ok(), "encoded part of {length} bytes exceeds a u32 length");
    length as u32
}

macro_rules! integers {
    ($($int:ty),*) => {$(
        impl Encode for $int {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_le_bytes());
            }
        }
        impl Decode for $int {
            #[inline]
            fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Ok(Self::from_le_bytes(input.array()?))
            }
            const SIZE_MIN: usize = size_of::<$int>();
        }
    )*};
}
integers!(u8, u16, u32, u64, u128, i8, i16, i32, i64, f32, f64);

impl Encode for bool {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
}

impl Decode for bool {
    /// Decodes any nonzero byte as true, as Ceph does.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(u8::decode(input)? != 0)
    }
}

impl Encode for [u8] {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        // Reserves extra room, or the few fields after a large one would reallocate all of it.
        out.reserve(self.len() + if self.len() > 1024 { 64 } else { 4 });
        length_u32(self.len()).encode(out);
        out.extend_from_slice(self);
    }
}

impl Encode for Bytes {
    fn encode(&self, out: &mut Vec<u8>) {
        self.as_ref().encode(out);
    }
}

impl Decode for Bytes {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self::copy_from_slice(input.slice()?))
    }
    const SIZE_MIN: usize = 4;
}

impl Encode for str {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        text::to_bytes(self).as_ref().encode(out);
    }
}

impl Encode for String {
    fn encode(&self, out: &mut Vec<u8>) {
        self.as_str().encode(out);
    }
}

impl Decode for String {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.text().map(Into::into)
    }
    const SIZE_MIN: usize = 4;
}

impl<T: Encode + ?Sized> Encode for &T {
    fn encode(&self, out: &mut Vec<u8>) {
        (**self).encode(out);
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        length_u32(self.len()).encode(out);
        self.iter().for_each(|item| item.encode(out));
    }
}

impl<T: Encode> Encode for Arc<[T]> {
    fn encode(&self, out: &mut Vec<u8>) {
        length_u32(self.len()).encode(out);
        self.iter().for_each(|item| item.encode(out));
    }
}

impl<T: Encode> Encode for Arc<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        (**self).encode(out);
    }
}

impl<T: Decode> Decode for Arc<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode(input).map(Self::new)
    }
    const SIZE_MIN: usize = T::SIZE_MIN;
}

impl<T: Decode> Decode for Vec<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = input.count(T::SIZE_MIN)?;
        let mut all = Self::with_capacity(count.min(RESERVED_BYTES_MAX / size_of::<T>().max(1)));
        for _ in 0..count {
            all.push(T::decode(input)?);
        }
        Ok(all)
    }
    const SIZE_MIN: usize = 4;
}

/// The most bytes preallocated for a list from its untrusted count. An element may be much larger than its
/// encoding.
const RESERVED_BYTES_MAX: usize = 32 << 10;

impl<T: Encode + Ord> Encode for BTreeSet<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        length_u32(self.len()).encode(out);
        self.iter().for_each(|item| item.encode(out));
    }
}

impl<T: Decode + Ord> Decode for BTreeSet<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = input.count(T::SIZE_MIN)?;
        (0..count).map(|_| T::decode(input)).collect()
    }
    const SIZE_MIN: usize = 4;
}

impl<K: Encode + Ord, V: Encode> Encode for BTreeMap<K, V> {
    fn encode(&self, out: &mut Vec<u8>) {
        length_u32(self.len()).encode(out);
        for (key, value) in self {
            key.encode(out);
            value.encode(out);
        }
    }
}

impl<K: Decode + Ord, V: Decode> Decode for BTreeMap<K, V> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = input.count(K::SIZE_MIN + V::SIZE_MIN)?;
        // Most maps are small and sorted, and `collect` would first build and sort a temporary list.
        let mut map = Self::new();
        for _ in 0..count {
            map.insert(K::decode(input)?, V::decode(input)?);
        }
        Ok(map)
    }
    const SIZE_MIN: usize = 4;
}

impl<K: Encode + Ord, V: Encode> Encode for RedBlackTreeMapSync<K, V> {
    fn encode(&self, out: &mut Vec<u8>) {
        length_u32(self.size()).encode(out);
        for (key, value) in self {
            key.encode(out);
            value.encode(out);
        }
    }
}

impl<K: Decode + Ord, V: Decode> Decode for RedBlackTreeMapSync<K, V> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = input.count(K::SIZE_MIN + V::SIZE_MIN)?;
        let mut map = Self::new_sync();
        for _ in 0..count {
            map.insert_mut(K::decode(input)?, V::decode(input)?);
        }
        Ok(map)
    }
    const SIZE_MIN: usize = 4;
}

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.is_some().encode(out);
        if let Some(value) = self {
            value.encode(out);
        }
    }
}

impl<T: Decode> Decode for Option<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        bool::decode(input)?.then(|| T::decode(input)).transpose()
    }
}

impl<A: Encode, B: Encode> Encode for (A, B) {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
        self.1.encode(out);
    }
}

impl<A: Decode, B: Decode> Decode for (A, B) {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok((A::decode(input)?, B::decode(input)?))
    }
    const SIZE_MIN: usize = A::SIZE_MIN + B::SIZE_MIN;
}

#[cfg(test)]
mod tests;

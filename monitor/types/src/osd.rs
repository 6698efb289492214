//! The IDs of OSDs, pools and PGs.

use std::fmt;
use std::str::FromStr;

use crate::encode::{Decode, DecodeError, Encode, Reader};

/// An OSD ID.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct OsdId(pub i32);

/// A pool ID, starting at 1. -1 means no pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct PoolId(pub i64);

/// A PG ID: `pg_t`.
///
/// ```text
/// pg_t: u8 1 | u64 pool | u32 seed | i32 -1
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PgId {
    /// The PG's pool.
    pub pool: PoolId,
    /// The PG's index in the pool, starting at 0.
    pub seed: u32,
}

impl OsdId {
    /// The placeholder for a missing OSD in a list: a hole in an erasure-coded PG.
    pub const NONE: Self = Self(0x7fff_ffff);

    /// Returns the ID as an index into per-OSD lists, or `None` if it is negative.
    #[must_use]
    pub fn index(self) -> Option<usize> {
        usize::try_from(self.0).ok()
    }
}

impl PoolId {
    /// No pool.
    pub const NONE: Self = Self(-1);
}

impl PgId {
    /// Creates the ID of the PG with this pool and seed.
    #[must_use]
    pub fn new(pool: PoolId, seed: u32) -> Self {
        Self { pool, seed }
    }
}

impl Encode for PgId {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(1);
        self.pool.encode(out);
        self.seed.encode(out);
        (-1i32).encode(out);
    }
}

impl Decode for PgId {
    /// The last field, once a preferred OSD, is obsolete and ignored.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.version_byte("pg_t", 1)?;
        let pg = Self { pool: Decode::decode(input)?, seed: Decode::decode(input)? };
        i32::decode(input)?;
        Ok(pg)
    }
    const SIZE_MIN: usize = 17;
}

impl fmt::Display for OsdId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for PoolId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for PgId {
    /// Formats as `3.1f`: the pool in decimal, the seed in hexadecimal.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:x}", self.pool, self.seed)
    }
}

/// The error for an invalid PG ID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a placement group: write POOL.SEED, the seed in hexadecimal, as in 3.1f")]
pub struct BadPgId(pub String);

impl FromStr for PgId {
    type Err = BadPgId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_hexdigit());
        text.split_once('.')
            .filter(|(pool, seed)| digits(pool) && digits(seed))
            .and_then(|(pool, seed)| {
                Some(Self::new(PoolId(pool.parse().ok()?), u32::from_str_radix(seed, 16).ok()?))
            })
            .ok_or_else(|| BadPgId(text.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placement_groups_are_written_as_ceph_writes_them() {
        let pg = PgId::new(PoolId(3), 0x1f);
        assert_eq!((pg.to_string(), "3.1f".parse()), ("3.1f".into(), Ok(pg)));
        for text in ["", "3", "3.", ".1", "3.x", "-1.0", "3.+1", "3.100000000", "a.1", "3.1.2"] {
            assert!(text.parse::<PgId>().is_err(), "{text}");
        }
    }
}

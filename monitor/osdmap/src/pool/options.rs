//! Pool options, the settings without a field of their own: `pool_opts_t`.

use std::collections::BTreeMap;

use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::features::Features;

use crate::features::{SERVER_NAUTILUS, encode_map};
use crate::text::Text;

/// The options of a pool, by key. Options of newer releases are preserved.
///
/// ```text
/// ENCODE(2 | 1 before Nautilus, 1){ map< i32 option, { i32 kind | string (0), i64 (1) or f64 (2) } > }
/// ```
///
/// Version 1 encodes integers in 32 bits.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct PoolOptions(pub BTreeMap<PoolOption, OptionValue>);

/// The numeric key of an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct PoolOption(pub i32);

/// The value of an option.
#[derive(Debug, Clone, PartialEq)]
pub enum OptionValue {
    /// A string.
    Text(Text),
    /// An integer.
    Int(i64),
    /// A floating-point number.
    Float(f64),
}

/// The option names, indexed by key.
const NAMES: [&str; 26] = [
    "scrub_min_interval",
    "scrub_max_interval",
    "deep_scrub_interval",
    "recovery_priority",
    "recovery_op_priority",
    "scrub_priority",
    "compression_mode",
    "compression_algorithm",
    "compression_required_ratio",
    "compression_max_blob_size",
    "compression_min_blob_size",
    "csum_type",
    "csum_max_block",
    "csum_min_block",
    "fingerprint_algorithm",
    "pg_num_min",
    "target_size_bytes",
    "target_size_ratio",
    "pg_autoscale_bias",
    "read_lease_interval",
    "dedup_tier",
    "dedup_chunk_algorithm",
    "dedup_cdc_chunk_size",
    "pg_num_max",
    "read_ratio",
    "pct_update_delay",
];

impl PoolOption {
    /// Looks up an option by name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        NAMES.iter().position(|known| *known == name).map(|at| Self(at as i32))
    }

    /// Returns the option's name, or `None` for keys of newer releases.
    #[must_use]
    pub fn name(self) -> Option<&'static str> {
        NAMES.get(usize::try_from(self.0).ok()?).copied()
    }
}

impl PoolOptions {
    /// Appends the encoding for a peer with these features.
    pub fn encode(&self, features: Features, out: &mut Vec<u8>) {
        let version = if features.contains(SERVER_NAUTILUS) { 2 } else { 1 };
        envelope(out, version, 1, |out| {
            encode_map(out, self.0.len(), self.0.iter(), |value, out| value.encode(version, out));
        });
    }
}

impl Decode for PoolOptions {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("pool_opts_t", 2, |version, input| {
            let mut options = BTreeMap::new();
            for _ in 0..input.count(OptionValue::SIZE_MIN + 4)? {
                options.insert(Decode::decode(input)?, OptionValue::decode(version, input)?);
            }
            Ok(Self(options))
        })
    }
    const SIZE_MIN: usize = 10;
}

impl OptionValue {
    const SIZE_MIN: usize = 8;

    fn encode(&self, version: u8, out: &mut Vec<u8>) {
        match self {
            Self::Text(text) => {
                0i32.encode(out);
                text.encode(out);
            }
            Self::Int(number) => {
                1i32.encode(out);
                if version >= 2 { number.encode(out) } else { (*number as i32).encode(out) }
            }
            Self::Float(number) => {
                2i32.encode(out);
                number.encode(out);
            }
        }
    }

    fn decode(version: u8, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match i32::decode(input)? {
            0 => Self::Text(Decode::decode(input)?),
            1 if version < 2 => Self::Int(i32::decode(input)?.into()),
            1 => Self::Int(Decode::decode(input)?),
            2 => Self::Float(Decode::decode(input)?),
            kind => return Err(DecodeError::Invalid { what: "type of a pool option", value: kind as u64 }),
        })
    }
}

//! Hit set parameters: how a cache tier tracks object accesses.

use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};

/// `HitSet::Params`.
///
/// ```text
/// ENCODE(1,1){ u8 kind | [bloom] ENCODE(1,1){ u32 false_positives_micro | u64 target_size | u64 seed } }
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum HitSet {
    /// No hit set.
    #[default]
    None,
    /// A list of hashes.
    ExplicitHash,
    /// A list of objects.
    ExplicitObject,
    /// A Bloom filter.
    Bloom(Bloom),
}

/// A Bloom filter's parameters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Bloom {
    /// The false positive probability, in millionths.
    pub false_positives_micro: u32,
    /// The expected number of objects.
    pub target_size: u64,
    /// The hash seed.
    pub seed: u64,
}

impl Encode for HitSet {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 1, 1, |out| match self {
            Self::None => out.push(0),
            Self::ExplicitHash => out.push(1),
            Self::ExplicitObject => out.push(2),
            Self::Bloom(bloom) => {
                out.push(3);
                bloom.encode(out);
            }
        });
    }
}

impl Decode for HitSet {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("HitSet::Params", 1, |_, input| {
            Ok(match u8::decode(input)? {
                0 => Self::None,
                1 => Self::ExplicitHash,
                2 => Self::ExplicitObject,
                3 => Self::Bloom(Decode::decode(input)?),
                kind => return Err(DecodeError::Invalid { what: "HitSet type", value: kind.into() }),
            })
        })
    }
    const SIZE_MIN: usize = 7;
}

//! `feature_bitset_t`: the feature bits of CephFS clients.
//!
//! ```text
//! feature_bitset_t: u32 bytes | u64 words
//! ```

use crate::encode::{Decode, DecodeError, Encode, Reader};

/// A bit set of any length.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeatureBits(Vec<u64>);

impl FeatureBits {
    /// Returns whether a bit is set.
    #[must_use]
    pub fn contains(&self, bit: usize) -> bool {
        self.0.get(bit / 64).is_some_and(|word| word >> (bit % 64) & 1 == 1)
    }

    /// Sets or clears a bit.
    pub fn set(&mut self, bit: usize, on: bool) {
        if on && self.0.len() <= bit / 64 {
            self.0.resize(bit / 64 + 1, 0);
        }
        if let Some(word) = self.0.get_mut(bit / 64) {
            if on {
                *word |= 1 << (bit % 64);
            } else {
                *word &= !(1 << (bit % 64));
            }
        }
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }

    /// Returns the set bits, lowest first.
    pub fn iter(&self) -> impl Iterator<Item = usize> {
        (0..self.0.len() * 64).filter(|bit| self.contains(*bit))
    }
}

impl FromIterator<usize> for FeatureBits {
    fn from_iter<T: IntoIterator<Item = usize>>(bits: T) -> Self {
        let mut set = Self::default();
        bits.into_iter().for_each(|bit| set.set(bit, true));
        set
    }
}

impl Encode for FeatureBits {
    fn encode(&self, out: &mut Vec<u8>) {
        // The set has only a few words, so the length cannot overflow.
        (self.0.len() as u32 * 8).encode(out);
        self.0.iter().for_each(|word| word.encode(out));
    }
}

impl Decode for FeatureBits {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let bytes = input.slice()?;
        let word = |bytes: &[u8]| {
            let mut whole = [0; 8];
            whole[..bytes.len()].copy_from_slice(bytes);
            u64::from_le_bytes(whole)
        };
        Ok(Self(bytes.chunks(8).map(word).collect()))
    }
    const SIZE_MIN: usize = 4;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bits_are_set_and_cleared() {
        let mut bits: FeatureBits = [13, 70].into_iter().collect();
        assert_eq!(bits.iter().collect::<Vec<_>>(), [13, 70]);
        assert_eq!(bits.to_bytes().len(), 4 + 16);
        bits.set(70, false);
        assert_eq!(bits.to_bytes()[..], [8, 0, 0, 0, 0, 0x20, 0, 0, 0, 0, 0, 0]);
        bits.set(13, false);
        bits.set(900, false);
        assert_eq!(bits, FeatureBits::default());
    }
}

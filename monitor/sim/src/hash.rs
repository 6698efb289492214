//! A fast hasher for integer keys. States and keys are a few small integers each. A collision-resistant hash would
//! take most of a search's time, and no input here is adversarial.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash, Hasher};

/// A map whose keys are a few integers.
pub(crate) type Map<K, V> = HashMap<K, V, BuildHasherDefault<FastHasher>>;

/// A hasher that does one 128-bit multiply and fold per integer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FastHasher(u128);

const SEED: u128 = 0x2D35_8DCC_AA6C_78A5_8BB8_4B93_962E_ACC9;
/// Odd, so that each step is invertible: two sequences that differ in one integer never collide before the final
/// fold.
const FACTOR: u128 = 0xDA94_2042_E4DD_58B5_9E37_79B9_7F4A_7C15;

impl Default for FastHasher {
    fn default() -> Self {
        Self(SEED)
    }
}

impl FastHasher {
    fn add(&mut self, number: u64) {
        let mixed = (self.0 ^ u128::from(number)).wrapping_mul(FACTOR);
        self.0 = mixed ^ (mixed >> 67);
    }

    /// Returns the hash of a value.
    pub(crate) fn of(thing: &impl Hash) -> u64 {
        let mut hasher = Self::default();
        thing.hash(&mut hasher);
        hasher.finish()
    }
}

impl Hasher for FastHasher {
    fn finish(&self) -> u64 {
        (self.0 >> 64) as u64 ^ self.0 as u64
    }

    fn write(&mut self, bytes: &[u8]) {
        for part in bytes.chunks(8) {
            let mut number = [0; 8];
            number[..part.len()].copy_from_slice(part);
            self.add(u64::from_le_bytes(number));
        }
    }

    fn write_u8(&mut self, number: u8) {
        self.add(number.into());
    }

    fn write_u32(&mut self, number: u32) {
        self.add(number.into());
    }

    fn write_u64(&mut self, number: u64) {
        self.add(number);
    }

    fn write_usize(&mut self, number: usize) {
        self.add(number as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of duplicates among the hashes.
    fn count_duplicates(mut hashes: Vec<u64>) -> usize {
        hashes.sort_unstable();
        hashes.windows(2).filter(|two| two[0] == two[1]).count()
    }

    /// `model.rs` assumes that state hashes are random. A million of them, truncated to 32 bits, then have 128
    /// collisions.
    #[test]
    fn states_collide_as_often_as_random_values() {
        for places in [[0, 1, 2, 3], [0, 4, 9, 19], [16, 17, 18, 19]] {
            let hashes: Vec<u64> = (0..1_u32 << 20)
                .map(|number| {
                    let mut state = [0_u32; 20];
                    places.iter().enumerate().for_each(|(at, place)| state[*place] = number >> (5 * at) & 31);
                    FastHasher::of(&state)
                })
                .collect();
            let low = count_duplicates(hashes.iter().map(|hash| hash & 0xFFFF_FFFF).collect());
            let high = count_duplicates(hashes.iter().map(|hash| hash >> 32).collect());
            assert!((80..=180).contains(&low) && (80..=180).contains(&high), "{places:?}: {low} {high}");
            assert_eq!(count_duplicates(hashes), 0, "{places:?}");
        }
    }
}

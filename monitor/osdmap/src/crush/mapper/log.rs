//! The fixed-point logarithm of straw2 draws. It uses two lookup tables whose historical errors determine data
//! placement, so they must stay.

use std::sync::LazyLock;

/// For each 16-bit hash, the distance of its logarithm from the maximum: `2^48 - 2^44 * log2(hash + 1)`. Straw2
/// divides it by an item's weight, and the smallest quotient wins.
pub(super) static LOG_DISTANCES: LazyLock<Box<[u64]>> = LazyLock::new(|| {
    let upper: Vec<u64> = (0..=128).map(upper_log).collect();
    let lower: Vec<u64> = (0..=255).map(lower_log).collect();
    (0..=0xffff).map(|hash| (1 << 48) - log(hash, &upper, &lower)).collect()
});

/// Approximates `2^44 * log2(hash + 1)`.
fn log(hash: u32, upper_logs: &[u64], lower_logs: &[u64]) -> u64 {
    // Normalize to 1.xxx * 2^15. The upper bits index the first table, and the rest the second.
    let value = u64::from(hash) + 1;
    let shift = value.leading_zeros().saturating_sub(48);
    let value = value << shift;
    let exponent = 15 - u64::from(shift);
    let upper = (value >> 8) as usize - 128;
    let reciprocal = (1_u64 << 55).div_ceil(128 + upper as u64);
    let lower = ((value * reciprocal) >> 48) as usize & 0xff;
    (exponent << 44) + ((upper_logs[upper] + lower_logs[lower]) >> 4)
}

/// Returns `2^48 * log2(1 + k / 128)`, except for the last entry.
fn upper_log(k: u64) -> u64 {
    if k < 128 { log2(128 + k, 128) } else { 0xffff_0000_0000 }
}

/// Returns `2^48 * log2(1 + k / 2^15)`, plus the offset that nearly all entries of the original table have.
fn lower_log(k: u64) -> u64 {
    const ADDED: u64 = 0x1_4770_0000;
    let slip = IRREGULAR_OFFSETS.iter().find(|(at, _)| *at == k).map(|(_, added)| *added);
    let added = match k {
        0 | 1 | 203 | 216 | 222 | 233 | 237..=239 | 243..=246 | 248..=255 => 0,
        _ => slip.unwrap_or(ADDED),
    };
    log2((1 << 15) + k, 1 << 15) + added
}

/// The entries that have a different offset.
const IRREGULAR_OFFSETS: [(u64, u64); 23] = [
    (56, 5_349_423_536),
    (127, 978_272_901),
    (134, 3_588_789_669),
    (181, 4_007_963_589),
    (184, 5_423_282_367),
    (188, 2_201_924_427),
    (193, 3_829_329_171),
    (198, 2_511_158_322),
    (199, 2_670_353_280),
    (200, 3_807_665_765),
    (207, 5_045_407_031),
    (210, 4_635_559_696),
    (212, 3_670_382_108),
    (225, 3_209_098_745),
    (227, 1_514_328_394),
    (228, 2_662_093_655),
    (229, 561_838_844),
    (231, 3_537_203_772),
    (235, 4_861_921_003),
    (236, 5_281_046_906),
    (240, 2_650_193_885),
    (241, 4_203_558_265),
    (247, 362_109_528),
];

/// Computes `2^48 * log2(numerator / denominator)` for a fraction from 1 to 2, bit by bit: squaring the argument
/// doubles the logarithm.
fn log2(numerator: u64, denominator: u64) -> u64 {
    let mut value = (u128::from(numerator) << 63) / u128::from(denominator);
    (0..48).fold(0, |log, _| {
        value = (value * value) >> 63;
        let bit = value >> 64;
        value >>= bit;
        log << 1 | bit as u64
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logarithm_table_matches_ceph() {
        let bytes: Vec<u8> = LOG_DISTANCES.iter().flat_map(|distance| distance.to_le_bytes()).collect();
        assert_eq!(crc32c::crc32c(&bytes), 0x9b03_401f);
    }
}

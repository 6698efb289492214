//! Straw2 buckets, where mapping spends nearly all its time. Each item draws a straw from its own hash and weight,
//! and the longest wins. The draws are independent, so they are laid out for vectorization, and only near-winners
//! get the exact division.

use std::sync::LazyLock;

use super::hash::hash3;
use super::log::LOG_DISTANCES;

/// [`LOG_DISTANCES`] as floats, for the approximate first pass: half the memory, and no integer division.
static APPROX_DISTANCES: LazyLock<Box<[f32]>> =
    LazyLock::new(|| LOG_DISTANCES.iter().map(|distance| *distance as f32).collect());

/// Up to this weight the logarithms of two hashes are either equal or lead to different quotients.
const EVEN_WEIGHT_MAX: u32 = 800 << 16;
/// The one hash whose logarithm is out of order: that of 0xfffe is greater.
const HASH_OUT_OF_ORDER: u32 = 0xffff;
/// An upper bound on the relative rounding error of an approximate quotient.
const APPROX_ERROR_MAX: f32 = 1.0 / (1 << 20) as f32;

/// The words in the narrowest SIMD vector. A leftover item would take as long as a whole vector.
const LANES: usize = 4;

/// The items of a straw2 bucket, as a struct of arrays.
#[derive(Debug, Clone)]
pub(super) struct Straws {
    /// The value hashed for each item, padded to whole vectors.
    ids: Box<[u32]>,
    count: usize,
    weights: Weights,
}

#[derive(Debug, Clone)]
enum Weights {
    /// All weights are equal and not zero: the greatest logarithm wins, whatever the weight.
    Even,
    Mixed {
        exact: Box<[u32]>,
        /// The reciprocal of each weight, which is infinite for zero.
        reciprocals: Box<[f32]>,
    },
}

/// Scratch buffers, reused for each choice.
#[derive(Debug, Default)]
pub(super) struct Draws {
    hashes: Vec<u32>,
    quotients: Vec<f32>,
}

impl Straws {
    pub(super) fn new(ids: impl Iterator<Item = i32>, weights: Vec<u32>) -> Self {
        let first = weights.first().copied().unwrap_or_default();
        let even = (1..=EVEN_WEIGHT_MAX).contains(&first) && weights.iter().all(|weight| *weight == first);
        let weights = match even {
            true => Weights::Even,
            false => Weights::Mixed {
                reciprocals: weights.iter().map(|weight| 1.0 / *weight as f32).collect(),
                exact: weights.into(),
            },
        };
        let mut ids: Vec<_> = ids.map(|id| id as u32).collect();
        let count = ids.len();
        ids.resize(count.next_multiple_of(LANES), 0);
        Self { ids: ids.into(), count, weights }
    }

    /// Returns the index of the item that wins for `x` in try `r`.
    pub(super) fn choose(&self, x: u32, r: u32, draws: &mut Draws) -> usize {
        let hashes = &mut draws.hashes;
        hashes.clear();
        hashes.extend(self.ids.iter().map(|id| hash3(x, *id, r) & 0xffff));
        hashes.truncate(self.count);
        match &self.weights {
            Weights::Even => match hashes.iter().copied().fold(0, u32::max) {
                HASH_OUT_OF_ORDER => index_of_min(hashes.iter().map(|hash| LOG_DISTANCES[*hash as usize])),
                greatest => first_with_log_of(greatest, hashes),
            },
            Weights::Mixed { exact, reciprocals: rough_inverses } => {
                let quotients = &mut draws.quotients;
                let distances: &[f32] = &APPROX_DISTANCES;
                quotients.clear();
                quotients.extend(
                    hashes
                        .iter()
                        .zip(rough_inverses)
                        .map(|(hash, inverse)| distances[*hash as usize] * inverse),
                );
                first_least_quotient(hashes, quotients, exact)
            }
        }
    }
}

/// Returns the first item with the greatest logarithm. Neighbouring hashes may share one.
fn first_with_log_of(greatest: u32, hashes: &[u32]) -> usize {
    let at = greatest as usize;
    let shared = at > 0 && LOG_DISTANCES[at - 1] == LOG_DISTANCES[at];
    let least = greatest - u32::from(shared);
    hashes.iter().position(|hash| *hash >= least).unwrap_or_default()
}

/// Returns the first item with the smallest quotient, dividing exactly where the approximation is close to the
/// minimum. Rounding down can make quotients equal that are less than one apart.
fn first_least_quotient(hashes: &[u32], quotients: &[f32], weights: &[u32]) -> usize {
    // Positive floats sort like their bits. Branchless, because no branch here would be predictable.
    let (mut least, mut second) = (u64::MAX, u64::MAX);
    for (index, quotient) in (0..).zip(quotients) {
        let key = u64::from(quotient.to_bits()) << 32 | index;
        (least, second) = (least.min(key), second.min(least.max(key)));
    }
    let quotient_of = |key: u64| f32::from_bits((key >> 32) as u32);
    let limit = quotient_of(least) * (1.0 + APPROX_ERROR_MAX) + 1.0;
    if quotient_of(second) > limit {
        return least as u32 as usize;
    }
    let near = quotients.iter().map(|quotient| *quotient <= limit);
    index_of_min(near.zip(hashes).zip(weights).map(|((near, hash), weight)| match near {
        true => LOG_DISTANCES[*hash as usize].checked_div(u64::from(*weight)).unwrap_or(u64::MAX),
        false => u64::MAX,
    }))
}

fn index_of_min(values: impl Iterator<Item = u64>) -> usize {
    let least = values.enumerate().reduce(|best, next| if next.1 < best.1 { next } else { best });
    least.map_or(0, |(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the invariant that [`Weights::Even`] relies on.
    #[test]
    fn logarithms_are_in_order_and_equal_or_far_apart() {
        let distances = &LOG_DISTANCES[..HASH_OUT_OF_ORDER as usize];
        let mut equal_in_a_row = 0;
        for pair in distances.windows(2) {
            let gap = pair[0].checked_sub(pair[1]).unwrap();
            assert!(gap == 0 || gap >= u64::from(EVEN_WEIGHT_MAX));
            equal_in_a_row = if gap == 0 { equal_in_a_row + 1 } else { 0 };
            assert!(equal_in_a_row < 2);
        }
        assert!(LOG_DISTANCES[0xffff] > LOG_DISTANCES[0xfffe]);
    }
}

//! Choosing from a straw2 bucket, where nearly all time goes: each item draws a straw by its own hash and
//! weight, and the longest wins. The draws do not know of each other, so they are laid out for vector code,
//! and the exact division is left to those that come near to winning.

use std::sync::LazyLock;

use super::hash::hash3;
use super::log::LOG_DISTANCES;

/// [`LOG_DISTANCES`] for a first look: half the memory, and no division of integers.
static ROUGH_DISTANCES: LazyLock<Box<[f32]>> =
    LazyLock::new(|| LOG_DISTANCES.iter().map(|distance| *distance as f32).collect());

/// Up to this weight the logarithms of two hashes are either equal or lead to different quotients.
const EVEN_WEIGHT_MAX: u32 = 800 << 16;
/// The one hash whose logarithm is out of order: that of 0xfffe is greater.
const HASH_OUT_OF_ORDER: u32 = 0xffff;
/// More than what rounding can do to a rough quotient, relative to it.
const ROUGHNESS: f32 = 1.0 / (1 << 20) as f32;

/// Words in the narrowest vector. An item that is left over would take as long as a whole one.
const LANES: usize = 4;

/// The items of a straw2 bucket in columns.
#[derive(Debug, Clone)]
pub(super) struct Straws {
    /// What is hashed for each item, filled up to whole vectors.
    ids: Box<[u32]>,
    count: usize,
    weights: Weights,
}

#[derive(Debug, Clone)]
enum Weights {
    /// All the same and not zero: the greatest logarithm wins, whatever the weight.
    Even,
    Mixed {
        exact: Box<[u32]>,
        /// One divided by each; infinite for zero.
        rough_inverses: Box<[f32]>,
    },
}

/// Memory for one choice at a time.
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
                rough_inverses: weights.iter().map(|weight| 1.0 / *weight as f32).collect(),
                exact: weights.into(),
            },
        };
        let mut ids: Vec<_> = ids.map(|id| id as u32).collect();
        let count = ids.len();
        ids.resize(count.next_multiple_of(LANES), 0);
        Self { ids: ids.into(), count, weights }
    }

    /// The place of the item that wins for `x` in try `r`.
    pub(super) fn choose(&self, x: u32, r: u32, draws: &mut Draws) -> usize {
        let hashes = &mut draws.hashes;
        hashes.clear();
        hashes.extend(self.ids.iter().map(|id| hash3(x, *id, r) & 0xffff));
        hashes.truncate(self.count);
        match &self.weights {
            Weights::Even => match hashes.iter().copied().fold(0, u32::max) {
                HASH_OUT_OF_ORDER => first_least(hashes.iter().map(|hash| LOG_DISTANCES[*hash as usize])),
                greatest => first_with_log_of(greatest, hashes),
            },
            Weights::Mixed { exact, rough_inverses } => {
                let quotients = &mut draws.quotients;
                let distances: &[f32] = &ROUGH_DISTANCES;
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

/// Neighbouring hashes may share a logarithm; the first item that has the greatest one wins.
fn first_with_log_of(greatest: u32, hashes: &[u32]) -> usize {
    let at = greatest as usize;
    let shared = at > 0 && LOG_DISTANCES[at - 1] == LOG_DISTANCES[at];
    let least = greatest - u32::from(shared);
    hashes.iter().position(|hash| *hash >= least).unwrap_or_default()
}

/// Divides exactly where the rough quotient comes near to the least; rounding down makes them equal when
/// they are less than one apart.
fn first_least_quotient(hashes: &[u32], quotients: &[f32], weights: &[u32]) -> usize {
    // Positive floats are in the order of their bits. Without branches, as none of them could be foreseen.
    let (mut least, mut second) = (u64::MAX, u64::MAX);
    for (index, quotient) in (0..).zip(quotients) {
        let key = u64::from(quotient.to_bits()) << 32 | index;
        (least, second) = (least.min(key), second.min(least.max(key)));
    }
    let quotient_of = |key: u64| f32::from_bits((key >> 32) as u32);
    let limit = quotient_of(least) * (1.0 + ROUGHNESS) + 1.0;
    if quotient_of(second) > limit {
        return least as u32 as usize;
    }
    let near = quotients.iter().map(|quotient| *quotient <= limit);
    first_least(near.zip(hashes).zip(weights).map(|((near, hash), weight)| match near {
        true => LOG_DISTANCES[*hash as usize].checked_div(u64::from(*weight)).unwrap_or(u64::MAX),
        false => u64::MAX,
    }))
}

fn first_least(values: impl Iterator<Item = u64>) -> usize {
    let least = values.enumerate().reduce(|best, next| if next.1 < best.1 { next } else { best });
    least.map_or(0, |(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What [`Weights::Even`] relies on.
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

//! `choose_args`: weights and IDs that replace a bucket's own during mapping. The balancer uses them to even out
//! the statistical imbalance of the hash.
//!
//! ```text
//! u32 n | n * { u32 slot | u32 positions, positions * { u32 weights[] } | i32 ids[] }
//! ```

use std::collections::BTreeMap;

use mon_types::encode::{Decode, DecodeError, Encode};

use super::CrushMap;
use super::bucket::{Alg, Bucket};

/// The key of the "compat" weight-set, which applies to every pool without its own `choose_args`.
pub const DEFAULT_CHOOSE_ARGS: i64 = -1;

/// The overrides of one pool, by bucket slot.
pub type ChooseArgs = BTreeMap<u32, ChooseArg>;

/// The weights and IDs that one bucket uses instead of its own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ChooseArg {
    /// The items' weights for each position in the result. The last entry applies to all further positions.
    pub weight_set: Vec<Vec<u32>>,
    /// The values hashed instead of the item IDs. If empty, the item IDs are used.
    pub ids: Vec<i32>,
}

impl CrushMap {
    /// Drops the entries of buckets that are gone or not straw2, and resizes the others to match their buckets:
    /// some Ceph releases left them inconsistent.
    pub(super) fn normalize_choose_args(&mut self) -> Result<(), DecodeError> {
        let buckets = &self.buckets;
        let bucket_in = |slot: u32| buckets.get(slot as usize).and_then(Option::as_ref);
        for args in self.choose_args.values_mut() {
            args.retain(|slot, _| bucket_in(*slot).is_some_and(|bucket| bucket.alg() == Alg::Straw2));
            for (slot, arg) in args {
                let count = bucket_in(*slot).map_or(0, |bucket: &Bucket| bucket.items.len());
                arg.weight_set.iter_mut().for_each(|weights| weights.resize(count, 0));
                if !arg.ids.is_empty() && arg.ids.len() != count {
                    let value = arg.ids.len() as u64;
                    return Err(DecodeError::Invalid { what: "number of ids in CRUSH choose_args", value });
                }
            }
        }
        Ok(())
    }
}

//! Weight-sets, the weights in `choose_args`: the commands that edit them, and keeping them consistent with the
//! buckets.
//!
//! A bucket's weight in a set is the sum of its items' weights there, position by position.

use super::EditError;
use crate::crush::choose_args::ChooseArg;
use crate::crush::{Alg, CrushMap, slot};

impl CrushMap {
    /// Creates a weight-set from the current weights (`osd crush weight-set create`), for a pool or for all pools
    /// without their own ([`DEFAULT_CHOOSE_ARGS`](crate::crush::DEFAULT_CHOOSE_ARGS)). Returns `false` if it
    /// already exists.
    pub fn create_weight_set(&mut self, pool: i64, positions: usize) -> bool {
        if self.choose_args.contains_key(&pool) {
            return false;
        }
        let straw2 = self.all_buckets().filter(|bucket| bucket.alg() == Alg::Straw2);
        let args = straw2.filter_map(|bucket| {
            let weights: Vec<u32> = bucket.weighted_items().map(|(_, weight)| weight).collect();
            let arg = ChooseArg { weight_set: vec![weights; positions], ids: Vec::new() };
            Some((slot(bucket.id)? as u32, arg))
        });
        let args = args.collect();
        self.choose_args.insert(pool, args);
        true
    }

    /// Returns the number of positions in a pool's weight-set, or `None` if it has no weight-set.
    #[must_use]
    pub fn weight_set_positions(&self, pool: i64) -> Option<usize> {
        let args = self.choose_args.get(&pool)?;
        let positions = args.values().map(|arg| arg.weight_set.len()).find(|positions| *positions > 0);
        Some(positions.unwrap_or(1))
    }

    /// Sets an item's weights in a weight-set, one per position (`osd crush weight-set reweight`).
    ///
    /// # Errors
    /// [`EditError::WeightSetPositions`] if the number of weights differs from the set's positions, or if the item
    /// is in no bucket.
    pub fn reweight_in_weight_set(&mut self, pool: i64, item: i32, weights: &[f64]) -> Result<(), EditError> {
        // Ceph appends one error message per bucket.
        let mut text = String::new();
        let fixed: Vec<u32> = weights.iter().map(|weight| (weight * 65536.0) as i32 as u32).collect();
        if self.set_in_weight_set(pool, item, &fixed, &mut text) == 0 {
            text.push_str(&format!("item {item} not found in crush map"));
            return Err(EditError::WeightSetPositions(text));
        }
        Ok(())
    }

    /// Sets an item's weights in all buckets of a set that contain it, and propagates the sums upwards. Returns the
    /// number of changed entries.
    fn set_in_weight_set(&mut self, pool: i64, item: i32, weights: &[u32], text: &mut String) -> usize {
        let ids: Vec<i32> = self.all_buckets().map(|bucket| bucket.id).collect();
        ids.into_iter().map(|id| self.set_in_weight_set_of(pool, id, item, weights, text)).sum()
    }

    fn set_in_weight_set_of(
        &mut self,
        pool: i64,
        id: i32,
        item: i32,
        weights: &[u32],
        text: &mut String,
    ) -> usize {
        let positions = self.weight_set_positions(pool).unwrap_or(1);
        let Some(slot) = slot(id) else {
            return 0;
        };
        let bucket = self.buckets.get(slot).and_then(Option::as_ref);
        let (Some(bucket), Some(args)) = (bucket, self.choose_args.get_mut(&pool)) else {
            return 0;
        };
        let arg = args.entry(slot as u32).or_default();
        let mut changed = 0;
        if arg.weight_set.is_empty() {
            let own: Vec<u32> = bucket.weighted_items().map(|(_, weight)| weight).collect();
            arg.weight_set = vec![own; positions];
            changed += 1;
        }
        if arg.weight_set.len() != weights.len() {
            text.push_str(&format!("weight_set_positions != {} for bucket {id}", weights.len()));
            return 0;
        }
        for (index, _) in bucket.items.iter().enumerate().filter(|(_, have)| **have == item) {
            for (position, weight) in arg.weight_set.iter_mut().zip(weights) {
                position[index] = *weight;
            }
            changed += 1;
        }
        if changed > 0 {
            let sums = sums(arg);
            self.set_in_weight_set(pool, id, &sums, &mut String::new());
        }
        changed
    }

    /// Sets the item at `index` of a bucket to the same weight in all weight-sets.
    pub(super) fn set_in_weight_sets(&mut self, bucket: i32, index: usize, weight: u32) {
        self.update_weight_sets(bucket, |weights| weights[index] = weight);
    }

    /// Applies a change to a bucket's weights in every position of every set.
    pub(super) fn update_weight_sets(&mut self, bucket: i32, mut change: impl FnMut(&mut Vec<u32>)) {
        let Some(slot) = slot(bucket) else {
            return;
        };
        let args = self.choose_args.values_mut().filter_map(|args| args.get_mut(&(slot as u32)));
        args.flat_map(|arg| &mut arg.weight_set).for_each(&mut change);
    }

    /// Sets every bucket's weight in every weight-set to the sum of its items' weights there.
    pub(super) fn propagate_all_weight_sets(&mut self) {
        if self.choose_args.is_empty() {
            return;
        }
        for bucket in self.all_buckets().map(|bucket| bucket.id).collect::<Vec<_>>() {
            self.propagate_weight_sets(bucket);
        }
    }

    /// Propagates a bucket's sums to its ancestors, in all weight-sets.
    pub(super) fn propagate_weight_sets(&mut self, bucket: i32) {
        let Some(slot) = slot(bucket) else {
            return;
        };
        for pool in self.choose_args.keys().copied().collect::<Vec<_>>() {
            let arg = self.choose_args.get(&pool).and_then(|args| args.get(&(slot as u32)));
            if let Some(sums) = arg.filter(|arg| !arg.weight_set.is_empty()).map(sums) {
                self.set_in_weight_set(pool, bucket, &sums, &mut String::new());
            }
        }
    }

    /// Recomputes a weight-set bottom-up, and returns the bucket's sums. Ceph writes the sums of every position
    /// into the first one, so the last wins.
    pub(super) fn recompute_weight_set(&mut self, pool: i64, id: i32) -> Vec<u32> {
        let arg = |map: &Self| {
            let args = map.choose_args.get(&pool)?;
            args.get(&(slot(id)? as u32)).cloned()
        };
        let (Some(bucket), mut arg) = (self.bucket(id).cloned(), arg(self).unwrap_or_default()) else {
            return Vec::new();
        };
        let mut total = vec![0_u32; arg.weight_set.len()];
        for (index, item) in bucket.items.iter().enumerate() {
            let below = (*item < 0).then(|| self.recompute_weight_set(pool, *item));
            for (position, total) in total.iter_mut().enumerate() {
                let weight = match &below {
                    Some(below) => below.get(position).copied().unwrap_or_default(),
                    None => arg.weight_set[0][index],
                };
                *total = total.wrapping_add(weight);
                if below.is_some() {
                    arg.weight_set[0][index] = weight;
                }
            }
        }
        if let (Some(args), Some(slot)) = (self.choose_args.get_mut(&pool), slot(id))
            && !total.is_empty()
        {
            args.insert(slot as u32, arg);
        }
        total
    }
}

/// Returns a bucket's total weight in each position.
pub(super) fn sums(arg: &ChooseArg) -> Vec<u32> {
    arg.weight_set
        .iter()
        .map(|weights| weights.iter().fold(0, |sum: u32, weight| sum.wrapping_add(*weight)))
        .collect()
}

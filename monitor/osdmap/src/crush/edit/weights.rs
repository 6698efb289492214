//! Item weights: set in the parent buckets, and propagated up to the roots.

use std::collections::VecDeque;

use super::{EditError, Location};
use crate::crush::{CrushMap, slot};

/// Converts a command's weight to 16.16 fixed point.
///
/// # Errors
/// [`EditError::WeightTooLarge`] for a negative weight, or one of 32768 or more.
pub fn fixed_weight(weight: f64) -> Result<u32, EditError> {
    // Ceph computes in single precision.
    let scaled = weight as f32 * 65536.0;
    match scaled > -1.0 && scaled < (1_u32 << 31) as f32 {
        true => Ok(scaled as u32),
        false => Err(EditError::WeightTooLarge),
    }
}

/// Rounds a weight through single precision, as Ceph does when it passes one on.
pub(super) fn round_to_f32(weight: u32) -> Result<u32, EditError> {
    fixed_weight(f64::from(weight as i32 as f32 / 65536.0))
}

/// Whether a weight change also applies to the weight-sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WeightSets {
    /// The item gets its new weight in every weight-set too.
    Follow,
    /// The item keeps its weights there, which are 0 for a new item.
    Keep,
}

impl CrushMap {
    /// Sets a device's weight in all its buckets (`osd crush reweight`).
    ///
    /// # Errors
    /// [`EditError::NoItem`] if it is in no bucket.
    pub fn reweight_item(&mut self, item: i32, weight: u32, sets: WeightSets) -> Result<(), EditError> {
        match self.set_weight(item, weight, sets) {
            0 => Err(EditError::NoItem(item)),
            _ => Ok(()),
        }
    }

    /// Sets all devices under a bucket to the same weight (`osd crush reweight-subtree`).
    ///
    /// # Errors
    /// [`EditError::NoItem`] if there is no such bucket.
    pub fn reweight_subtree(&mut self, root: i32, weight: u32, sets: WeightSets) -> Result<(), EditError> {
        self.bucket(root).ok_or(EditError::NoItem(root))?;
        let mut buckets = VecDeque::from([root]);
        while let Some(id) = buckets.pop_front() {
            for item in self.bucket(id).map_or(Vec::new(), |bucket| bucket.items.clone()) {
                if item >= 0 {
                    self.propagate_weight(id, item, weight, sets);
                } else {
                    buckets.push_back(item);
                }
            }
        }
        if !self.devices_under(root).is_empty() {
            self.propagate_all_weight_sets();
        }
        self.rebuild_shadows()
    }

    /// Recomputes the weights of all buckets from those of the devices (`osd crush reweight-all`).
    ///
    /// # Errors
    /// [`EditError::WeightTooLarge`] if a sum overflows.
    pub fn reweight_all(&mut self) -> Result<(), EditError> {
        for root in self.roots(false) {
            self.recompute_weight(root)?;
            for pool in self.choose_args.keys().copied().collect::<Vec<_>>() {
                self.recompute_weight_set(pool, root);
            }
        }
        self.rebuild_shadows()
    }

    /// Sets an item's weight in every bucket that contains it. Returns the number of those buckets.
    pub(super) fn set_weight(&mut self, item: i32, weight: u32, sets: WeightSets) -> usize {
        let holders: Vec<i32> = self.all_parents(item).collect();
        // ceph-mon recomputes the sums bucket by bucket (`CrushWrapper::adjust_item_weight`). That gives a bucket without
        // a weight-set one with its current weights, so the order matters.
        let earlier = self.all_buckets().map(|bucket| bucket.id).take_while(|id| !holders.contains(id));
        earlier.collect::<Vec<_>>().into_iter().for_each(|id| self.propagate_weight_sets(id));
        holders.iter().filter(|holder| self.set_weight_in(**holder, item, weight, sets)).count()
    }

    /// Sets an item's weight in one bucket, and updates the ancestors. Returns whether the bucket contains the
    /// item.
    pub(super) fn set_weight_in(&mut self, bucket: i32, item: i32, weight: u32, sets: WeightSets) -> bool {
        let is_there = self.propagate_weight(bucket, item, weight, sets);
        if is_there {
            // A bucket that was just moved or linked has weight 0 in its new parent's weight-sets, and gets its
            // sums here.
            self.propagate_all_weight_sets();
        }
        is_there
    }

    fn propagate_weight(&mut self, bucket: i32, item: i32, weight: u32, sets: WeightSets) -> bool {
        let straw_calc = self.tunables.straw_calc_version;
        let places = |map: &Self| {
            let items = map.bucket(bucket).map_or(&[][..], |bucket| bucket.items.as_slice());
            let places = items.iter().enumerate().filter(|(_, have)| **have == item);
            places.map(|(index, _)| index).collect::<Vec<_>>()
        };
        let places = places(self);
        for index in &places {
            if sets == WeightSets::Follow {
                self.set_in_weight_sets(bucket, *index, weight);
            }
            let Some(changed) = self.bucket_mut(bucket) else {
                break;
            };
            changed.set_item_weight(*index, weight, straw_calc);
            let sum = changed.weight;
            for holder in self.all_parents(bucket).collect::<Vec<_>>() {
                self.propagate_weight(holder, bucket, sum, WeightSets::Keep);
            }
        }
        self.propagate_weight_sets(bucket);
        !places.is_empty()
    }

    /// Sets an item's weight in the buckets of a location that contain it. Returns whether any does.
    pub(super) fn set_weight_at(
        &mut self,
        location: &Location,
        item: i32,
        weight: u32,
        sets: WeightSets,
    ) -> bool {
        let mut found = false;
        for name in location.0.values() {
            if let Some(bucket) = self.item_named(name).filter(|id| self.bucket(*id).is_some()) {
                found |= self.set_weight_in(bucket, item, weight, sets);
            }
        }
        found
    }

    /// Returns an item's weight: a bucket's own, or a device's in the first bucket that contains it.
    #[must_use]
    pub fn weight_of(&self, item: i32) -> Option<u32> {
        self.all_buckets().find_map(|bucket| match bucket.index_of(item) {
            _ if bucket.id == item => Some(bucket.weight),
            index => Some(bucket.item_weight(index?)),
        })
    }

    /// Returns the buckets that contain an item, including shadows.
    pub(super) fn all_parents(&self, item: i32) -> impl Iterator<Item = i32> {
        self.all_buckets().filter(move |bucket| bucket.items.contains(&item)).map(|bucket| bucket.id)
    }

    pub(super) fn bucket_mut(&mut self, id: i32) -> Option<&mut crate::crush::Bucket> {
        self.buckets.get_mut(slot(id)?)?.as_mut()
    }

    /// Recomputes a bucket's weight bottom-up, and returns it.
    fn recompute_weight(&mut self, id: i32) -> Result<u32, EditError> {
        let straw_calc = self.tunables.straw_calc_version;
        let items = self.bucket(id).map_or(Vec::new(), |bucket| bucket.items.clone());
        let mut sum = 0_u32;
        for (index, item) in items.iter().enumerate() {
            let weight = match self.bucket(*item).is_some() {
                true => Some(self.recompute_weight(*item)?),
                false => None,
            };
            let Some(bucket) = self.bucket_mut(id) else {
                break;
            };
            if let Some(weight) = weight.filter(|weight| *weight != bucket.item_weight(index)) {
                bucket.set_item_weight(index, weight, straw_calc);
            }
            sum = sum.checked_add(bucket.item_weight(index)).ok_or(EditError::WeightTooLarge)?;
        }
        if let Some(bucket) = self.bucket_mut(id) {
            bucket.weight = sum;
        }
        Ok(sum)
    }
}

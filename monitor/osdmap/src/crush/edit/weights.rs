//! Weights of items: set in the buckets that hold them, and carried up to the roots.

use std::collections::VecDeque;

use super::{EditError, Location};
use crate::crush::{CrushMap, slot};

/// A weight as commands give it, in 16.16 fixed point.
///
/// # Errors
/// [`EditError::WeightTooLarge`] for negative ones and from 32768 on.
pub fn fixed_weight(weight: f64) -> Result<u32, EditError> {
    // Stock computes with single precision.
    let scaled = weight as f32 * 65536.0;
    match scaled > -1.0 && scaled < (1_u32 << 31) as f32 {
        true => Ok(scaled as u32),
        false => Err(EditError::WeightTooLarge),
    }
}

/// What is left of a weight that stock hands on in single precision.
pub(super) fn as_single(weight: u32) -> Result<u32, EditError> {
    fixed_weight(f64::from(weight as i32 as f32 / 65536.0))
}

/// Whether a change of a bucket's weight is also made in the weight-sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WeightSets {
    /// The item gets its new weight in every weight-set too.
    Follow,
    /// The item keeps its weights there, which are 0 for a new item.
    Keep,
}

impl CrushMap {
    /// `osd crush reweight`: gives a device another weight wherever it is.
    ///
    /// # Errors
    /// [`EditError::NoItem`] if it is nowhere.
    pub fn reweight_item(&mut self, item: i32, weight: u32, sets: WeightSets) -> Result<(), EditError> {
        match self.set_weight(item, weight, sets) {
            0 => Err(EditError::NoItem(item)),
            _ => Ok(()),
        }
    }

    /// `osd crush reweight-subtree`: gives all devices under a bucket the same weight.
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
        self.carry_up_all_weight_sets();
        self.rebuild_shadows()
    }

    /// `osd crush reweight-all`: computes the weights of all buckets anew from those of the devices.
    ///
    /// # Errors
    /// [`EditError::WeightTooLarge`] where the sum has no room.
    pub fn reweight_all(&mut self) -> Result<(), EditError> {
        for root in self.roots(false) {
            self.sum_up(root)?;
            for pool in self.choose_args.keys().copied().collect::<Vec<_>>() {
                self.sum_up_weight_set(pool, root);
            }
        }
        self.rebuild_shadows()
    }

    /// Sets an item's weight in every bucket that holds it. Gives how many those are.
    pub(super) fn set_weight(&mut self, item: i32, weight: u32, sets: WeightSets) -> usize {
        let holders: Vec<i32> = self.holders(item).collect();
        holders.iter().filter(|holder| self.set_weight_in(**holder, item, weight, sets)).count()
    }

    /// Sets an item's weight in one bucket, and that bucket's in those above. Whether the item is there.
    pub(super) fn set_weight_in(&mut self, bucket: i32, item: i32, weight: u32, sets: WeightSets) -> bool {
        let is_there = self.propagate_weight(bucket, item, weight, sets);
        if is_there {
            // A bucket that was just moved or linked is in its new parent's weight-sets with 0, and gets its sums here.
            self.carry_up_all_weight_sets();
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
            for holder in self.holders(bucket).collect::<Vec<_>>() {
                self.propagate_weight(holder, bucket, sum, WeightSets::Keep);
            }
        }
        self.carry_up_weight_sets(bucket);
        !places.is_empty()
    }

    /// Sets an item's weight in those buckets of a location that hold it. Whether one does.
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

    /// What an item weighs: a bucket's own weight, or a device's where it is found first.
    #[must_use]
    pub fn weight_of(&self, item: i32) -> Option<u32> {
        self.all_buckets().find_map(|bucket| match bucket.index_of(item) {
            _ if bucket.id == item => Some(bucket.weight),
            index => Some(bucket.item_weight(index?)),
        })
    }

    /// The buckets that hold an item, shadows too.
    pub(super) fn holders(&self, item: i32) -> impl Iterator<Item = i32> {
        self.all_buckets().filter(move |bucket| bucket.items.contains(&item)).map(|bucket| bucket.id)
    }

    pub(super) fn bucket_mut(&mut self, id: i32) -> Option<&mut crate::crush::Bucket> {
        self.buckets.get_mut(slot(id)?)?.as_mut()
    }

    /// Adds up a bucket from below. Gives its weight.
    fn sum_up(&mut self, id: i32) -> Result<u32, EditError> {
        let straw_calc = self.tunables.straw_calc_version;
        let items = self.bucket(id).map_or(Vec::new(), |bucket| bucket.items.clone());
        let mut sum = 0_u32;
        for (index, item) in items.iter().enumerate() {
            let weight = match self.bucket(*item).is_some() {
                true => Some(self.sum_up(*item)?),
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

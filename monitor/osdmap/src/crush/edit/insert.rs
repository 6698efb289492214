//! Inserting items into the hierarchy, and creating the missing buckets of their location.

use super::remove::OrphanPolicy;
use super::weights::{WeightSets, round_to_f32};
use super::{EditError, Location, is_valid_name};
use crate::crush::choose_args::ChooseArg;
use crate::crush::{Alg, Bucket, CrushMap, slot};

/// The initial size of the bucket array, which grows by doubling.
const SLOTS_MIN: usize = 8;

/// The algorithms for new buckets, in order of preference.
const ALGS: [Alg; 5] = [Alg::Straw2, Alg::Straw, Alg::Tree, Alg::List, Alg::Uniform];

impl CrushMap {
    /// Adds a device at a new location (`osd crush add`). It also stays at its other locations.
    ///
    /// # Errors
    /// [`EditError`] for an invalid name, location or weight.
    pub fn add_item(
        &mut self,
        item: i32,
        weight: u32,
        name: &str,
        location: &Location,
    ) -> Result<(), EditError> {
        self.insert(item, weight, name, location, WeightSets::Follow)
    }

    /// Sets a device's weight and location (`osd crush set`), moving it if needed. Returns whether anything
    /// changed.
    ///
    /// # Errors
    /// [`EditError`] for an invalid name, location or weight.
    pub fn set_item(
        &mut self,
        item: i32,
        weight: u32,
        name: &str,
        location: &Location,
    ) -> Result<bool, EditError> {
        check_names(name, location)?;
        let Some(has) = self.weight_at(item, location) else {
            if self.names.contains_key(&item) {
                self.detach_everywhere(item, OrphanPolicy::Kept)?;
            }
            self.insert(item, weight, name, location, WeightSets::Follow)?;
            return Ok(true);
        };
        let reweighted = has != weight;
        if reweighted {
            self.set_weight_at(location, item, weight, WeightSets::Follow);
            self.rebuild_shadows()?;
        }
        let before = self.names.insert(item, name.into());
        Ok(reweighted || before.as_deref() != Some(name))
    }

    /// Like [`Self::set_item`], but an item already in the hierarchy keeps its weight (`osd crush create-or-move`).
    ///
    /// # Errors
    /// [`EditError`] for an invalid name, location or weight.
    pub fn create_or_move_item(
        &mut self,
        item: i32,
        weight: u32,
        name: &str,
        location: &Location,
        sets: WeightSets,
    ) -> Result<bool, EditError> {
        check_names(name, &Location::default())?;
        if self.weight_at(item, location).is_some() {
            return Ok(false);
        }
        let mut weight = weight;
        if self.all_parents(item).next().is_some() {
            weight = round_to_f32(self.weight_of(item).unwrap_or(weight))?;
            self.detach_everywhere(item, OrphanPolicy::Kept)?;
        }
        self.insert(item, weight, name, location, sets)?;
        Ok(true)
    }

    /// Returns an item's weight in the lowest bucket of a location, or `None` if it is not in that bucket.
    #[must_use]
    pub fn weight_at(&self, item: i32, location: &Location) -> Option<u32> {
        let named = self.types.iter().filter(|(type_id, _)| **type_id != 0);
        let lowest = named.filter_map(|(_, type_name)| location.0.get(type_name)).next()?;
        let bucket = self.bucket(self.item_named(lowest)?)?;
        Some(bucket.item_weight(bucket.index_of(item)?))
    }

    /// Inserts an item into the lowest bucket of the location. Missing buckets are created up to the first that
    /// exists; the rest of the location is ignored.
    pub(super) fn insert(
        &mut self,
        item: i32,
        weight: u32,
        name: &str,
        location: &Location,
        sets: WeightSets,
    ) -> Result<(), EditError> {
        check_names(name, location)?;
        match self.item_named(name) {
            Some(other) if other != item => return Err(EditError::NameTaken(name.into())),
            Some(_) => {}
            None => drop(self.names.insert(item, name.into())),
        }
        let mut below = item;
        for (type_id, type_name) in self.types.clone().range(1..) {
            let Some(bucket_name) = location.0.get(type_name) else {
                continue;
            };
            let Some(id) = self.item_named(bucket_name) else {
                below = self.add_bucket_with(bucket_name, *type_id, Some(below))?;
                continue;
            };
            let bucket = self.bucket(id).ok_or_else(|| EditError::BadLocation(location.clone()))?;
            if self.subtree_contains(id, below) {
                return Err(EditError::AlreadyThere(below));
            }
            if i32::from(bucket.type_id) != *type_id {
                return Err(EditError::BadLocation(location.clone()));
            }
            if self.subtree_contains(below, id) {
                return Err(EditError::Loop(below));
            }
            self.append_item(id, below, 0)?;
            break;
        }
        let sets = if item >= 0 { sets } else { WeightSets::Keep };
        if !self.set_weight_at(location, item, weight, sets) {
            return Err(EditError::BadLocation(location.clone()));
        }
        self.max_devices = self.max_devices.max(item.saturating_add(1));
        if item != below || item < 0 {
            self.check_hierarchy().map_err(|_| EditError::TooDeep(item))?;
        }
        self.rebuild_shadows()
    }

    /// Creates a bucket, empty or with one item of weight 0. Returns its ID.
    pub(super) fn add_bucket_with(
        &mut self,
        name: &str,
        type_id: i32,
        item: Option<i32>,
    ) -> Result<i32, EditError> {
        let allowed = |alg: &Alg| self.tunables.allowed_bucket_algs & 1 << *alg as u8 != 0;
        let alg = ALGS.into_iter().find(allowed).ok_or(EditError::NoAlgorithm)?;
        if !is_valid_name(name) {
            return Err(EditError::BadName(name.into()));
        }
        let type_id = u16::try_from(type_id).map_err(|_| EditError::WrongKind(type_id))?;
        let free = self.buckets.iter().position(Option::is_none).unwrap_or(self.buckets.len());
        let id = -1 - free as i32;
        self.store_bucket(Bucket::new(id, type_id, alg));
        self.names.insert(id, name.into());
        if let Some(item) = item {
            for pool in self.choose_args.keys().copied().collect::<Vec<_>>() {
                let weight_set = vec![Vec::new(); self.weight_set_positions(pool).unwrap_or(1)];
                let args = self.choose_args.entry(pool).or_default();
                args.insert(free as u32, ChooseArg { weight_set, ids: Vec::new() });
            }
            self.append_item(id, item, 0)?;
        }
        Ok(id)
    }

    /// Stores a bucket in the slot of its ID.
    pub(super) fn store_bucket(&mut self, bucket: Bucket) {
        let Some(slot) = slot(bucket.id) else {
            return;
        };
        while slot >= self.buckets.len() {
            let slots = (self.buckets.len() * 2).max(SLOTS_MIN);
            self.buckets.resize(slots, None);
        }
        self.buckets[slot] = Some(bucket);
    }

    /// Appends an item to a bucket and to its weight-sets.
    pub(super) fn append_item(&mut self, bucket: i32, item: i32, weight: u32) -> Result<(), EditError> {
        let straw_calc = self.tunables.straw_calc_version;
        let changed = self.bucket_mut(bucket).ok_or(EditError::NoItem(bucket))?;
        changed.push(item, weight, straw_calc)?;
        self.update_weight_sets(bucket, |weights| weights.push(weight));
        self.update_choose_arg_ids(bucket, |ids| ids.push(item));
        Ok(())
    }

    /// Applies a change to a bucket's replacement IDs in `choose_args`.
    pub(super) fn update_choose_arg_ids(&mut self, bucket: i32, change: impl FnMut(&mut Vec<i32>)) {
        let Some(slot) = slot(bucket) else {
            return;
        };
        let args = self.choose_args.values_mut().filter_map(|args| args.get_mut(&(slot as u32)));
        args.map(|arg| &mut arg.ids).filter(|ids| !ids.is_empty()).for_each(change);
    }

    /// Whether `item` is `root` or one of its descendants.
    pub(super) fn subtree_contains(&self, root: i32, item: i32) -> bool {
        let below = |bucket: &Bucket| bucket.items.iter().any(|below| self.subtree_contains(*below, item));
        root == item || self.bucket(root).is_some_and(below)
    }
}

fn check_names(name: &str, location: &Location) -> Result<(), EditError> {
    if !is_valid_name(name) {
        return Err(EditError::BadName(name.into()));
    }
    if !location.is_valid() {
        return Err(EditError::BadLocation(location.clone()));
    }
    Ok(())
}

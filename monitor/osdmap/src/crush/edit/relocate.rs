//! Creating, moving, linking, swapping and renaming buckets.

use std::collections::BTreeMap;

use super::weights::{WeightSets, round_to_f32};
use super::{EditError, Location, is_valid_name};
use crate::crush::CrushMap;

impl CrushMap {
    /// Creates a bucket (`osd crush add-bucket`), at a location or as a root. Returns its ID.
    ///
    /// # Errors
    /// [`EditError`] for an invalid name, type or location.
    pub fn add_bucket(&mut self, name: &str, type_name: &str, location: &Location) -> Result<i32, EditError> {
        let type_id = match self.type_named(type_name) {
            None => return Err(EditError::NoBucketType(type_name.into())),
            Some(0) => return Err(EditError::DeviceType(type_name.into())),
            Some(type_id) => type_id,
        };
        if !is_valid_name(name) {
            return Err(EditError::BadBucketName(name.into()));
        }
        let id = self.add_bucket_with(name, type_id, None)?;
        if !location.0.is_empty() {
            self.move_bucket(id, location)?;
        }
        Ok(id)
    }

    /// Moves a bucket from its parent to a location (`osd crush move`).
    ///
    /// # Errors
    /// [`EditError`] for an invalid location.
    pub fn move_bucket(&mut self, id: i32, location: &Location) -> Result<(), EditError> {
        let (name, weight) = self.bucket_name_and_weight(id)?;
        if let Some(parent) = self.parent(id) {
            self.detach(parent, id);
        }
        self.insert(id, weight, &name, location, WeightSets::Keep)
    }

    /// Links a bucket at an additional location (`osd crush link`).
    ///
    /// # Errors
    /// [`EditError`] for an invalid location.
    pub fn link_bucket(&mut self, id: i32, location: &Location) -> Result<(), EditError> {
        let (name, weight) = self.bucket_name_and_weight(id)?;
        self.insert(id, weight, &name, location, WeightSets::Keep)
    }

    fn bucket_name_and_weight(&self, id: i32) -> Result<(String, u32), EditError> {
        let name = self.names.get(&id).ok_or(EditError::NoItem(id))?;
        let bucket = self.bucket(id).ok_or(EditError::WrongKind(id))?;
        Ok((name.clone(), round_to_f32(bucket.weight)?))
    }

    /// Swaps the items, weights and names of two buckets (`osd crush swap-bucket`).
    ///
    /// # Errors
    /// [`EditError::WrongKind`] unless both are buckets and neither is an ancestor of the other.
    pub fn swap_buckets(&mut self, first: i32, second: i32) -> Result<(), EditError> {
        for id in [first, second] {
            self.bucket(id).filter(|_| self.names.contains_key(&id)).ok_or(EditError::WrongKind(id))?;
        }
        // A linked bucket has several parents, and a swap with any of its ancestors would create a loop.
        if first != second && (self.subtree_contains(first, second) || self.subtree_contains(second, first)) {
            return Err(EditError::WrongKind(first));
        }
        let weight = |map: &Self, id| map.bucket(id).map_or(0, |bucket| bucket.weight);
        let (first_weight, second_weight) = (weight(self, first), weight(self, second));
        self.set_weight(first, second_weight, WeightSets::Follow);
        self.set_weight(second, first_weight, WeightSets::Follow);
        // ceph-mon also recomputes the sums when both buckets are roots.
        self.propagate_all_weight_sets();

        // The first bucket's items are added in ID order.
        let from_first: BTreeMap<i32, u32> = self.drain_items(first).into_iter().collect();
        for (item, weight) in self.drain_items(second) {
            self.append_item(first, item, weight)?;
        }
        for (item, weight) in from_first {
            self.append_item(second, item, weight)?;
        }
        self.check_hierarchy().map_err(|_| EditError::TooDeep(first))?;
        let names = (self.names.remove(&first), self.names.remove(&second));
        self.names.extend(names.1.map(|name| (first, name)));
        self.names.extend(names.0.map(|name| (second, name)));
        self.rebuild_shadows()
    }

    /// Removes all items from a bucket, and returns them with their weights.
    fn drain_items(&mut self, id: i32) -> Vec<(i32, u32)> {
        let items = self.bucket(id).map_or(Vec::new(), |bucket| bucket.weighted_items().collect());
        for _ in &items {
            self.remove_at(id, 0);
        }
        items
    }

    /// Renames a bucket (`osd crush rename-bucket`). Its shadows keep their names until they are rebuilt.
    ///
    /// # Errors
    /// [`EditError`] if there is no such bucket, or the new name is invalid or taken.
    pub fn rename_bucket(&mut self, from: &str, to: &str) -> Result<(), EditError> {
        let taken = self.item_named(to).is_some();
        let Some(id) = self.item_named(from) else {
            let (from, to) = (from.to_owned(), to.to_owned());
            return Err(if taken {
                EditError::RenameDone { from, to }
            } else {
                EditError::RenameMissing(from)
            });
        };
        if taken {
            return Err(EditError::RenameTaken(to.into()));
        }
        if !is_valid_name(to) {
            return Err(EditError::RenameBad(to.into()));
        }
        if id >= 0 {
            return Err(EditError::RenameDevice { name: from.into(), id });
        }
        self.names.insert(id, to.into());
        Ok(())
    }

    /// Returns an item's parent bucket, ignoring shadows. If there are several, returns the first.
    #[must_use]
    pub fn parent(&self, item: i32) -> Option<i32> {
        self.all_parents(item).find(|holder| !self.is_shadow(*holder))
    }

    /// Returns the name of a bucket's type, and its own.
    #[must_use]
    pub fn type_and_name(&self, bucket: i32) -> Option<(&str, &str)> {
        Some((self.types.get(&self.bucket(bucket)?.type_id.into())?, self.names.get(&bucket)?))
    }

    /// Returns the CRUSH location of an item with these ancestors, from its parent up. Of two with one type, the
    /// nearer counts.
    pub fn location(&self, ancestors: impl Iterator<Item = i32>) -> BTreeMap<String, String> {
        let mut location = BTreeMap::new();
        for (kind, name) in ancestors.filter_map(|bucket| self.type_and_name(bucket)) {
            location.entry(kind.into()).or_insert_with(|| name.into());
        }
        location
    }
}

//! Removing items from the hierarchy.

use super::EditError;
use super::weights::WeightSets;
use crate::crush::rule::Rule;
use crate::crush::{CrushMap, slot};

/// The policy for an item that is no longer in any bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OrphanPolicy {
    /// The item is deleted, with its name and class.
    Dropped,
    /// The item is kept, but a device loses its name.
    Kept,
}

impl CrushMap {
    /// Removes an item from all buckets (`osd crush rm` and `osd purge`).
    ///
    /// # Errors
    /// [`EditError`] if the item does not exist, or is a bucket that is not empty or is in use.
    pub fn remove_item(&mut self, item: i32) -> Result<(), EditError> {
        if item < 0 {
            let bucket = self.bucket(item).ok_or(EditError::NoItem(item))?;
            if !bucket.items.is_empty() {
                return Err(EditError::NotEmpty(item));
            }
            if self.is_in_use(item) {
                return Err(EditError::InUse(item));
            }
        }
        self.detach_everywhere(item, OrphanPolicy::Dropped)
    }

    /// Removes an item only from under an ancestor (`osd crush rm` with an ancestor).
    ///
    /// # Errors
    /// [`EditError`] as for [`Self::remove_item`]. As in Ceph, it also fails for a bucket that was not a direct
    /// child of the ancestor.
    pub fn remove_item_under(&mut self, item: i32, ancestor: i32) -> Result<(), EditError> {
        self.detach_under(item, ancestor, OrphanPolicy::Dropped)
    }

    /// Unlinks a bucket from its parents, everywhere or under an ancestor (`osd crush unlink`). The bucket keeps
    /// its contents.
    ///
    /// # Errors
    /// [`EditError::NoItem`] if no bucket there contains it.
    pub fn unlink_item(&mut self, item: i32, ancestor: Option<i32>) -> Result<(), EditError> {
        match ancestor {
            Some(ancestor) => self.detach_under(item, ancestor, OrphanPolicy::Kept),
            None => self.detach_everywhere(item, OrphanPolicy::Kept),
        }
    }

    /// Detaches an item from all buckets, including shadows.
    pub(super) fn detach_everywhere(&mut self, item: i32, policy: OrphanPolicy) -> Result<(), EditError> {
        let parents: Vec<i32> = self.all_parents(item).collect();
        parents.iter().for_each(|parent| self.detach(*parent, item));
        let was_last = self.handle_orphan(item, policy)?;
        if parents.is_empty() && !was_last { Err(EditError::NoItem(item)) } else { Ok(()) }
    }

    /// Detaches an item from one bucket, and subtracts its weight from the ancestors.
    pub(super) fn detach(&mut self, bucket: i32, item: i32) {
        self.set_weight_in(bucket, item, 0, WeightSets::Follow);
        if let Some(index) = self.bucket(bucket).and_then(|bucket| bucket.index_of(item)) {
            self.remove_at(bucket, index);
        }
    }

    /// Removes the item at `index` from a bucket and its weight-sets.
    pub(super) fn remove_at(&mut self, bucket: i32, index: usize) {
        let straw_calc = self.tunables.straw_calc_version;
        if let Some(changed) = self.bucket_mut(bucket) {
            changed.remove(index, straw_calc);
            self.update_weight_sets(bucket, |weights| {
                weights.remove(index);
            });
            self.update_choose_arg_ids(bucket, |ids| {
                ids.remove(index);
            });
        }
    }

    fn detach_under(&mut self, item: i32, ancestor: i32, policy: OrphanPolicy) -> Result<(), EditError> {
        if policy == OrphanPolicy::Dropped && self.is_in_use(item) {
            return Err(EditError::InUse(item));
        }
        let mut found = false;
        let mut children =
            self.bucket(ancestor).ok_or(EditError::WrongKind(ancestor))?.items.clone().into_iter();
        while let Some(below) = children.next() {
            if below == item {
                self.detach(ancestor, item);
                found = true;
                // Ceph does not search the next child, so an item that is also linked there stays.
                children.next();
            } else if below < 0 {
                found |= self.detach_under(item, below, policy).is_ok();
            }
        }
        if !found {
            return Err(EditError::NoItem(item));
        }
        if item < 0 && policy == OrphanPolicy::Dropped {
            let bucket = self.bucket(item).ok_or(EditError::NoItem(item))?;
            if !bucket.items.is_empty() {
                return Err(EditError::NotEmpty(item));
            }
        }
        self.handle_orphan(item, policy).map(drop)
    }

    /// Applies the policy to an item that no bucket contains and no rule uses. Returns whether it was such an item.
    fn handle_orphan(&mut self, item: i32, policy: OrphanPolicy) -> Result<bool, EditError> {
        if self.all_parents(item).next().is_some() || item < 0 && self.is_in_use(item) {
            return Ok(false);
        }
        let dropped = policy == OrphanPolicy::Dropped;
        if dropped {
            self.drop_bucket(item);
            // As in Ceph, a device that was unlinked before, and so has no name, keeps its class.
            if item < 0 || self.names.contains_key(&item) {
                self.item_classes.remove(&item);
            }
        }
        if dropped || item >= 0 {
            self.names.remove(&item);
        }
        self.rebuild_shadows()?;
        Ok(true)
    }

    /// Frees a bucket's slot, its shadow entries and its `choose_args`, but not its name and class.
    pub(super) fn drop_bucket(&mut self, id: i32) {
        let Some(slot) = slot(id).filter(|slot| *slot < self.buckets.len()) else {
            return;
        };
        self.buckets[slot] = None;
        self.shadows.remove(&id);
        self.choose_args.values_mut().for_each(|args| drop(args.remove(&(slot as u32))));
    }

    /// Whether a bucket is the shadow of another, or a rule starts from it or from a shadow of it.
    fn is_in_use(&self, id: i32) -> bool {
        let is_shadow =
            self.shadows.values().flat_map(|shadows| shadows.values()).any(|shadow| *shadow == id);
        is_shadow || self.rule_roots().any(|taken| taken == id || self.shadow_origin(taken) == Some(id))
    }

    /// Returns the items that rules start from.
    pub(super) fn rule_roots(&self) -> impl Iterator<Item = i32> {
        self.rules.iter().flatten().flat_map(Rule::take_roots)
    }

    /// Returns the original bucket of a shadow.
    pub(super) fn shadow_origin(&self, shadow: i32) -> Option<i32> {
        let (name, _) = self.names.get(&shadow)?.split_once('~')?;
        self.item_named(name)
    }
}

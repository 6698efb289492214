//! Taking items out of the hierarchy.

use super::EditError;
use super::weights::WeightSets;
use crate::crush::rule::Rule;
use crate::crush::{CrushMap, slot};

/// What becomes of an item that no bucket holds any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unheld {
    /// It goes, with its name and class.
    Dropped,
    /// It stays as it is; but devices lose their names.
    Kept,
}

impl CrushMap {
    /// `osd crush rm` and `osd purge`: removes an item from everywhere.
    ///
    /// # Errors
    /// [`EditError`] if it is not there, or a bucket that has items or is needed.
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
        self.take_out_everywhere(item, Unheld::Dropped)
    }

    /// `osd crush rm` with an ancestor: removes an item from under that alone.
    ///
    /// # Errors
    /// [`EditError`] as [`Self::remove_item`]; stock has also no success for a bucket that was deeper than
    /// right under the ancestor.
    pub fn remove_item_under(&mut self, item: i32, ancestor: i32) -> Result<(), EditError> {
        self.take_out_under(item, ancestor, Unheld::Dropped)
    }

    /// `osd crush unlink`: takes a bucket out of those that hold it, everywhere or under an ancestor. The
    /// bucket stays with all that it has.
    ///
    /// # Errors
    /// [`EditError::NoItem`] if nothing there holds it.
    pub fn unlink_item(&mut self, item: i32, ancestor: Option<i32>) -> Result<(), EditError> {
        match ancestor {
            Some(ancestor) => self.take_out_under(item, ancestor, Unheld::Kept),
            None => self.take_out_everywhere(item, Unheld::Kept),
        }
    }

    /// Takes an item out of all buckets, shadows too.
    pub(super) fn take_out_everywhere(&mut self, item: i32, unheld: Unheld) -> Result<(), EditError> {
        let holders: Vec<i32> = self.holders(item).collect();
        holders.iter().for_each(|holder| self.take_out(*holder, item));
        let was_last = self.settle_unheld(item, unheld)?;
        if holders.is_empty() && !was_last { Err(EditError::NoItem(item)) } else { Ok(()) }
    }

    /// Takes an item out of one bucket, and its weight out of those above.
    pub(super) fn take_out(&mut self, bucket: i32, item: i32) {
        self.set_weight_in(bucket, item, 0, WeightSets::Follow);
        if let Some(index) = self.bucket(bucket).and_then(|bucket| bucket.index_of(item)) {
            self.remove_at(bucket, index);
        }
    }

    /// Removes the item at a place of a bucket, there and in its weight-sets.
    pub(super) fn remove_at(&mut self, bucket: i32, index: usize) {
        let straw_calc = self.tunables.straw_calc_version;
        if let Some(changed) = self.bucket_mut(bucket) {
            changed.remove(index, straw_calc);
            self.for_weight_sets_of(bucket, |weights| {
                weights.remove(index);
            });
            self.for_ids_of(bucket, |ids| {
                ids.remove(index);
            });
        }
    }

    fn take_out_under(&mut self, item: i32, ancestor: i32, unheld: Unheld) -> Result<(), EditError> {
        if unheld == Unheld::Dropped && self.is_in_use(item) {
            return Err(EditError::InUse(item));
        }
        let mut found = false;
        for below in self.bucket(ancestor).ok_or(EditError::WrongKind(ancestor))?.items.clone() {
            if below == item {
                self.take_out(ancestor, item);
                found = true;
            } else if below < 0 {
                found |= self.take_out_under(item, below, unheld).is_ok();
            }
        }
        if !found {
            return Err(EditError::NoItem(item));
        }
        if item < 0 && unheld == Unheld::Dropped {
            let bucket = self.bucket(item).ok_or(EditError::NoItem(item))?;
            if !bucket.items.is_empty() {
                return Err(EditError::NotEmpty(item));
            }
        }
        self.settle_unheld(item, unheld).map(drop)
    }

    /// Does with an item what is to be done if nothing holds or needs it any more. Whether that is so.
    fn settle_unheld(&mut self, item: i32, unheld: Unheld) -> Result<bool, EditError> {
        if self.holders(item).next().is_some() || item < 0 && self.is_in_use(item) {
            return Ok(false);
        }
        let dropped = unheld == Unheld::Dropped;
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

    /// Frees a bucket's slot, with what else the map has for it but its name and class.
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
        is_shadow || self.taken().any(|taken| taken == id || self.shadowed_by(taken) == Some(id))
    }

    /// Where rules start.
    pub(super) fn taken(&self) -> impl Iterator<Item = i32> {
        self.rules.iter().flatten().flat_map(Rule::taken)
    }

    /// The bucket whose shadow this is.
    pub(super) fn shadowed_by(&self, shadow: i32) -> Option<i32> {
        let (name, _) = self.names.get(&shadow)?.split_once('~')?;
        self.item_named(name)
    }
}

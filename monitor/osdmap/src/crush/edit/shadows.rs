//! Shadow trees: for each device class, every bucket has a copy with only the devices of that class, so that rules
//! can start from it. They are rebuilt after each edit, and keep their IDs.

use std::collections::{BTreeMap, BTreeSet};

use super::{EditError, is_valid_name};
use crate::crush::choose_args::ChooseArg;
use crate::crush::{Alg, Bucket, CrushMap, slot};

/// The state of a shadow tree rebuild.
struct Builder {
    /// The shadows before the rebuild.
    old: BTreeMap<i32, BTreeMap<i32, i32>>,
    /// The IDs of the old shadows. New shadows do not reuse them, even if they have become free.
    used: BTreeSet<i32>,
    /// The class of each device, indexed by ID.
    classes: Vec<Option<i32>>,
    /// The highest ID that may still be free.
    next: i32,
}

impl CrushMap {
    /// Returns the buckets without a parent, lowest ID first: either the shadows or the regular ones.
    pub(in crate::crush) fn roots(&self, shadows: bool) -> Vec<i32> {
        let mut has_parent = vec![false; self.buckets.len()];
        for slot in self.all_buckets().flat_map(|bucket| &bucket.items).filter_map(|item| slot(*item)) {
            if let Some(has_parent) = has_parent.get_mut(slot) {
                *has_parent = true;
            }
        }
        let roots = self.all_buckets().filter(|bucket| slot(bucket.id).is_some_and(|slot| !has_parent[slot]));
        let mut roots: Vec<i32> =
            roots.map(|bucket| bucket.id).filter(|id| self.is_shadow(*id) == shadows).collect();
        roots.reverse();
        roots
    }

    /// Rebuilds all shadows, and drops classes that no device or rule uses.
    pub(super) fn rebuild_shadows(&mut self) -> Result<(), EditError> {
        let old = self.shadows.clone();
        self.drop_dead_classes();
        for root in self.roots(true) {
            self.drop_shadow_tree(root);
        }
        self.shadows.clear();

        let mut classes =
            vec![None; self.item_classes.keys().next_back().map_or(0, |last| (last + 1).max(0) as usize)];
        for (device, class) in self.item_classes.range(0..) {
            classes[*device as usize] = Some(*class);
        }
        let used = old.values().flat_map(|shadows| shadows.values().copied()).collect();
        let mut builder = Builder { old, used, classes, next: -1 };
        for root in self.roots(false) {
            for class in self.class_names.keys().copied().collect::<Vec<_>>() {
                self.add_shadow(root, class, &mut builder)?;
            }
        }
        Ok(())
    }

    fn drop_dead_classes(&mut self) {
        let mut alive: BTreeSet<i32> = self.item_classes.range(0..).map(|(_, class)| *class).collect();
        let taken: BTreeSet<i32> = self.rule_roots().collect();
        for (class, shadow) in self.shadows.values().flatten() {
            if taken.contains(shadow) {
                alive.insert(*class);
            }
        }
        self.class_names.retain(|class, _| alive.contains(class));
    }

    fn drop_shadow_tree(&mut self, id: i32) {
        // Two trees may share branches, so the bucket may already be gone.
        let Some(bucket) = self.bucket(id) else {
            return;
        };
        for below in bucket.items.clone() {
            self.drop_shadow_tree(below);
        }
        self.drop_bucket(id);
        self.names.remove(&id);
        self.item_classes.remove(&id);
    }

    /// Creates a bucket's shadow for a class, after those of its child buckets. Returns its ID.
    fn add_shadow(&mut self, original: i32, class: i32, builder: &mut Builder) -> Result<i32, EditError> {
        if let Some(shadow) = self.shadows.get(&original).and_then(|shadows| shadows.get(&class)) {
            return Ok(*shadow);
        }
        let bucket = self.bucket(original).ok_or(EditError::NoItem(original))?.clone();
        let straw_calc = self.tunables.straw_calc_version;
        let mut shadow = Bucket::new(0, bucket.type_id, bucket.alg());
        shadow.hash = bucket.hash;
        // For each item of the shadow, its index in the original bucket.
        let mut origins = Vec::new();
        for (index, (item, weight)) in bucket.weighted_items().enumerate() {
            if item < 0 {
                let below = self.add_shadow(item, class, builder)?;
                let weight = self.bucket(below).map_or(0, |bucket| bucket.weight);
                shadow.push(below, weight, straw_calc)?;
            } else if builder.classes.get(item as usize) == Some(&Some(class)) {
                shadow.push(item, weight, straw_calc)?;
            } else {
                continue;
            }
            origins.push(index);
        }
        let known = builder.old.get(&original).and_then(|shadows| shadows.get(&class));
        shadow.id = known.copied().unwrap_or_else(|| self.free_shadow_id(builder));
        let id = shadow.id;
        if self.bucket(id).is_some() {
            return Err(EditError::InUse(id));
        }
        let name = self.names.get(&original).zip(self.class_names.get(&class));
        let name =
            name.map(|(bucket, class)| format!("{bucket}~{class}")).ok_or(EditError::NoItem(original))?;
        self.add_shadow_weight_sets(&bucket, &shadow, &origins);
        self.store_bucket(shadow);
        self.names.insert(id, name);
        self.item_classes.insert(id, class);
        self.shadows.entry(original).or_default().insert(class, id);
        Ok(id)
    }

    fn free_shadow_id(&self, builder: &mut Builder) -> i32 {
        while self.bucket(builder.next).is_some() || builder.used.contains(&builder.next) {
            builder.next -= 1;
        }
        builder.next
    }

    /// Adds the weight-sets of a new shadow. Devices have their weights in the original, and child buckets those of
    /// their shadows.
    fn add_shadow_weight_sets(&mut self, original: &Bucket, shadow: &Bucket, origins: &[usize]) {
        let (Some(from), Some(to)) = (slot(original.id), slot(shadow.id)) else {
            return;
        };
        // ceph-mon drops the weight-sets of other algorithms with the old shadows, so the parent's shadow gets 0 for this one.
        if original.alg() != Alg::Straw2 {
            return;
        }
        for args in self.choose_args.values_mut() {
            let Some(arg) = args.get(&(from as u32)).filter(|arg| !arg.weight_set.is_empty()) else {
                continue;
            };
            let weight = |position: usize, item: i32, origin: usize| match slot(item) {
                None => arg.weight_set[position][origin],
                // ceph-mon keeps a nested shadow's sum for the last position only. Anything else would move data at the
                // first CRUSH edit after a takeover.
                Some(_) if position + 1 < arg.weight_set.len() => 0,
                Some(below) => {
                    let below = args.get(&(below as u32)).and_then(|arg| arg.weight_set.get(position));
                    below.map_or(0, |weights| {
                        weights.iter().fold(0, |sum: u32, weight| sum.wrapping_add(*weight))
                    })
                }
            };
            let weights_at = |position| {
                let items = shadow.items.iter().zip(origins);
                items.map(|(item, origin)| weight(position, *item, *origin)).collect()
            };
            let weight_set = (0..arg.weight_set.len()).map(weights_at).collect();
            args.insert(to as u32, ChooseArg { weight_set, ids: Vec::new() });
        }
    }
}

impl CrushMap {
    /// Whether an item is the shadow of a bucket for a device class. Shadows have names that are invalid for other
    /// items.
    #[must_use]
    pub fn is_shadow(&self, item: i32) -> bool {
        self.names.get(&item).is_some_and(|name| !is_valid_name(name))
    }
}

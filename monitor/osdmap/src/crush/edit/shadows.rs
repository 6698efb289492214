//! Shadow trees: for each device class, every bucket has a copy with the devices of that class alone, so that
//! rules can start from them. They are built anew after each change, and keep their ids.

use std::collections::{BTreeMap, BTreeSet};

use super::{EditError, is_valid_name};
use crate::crush::choose_args::ChooseArg;
use crate::crush::{Alg, Bucket, CrushMap, slot};

/// What is known while shadows are built.
struct Builder {
    /// The shadows before.
    old: BTreeMap<i32, BTreeMap<i32, i32>>,
    /// Their ids: new shadows get others, even where these have become free.
    used: BTreeSet<i32>,
    /// By device id.
    classes: Vec<Option<i32>>,
    /// No free id is above this one.
    next: i32,
}

impl CrushMap {
    /// Buckets that no other holds, from the lowest id: the shadows among them, or the others.
    pub(in crate::crush) fn roots(&self, shadows: bool) -> Vec<i32> {
        let mut held = vec![false; self.buckets.len()];
        for slot in self.all_buckets().flat_map(|bucket| &bucket.items).filter_map(|item| slot(*item)) {
            if let Some(held) = held.get_mut(slot) {
                *held = true;
            }
        }
        let roots = self.all_buckets().filter(|bucket| slot(bucket.id).is_some_and(|slot| !held[slot]));
        let mut roots: Vec<i32> =
            roots.map(|bucket| bucket.id).filter(|id| self.is_shadow(*id) == shadows).collect();
        roots.reverse();
        roots
    }

    /// Builds all shadows anew; classes that no device has and no rule takes go.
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
        let taken: BTreeSet<i32> = self.taken().collect();
        for (class, shadow) in self.shadows.values().flatten() {
            if taken.contains(shadow) {
                alive.insert(*class);
            }
        }
        self.class_names.retain(|class, _| alive.contains(class));
    }

    fn drop_shadow_tree(&mut self, id: i32) {
        // Two trees may share branches: what is gone is gone.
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

    /// Makes the shadow of a bucket for a class, after those of the buckets in it. Gives its id.
    fn add_shadow(&mut self, original: i32, class: i32, builder: &mut Builder) -> Result<i32, EditError> {
        if let Some(shadow) = self.shadows.get(&original).and_then(|shadows| shadows.get(&class)) {
            return Ok(*shadow);
        }
        let bucket = self.bucket(original).ok_or(EditError::NoItem(original))?.clone();
        let straw_calc = self.tunables.straw_calc_version;
        let mut shadow = Bucket::new(0, bucket.type_id, bucket.alg());
        shadow.hash = bucket.hash;
        // Where in the bucket each item of the shadow comes from.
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
        self.place_bucket(shadow);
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

    /// Weight-sets for a new shadow: devices as in the original, buckets with what their shadows weigh.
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
    /// Whether the item is the shadow of a bucket for one device class: their names are none that others
    /// could have.
    #[must_use]
    pub fn is_shadow(&self, item: i32) -> bool {
        self.names.get(&item).is_some_and(|name| !is_valid_name(name))
    }
}

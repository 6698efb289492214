//! Reverts the step between two CRUSH maps in a later one, item by item and rule by rule.

use std::collections::{BTreeMap, BTreeSet};

use super::{EditError, WeightSets};
use crate::crush::{Alg, Bucket, CrushMap, Op, slot};

/// A device or bucket, without what follows from other items.
#[derive(Debug, PartialEq, Eq)]
struct Item<'a> {
    name: &'a str,
    class: Option<&'a str>,
    /// The type and the algorithm of a bucket.
    kind: Option<(u16, Alg)>,
    /// A device's weight in each parent. A bucket has 0.
    parents: BTreeMap<i32, u32>,
}

/// Returns whether a setting must get its value from before the step back. Fails with its name if it has changed again.
fn is_due<T: PartialEq>([before, after, now]: [T; 3], name: impl FnOnce() -> String) -> Result<bool, String> {
    match (before == after || now == before, now == after) {
        (true, _) => Ok(false),
        (false, true) => Ok(true),
        (false, false) => Err(name()),
    }
}

impl CrushMap {
    /// Returns the devices that differ between two maps.
    pub(crate) fn changed_devices(&self, other: &Self) -> BTreeSet<i32> {
        let (own, others) = (self.items(), other.items());
        own.keys()
            .chain(others.keys())
            .copied()
            .filter(|id| *id >= 0 && own.get(id) != others.get(id))
            .collect()
    }

    /// Returns this map without the changes from `before` to `after`, except those to the devices in `kept`. A new bucket
    /// stays if it is not empty. Fails with the name of what has changed again.
    pub(crate) fn reverted(&self, before: &Self, after: &Self, kept: &BTreeSet<i32>) -> Result<Self, String> {
        if before == after || self == before {
            return Ok(self.clone());
        } else if self == after && kept.is_empty() {
            return Ok(before.clone());
        }
        let (maps, mut map) = ([before, after, self], self.clone());
        if before.types != after.types {
            return Err("the CRUSH map".into());
        }
        if is_due(maps.map(|it| &it.tunables), || "a CRUSH tunable".into())? {
            map.tunables.clone_from(&before.tunables);
        }
        let mut rules = Vec::new();
        for id in before.rule_names.keys().chain(after.rule_names.keys()).copied().collect::<BTreeSet<_>>() {
            if is_due(maps.map(|it| (it.rule_names.get(&id), it.rule(id))), || format!("CRUSH rule {id}"))? {
                map.restore_rule(before, id);
                rules.push(id);
            }
        }
        map.revert_items(maps, kept)?;
        map.revert_weight_sets(before, after, kept);
        if map != *self {
            map.rebuild_shadows().map_err(|_| "a device class")?;
        }
        let is_unique =
            |names: &BTreeMap<i32, String>| names.values().collect::<BTreeSet<_>>().len() == names.len();
        match rules.iter().find(|id| !map.has_same_rule(before, **id)) {
            Some(id) => Err(format!("the root of CRUSH rule {id}")),
            None if is_unique(&map.names) && is_unique(&map.rule_names) => Ok(map),
            None => Err("the owner of a CRUSH name".into()),
        }
    }

    /// Returns whether a rule has the same steps in both maps, from roots with the same names.
    pub(crate) fn has_same_rule(&self, other: &Self, id: i32) -> bool {
        let mut roots =
            self.rule(id).into_iter().flat_map(|rule| &rule.steps).filter(|step| step.op == Op::TAKE);
        self.rule(id) == other.rule(id)
            && roots.all(|step| self.names.get(&step.arg1) == other.names.get(&step.arg1))
    }

    fn items(&self) -> BTreeMap<i32, Item<'_>> {
        let mut items = BTreeMap::new();
        for (id, name) in self.names.iter().filter(|(id, _)| !self.is_shadow(**id)) {
            let kind = self.bucket(*id).map(|bucket| (bucket.type_id, bucket.alg()));
            items.insert(*id, Item { name, class: self.class_of(*id), kind, parents: BTreeMap::new() });
        }
        for bucket in self.all_buckets().filter(|bucket| !self.is_shadow(bucket.id)) {
            for (id, weight) in bucket.weighted_items() {
                if let Some(item) = items.get_mut(&id) {
                    item.parents.insert(bucket.id, if id < 0 { 0 } else { weight });
                }
            }
        }
        items
    }

    /// Copies a rule from another map, or removes it if that has none.
    pub(crate) fn restore_rule(&mut self, before: &Self, id: i32) {
        let Some(index) =
            usize::try_from(id).ok().filter(|it| *it < self.rules.len().max(before.rules.len()))
        else {
            return;
        };
        self.rules.resize(self.rules.len().max(index + 1), None);
        self.rules[index] = before.rule(id).cloned();
        self.rule_names.remove(&id);
        self.rule_names.extend(before.rule_names.get(&id).map(|name| (id, name.clone())));
    }

    fn revert_items(&mut self, maps: [&Self; 3], kept: &BTreeSet<i32>) -> Result<(), String> {
        let items = maps.map(Self::items);
        let [before, after, now] = &items;
        let name = |id: i32| {
            format!("CRUSH item {}", before.get(&id).or_else(|| after.get(&id)).map_or("", |it| it.name))
        };
        let (mut restored, mut created) = (Vec::new(), Vec::new());
        for id in before
            .keys()
            .chain(after.keys())
            .copied()
            .filter(|id| !kept.contains(id))
            .collect::<BTreeSet<_>>()
        {
            if is_due(items.each_ref().map(|it| it.get(&id)), || name(id))? {
                match before.get(&id) {
                    Some(item) => restored.push((id, item)),
                    None => created.push(id),
                }
            }
        }
        for (id, item) in &restored {
            // A renamed bucket has kept an item, and one that has reused the ID has not.
            let [old, new] = [maps[0], maps[2]].map(|it| it.devices_under(*id));
            let is_reused = *id < 0
                && maps[2].names.get(id).is_some_and(|it| it != item.name)
                && old != new
                && old.is_disjoint(&new);
            if is_reused || self.bucket(*id).is_some() && now.get(id).is_none_or(|it| it.kind != item.kind) {
                return Err(format!("the ID of {}", name(*id)));
            }
            self.restore_item(maps[0], *id, item);
        }
        for (id, item) in &restored {
            for (parent, weight) in &item.parents {
                let is_same = self.names.get(parent) == maps[0].names.get(parent);
                if !is_same || self.restore_link(*id, *parent, *weight).is_err() {
                    return Err(name(*parent));
                }
            }
        }
        // Removing an item can leave its parent empty.
        while let Some(index) = created.iter().position(|id| self.remove_item(*id).is_ok()) {
            created.swap_remove(index);
        }
        Ok(())
    }

    /// Restores all but the item's places, and takes it out of other parents.
    fn restore_item(&mut self, before: &Self, id: i32, item: &Item<'_>) {
        if let Some((type_id, alg)) = item.kind.filter(|_| self.bucket(id).is_none()) {
            self.store_bucket(Bucket::new(id, type_id, alg));
            // Placement depends on the IDs of its shadows.
            let shadows =
                before.shadows.get(&id).filter(|all| all.values().all(|it| self.bucket(*it).is_none()));
            self.shadows.extend(shadows.map(|all| (id, all.clone())));
        }
        self.names.insert(id, item.name.into());
        self.max_devices = self.max_devices.max(id + 1);
        let class = item.class.map(|class| (id, self.create_class(class)));
        self.item_classes.remove(&id);
        self.item_classes.extend(class);
        let others = self.all_parents(id).filter(|it| !self.is_shadow(*it) && !item.parents.contains_key(it));
        for parent in others.collect::<Vec<_>>() {
            self.detach(parent, id);
        }
    }

    fn restore_link(&mut self, id: i32, parent: i32, weight: u32) -> Result<(), EditError> {
        if self.subtree_contains(id, parent) {
            return Err(EditError::Loop(id));
        }
        if self.bucket(parent).and_then(|bucket| bucket.index_of(id)).is_none() {
            self.append_item(parent, id, 0)?;
        }
        self.set_weight_in(
            parent,
            id,
            self.bucket(id).map_or(weight, |bucket| bucket.weight),
            WeightSets::Follow,
        );
        Ok(())
    }

    /// Returns a device's weights in a weight set, for each position.
    fn weights_in_set(&self, pool: i64, bucket: i32, device: i32) -> Option<Vec<u32>> {
        let (index, arg) = (
            self.bucket(bucket)?.index_of(device)?,
            self.choose_args.get(&pool)?.get(&(slot(bucket)? as u32))?,
        );
        arg.weight_set.iter().map(|weights| weights.get(index).copied()).collect()
    }

    /// Later changes to these weights are the balancer's, and are overwritten.
    fn revert_weight_sets(&mut self, before: &Self, after: &Self, kept: &BTreeSet<i32>) {
        self.choose_args
            .retain(|pool, _| before.choose_args.contains_key(pool) || !after.choose_args.contains_key(pool));
        for pool in before.choose_args.keys().copied() {
            for bucket in before.all_buckets().filter(|it| !before.is_shadow(it.id)) {
                for device in bucket.items.iter().copied().filter(|it| *it >= 0 && !kept.contains(it)) {
                    let [old, new, now] =
                        [before, after, self].map(|it| it.weights_in_set(pool, bucket.id, device));
                    if let Some(old) = old.as_ref().filter(|_| old != new && old != now) {
                        let weights: Vec<_> = old.iter().map(|weight| f64::from(*weight) / 65536.0).collect();
                        self.create_weight_set(pool, weights.len());
                        let _removed_since = self.reweight_in_weight_set(pool, device, &weights);
                    }
                }
            }
        }
    }
}

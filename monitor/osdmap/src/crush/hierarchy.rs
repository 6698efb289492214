//! Hierarchy validation, so that traversals terminate: no loops, and limits on depth and links. A decoded map is
//! checked once, and edits keep it valid.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use mon_types::encode::DecodeError;
use mon_types::release::Release;

use super::{Bucket, CrushMap, slot};

/// The maximum depth. Ceph's default types have twelve levels.
const DEPTH_MAX: u32 = 64;
/// The maximum number of nodes when every link to a bucket is expanded, as in `osd tree`.
const NODES_MAX: u64 = 16 << 20;
/// The maximum device ID. Dumps list all devices up to the highest.
const DEVICES_MAX: i32 = 1 << 20;

/// The reason why a hierarchy cannot be traversed, with the offending bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HierarchyError {
    /// A bucket contains itself.
    Loop(i32),
    /// The hierarchy is nested too deeply, or has too many links.
    TooLarge(i32),
}

/// The state of a bucket during the traversal.
#[derive(Clone, Copy)]
enum VisitState {
    Unknown,
    /// The bucket's items are being measured. Reaching it again means a loop.
    InProgress,
    Done {
        depth: u32,
        nodes: u64,
    },
}

impl CrushMap {
    /// Rejects a hierarchy that cannot be traversed, and recomputes derived fields, as Ceph does for every map that
    /// it decodes.
    pub(super) fn validate_and_normalize(&mut self) -> Result<(), DecodeError> {
        self.check_hierarchy().map_err(|error| match error {
            HierarchyError::Loop(id) => {
                DecodeError::Invalid { what: "CRUSH bucket inside itself", value: id as u64 }
            }
            HierarchyError::TooLarge(id) => DecodeError::Invalid {
                what: "CRUSH bucket nested too deeply or linked too often",
                value: id as u64,
            },
        })?;
        self.max_devices = self.devices_end();
        let classified = self.item_classes.keys().next_back().copied().unwrap_or_default();
        if self.max_devices.max(classified) > DEVICES_MAX {
            let value = self.max_devices.max(classified) as u64;
            return Err(DecodeError::Invalid { what: "number of devices in a CRUSH map", value });
        }
        self.normalize_choose_args()
    }

    /// Returns the devices under an item at any depth, or the item itself if it is a device.
    #[must_use]
    pub fn devices_under(&self, item: i32) -> BTreeSet<i32> {
        let Some(bucket) = self.bucket(item) else {
            return if item >= 0 { [item].into() } else { BTreeSet::new() };
        };
        bucket.items.iter().flat_map(|item| self.devices_under(*item)).collect()
    }

    /// Returns the buckets of a type, as `CrushWrapper::get_subtree_of_type` finds them: once for each path from a root,
    /// and not below a bucket of that type or a lower one.
    #[must_use]
    pub fn subtrees_of_type(&self, type_id: i32) -> Vec<&Bucket> {
        let (mut found, mut queue) = (Vec::new(), VecDeque::from(self.roots(false)));
        while let Some(id) = queue.pop_front() {
            match self.bucket(id) {
                Some(bucket) if i32::from(bucket.type_id) == type_id => found.push(bucket),
                Some(bucket) if i32::from(bucket.type_id) > type_id => queue.extend(&bucket.items),
                Some(_) | None => {}
            }
        }
        found
    }

    /// Returns each device's share of the weight under a rule, as `CrushWrapper::get_rule_weight_osd_map` of `release`
    /// does. Up to Reef (18) each `take` step adds up to 1. The shares are NaN if all weights are 0.
    pub(crate) fn rule_shares(&self, rule: i32, release: Release) -> BTreeMap<i32, f32> {
        let roots: Vec<i32> = self.rule(rule).into_iter().flat_map(|rule| rule.take_roots()).collect();
        let mut shares = BTreeMap::new();
        for roots in roots.chunks(if release <= Release::Reef { 1 } else { usize::MAX }) {
            let links: Vec<(i32, f32)> = roots.iter().flat_map(|root| self.device_links(*root)).collect();
            let total: f32 = links.iter().map(|(_, weight)| weight).sum();
            // A device in several buckets has the weight of its last link, while all links count in the total.
            for (device, weight) in BTreeMap::from_iter(links) {
                *shares.entry(device).or_default() += weight / total;
            }
        }
        shares
    }

    /// Returns every link to a device under an item with its weight, level by level.
    fn device_links(&self, root: i32) -> Vec<(i32, f32)> {
        let (mut links, mut queue) = (Vec::new(), VecDeque::from([(root, 1)]));
        while let Some((item, weight)) = queue.pop_front() {
            match self.bucket(item) {
                Some(bucket) => queue.extend(bucket.weighted_items()),
                None if item >= 0 => links.push((item, weight as f32)),
                None => {}
            }
        }
        links
    }

    /// Returns one more than the highest device ID in any bucket or name.
    fn devices_end(&self) -> i32 {
        let items = self.all_buckets().flat_map(|bucket| bucket.items.iter().copied());
        let highest = items.chain(self.names.keys().next_back().copied()).max();
        highest.unwrap_or(-1).saturating_add(1).max(0)
    }

    /// Checks all buckets for loops, depth and node count.
    pub(super) fn check_hierarchy(&self) -> Result<(), HierarchyError> {
        let mut measures = vec![VisitState::Unknown; self.buckets.len()];
        for bucket in self.all_buckets() {
            self.measure(bucket.id, 0, &mut measures)?;
        }
        Ok(())
    }

    /// Returns the depth and node count of an item's subtree. `level` bounds the recursion.
    fn measure(
        &self,
        item: i32,
        level: u32,
        measures: &mut [VisitState],
    ) -> Result<(u32, u64), HierarchyError> {
        let (Some(slot), Some(bucket)) = (slot(item), self.bucket(item)) else {
            return Ok((0, 1));
        };
        match measures[slot] {
            VisitState::Done { depth, nodes } => return Ok((depth, nodes)),
            VisitState::InProgress => return Err(HierarchyError::Loop(item)),
            VisitState::Unknown if level > DEPTH_MAX => return Err(HierarchyError::TooLarge(item)),
            VisitState::Unknown => measures[slot] = VisitState::InProgress,
        }
        let (mut depth, mut nodes) = (0, 1);
        for item in &bucket.items {
            let (below, more) = self.measure(*item, level + 1, measures)?;
            depth = depth.max(below + 1);
            nodes += more;
            if depth > DEPTH_MAX || nodes > NODES_MAX {
                return Err(HierarchyError::TooLarge(bucket.id));
            }
        }
        measures[slot] = VisitState::Done { depth, nodes };
        Ok((depth, nodes))
    }
}

//! CRUSH: the map of devices and buckets, and the placement algorithm.
//!
//! Devices have IDs from 0, buckets from -1 downwards; both are *items*. A bucket contains items with their weights
//! (16.16 fixed point) and occupies the map's slot `-1 - id`. A bucket without a parent is a root. For each device
//! class, every bucket has a *shadow* that contains only the devices of that class.
//!
//! ```
//! use mon_osdmap::crush::{CrushMap, Location, Mapper};
//!
//! let mut map = CrushMap::of_new_cluster(1, [1, 100])?;
//! for osd in 0..6 {
//!     let host = Location::parse(&[format!("host=h{}", osd / 2), "root=default".into()])?;
//!     map.set_item(osd, 0x1_0000, &format!("osd.{osd}"), &host)?;
//! }
//! let mapper = Mapper::new(&map);
//! let all_in = [0x1_0000; 6];
//! let mut rule = mapper.rule(0, 3, 1, &all_in).ok_or("no such rule")?;
//! let osds = rule.map(4711);
//! // One of each host.
//! assert_eq!(osds.iter().map(|osd| osd / 2).sum::<i32>(), 0 + 1 + 2);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bucket;
mod choose_args;
mod codec;
mod dump;
mod edit;
mod hierarchy;
mod initial;
mod mapper;
mod rule;
mod spread;
mod tunables;

use std::collections::BTreeMap;

pub use bucket::{Alg, Bucket, Content};
pub use choose_args::{ChooseArg, ChooseArgs, DEFAULT_CHOOSE_ARGS};
pub use dump::TreeNode;
pub use edit::{
    BadLocation, ChooseStep, EditError, Location, NewRule, WeightSets, fixed_weight, is_valid_name,
};
pub(crate) use mapper::hash2;
pub use mapper::{Mapper, NONE, RuleMapper};
pub use rule::{Op, Rule, RuleType, Step};
pub use spread::RuleConstraints;
pub use tunables::Tunables;

/// The CRUSH hierarchy of a cluster, with its placement rules.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CrushMap {
    /// The buckets. Slot `i` has bucket `-1 - i`.
    pub buckets: Vec<Option<Bucket>>,
    /// The rules, indexed by ID.
    pub rules: Vec<Option<Rule>>,
    /// One more than the highest device ID.
    pub max_devices: i32,
    /// Names of bucket types. Type 0 is for devices.
    pub types: BTreeMap<i32, String>,
    /// Names of items, including shadows (`default~ssd`).
    pub names: BTreeMap<i32, String>,
    /// Names of rules.
    pub rule_names: BTreeMap<i32, String>,
    /// Retry limits and legacy behaviours of the algorithm.
    pub tunables: Tunables,
    /// The device class of each device and shadow.
    pub item_classes: BTreeMap<i32, i32>,
    /// Names of device classes.
    pub class_names: BTreeMap<i32, String>,
    /// The shadow of a bucket for each class.
    pub shadows: BTreeMap<i32, BTreeMap<i32, i32>>,
    /// Alternative weights and IDs (weight-sets), per pool or for all pools without their own.
    pub choose_args: BTreeMap<i64, ChooseArgs>,
}

impl CrushMap {
    /// Returns the bucket with this ID, or `None` for devices and free slots.
    #[must_use]
    pub fn bucket(&self, id: i32) -> Option<&Bucket> {
        self.buckets.get(slot(id)?)?.as_ref()
    }

    /// Returns all buckets, from ID -1 downwards.
    pub fn all_buckets(&self) -> impl Iterator<Item = &Bucket> {
        self.buckets.iter().flatten()
    }

    /// Returns the rule with this ID.
    #[must_use]
    pub fn rule(&self, id: i32) -> Option<&Rule> {
        self.rules.get(usize::try_from(id).ok()?)?.as_ref()
    }

    /// Looks up a device or bucket by name.
    #[must_use]
    pub fn item_named(&self, name: &str) -> Option<i32> {
        key_of(&self.names, name)
    }

    /// Looks up a bucket type by name.
    #[must_use]
    pub fn type_named(&self, name: &str) -> Option<i32> {
        key_of(&self.types, name)
    }

    /// Looks up a rule by name.
    #[must_use]
    pub fn rule_named(&self, name: &str) -> Option<i32> {
        key_of(&self.rule_names, name)
    }

    /// Looks up a device class by name.
    #[must_use]
    pub fn class_named(&self, name: &str) -> Option<i32> {
        key_of(&self.class_names, name)
    }
}

/// Returns the slot of a bucket in the map, or `None` for a device.
pub(crate) fn slot(id: i32) -> Option<usize> {
    usize::try_from(-1 - i64::from(id)).ok()
}

fn key_of(names: &BTreeMap<i32, String>, wanted: &str) -> Option<i32> {
    names.iter().find(|(_, name)| *name == wanted).map(|(id, _)| *id)
}

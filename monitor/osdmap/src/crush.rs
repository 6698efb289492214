//! CRUSH: the map of devices and buckets, and where it places things.
//!
//! Devices have ids from 0, buckets from -1 downwards; both are *items*. A bucket holds items with their
//! weights (16.16 fixed point) and sits in the map's slot `-1 - id`. A bucket that no other holds is a root.
//! For each device class there is a *shadow* of every bucket that counts the devices of that class alone.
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
pub use spread::Spread;
pub use tunables::Tunables;

/// The hierarchy of a cluster with the rules that place data in it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CrushMap {
    /// Slot `i` has bucket `-1 - i`.
    pub buckets: Vec<Option<Bucket>>,
    /// By rule id.
    pub rules: Vec<Option<Rule>>,
    /// One more than the highest device id.
    pub max_devices: i32,
    /// Names of the types of buckets; type 0 are devices.
    pub types: BTreeMap<i32, String>,
    /// Names of items, shadows (`default~ssd`) among them.
    pub names: BTreeMap<i32, String>,
    /// Names of rules.
    pub rule_names: BTreeMap<i32, String>,
    /// How hard and in which historic way items are tried.
    pub tunables: Tunables,
    /// The class of devices and of shadows.
    pub item_classes: BTreeMap<i32, i32>,
    /// Names of device classes.
    pub class_names: BTreeMap<i32, String>,
    /// The shadow of a bucket for each class.
    pub shadows: BTreeMap<i32, BTreeMap<i32, i32>>,
    /// Other weights and ids for single pools, or for all that have none of their own.
    pub choose_args: BTreeMap<i64, ChooseArgs>,
}

impl CrushMap {
    /// The bucket with this id; none for devices and free slots.
    #[must_use]
    pub fn bucket(&self, id: i32) -> Option<&Bucket> {
        self.buckets.get(slot(id)?)?.as_ref()
    }

    /// All buckets, from id -1 downwards.
    pub fn all_buckets(&self) -> impl Iterator<Item = &Bucket> {
        self.buckets.iter().flatten()
    }

    /// The rule with this id.
    #[must_use]
    pub fn rule(&self, id: i32) -> Option<&Rule> {
        self.rules.get(usize::try_from(id).ok()?)?.as_ref()
    }

    /// The device or bucket of this name.
    #[must_use]
    pub fn item_named(&self, name: &str) -> Option<i32> {
        key_of(&self.names, name)
    }

    /// The type of this name.
    #[must_use]
    pub fn type_named(&self, name: &str) -> Option<i32> {
        key_of(&self.types, name)
    }

    /// The rule of this name.
    #[must_use]
    pub fn rule_named(&self, name: &str) -> Option<i32> {
        key_of(&self.rule_names, name)
    }

    /// The device class of this name.
    #[must_use]
    pub fn class_named(&self, name: &str) -> Option<i32> {
        key_of(&self.class_names, name)
    }
}

/// The slot of a bucket in the map; none for a device.
pub(crate) fn slot(id: i32) -> Option<usize> {
    usize::try_from(-1 - i64::from(id)).ok()
}

fn key_of(names: &BTreeMap<i32, String>, wanted: &str) -> Option<i32> {
    names.iter().find(|(_, name)| *name == wanted).map(|(id, _)| *id)
}

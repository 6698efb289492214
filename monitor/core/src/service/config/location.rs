//! The CRUSH location of a daemon or client, for masks such as `osd/host:X` and `osd/class:ssd`.
//!
//! As in ceph-mon, an OSD has the location of its own CRUSH item. Any other entity has the location of the bucket
//! with its host name: masks for the buckets above that one match, but `host:NAME` itself does not.

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_osdmap::crush::CrushMap;
use mon_types::entity::{EntityName, EntityType};

/// The CRUSH location and device class of an entity.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct EntityLocation {
    /// Names of the buckets above the entity, by type.
    pub(super) location: BTreeMap<String, String>,
    pub(super) device_class: String,
}

/// An index of the committed CRUSH map, so that locating thousands of sessions does not search it for each.
#[derive(Debug, Default)]
pub(crate) struct CrushIndex {
    crush: Option<Arc<CrushMap>>,
    parents: BTreeMap<i32, i32>,
    buckets: BTreeMap<String, i32>,
}

impl CrushIndex {
    /// Rebuilds the index if the CRUSH map changed. Returns whether it did.
    pub(crate) fn update(&mut self, crush: &Arc<CrushMap>) -> bool {
        if self.crush.as_ref().is_some_and(|known| Arc::ptr_eq(known, crush)) {
            return false;
        }
        *self = Self { crush: Some(crush.clone()), ..Self::default() };
        for bucket in crush.all_buckets().filter(|bucket| !crush.is_shadow(bucket.id)) {
            self.buckets.extend(crush.names.get(&bucket.id).map(|name| (name.clone(), bucket.id)));
            for item in &bucket.items {
                self.parents.entry(*item).or_insert(bucket.id);
            }
        }
        true
    }

    /// Returns the location of an entity that runs on `host`.
    pub(crate) fn locate(&self, entity: &EntityName, host: &str) -> EntityLocation {
        let osd = entity.id.parse().ok().filter(|id| entity.kind == EntityType::Osd && *id >= 0);
        let class = osd.and_then(|osd| self.crush.as_ref()?.class_of(osd));
        let item = osd.filter(|osd| self.parents.contains_key(osd));
        EntityLocation {
            location: item.map_or_else(|| self.host_location(host), |osd| self.location(osd)),
            device_class: class.unwrap_or_default().into(),
        }
    }

    pub(super) fn host_location(&self, host: &str) -> BTreeMap<String, String> {
        self.buckets.get(host).map(|bucket| self.location(*bucket)).unwrap_or_default()
    }

    /// Returns the buckets above an item, from its parent up.
    pub(crate) fn ancestors(&self, item: i32) -> impl Iterator<Item = i32> {
        std::iter::successors(self.parents.get(&item), |id| self.parents.get(id)).copied()
    }

    fn location(&self, item: i32) -> BTreeMap<String, String> {
        self.crush.as_ref().map(|crush| crush.location(self.ancestors(item))).unwrap_or_default()
    }
}

//! Health checks for OSDs that are in but down, and for hosts, racks and other buckets that are entirely down.

use std::collections::BTreeMap;

use mon_osdmap::osd::OsdState;
use mon_osdmap::{OsdId, OsdMap};
use mon_types::health::{HealthCheckMap, Severity};

use super::add_check;
use crate::service::checks::DETAIL_MAX;

pub(super) fn checks(checks: &mut HealthCheckMap, map: &OsdMap) {
    let down: Vec<OsdId> = map
        .existing()
        .filter(|(_, osd)| osd.is_in() && !osd.is_up() && !osd.state.contains(OsdState::NEW))
        .map(|(id, _)| id)
        .collect();
    if !down.is_empty() {
        let hierarchy = Hierarchy::new(map);
        let line = |id: &OsdId| format!("osd.{id} ({}) is down", hierarchy.format_location(id.0));
        // After a power outage there are thousands of these in every epoch. Lines that are not shown are only
        // counted.
        let mut lines: Vec<_> = down.iter().take(DETAIL_MAX).map(line).collect();
        lines.resize(down.len(), String::new());
        add_check(checks, "OSD_DOWN", Severity::Warning, lines, |count| format!("{count} osds down"));
        hierarchy.check_down_subtrees(checks, &down);
    }
    let orphans = map
        .crush
        .names
        .range(0..)
        .map(|(id, _)| OsdId(*id))
        .filter(|id| !map.exists(*id) && (id.0 as usize) < map.osds.len());
    let lines = orphans.map(|id| format!("osd.{id} exists in crush map but not in osdmap")).collect();
    add_check(checks, "OSD_ORPHAN", Severity::Warning, lines, |count| {
        format!("{count} osds exist in the crush map but not in the osdmap")
    });
}

/// The CRUSH hierarchy, with an index of each item's parent.
struct Hierarchy<'a> {
    map: &'a OsdMap,
    parents: BTreeMap<i32, i32>,
}

impl<'a> Hierarchy<'a> {
    fn new(map: &'a OsdMap) -> Self {
        let mut parents = BTreeMap::new();
        let real = map.crush.all_buckets().filter(|bucket| !map.crush.is_shadow(bucket.id));
        for bucket in real {
            for item in &bucket.items {
                parents.entry(*item).or_insert(bucket.id);
            }
        }
        Self { map, parents }
    }

    fn ancestors(&self, item: i32) -> impl Iterator<Item = i32> {
        std::iter::successors(self.parents.get(&item).copied(), |at| self.parents.get(at).copied())
    }

    fn type_and_name(&self, bucket: i32) -> (&str, &str) {
        let crush = &self.map.crush;
        let kind = crush.bucket(bucket).and_then(|bucket| crush.types.get(&bucket.type_id.into()));
        let name = crush.names.get(&bucket);
        (kind.map_or("", String::as_str), name.map_or("", String::as_str))
    }

    /// Whether a bucket has the highest type, which is usually `root`.
    fn has_top_type(&self, bucket: i32) -> bool {
        let crush = &self.map.crush;
        crush.bucket(bucket).map(|bucket| i32::from(bucket.type_id))
            == crush.types.keys().next_back().copied()
    }

    /// Formats an item's CRUSH location: `root=default,host=a`.
    fn format_location(&self, item: i32) -> String {
        let mut all: Vec<String> = self
            .ancestors(item)
            .map(|bucket| {
                let (kind, name) = self.type_and_name(bucket);
                format!("{kind}={name}")
            })
            .collect();
        all.reverse();
        all.join(",")
    }

    /// Whether no OSD under an item is up. The search stops at the first one that is, and records the result for each
    /// item that it reaches. So, as in Ceph, an empty bucket is reported only if a search passes it.
    fn is_down(&self, item: i32, visited: &mut BTreeMap<i32, bool>) -> bool {
        if let Some(is_down) = visited.get(&item) {
            return *is_down;
        }
        let is_down = match self.map.crush.bucket(item) {
            Some(bucket) => bucket.items.iter().all(|item| self.is_down(*item, visited)),
            None => !self.map.is_up(OsdId(item)),
        };
        visited.insert(item, is_down);
        is_down
    }

    fn check_down_subtrees(&self, checks: &mut HealthCheckMap, down: &[OsdId]) {
        let mut visited = BTreeMap::new();
        for osd in down {
            if visited.contains_key(&osd.0) {
                continue;
            }
            for bucket in self.ancestors(osd.0) {
                // As in Ceph, the search ends at a root, even if that was linked under another bucket.
                if !self.is_down(bucket, &mut visited) || self.has_top_type(bucket) {
                    break;
                }
            }
        }
        let mut types: BTreeMap<u16, Vec<i32>> = BTreeMap::new();
        for (id, _) in visited.range(..0).rev().filter(|(_, is_down)| **is_down) {
            if let Some(bucket) = self.map.crush.bucket(*id) {
                types.entry(bucket.type_id).or_default().push(*id);
            }
        }
        for buckets in types.values() {
            self.add_type_check(checks, buckets);
        }
    }

    /// Adds the check for one bucket type, such as `OSD_HOST_DOWN`.
    fn add_type_check(&self, checks: &mut HealthCheckMap, buckets: &[i32]) {
        let Some((kind, _)) = buckets.first().map(|bucket| self.type_and_name(*bucket)) else { return };
        let mut all = 0;
        let lines = buckets.iter().map(|bucket| {
            let count = self.map.crush.devices_under(*bucket).len();
            all += count;
            let (_, name) = self.type_and_name(*bucket);
            // A root has no location to print.
            let location = if self.has_top_type(*bucket) {
                String::new()
            } else {
                format!(" ({})", self.format_location(*bucket))
            };
            format!("{kind} {name}{location} ({count} osds) is down")
        });
        let lines: Vec<String> = lines.collect();
        let plural = if lines.len() > 1 { "s" } else { "" };
        let code = format!("OSD_{}_DOWN", kind.to_uppercase());
        add_check(checks, &code, Severity::Warning, lines, |count| {
            format!("{count} {kind}{plural} ({all} osds) down")
        });
    }
}

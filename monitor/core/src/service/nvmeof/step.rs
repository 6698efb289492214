//! One change of a gateway group, on a copy that enters the round if it differs.

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_options::opt;
use mon_types::addr::EntityAddr;
use mon_types::id::MapEpoch;
use mon_types::nvmeof::{AnaGroup, Gateway, Group, GroupKey, Path};

use super::{Tracked, current, edit};
use crate::service::{Round, View, osd};

/// A group that is being changed.
pub(super) struct Step<'a> {
    pub(super) view: View<'a>,
    pub(super) group: Group,
    /// The addresses to blocklist in the next OSD map epoch.
    pub(super) blocklist: Vec<EntityAddr>,
    tracked: BTreeMap<String, Tracked>,
}

/// Runs `change` on a group, which is created with its first gateway and removed with its last. The group's epoch rises
/// if a gateway's state changes.
pub(super) fn run<T>(round: &mut Round<'_>, key: &GroupKey, change: impl FnOnce(&mut Step<'_>) -> T) -> T {
    let before = current(round).groups.get(key).cloned().unwrap_or_default();
    let tracked = round.live.nvmeof.groups.remove(key).unwrap_or_default();
    let mut step = Step { view: round.view, group: Group::clone(&before), blocklist: Vec::new(), tracked };
    // A gateway that has sent this leader no beacon yet gets the full grace period.
    for (id, _) in before.gateways.iter().filter(|(_, gateway)| gateway.is_available()) {
        step.tracked(id).last_beacon.get_or_insert(round.now.mono);
    }
    let result = change(&mut step);
    let Step { mut group, blocklist, mut tracked, .. } = step;
    tracked.retain(|id, _| group.gateways.contains_key(id));
    if !tracked.is_empty() {
        round.live.nvmeof.groups.insert(key.clone(), tracked);
    }
    if !blocklist.is_empty() {
        let until =
            osd::add_secs(round.blocklist_start(), round.option(opt::MON_OSD_BLOCKLIST_DEFAULT_EXPIRE));
        osd::blocklist_addrs(round, blocklist, until);
    }
    if group == *before {
        return result;
    }
    let map = edit(round);
    group.epoch = Some(match group.epoch {
        Some(epoch) if has_new_states(&before, &group) => epoch.next(),
        Some(epoch) => epoch,
        None => map.epoch,
    });
    // A ceph-mon that leads next then waits for beacons before it completes a failback.
    group.gateways.values_mut().for_each(|gateway| gateway.has_current_epoch = false);
    match group.gateways.is_empty() {
        true => map.groups.remove(key),
        false => map.groups.insert(key.clone(), Arc::new(group)),
    };
    result
}

/// Whether a gateway's availability has changed, or its state for an ANA group.
fn has_new_states(before: &Group, after: &Group) -> bool {
    before.gateways.iter().any(|(id, old)| {
        after.gateways.get(id).is_none_or(|new| {
            new.availability != old.availability
                || old.paths.iter().any(|(ana, path)| new.state(*ana) != path.state)
        })
    })
}

impl Step<'_> {
    pub(super) fn gateway(&mut self, id: &str) -> Option<&mut Gateway> {
        self.group.gateways.get_mut(id)
    }

    pub(super) fn tracked(&mut self, id: &str) -> &mut Tracked {
        self.tracked.entry(id.into()).or_default()
    }

    /// Returns the IDs of the gateways for which `is_wanted` holds.
    pub(super) fn find(&self, is_wanted: impl Fn(&Gateway) -> bool) -> Vec<String> {
        self.group
            .gateways
            .iter()
            .filter(|(_, gateway)| is_wanted(gateway))
            .map(|(id, _)| id.clone())
            .collect()
    }

    /// Returns a copy of a gateway's paths.
    pub(super) fn paths(&self, id: &str) -> BTreeMap<AnaGroup, Path> {
        self.group.gateways.get(id).map(|gateway| gateway.paths.clone()).unwrap_or_default()
    }

    /// Returns the epoch that has the blocklist entries of this step.
    pub(super) fn next_osd_epoch(&self) -> MapEpoch {
        self.view.maps.osd.map.epoch.next()
    }
}

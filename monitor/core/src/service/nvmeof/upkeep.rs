//! The leader's periodic work: timeouts, ANA groups that nobody serves, deleted gateways, and the end of a disaster.

use mon_options::opt;
use mon_types::features::MonFeatures;
use mon_types::nvmeof::{Availability, FEATURE_BEACON_DIFF, Gateway, Group, GroupKey, PathState};

use super::failover::{has_expired_timer, is_settled, load};
use super::step::{self, Step};
use super::{current, edit};
use crate::service::{Round, View};

pub(super) fn run(round: &mut Round<'_>) {
    // ceph-mon does not serve reads from a service that has no version.
    if round.maps.nvmeof.versions.last.0 == 0 {
        edit(round);
    }
    if has_beacon_diff(round) && current(round).features_ever & FEATURE_BEACON_DIFF == 0 {
        let map = edit(round);
        map.features_ever |= FEATURE_BEACON_DIFF;
        map.features |= FEATURE_BEACON_DIFF;
    }
    if !std::mem::take(&mut round.live.nvmeof.is_tick_due) {
        return;
    }
    check_beacon_timeouts(round);
    for key in groups(round, |_| true) {
        step::run(round, &key, |step| {
            step.expire_timers();
            step.remove_deleted();
            step.assign_orphans();
            step.recover_location();
        });
    }
    let map = round.next.nvmeof.as_ref().unwrap_or(&round.view.maps.nvmeof.map);
    round.live.nvmeof.groups.retain(|key, _| map.groups.contains_key(key));
}

/// Whether every member of the quorum knows beacon diffs, and with them locations.
pub(super) fn has_beacon_diff(view: &View<'_>) -> bool {
    view.quorum.is_some_and(|quorum| quorum.mon_features.contains(MonFeatures::NVMEOF_BEACON_DIFF))
}

/// Fails the gateways whose beacons have timed out.
pub(super) fn check_beacon_timeouts(round: &mut Round<'_>) {
    let (now, grace) = (round.now.mono, round.option(opt::MON_NVMEOFGW_BEACON_GRACE));
    let tracker = &mut round.live.nvmeof;
    // If the last check was too long ago, this monitor may have missed beacons.
    let is_late =
        tracker.checked.replace(now).is_some_and(|at| now - at > 2 * round.view.settings.tick_interval);
    let mut silent = Vec::new();
    for (key, group) in &mut tracker.groups {
        for (id, last_beacon) in group.iter_mut().filter_map(|(id, it)| Some((id, it.last_beacon.as_mut()?)))
        {
            if is_late {
                *last_beacon = now;
            } else if now - *last_beacon > grace {
                silent.push((key.clone(), id.clone()));
            }
        }
    }
    for (key, id) in silent {
        step::run(round, &key, |step| step.stop_serving(&id, Availability::Unavailable));
    }
}

pub(super) fn expire_timers(round: &mut Round<'_>) {
    let now = round.now;
    for key in groups(round, |group| group.gateways.values().any(|it| has_expired_timer(it, now))) {
        step::run(round, &key, |step| step.expire_timers());
    }
}

fn groups(round: &Round<'_>, is_wanted: impl Fn(&Group) -> bool) -> Vec<GroupKey> {
    current(round).groups.iter().filter(|(_, group)| is_wanted(group)).map(|(key, _)| key.clone()).collect()
}

impl Step<'_> {
    /// Removes one deleted gateway whose ANA group no namespace uses any more.
    fn remove_deleted(&mut self) {
        let is_deleted = |gateway: &Gateway| gateway.availability == Availability::Deleting;
        for id in self.find(is_deleted) {
            let now = self.view.now.mono;
            self.tracked(&id).deleted_at.get_or_insert(now);
        }
        let witness = self.group.gateways.values().find(|it| it.is_available() && !it.subsystems.is_empty());
        let Some(witness) = witness else { return };
        let unused =
            self.find(|it| is_deleted(it) && witness.namespaces().all(|used| used.ana_group() != it.own));
        if let Some(id) = unused.first() {
            self.remove(id);
        }
    }

    /// Removes a gateway and its ANA group.
    pub(super) fn remove(&mut self, id: &str) {
        let Some(removed) = self.group.gateways.remove(id) else { return };
        self.group.gateways.values_mut().for_each(|gateway| _ = gateway.paths.remove(&removed.own));
        self.forget_empty_locations();
    }

    pub(super) fn forget_empty_locations(&mut self) {
        let Group { gateways, disasters, .. } = &mut self.group;
        disasters.retain(|location, _| gateways.values().any(|gateway| gateway.location == *location));
    }

    /// Catches up on the failovers and failbacks that were not possible when they were due.
    fn assign_orphans(&mut self) {
        for id in self.find(|_| true) {
            let Some(gateway) = self.group.gateways.get(&id) else { continue };
            let own = gateway.own;
            if !gateway.is_available() || self.group.disasters.get(&gateway.location) == Some(&false) {
                self.fail_over(&id, own);
            } else if gateway.state(own) == PathState::Standby {
                self.fail_back(&id);
            }
        }
    }

    /// After `disaster-clear`, moves the ANA groups of a location's unavailable gateways to its available ones.
    fn recover_location(&mut self) {
        let recovering = self.group.disasters.iter().find(|(_, is_recovering)| **is_recovering);
        let Some(location) = recovering.map(|(location, _)| location.clone()) else { return };
        let local = |group: &Group| -> Vec<(String, Gateway)> {
            let all = group.gateways.iter().filter(|(_, gateway)| gateway.location == location);
            all.map(|(id, gateway)| (id.clone(), gateway.clone())).collect()
        };
        let gateways = local(&self.group);
        if gateways.iter().map(|(_, gateway)| load(gateway)).sum::<usize>() >= gateways.len() {
            self.group.disasters.remove(&location);
            return;
        }
        let serving = gateways.iter().filter(|(_, gateway)| load(gateway) > 0);
        let Some((target, _)) = serving.min_by_key(|(_, gateway)| load(gateway)) else { return };
        let stranded =
            gateways.iter().filter(|(_, gateway)| !gateway.is_available()).find_map(|(_, owner)| {
                let holders =
                    self.find(|it| it.state(owner.own) == PathState::Active && it.location != location);
                Some((holders.into_iter().next()?, owner.own))
            });
        if let Some((holder, ana)) = stranded.filter(|_| gateways.iter().all(|(_, it)| is_settled(it))) {
            self.start_failback(&holder, target, ana);
        }
    }
}

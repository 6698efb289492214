//! Failover and failback of ANA groups. No ANA group is optimized on two gateways in any epoch.
//!
//! ```text
//! failover   successor:  Standby -> AwaitingBlocklist -> Active    once it reports the OSD map epoch
//! failback   holder:     Active -> Releasing -> Standby            after 3 s, once both report the group's epoch
//!            owner:      Standby -> AwaitingFailback -> Active
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrText;
use mon_types::id::MapEpoch;
use mon_types::nvmeof::PathState::{Active, AwaitingBlocklist, AwaitingFailback, Idle, Releasing, Standby};
use mon_types::nvmeof::{AnaGroup, Availability, Gateway, PathState, Timer};

use super::step::Step;
use crate::bug::{self, Bug};
use crate::now::Now;

/// How long a successor may take to get the OSD map, before it counts as failed too.
const BLOCKLIST_TIMEOUT_SECS: u8 = 30;
/// How long a gateway gets to complete its I/O on an ANA group that it releases.
const RELEASE_SECS: u8 = 3;

impl Step<'_> {
    /// Marks a gateway unavailable, and moves its ANA groups. Its process must restart before it serves again.
    pub(super) fn fail(&mut self, id: &str) {
        let now = self.view.now.mono;
        let Some(gateway) = self.gateway(id) else { return };
        if gateway.availability != Availability::Deleting {
            gateway.availability = Availability::Unavailable;
        }
        gateway.has_started = false;
        let tracked = self.tracked(id);
        (tracked.failed_at, tracked.sequence) = (Some(now), 0);
        for (ana, path) in self.paths(id) {
            self.release(id, ana);
            if matches!(path.state, Active | Releasing) {
                self.tracked(id).served.insert(ana);
            }
            if path.state == Active {
                self.fail_over(id, ana);
            }
        }
    }

    /// Takes all ANA groups from a gateway that runs but cannot serve. The next tick moves them.
    pub(super) fn suspend(&mut self, id: &str) {
        let Some(gateway) = self.gateway(id) else { return };
        gateway.availability = Availability::Created;
        self.paths(id).into_keys().for_each(|ana| self.release(id, ana));
    }

    /// Handles a beacon of a gateway that can serve.
    pub(super) fn keep_alive(&mut self, id: &str, osd_epoch: MapEpoch) {
        let Some(gateway) = self.gateway(id) else { return };
        if std::mem::replace(&mut gateway.availability, Availability::Available) != Availability::Available {
            let delay = self.view.option(opt::MON_NVMEOFGW_FAILBACK_DELAY);
            self.tracked(id).failback_at = self.view.now.mono.saturating_add(delay);
            return self.fail_back(id);
        }
        for (ana, path) in self.paths(id) {
            if path.state == AwaitingBlocklist && path.osd_epoch <= osd_epoch {
                self.set_state(id, ana, Active);
            }
        }
    }

    /// Pauses the failovers of all gateways.
    pub(super) fn pause_failovers(&mut self, length: Duration) {
        for id in self.find(|_| true) {
            self.tracked(&id).failover_at = self.view.now.mono.saturating_add(length);
        }
    }

    /// Gives an ANA group that nobody serves to the least loaded gateway, if there is one.
    pub(super) fn fail_over(&mut self, failed: &str, ana: AnaGroup) {
        // After a restore, nobody can be blocklisted until the OSD map continues.
        let now = self.view.now.mono;
        let is_paused = self.tracked(failed).failover_at > now || self.view.maps.osd.is_paused();
        let is_taken = |it: &Gateway| matches!(it.state(ana), Active | AwaitingBlocklist | AwaitingFailback);
        if is_paused || !self.find(is_taken).is_empty() {
            return;
        }
        let Some(successor) = self.choose_successor(failed) else { return };
        let must_wait = self.fence(failed) | self.fence_holders(ana);
        self.set_state(&successor, ana, if must_wait { AwaitingBlocklist } else { Active });
    }

    /// Gives an available gateway its own ANA group, without a release if nobody has it.
    pub(super) fn fail_back(&mut self, id: &str) {
        let Some(Gateway { own, location, .. }) = self.group.gateways.get(id).cloned() else { return };
        let now = self.view.now.mono;
        if self.tracked(id).failback_at > now {
            return;
        }
        let is_in_disaster = self.group.disasters.get(&location) == Some(&false);
        let may_release =
            |it: &Gateway| it.state(own) == Active && (!is_in_disaster || it.location == location);
        if let Some(holder) = self.find(may_release).first() {
            self.start_failback(holder, id, own);
        } else if !is_in_disaster && self.find(|it| it.state(own) != Standby).is_empty() {
            let must_wait = !self.view.maps.osd.is_paused() && self.fence_holders(own);
            self.set_state(id, own, if must_wait { AwaitingBlocklist } else { Active });
        }
    }

    pub(super) fn start_failback(&mut self, holder: &str, target: &str, ana: AnaGroup) {
        if bug::is_on(Bug::FailbackWithoutRelease) {
            return self.set_state(target, ana, Active);
        }
        self.set_state(holder, ana, Releasing);
        self.set_state(target, ana, AwaitingFailback);
    }

    /// Completes the failbacks whose time is up, and fails the successors whose time is up. Restarts timers that cannot be right.
    pub(super) fn expire_timers(&mut self) {
        for id in self.find(|gateway| has_expired_timer(gateway, self.view.now)) {
            for (ana, path) in self.paths(&id) {
                let now = self.view.now;
                if let Some(timer) = path.timer.filter(|timer| is_of_a_later_clock(*timer, now))
                    && let Some(path) = self.gateway(&id).and_then(|gateway| gateway.paths.get_mut(&ana))
                {
                    path.timer = Some(start_timer(timer.length_secs, now));
                }
                if !path.timer.is_some_and(|timer| is_expired(timer, now)) {
                    continue;
                }
                match self.group.gateways.get(&id).map(|gateway| gateway.state(ana)) {
                    Some(Releasing) => self.complete_failback(&id, ana),
                    Some(AwaitingBlocklist) => self.fail(&id),
                    Some(state @ (Idle | Standby | Active | AwaitingFailback)) => {
                        self.set_state(&id, ana, state)
                    }
                    None => {}
                }
            }
        }
    }

    fn complete_failback(&mut self, holder: &str, ana: AnaGroup) {
        if let Some(target) = self.find(|gateway| gateway.state(ana) == AwaitingFailback).first() {
            let epoch = self.group.epoch;
            if [holder, target.as_str()].iter().any(|id| self.tracked(id).group_epoch != epoch) {
                return;
            }
            self.set_state(target, ana, Active);
        }
        self.set_state(holder, ana, Standby);
    }

    /// Makes a gateway a standby for an ANA group, and cancels a failback from it.
    pub(super) fn release(&mut self, id: &str, ana: AnaGroup) {
        if self.gateway(id).is_some_and(|gateway| gateway.state(ana) == Releasing) {
            for target in self.find(|gateway| gateway.state(ana) == AwaitingFailback) {
                self.set_state(&target, ana, Standby);
            }
        }
        self.set_state(id, ana, Standby);
    }

    /// Chooses among the gateways of the same location, if any is available. One that is in a transition is no choice.
    fn choose_successor(&self, failed: &str) -> Option<String> {
        let location = &self.group.gateways.get(failed)?.location;
        let is_usable = |it: &Gateway| it.is_available() && !self.group.disasters.contains_key(&it.location);
        let usable = || self.group.gateways.iter().filter(|(_, gateway)| is_usable(gateway));
        let has_neighbor = usable().any(|(_, gateway)| gateway.location == *location);
        let candidates = usable().filter(|(_, gateway)| !has_neighbor || gateway.location == *location);
        let settled = candidates.filter(|(_, gateway)| is_settled(gateway));
        settled.min_by_key(|(_, gateway)| load(gateway)).map(|(id, _)| id.clone())
    }

    /// Blocklists the RADOS clients of a failed or deleted gateway. Returns whether its successor must wait for the next OSD
    /// map. That also holds for further ANA groups that move in this step.
    fn fence(&mut self, id: &str) -> bool {
        let Some(gateway) = self.group.gateways.get_mut(id) else { return false };
        // An available gateway gets here if its location is in a disaster. It does not serve the ANA group.
        let is_running = matches!(gateway.availability, Availability::Created | Availability::Available);
        if is_running || bug::is_on(Bug::GatewayNotBlocklisted) {
            return false;
        }
        let known = gateway.namespaces().filter(|it| gateway.paths.contains_key(&it.ana_group()));
        let clients: BTreeSet<&str> = known.map(|namespace| namespace.client.as_str()).collect();
        self.blocklist
            .extend(clients.into_iter().filter_map(|it| Some(AddrText::scan(it)?.0.typed_by_port())));
        gateway.subsystems = Default::default();
        !self.blocklist.is_empty()
    }

    /// Calls [`Self::fence`] for the gateways that failed while they served an ANA group. They are not blocklisted yet if
    /// failovers were paused, or if there was no successor.
    fn fence_holders(&mut self, ana: AnaGroup) -> bool {
        let mut must_wait = false;
        for id in self.find(|_| true) {
            must_wait |= self.tracked(&id).served.contains(&ana) && self.fence(&id);
        }
        must_wait
    }

    /// Sets a state, and starts or stops its timer.
    fn set_state(&mut self, id: &str, ana: AnaGroup, state: PathState) {
        let (now, osd_epoch) = (self.view.now, self.next_osd_epoch());
        let Some(path) = self.gateway(id).and_then(|gateway| gateway.paths.get_mut(&ana)) else { return };
        path.state = state;
        path.timer = path.timer.map(|timer| Timer { running: 0, ..timer });
        match state {
            Releasing => path.timer = Some(start_timer(RELEASE_SECS, now)),
            AwaitingBlocklist => {
                (path.timer, path.osd_epoch) = (Some(start_timer(BLOCKLIST_TIMEOUT_SECS, now)), osd_epoch)
            }
            Active => path.osd_epoch = MapEpoch(0),
            Idle | Standby | AwaitingFailback => {}
        }
    }
}

/// Whether a gateway takes part in no failover or failback.
pub(super) fn is_settled(gateway: &Gateway) -> bool {
    gateway.paths.values().all(|path| matches!(path.state, Idle | Standby | Active))
}

/// Returns the number of a gateway's active ANA groups.
pub(super) fn load(gateway: &Gateway) -> usize {
    gateway.paths.values().filter(|path| path.state == Active).count()
}

/// Whether a timer of a gateway has expired, or must be restarted.
pub(super) fn has_expired_timer(gateway: &Gateway, now: Now) -> bool {
    gateway
        .paths
        .values()
        .filter_map(|path| path.timer)
        .any(|timer| is_expired(timer, now) || is_of_a_later_clock(timer, now))
}

fn start_timer(length_secs: u8, now: Now) -> Timer {
    Timer { running: 1, length_secs, end_ms: wall_ms(now) + 1000 * u64::from(length_secs) }
}

/// The map has wall-clock times. A timer from a leader whose clock was ahead would stall its ANA group for the difference.
fn is_of_a_later_clock(timer: Timer, now: Now) -> bool {
    timer.running != 0 && timer.end_ms > start_timer(timer.length_secs.saturating_add(1), now).end_ms
}

fn is_expired(timer: Timer, now: Now) -> bool {
    timer.running != 0 && timer.end_ms <= wall_ms(now)
}

fn wall_ms(now: Now) -> u64 {
    now.wall.to_duration().as_millis() as u64
}

//! Beacons of gateways, and how they change the map.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::caps::Access;
use mon_types::encode::Encode;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::{MNVMeofGwBeacon, MNVMeofGwMap};
use mon_types::nvmeof::{AnaGroup, Availability, Change, Gateway, Subsystem};

use super::step::{self, Step};
use super::{current, entry, is_supported, upkeep};
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, log};

/// Limits for the subsystems of one gateway. Every epoch stores those of all gateways.
const SUBSYSTEMS_MAX: usize = 2048;
const SUBSYSTEM_BYTES_MAX: usize = 1 << 20;
/// How long failovers pause for a gateway to resend its subsystems.
const RESEND_PAUSE: Duration = Duration::from_secs(7);

/// What a beacon leads to, besides changes of the map.
enum Outcome {
    NoReply,
    /// The gateway gets its entry.
    Entry,
    /// The gateway gets its entry, and must resend its subsystems.
    Gap,
    /// The beacon is dropped, because the subsystems exceed a limit.
    TooLarge,
}

/// Handles a beacon. It needs the same caps as the subscription.
pub(super) fn prepare(round: &mut Round<'_>, requester: &Requester, beacon: &MNVMeofGwBeacon) -> Prepared {
    if !requester.may("mon", Access::READ) || !is_supported(round) {
        return Prepared::Unchanged(Answer::Nothing);
    }
    upkeep::check_beacon_timeouts(round);
    let reply = reply(round, requester, beacon);
    let answer = reply.map_or(Answer::Nothing, |reply| Answer::Message(Box::new(reply.into())));
    if round.next.nvmeof.is_some() { Prepared::Changed(answer) } else { Prepared::Unchanged(answer) }
}

fn reply(round: &mut Round<'_>, requester: &Requester, beacon: &MNVMeofGwBeacon) -> Option<MNVMeofGwMap> {
    let MNVMeofGwBeacon { id, group: key, .. } = beacon;
    let is_starting = beacon.availability == Availability::Created;
    let Some(known) = current(round).groups.get(key).and_then(|group| group.gateways.get(id)) else {
        return is_starting.then(MNVMeofGwMap::default);
    };
    if known.availability == Availability::Deleting {
        return None;
    }
    let (known, addrs) = (known.clone(), entry::address_of(requester));
    let (outcome, sequence) = step::run(round, key, |step| {
        let outcome = match is_starting {
            true => step.handle_start(&known, addrs, beacon),
            false => step.handle_report(&known, addrs, beacon),
        };
        (outcome, step.tracked(id).sequence)
    });
    upkeep::expire_timers(round);
    match outcome {
        Outcome::NoReply => None,
        Outcome::Entry | Outcome::Gap => {
            let has_gap = matches!(outcome, Outcome::Gap);
            Some(entry::message(current(round), key, id, &entry::template(requester, sequence, has_gap)))
        }
        Outcome::TooLarge => {
            if !step::run(round, key, |step| std::mem::replace(&mut step.tracked(id).is_reported, true)) {
                let text = format!(
                    "dropping the beacons of NVMe-oF gateway {id}: the limits are {SUBSYSTEMS_MAX} subsystems with \
                     {SUBSYSTEM_BYTES_MAX} bytes in all"
                );
                log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
            }
            None
        }
    }
}

impl Step<'_> {
    /// Handles a beacon of a new process, which has no entry yet.
    fn handle_start(&mut self, known: &Gateway, addrs: AddrVec, beacon: &MNVMeofGwBeacon) -> Outcome {
        let (id, now) = (beacon.id.as_str(), self.view.now.mono);
        let pause = self.view.option(opt::MON_NVMEOFGW_SKIP_FAILOVERS_INTERVAL);
        // After a quick restart the other gateways are probably restarted too, as by a redeployment.
        let grace = self.view.option(opt::MON_NVMEOFGW_BEACON_GRACE);
        let was_brief = self.tracked(id).failed_at.is_some_and(|at| (now - at).saturating_add(grace) < pause);
        if known.is_available() || (!known.has_started && was_brief) {
            self.pause_failovers(pause);
        }
        self.suspend(id);
        if !known.has_started {
            self.set_address(id, addrs);
        }
        if let Some(gateway) = self.gateway(id) {
            (gateway.has_started, gateway.subsystems) = (true, Arc::default());
        }
        let tracked = self.tracked(id);
        tracked.served.clear();
        (tracked.last_beacon, tracked.sequence) = (Some(now), beacon.sequence.unwrap_or(tracked.sequence));
        Outcome::Entry
    }

    /// Handles a beacon of a process that has its entry.
    fn handle_report(&mut self, known: &Gateway, addrs: AddrVec, beacon: &MNVMeofGwBeacon) -> Outcome {
        let id = beacon.id.as_str();
        if known.availability == Availability::Unavailable && !known.has_started {
            // The process has outlived its failover. The reply lacks its entry, so it exits.
            return Outcome::Entry;
        }
        let last = self.tracked(id).sequence;
        if beacon.sequence.is_some_and(|next| next != last.wrapping_add(1) && (next, last) != (0, 0)) {
            if beacon.availability == Availability::Available {
                self.pause_failovers(RESEND_PAUSE);
            }
            // The gateway continues with 1, which tells its complete list from a late beacon with only changes.
            self.tracked(id).sequence = 0;
            self.stop_serving(id, Availability::Created);
            return Outcome::Gap;
        }
        let is_complete = beacon.sequence.is_none() || last == 0;
        let Some(subsystems) = apply(&known.subsystems, &beacon.subsystems, is_complete) else {
            return Outcome::TooLarge;
        };
        let has_changed = subsystems != known.subsystems;
        let has_listener = subsystems.iter().any(|subsystem| !subsystem.listeners.is_empty());
        self.set_address(id, addrs);
        if let Some(gateway) = self.gateway(id) {
            match beacon.sequence {
                Some(_) => gateway.clients = Arc::default(),
                None if has_changed => gateway.clients = clients(&subsystems).into(),
                None => {}
            }
            gateway.subsystems = subsystems;
        }
        let now = self.view.now.mono;
        let tracked = self.tracked(id);
        (tracked.sequence, tracked.group_epoch) = (beacon.sequence.unwrap_or(last), Some(beacon.group_epoch));
        if known.is_disabled || !has_listener {
            self.stop_serving(id, Availability::Created);
        } else if has_changed || beacon.availability == Availability::Available {
            let count = tracked.beacons;
            (tracked.last_beacon, tracked.beacons) = (Some(now), count + 1);
            self.keep_alive(id, beacon.osd_epoch);
            if !count.is_multiple_of(self.view.option(opt::MON_NVMEOFGW_BEACONS_TILL_ACK).unsigned_abs()) {
                return Outcome::NoReply;
            }
        } else {
            self.stop_serving(id, Availability::Unavailable);
        }
        Outcome::Entry
    }

    /// Fails or suspends a gateway, if its beacons are watched, and stops watching them.
    pub(super) fn stop_serving(&mut self, id: &str, availability: Availability) {
        match self.tracked(id).last_beacon.take() {
            Some(_) if availability == Availability::Created => self.suspend(id),
            Some(_) => self.fail(id),
            None => {}
        }
    }

    /// Subscribers are recognized by their address, so no other gateway may keep it.
    fn set_address(&mut self, id: &str, addrs: AddrVec) {
        for (other, gateway) in &mut self.group.gateways {
            if other == id {
                gateway.addrs = addrs.clone();
            } else if gateway.addrs == addrs {
                gateway.addrs = AddrVec::default();
            }
        }
    }
}

/// Returns the subsystems after a beacon, or `None` if they exceed a limit.
fn apply(
    known: &Arc<Vec<Subsystem>>,
    reported: &[Subsystem],
    is_complete: bool,
) -> Option<Arc<Vec<Subsystem>>> {
    let is_same = if is_complete { **known == reported } else { reported.is_empty() };
    if is_same {
        return Some(known.clone());
    }
    if reported.len() > SUBSYSTEMS_MAX {
        return None;
    }
    let mut all = if is_complete { Vec::new() } else { known.to_vec() };
    for subsystem in reported {
        match (all.iter().position(|other| other.nqn == subsystem.nqn), subsystem.change) {
            (Some(at), Change::Deleted) => drop(all.remove(at)),
            (Some(at), Change::Added | Change::Changed) => all[at] = subsystem.clone(),
            (None, Change::Added | Change::Changed) => all.push(subsystem.clone()),
            (None, Change::Deleted) => {}
        }
    }
    (all.len() <= SUBSYSTEMS_MAX && all.to_bytes().len() <= SUBSYSTEM_BYTES_MAX).then(|| all.into())
}

/// Returns the RADOS clients of each ANA group, in the order of their first namespaces.
fn clients(subsystems: &[Subsystem]) -> BTreeMap<AnaGroup, Vec<String>> {
    let (mut seen, mut clients) = (BTreeSet::new(), BTreeMap::<_, Vec<_>>::new());
    for namespace in subsystems.iter().flat_map(|subsystem| &subsystem.namespaces) {
        if seen.insert((namespace.ana_number, &namespace.client)) {
            clients.entry(namespace.ana_group()).or_default().push(namespace.client.clone());
        }
    }
    clients
}

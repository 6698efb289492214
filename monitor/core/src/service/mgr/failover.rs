//! Replaces managers whose beacons stop, or whose death is proven.

use std::net::IpAddr;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::time::UTime;

use super::blocklist::blocklist;
use super::{BeaconTracker, current, edit};
use crate::bug::{self, Bug};
use crate::service::gone::is_still_dead;
use crate::service::{LocalContext, Round, log};

/// Drops or replaces managers whose beacons have timed out.
pub(super) fn check_beacon_timeouts(round: &mut Round<'_>) {
    let (now, grace) = (round.now.mono, round.settings.manager.beacon_grace);
    let map = round.next.mgr.map.as_ref().unwrap_or(&round.view.maps.mgr.map);
    let (active, known) = (map.active_gid, map.standbys.keys().copied().chain([map.active_gid]));
    let period = round.option(opt::MGR_TICK_PERIOD);
    let BeaconTracker { beacons, hosts, checked, .. } = &mut round.live.mgr;
    hosts.retain(|gid, _| beacons.contains_key(gid));
    // If the last check was too long ago, this monitor may have missed beacons.
    let is_late = checked.is_some_and(|checked| now.saturating_sub(checked) + period > grace);
    *checked = Some(now);
    if is_late {
        beacons.values_mut().for_each(|last_beacon| *last_beacon = now);
    }
    let mut timed_out = Vec::new();
    for gid in known.filter(|gid| *gid != 0) {
        // A manager that has sent this leader no beacon yet gets the full grace period.
        let last_beacon = *beacons.entry(gid).or_insert(now);
        if now.saturating_sub(last_beacon) > grace {
            timed_out.push(gid);
        }
    }
    // Drop standbys first, so that no unresponsive one takes over.
    for gid in timed_out.iter().filter(|gid| **gid != active) {
        drop_standby(round, *gid);
    }
    if timed_out.contains(&active) || is_dead_with_standby(round, active) {
        replace_unresponsive(round, None);
    } else {
        promote(round);
    }
}

/// On the leader: records that the process with this global ID has exited.
pub(crate) fn proven_dead(here: &mut LocalContext<'_>, gid: u64) {
    let (now, grace) = (here.now.mono, here.settings.manager.beacon_grace);
    let respawns = here.live.mgr.respawning.is_some_and(|(known, since)| known == gid && now < since + grace);
    if here.maps.mgr.map.active_gid == gid && !respawns {
        here.live.mgr.dead = Some((gid, now));
        here.request_upkeep();
    }
}

/// Whether the active manager is dead and the next standby is sending beacons. Promoting a dead standby would keep
/// a restarted manager from becoming active.
fn is_dead_with_standby(round: &Round<'_>, active: u64) -> bool {
    let BeaconTracker { beacons, dead, .. } = &round.live.mgr;
    let last_beacon = current(round).standbys.keys().next().and_then(|standby| beacons.get(standby));
    dead.is_some_and(|(gid, at)| gid == active && is_still_dead(at, beacons.get(&gid)))
        && last_beacon.is_some_and(|last_beacon| {
            round.now.mono < *last_beacon + round.option(opt::MGR_TICK_PERIOD) * 5 / 2
        })
}

/// Drops the standbys on failed hosts. Replaces the active manager there once a standby has sent a beacon from another
/// host: after an election, a standby that has sent none may be on the failed host too.
pub(crate) fn replace_on_hosts(round: &mut Round<'_>, is_failed: impl Fn(IpAddr) -> bool) {
    let (map, hosts) = (current(round), &round.live.mgr.hosts);
    let is_lost = |gid: &u64| hosts.get(gid).map(|ip| is_failed(*ip));
    let in_map = map.active_addrs.0.iter().find_map(|addr| Some(addr.socket?.ip().to_canonical()));
    let is_active_lost = in_map.map(&is_failed).or_else(|| is_lost(&map.active_gid)) == Some(true);
    let successor = map.standbys.keys().copied().find(|gid| is_active_lost && is_lost(gid) == Some(false));
    let lost: Vec<u64> = map.standbys.keys().copied().filter(|gid| is_lost(gid) == Some(true)).collect();
    lost.into_iter().for_each(|gid| drop_standby(round, gid));
    if successor.is_some() {
        replace_unresponsive(round, successor);
    }
}

/// Replaces the active manager with `successor`, or with the oldest standby.
fn replace_unresponsive(round: &mut Round<'_>, successor: Option<u64>) {
    let old = current(round).active_name.clone();
    drop_active(round);
    let text = match activate(round, successor) {
        Some(new) => {
            format!("Manager daemon {old} is unresponsive, replacing it with standby daemon {new}")
        }
        None => format!("Manager daemon {old} is unresponsive.  No standby daemons available."),
    };
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
}

/// Drops and blocklists the active manager. The map records the OSD epoch of the blocklist entry.
pub(super) fn drop_active(round: &mut Round<'_>) {
    let now = round.now.wall;
    let until =
        round.blocklist_start().to_duration().saturating_add(round.settings.manager.blocklist_interval);
    let map = current(round);
    let (gid, name) = (map.active_gid, map.active_name.clone());
    let clients = map.clients.iter().map(|(_, addrs)| addrs);
    let addrs: Vec<AddrVec> = [&map.active_addrs].into_iter().chain(clients).cloned().collect();
    let addrs = if bug::is_on(Bug::ManagerNotBlocklisted) { Vec::new() } else { addrs };
    let epoch = blocklist(round, &addrs, UTime::from_duration(until));
    round.live.mgr.beacons.remove(&gid);
    round.next.mgr.metadata.insert(name, None);
    let map = edit(round);
    map.active_gid = 0;
    map.active_name.clear();
    map.active_change = now;
    map.active_features = 0;
    map.available = false;
    map.active_addrs = AddrVec::default();
    map.services.clear();
    map.clients.clear();
    map.last_failure_osd_epoch = epoch;
}

pub(super) fn drop_standby(round: &mut Round<'_>, gid: u64) {
    round.live.mgr.beacons.remove(&gid);
    if let Some(standby) = edit(round).standbys.remove(&gid) {
        round.next.mgr.metadata.insert(standby.name, None);
    }
}

/// Activates the oldest standby and returns its name. Returns `None` if there is none, one is active, or the `down`
/// flag is set.
pub(super) fn promote(round: &mut Round<'_>) -> Option<String> {
    activate(round, None)
}

fn activate(round: &mut Round<'_>, chosen: Option<u64>) -> Option<String> {
    let now = round.now.wall;
    let map = current(round);
    if map.is_down() || map.active_gid != 0 || map.standbys.is_empty() {
        return None;
    }
    let map = edit(round);
    let (gid, standby) =
        chosen.and_then(|gid| map.standbys.remove_entry(&gid)).or_else(|| map.standbys.pop_first())?;
    map.active_gid = gid;
    map.active_name.clone_from(&standby.name);
    map.active_features = standby.features;
    map.available_modules = standby.available_modules;
    map.available = false;
    map.active_addrs = AddrVec::default();
    map.active_change = now;
    // A manager that becomes active gets the full grace period.
    round.live.mgr.beacons.insert(gid, round.view.now.mono);
    let text = format!("Activating manager daemon {}", standby.name);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    Some(standby.name)
}

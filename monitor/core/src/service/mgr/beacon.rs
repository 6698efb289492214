//! Beacons of managers, and how they change the map.

use mon_types::caps::Access;
use mon_types::command_desc::{CommandDesc, ManagerCommands};
use mon_types::encode::Encode;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::opaque::Rest;
use mon_types::message::{MMgrBeacon, MMgrMap};
use mon_types::mgrmap::{MgrMap, Standby};

use super::failover::{drop_active, drop_standby};
use super::{current, edit};
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, log};

/// Whether a client may be a manager of this cluster.
pub(super) fn is_allowed(round: &Round<'_>, requester: &Requester, beacon: &MMgrBeacon) -> bool {
    // Global ID 0 means no manager.
    requester.may("mgr", Access::EXECUTE) && beacon.fsid == round.identity.fsid && beacon.gid != 0
}

/// Handles a beacon. The manager learns the outcome from the map.
pub(super) fn prepare(round: &mut Round<'_>, requester: &Requester, beacon: &MMgrBeacon) -> Prepared {
    if beacon.available && current(round).active_gid != beacon.gid {
        // This manager was dropped and is on the blocklist, so it must not become active again. An empty map with the
        // highest epoch restarts it, as in Ceph.
        let map = MgrMap { epoch: MapEpoch(u32::MAX), ..MgrMap::default() };
        return Prepared::Unchanged(Answer::Message(Box::new(MMgrMap { map: Rest(map.to_bytes()) }.into())));
    }
    // A manager without RADOS still reports the PGs, which is better than none.
    let map = current(round);
    let is_needed = !map.is_down() && (map.active_gid == 0 || map.active_name == beacon.name);
    if !is_needed && round.is_on_fenced_host(requester) {
        return Prepared::Unchanged(Answer::Nothing);
    }
    // A manager that this round dropped must see that map. Its beacon could otherwise make it active again in the
    // same epoch, and it would keep its blocklisted clients (`MgrMonitor::drop_active`).
    if round.view.maps.mgr.map.active_gid == beacon.gid && current(round).active_gid != beacon.gid {
        return Prepared::NextRound;
    }
    drop_restarted(round, beacon);
    round.live.mgr.beacons.insert(beacon.gid, round.view.now.mono);
    let host = requester.addrs.0.iter().find_map(|addr| Some(addr.socket?.ip().to_canonical()));
    round.live.mgr.hosts.extend(host.filter(|ip| !ip.is_unspecified()).map(|ip| (beacon.gid, ip)));
    let map = current(round);
    if map.active_gid == beacon.gid {
        update_active(round, beacon);
    } else if map.active_gid == 0 && !map.is_down() {
        activate(round, beacon);
    } else {
        update_standby(round, beacon);
    }
    match round.next.mgr.map {
        Some(_) => Prepared::Changed(Answer::Nothing),
        None => Prepared::Unchanged(Answer::Nothing),
    }
}

/// Drops an entry with the same name and another global ID: that manager has restarted.
fn drop_restarted(round: &mut Round<'_>, beacon: &MMgrBeacon) {
    let map = current(round);
    if map.active_name == beacon.name && map.active_gid != beacon.gid {
        let text = format!("Active manager daemon {} restarted", beacon.name);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        drop_active(round);
    }
    let is_earlier = |standby: &&Standby| standby.name == beacon.name && standby.gid != beacon.gid;
    if let Some(gid) = current(round).standbys.values().find(is_earlier).map(|standby| standby.gid) {
        let text = format!("Standby manager daemon {} restarted", beacon.name);
        log::write(round, Priority::DEBUG, CHANNEL_CLUSTER, text);
        drop_standby(round, gid);
    }
}

fn update_active(round: &mut Round<'_>, beacon: &MMgrBeacon) {
    let map = current(round);
    let becomes_available = beacon.available && !map.available;
    if matches_beacon(map, beacon) {
        return;
    }
    let map = edit(round);
    map.services.clone_from(&beacon.services);
    map.active_addrs.clone_from(&beacon.server_addrs);
    map.available = beacon.available;
    map.available_modules.clone_from(&beacon.available_modules);
    map.clients.clone_from(&beacon.clients);
    if becomes_available {
        let text = format!("Manager daemon {} is now available", beacon.name);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        if !beacon.command_descs.0.is_empty() {
            round.next.mgr.commands = Some(with_mgr_flag(&beacon.command_descs));
        }
    }
}

/// Returns the commands with `FLAG_MGR` set, so that clients send them to the manager.
fn with_mgr_flag(commands: &ManagerCommands) -> ManagerCommands {
    let mut commands = commands.clone();
    commands.0.iter_mut().for_each(|command| command.flags |= CommandDesc::FLAG_MGR);
    commands
}

fn matches_beacon(map: &MgrMap, beacon: &MMgrBeacon) -> bool {
    map.services == beacon.services
        && map.active_addrs == beacon.server_addrs
        && map.available == beacon.available
        && map.available_modules == beacon.available_modules
        && map.clients == beacon.clients
}

fn activate(round: &mut Round<'_>, beacon: &MMgrBeacon) {
    let now = round.now.wall;
    let map = edit(round);
    map.standbys.remove(&beacon.gid);
    map.active_gid = beacon.gid;
    map.active_name.clone_from(&beacon.name);
    map.active_change = now;
    map.active_features = beacon.features;
    map.available_modules.clone_from(&beacon.available_modules);
    round.next.mgr.metadata.insert(beacon.name.clone(), Some(beacon.metadata.clone()));
    let text = format!("Activating manager daemon {}", beacon.name);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
}

fn update_standby(round: &mut Round<'_>, beacon: &MMgrBeacon) {
    let known = current(round).standbys.get(&beacon.gid);
    if known.is_some_and(|standby| standby.available_modules == beacon.available_modules) {
        return;
    }
    let is_new = known.is_none();
    let standby = Standby {
        gid: beacon.gid,
        name: beacon.name.clone(),
        available_modules: beacon.available_modules.clone(),
        features: beacon.features,
    };
    edit(round).standbys.insert(beacon.gid, standby);
    if is_new {
        round.next.mgr.metadata.insert(beacon.name.clone(), Some(beacon.metadata.clone()));
        let text = format!("Standby manager daemon {} started", beacon.name);
        log::write(round, Priority::DEBUG, CHANNEL_CLUSTER, text);
    }
}

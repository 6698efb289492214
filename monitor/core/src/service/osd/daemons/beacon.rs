//! Status messages from running OSDs: beacons, `up_thru` requests and fullness.

use std::time::Duration;

use mon_options::opt;
use mon_osdmap::osd::OsdState;
use mon_osdmap::{OsdId, OsdMap};
use mon_types::caps::Access;
use mon_types::entity::EntityType;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::{MOSDAlive, MOSDBeacon, MOSDFull};
use mon_types::time::UTime;

use crate::service::osd::daemons::{down_out, failure};
use crate::service::osd::epoch::pending::{changed_sending_maps, request_epoch};
use crate::service::osd::stretch;
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{LocalContext, Round, log};

/// The latest beacon of an OSD.
#[derive(Debug, Clone, Copy)]
pub(in crate::service::osd) struct Beacon {
    /// The time of receipt, on the monotonic clock.
    pub(in crate::service::osd) at: Duration,
    /// The OSD's beacon interval, or the assumed one until its first beacon.
    interval: Duration,
    /// The OSD's newest map epoch. `None` until its first beacon to this leader.
    pub(in crate::service::osd) epoch: Option<MapEpoch>,
}

/// Returns the OSD that sent a message, up or not, if the sender has OSD caps.
pub(in crate::service::osd) fn sender_osd(requester: &Requester) -> Option<OsdId> {
    let is_osd = requester.entity.kind == EntityType::Osd && requester.may("osd", Access::EXECUTE);
    requester.entity.id.parse().ok().filter(|_| is_osd).map(OsdId)
}

/// Returns the OSD that sent a message, if the map has it up at the sender's address.
pub(in crate::service::osd) fn sender_if_up(map: &OsdMap, requester: &Requester) -> Option<OsdId> {
    sender_osd(requester).filter(|id| map.is_up(*id) && is_booted_instance(map, *id, requester))
}

/// Whether the sender is the process that the OSD last booted with.
pub(in crate::service::osd) fn is_booted_instance(map: &OsdMap, id: OsdId, requester: &Requester) -> bool {
    map.addrs(id).is_some_and(|addrs| addrs.client.legacy_equals(&requester.addrs))
}

/// Replies to a message without a [`sender_if_up`]. An OSD that was marked down while running may have no peer left
/// to notify it, and boots again only after it has seen that map.
pub(in crate::service::osd) fn send_maps_if_down(
    map: &OsdMap,
    requester: &Requester,
    has: MapEpoch,
) -> Prepared {
    let is_osd = requester.entity.kind == EntityType::Osd && requester.may("osd", Access::READ);
    Prepared::Unchanged(if is_osd && has < map.epoch { Answer::OsdMaps(has.next()) } else { Answer::Nothing })
}

pub(in crate::service::osd) fn handle_beacon(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDBeacon,
) -> Prepared {
    let epoch = MapEpoch(u32::try_from(message.paxos.version.0).unwrap_or(u32::MAX));
    let Some(id) = sender_if_up(round.osdmap(), requester) else {
        return send_maps_if_down(round.osdmap(), requester, epoch);
    };
    let beacon = Beacon {
        at: round.now.mono,
        interval: Duration::from_secs(u64::try_from(message.interval_secs).unwrap_or_default()),
        epoch: Some(epoch),
    };
    round.live.osd.beacons.insert(id, beacon);
    let map = round.osdmap();
    round.live.osd.last_epoch_clean.report(map, &message.pgs, message.min_last_epoch_clean);
    let Some(osd) = round.next_osdmap().osd(id) else { return Prepared::Unchanged(Answer::Nothing) };
    if message.last_purged_snaps_scrub <= osd.xinfo.last_purged_snaps_scrub {
        return Prepared::Unchanged(Answer::Nothing);
    }
    let mut xinfo = osd.xinfo;
    xinfo.last_purged_snaps_scrub = message.last_purged_snaps_scrub;
    round.next_osdmap().next.new_xinfo.insert(id, xinfo);
    request_epoch(round);
    Prepared::Changed(Answer::Nothing)
}

/// Whether a beacon changes the map. The first one of an OSD that was down for a day does.
pub(crate) fn beacon_needs_epoch(map: &OsdMap, requester: &Requester, message: &MOSDBeacon) -> bool {
    let osd = sender_if_up(map, requester).and_then(|id| map.osd(id));
    osd.is_some_and(|osd| message.last_purged_snaps_scrub > osd.xinfo.last_purged_snaps_scrub)
}

pub(in crate::service::osd) fn handle_alive(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDAlive,
) -> Prepared {
    let Some(id) = sender_if_up(round.osdmap(), requester) else {
        return Prepared::Unchanged(Answer::Nothing);
    };
    // The map may already have the requested `up_thru`.
    let has = MapEpoch(u32::try_from(message.paxos.version.0).unwrap_or(u32::MAX));
    let up_thru = round.next_osdmap().osd(id).map(|osd| osd.info.up_thru).unwrap_or_default();
    if message.want <= up_thru {
        return Prepared::Unchanged(Answer::OsdMaps(has.next()));
    }
    let epoch = round.osdmap().epoch;
    round.next_osdmap().next.new_up_thru.insert(id, has.min(epoch));
    changed_sending_maps(round, has.next())
}

/// A starting OSD sends this while it is still down, and boots only once the map agrees. Only a process that the map has
/// replaced or marked down is ignored.
pub(in crate::service::osd) fn handle_full(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDFull,
) -> Prepared {
    let map = round.osdmap();
    let is_current =
        |id: &OsdId| map.exists(*id) && map.is_up(*id) == is_booted_instance(map, *id, requester);
    let Some(id) = sender_osd(requester).filter(is_current) else {
        return Prepared::Unchanged(Answer::Nothing);
    };
    let full_states = OsdState::FULL.with(OsdState::BACKFILLFULL).with(OsdState::NEARFULL);
    let reported = OsdState(message.state & full_states.0);
    let from = message.map_epoch.next();
    if !round.next_osdmap().change_state(id, reported, full_states.without(reported)) {
        return Prepared::Unchanged(Answer::OsdMaps(from));
    }
    changed_sending_maps(round, from)
}

/// Updates this monitor's in-memory OSD and PG state for a new map.
pub(in crate::service::osd) fn map_changed(here: &mut LocalContext<'_>) {
    let map = &here.view.maps.osd.map;
    down_out::map_changed(here);
    stretch::map_changed(here);
    here.live.osd.last_epoch_clean.map_changed(map);
    here.live.osd.beacons.retain(|id, _| map.is_up(*id));
    here.live.osd.reports.retain(|id, reports| map.osd(*id).is_some_and(|osd| reports.are_current_for(osd)));
}

/// Restarts the beacon timeouts for a new leader, because beacons may have gone to another one. Their epochs still
/// limit trimming. As in Ceph, an OSD whose interval is unknown gets the timeout twice: its interval may be the longer
/// one, and an election does not make it send a beacon.
pub(in crate::service::osd) fn restart_timeouts(here: &mut LocalContext<'_>) {
    let (at, interval) = (here.view.now.mono, here.view.option(opt::MON_OSD_REPORT_TIMEOUT));
    let beacons = &mut here.live.osd.beacons;
    for (id, _) in here.view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up()) {
        let known = beacons.get(&id).filter(|beacon| beacon.epoch.is_some());
        let beacon = known.map_or(Beacon { at, interval, epoch: None }, |known| Beacon { at, ..*known });
        beacons.insert(id, beacon);
    }
}

/// Runs the leader's periodic work: marks silent OSDs down, marks down OSDs out, and expires blocklist entries.
pub(in crate::service::osd) fn upkeep(round: &mut Round<'_>) {
    mark_silent_down(round);
    down_out::upkeep(round);
    expire_blocklist(round);
}

fn mark_silent_down(round: &mut Round<'_>) {
    let (now, timeout) = (round.now.mono, round.option(opt::MON_OSD_REPORT_TIMEOUT));
    let up: Vec<OsdId> = round.osdmap().existing().filter(|(_, osd)| osd.is_up()).map(|(id, _)| id).collect();
    let beacons = &mut round.live.osd.beacons;
    // Only OSDs that are up have an entry. One that has just booted may not have sent a beacon yet.
    if beacons.len() < up.len() {
        for id in up {
            beacons.entry(id).or_insert(Beacon { at: now, interval: Duration::ZERO, epoch: None });
        }
    }
    // The pause drops beacons, so the timeouts start when it ends.
    if round.view.maps.osd.is_paused() {
        beacons.values_mut().for_each(|beacon| beacon.at = now);
    }
    let is_silent =
        |beacon: &Beacon| now.saturating_sub(beacon.at) > timeout.max(beacon.interval.saturating_mul(2));
    let silent: Vec<_> =
        beacons.iter().filter(|(_, it)| is_silent(it)).map(|(id, it)| (*id, it.at)).collect();
    for (id, at) in silent {
        if failure::is_epoch_full(round) {
            break;
        }
        if failure::can_mark_down(round, id) {
            let secs = now.saturating_sub(at).as_secs_f64();
            let text = format!("osd.{id} marked down after no beacon for {secs:.6} seconds");
            log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
            failure::mark_down(round, id);
        }
    }
}

/// Estimates for how many seconds a running OSD is likely to be unresponsive.
pub(in crate::service::osd) fn laggy_secs(
    round: &Round<'_>,
    osd: &mon_osdmap::osd::Osd,
    away: Duration,
) -> f64 {
    let half_life = round.option(opt::MON_OSD_LAGGY_HALFLIFE).max(1) as f64;
    let decay = 0.5f64.powf(away.as_secs_f64() / half_life);
    let probability = f64::from(osd.xinfo.laggy_probability.to_f32());
    decay * f64::from(osd.xinfo.laggy_interval) * probability
}

/// Removes expired entries in batches, a few seconds late, like ceph-mon's tick: each removal creates an epoch that
/// all subscribers receive.
fn expire_blocklist(round: &mut Round<'_>) {
    const LATE_SECS: u32 = 5;
    let now = UTime { sec: round.now.wall.sec.saturating_sub(LATE_SECS), ..round.now.wall };
    let map = round.osdmap();
    let expired = |list: &mon_osdmap::blocklist::Blocklist| -> Vec<_> {
        list.iter()
            .filter(|(_, until)| **until < now && !round.is_expiry_held(**until))
            .map(|(addr, _)| addr.0)
            .collect()
    };
    let (addresses, ranges) = (expired(&map.blocklist), expired(&map.range_blocklist));
    if addresses.is_empty() && ranges.is_empty() {
        return;
    }
    let next = round.next_osdmap().next;
    next.old_blocklist.extend(addresses);
    next.old_range_blocklist.extend(ranges);
    request_epoch(round);
}

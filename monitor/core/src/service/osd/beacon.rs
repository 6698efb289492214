//! What an OSD says of itself while it runs: that it lives, how full it is, what its groups need.

use std::time::Duration;

use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::{OsdState, Share};
use mon_osdmap::{OsdId, OsdMap};
use mon_types::caps::Access;
use mon_types::entity::EntityType;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::{MOSDAlive, MOSDBeacon, MOSDFull};
use mon_types::time::UTime;

use super::boot::has_flag;
use super::pending::{announce, changed_for};
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Here, Round, log};

/// The latest sign of life.
#[derive(Debug, Clone, Copy)]
pub(super) struct Beacon {
    /// Monotonic time.
    at: Duration,
    /// How long until the next.
    interval: Duration,
    /// The newest map that it has.
    pub(super) epoch: MapEpoch,
    /// How many groups it leads.
    pub(super) groups: usize,
    /// Since when these are clean.
    pub(super) clean_since: MapEpoch,
}

/// The OSD that sends a message, if it runs at the address that it speaks from and may do what it asks for.
pub(super) fn sender(map: &OsdMap, requester: &Requester) -> Option<OsdId> {
    let id = OsdId(requester.entity.id.parse().ok()?);
    let is_osd = requester.entity.kind == EntityType::Osd && requester.may("osd", Access::EXECUTE);
    let is_there = map.is_up(id) && map.addrs(id).is_some_and(|addrs| addrs.client == requester.addrs);
    (is_osd && is_there).then_some(id)
}

/// Answers a message without a [`sender`]. An OSD that was marked down while it lived may have no peer left to tell it so,
/// and boots again only when it has seen that map.
pub(super) fn tell_if_down(map: &OsdMap, requester: &Requester, has: MapEpoch) -> Prepared {
    let is_osd = requester.entity.kind == EntityType::Osd && requester.may("osd", Access::READ);
    Prepared::Unchanged(if is_osd && has < map.epoch { Answer::OsdMaps(has.next()) } else { Answer::Nothing })
}

pub(super) fn beacon(round: &mut Round<'_>, requester: &Requester, message: &MOSDBeacon) -> Prepared {
    let epoch = MapEpoch(u32::try_from(message.paxos.version.0).unwrap_or(u32::MAX));
    let Some(id) = sender(round.osdmap(), requester) else {
        return tell_if_down(round.osdmap(), requester, epoch);
    };
    let beacon = Beacon {
        at: round.now.mono,
        interval: Duration::from_secs(u64::try_from(message.interval_secs).unwrap_or_default()),
        epoch,
        groups: message.pgs.len(),
        clean_since: message.min_last_epoch_clean,
    };
    round.live.osd.beacons.insert(id, beacon);
    let Some(osd) = round.next_osdmap().osd(id) else { return Prepared::Unchanged(Answer::Nothing) };
    if message.last_purged_snaps_scrub <= osd.xinfo.last_purged_snaps_scrub {
        return Prepared::Unchanged(Answer::Nothing);
    }
    let mut xinfo = osd.xinfo;
    xinfo.last_purged_snaps_scrub = message.last_purged_snaps_scrub;
    round.next_osdmap().next.new_xinfo.insert(id, xinfo);
    announce(round);
    Prepared::Changed(Answer::Nothing)
}

pub(super) fn alive(round: &mut Round<'_>, requester: &Requester, message: &MOSDAlive) -> Prepared {
    let Some(id) = sender(round.osdmap(), requester) else { return Prepared::Unchanged(Answer::Nothing) };
    // It has the map already that says of it what it wants.
    let has = MapEpoch(u32::try_from(message.paxos.version.0).unwrap_or(u32::MAX));
    let up_thru = round.next_osdmap().osd(id).map(|osd| osd.info.up_thru).unwrap_or_default();
    if message.want <= up_thru {
        return Prepared::Unchanged(Answer::OsdMaps(has.next()));
    }
    let epoch = round.osdmap().epoch;
    round.next_osdmap().next.new_up_thru.insert(id, has.min(epoch));
    changed_for(round, has.next())
}

pub(super) fn full(round: &mut Round<'_>, requester: &Requester, message: &MOSDFull) -> Prepared {
    let Some(id) = sender(round.osdmap(), requester) else { return Prepared::Unchanged(Answer::Nothing) };
    let degrees = OsdState::FULL.with(OsdState::BACKFILLFULL).with(OsdState::NEARFULL);
    let said = OsdState(message.state & degrees.0);
    let from = message.map_epoch.next();
    if !round.next_osdmap().change_state(id, said, degrees.without(said)) {
        return Prepared::Unchanged(Answer::OsdMaps(from));
    }
    changed_for(round, from)
}

/// Notes since when OSDs are down that data is still placed on. The time is our own: the map's is that of another clock.
pub(super) fn map_changed(here: &mut Here<'_>) {
    let map = &here.view.maps.osd.map;
    let now = here.now.mono;
    let down = map.existing().filter(|(_, osd)| !osd.is_up() && osd.is_in()).map(|(id, _)| id);
    let since = std::mem::take(&mut here.live.osd.down_since);
    here.live.osd.down_since = down.map(|id| (id, since.get(&id).copied().unwrap_or(now))).collect();
    here.live.osd.beacons.retain(|id, _| map.is_up(*id));
    here.live.osd.reports.retain(|id, _| map.is_up(*id));
}

/// What the leader does by itself: OSDs that are silent go down, those that stay down go out, clients are let in again.
pub(super) fn upkeep(round: &mut Round<'_>) {
    mark_silent_down(round);
    mark_down_out(round);
    expire_blocklist(round);
}

fn mark_silent_down(round: &mut Round<'_>) {
    let (now, timeout) = (round.now.mono, round.seconds("mon_osd_report_timeout"));
    let up: Vec<OsdId> = round.osdmap().existing().filter(|(_, osd)| osd.is_up()).map(|(id, _)| id).collect();
    let mut silent = Vec::new();
    for id in up {
        // Nobody has spoken to a new leader yet.
        let fresh = Beacon {
            at: now,
            interval: Duration::ZERO,
            epoch: MapEpoch(0),
            groups: 0,
            clean_since: MapEpoch(0),
        };
        let beacon = round.live.osd.beacons.entry(id).or_insert(fresh);
        if now.saturating_sub(beacon.at) > timeout.max(beacon.interval * 2) {
            silent.push(id);
        }
    }
    for id in silent {
        if super::failure::can_go_down(round, id) {
            let secs = timeout.as_secs();
            let text = format!("osd.{id} marked down after no beacon for {secs} seconds");
            log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
            super::failure::mark_down(round, id);
        }
    }
}

/// Data of an OSD that stays down gets new copies elsewhere: unless so many are out already that the rest would fill up, or
/// a whole rack is down, which comes back as one.
fn mark_down_out(round: &mut Round<'_>) {
    let interval = round.seconds("mon_osd_down_out_interval");
    let destroyed = round.seconds("mon_osd_destroyed_out_interval");
    let now = round.now.mono;
    let due: Vec<OsdId> = round
        .live
        .osd
        .down_since
        .iter()
        .map(|(id, since)| (*id, now.saturating_sub(*since)))
        .filter(|(_, away)| *away >= interval.min(destroyed))
        .filter(|(id, away)| {
            let Some(osd) = round.osdmap().osd(*id) else { return false };
            let is_destroyed = osd.state.contains(OsdState::DESTROYED);
            let patience = if is_destroyed { destroyed } else { interval };
            !patience.is_zero() && *away >= patience + laggy_grace(round, osd, *away)
        })
        .map(|(id, _)| id)
        .collect();
    let min_in_ratio = round.fraction("mon_osd_min_in_ratio");
    for id in due {
        let Some(osd) = round.next_osdmap().osd(id) else { continue };
        if osd.is_up()
            || !osd.is_in()
            || has_flag(&round.next_osdmap(), id, &osd, MapFlags::NOOUT, OsdState::NOOUT)
        {
            continue;
        }
        let (all, inside) = round.osdmap().existing().fold((0u32, 0u32), |(all, inside), (id, _)| {
            let weight = round.next.osd.inc.as_ref().and_then(|inc| inc.new_weight.get(&id).copied());
            let is_in = weight.unwrap_or_else(|| round.osdmap().weight(id)) != Share::NONE;
            (all + 1, inside + u32::from(is_in))
        });
        if f64::from(inside) / f64::from(all.max(1)) < min_in_ratio {
            continue;
        }
        if whole_subtree_is_down(round, id) {
            round.live.osd.down_since.insert(id, now);
            continue;
        }
        let away = round.live.osd.down_since.get(&id).map_or(0, |since| now.saturating_sub(*since).as_secs());
        let text = format!("Marking osd.{id} out (has been down for {away} seconds)");
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        let mut map = round.next_osdmap();
        map.change_state(id, OsdState::AUTOOUT, OsdState::default());
        let mut xinfo = osd.xinfo;
        xinfo.old_weight = osd.weight;
        map.next.new_weight.insert(id, Share::NONE);
        map.next.new_xinfo.insert(id, xinfo);
        round.live.osd.down_since.remove(&id);
        announce(round);
    }
}

/// More patience for an OSD that was often marked down while it lived; the memory of it fades.
fn laggy_grace(round: &Round<'_>, osd: &mon_osdmap::osd::Osd, away: Duration) -> Duration {
    if !round.is_on("mon_osd_adjust_down_out_interval") {
        return Duration::ZERO;
    }
    Duration::from_secs_f64(laggy_secs(round, osd, away))
}

/// How many seconds an OSD is likely to be away though it lives.
pub(super) fn laggy_secs(round: &Round<'_>, osd: &mon_osdmap::osd::Osd, away: Duration) -> f64 {
    let half_life = round.number("mon_osd_laggy_halflife").max(1) as f64;
    let decay = 0.5f64.powf(away.as_secs_f64() / half_life);
    let probability = f64::from(osd.xinfo.laggy_probability.to_f32());
    decay * f64::from(osd.xinfo.laggy_interval) * probability
}

fn whole_subtree_is_down(round: &Round<'_>, id: OsdId) -> bool {
    let map = round.osdmap();
    let crush = &map.crush;
    let limit = round.text_option("mon_osd_down_out_subtree_limit");
    let Some(limit) = crush.type_named(&limit) else { return false };
    let around = std::iter::successors(crush.parent(id.0), |item| crush.parent(*item));
    let is_limit = |item: &i32| crush.bucket(*item).is_some_and(|bucket| i32::from(bucket.type_id) == limit);
    let Some(top) = around.into_iter().find(is_limit) else { return false };
    crush.devices_under(top).into_iter().all(|osd| !map.is_up(OsdId(osd)))
}

/// Entries that are over leave together, a few seconds late, as stock's tick finds them: each time makes a map for everybody.
fn expire_blocklist(round: &mut Round<'_>) {
    const LATE_SECS: u32 = 5;
    let now = UTime { sec: round.now.wall.sec.saturating_sub(LATE_SECS), ..round.now.wall };
    let map = round.osdmap();
    let over = |list: &mon_osdmap::blocklist::Blocklist| -> Vec<_> {
        list.iter().filter(|(_, until)| **until < now).map(|(addr, _)| addr.0).collect()
    };
    let (addresses, ranges) = (over(&map.blocklist), over(&map.range_blocklist));
    if addresses.is_empty() && ranges.is_empty() {
        return;
    }
    let next = round.next_osdmap().next;
    next.old_blocklist.extend(addresses);
    next.old_range_blocklist.extend(ranges);
    announce(round);
}

//! Marks OSDs out that stay down for `mon_osd_down_out_interval`, so that their PGs recover elsewhere.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::{FixedWeight, OsdState};
use mon_osdmap::{OsdId, OsdMap};
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use crate::service::osd::daemons::beacon::laggy_secs;
use crate::service::osd::daemons::boot::has_flag;
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::{LocalContext, Round, log};

/// The down-to-out timer of an OSD that is down and in.
#[derive(Debug, Clone, Copy)]
pub(in crate::service::osd) struct Timer {
    /// The epoch that marked the OSD down. It lets a monitor that skips epochs detect that the OSD was up in
    /// between.
    down_at: MapEpoch,
    /// The start time, on this monitor's monotonic clock. The map's timestamps come from another clock.
    pub(in crate::service::osd) since: Duration,
    /// Whether `noout` is set on the OSD, its device class or an ancestor bucket.
    is_held: bool,
}

/// Starts a timer for each OSD that is down and in, and stops the others. As in Ceph, a timer restarts when a `noout`
/// flag of the OSD, its class or a bucket is cleared: the OSDs of a host that leaves maintenance have yet to boot.
pub(in crate::service::osd) fn map_changed(here: &mut LocalContext<'_>) {
    let timers = std::mem::take(&mut here.live.osd.down_since);
    let down = here.view.maps.osd.map.existing().filter(|(_, osd)| !osd.is_up() && osd.is_in());
    let held = in_noout_groups(&here.view.maps.osd.map);
    let timers = down.map(|(id, osd)| {
        let (down_at, is_held) =
            (osd.info.down_at, osd.state.contains(OsdState::NOOUT) || held.contains(&id.0));
        let running = timers.get(&id).filter(|timer| timer.down_at == down_at && (is_held || !timer.is_held));
        (id, Timer { down_at, since: running.map_or(here.view.now.mono, |timer| timer.since), is_held })
    });
    here.live.osd.down_since = timers.collect();
}

/// Returns the devices of the buckets and classes that have the `noout` flag.
fn in_noout_groups(map: &OsdMap) -> BTreeSet<i32> {
    let is_noout = |flags: &OsdState| flags.contains(OsdState::NOOUT);
    let buckets = map.crush_node_flags.iter().filter(|(_, flags)| is_noout(flags));
    let mut devices: BTreeSet<i32> = buckets.flat_map(|(id, _)| map.crush.devices_under(*id)).collect();
    for (class, _) in map.device_class_flags.iter().filter(|(_, flags)| is_noout(flags)) {
        devices.extend(map.crush.item_classes.range(0..).filter(|(_, has)| *has == class).map(|(id, _)| *id));
    }
    devices
}

/// Marks out the OSDs whose timer has expired, unless `noout` or `mon_osd_min_in_ratio` forbids it.
pub(in crate::service::osd) fn upkeep(round: &mut Round<'_>) {
    if round.live.osd.down_since.is_empty() {
        return;
    }
    let (map, now) = (round.osdmap(), round.now.mono);
    // A rack or site comes back as a whole. OSDs that do not return with it get the full interval from then on.
    for id in in_down_subtrees(map, &round.option(opt::MON_OSD_DOWN_OUT_SUBTREE_LIMIT)) {
        round.live.osd.down_since.entry(id).and_modify(|timer| timer.since = now);
    }
    let down = round.live.osd.down_since.iter().map(|(id, timer)| (*id, now.saturating_sub(timer.since)));
    let due: Vec<_> = down.filter(|(id, down_for)| is_due(round, *id, *down_for)).collect();
    if due.is_empty() {
        return;
    }
    let min_in = round.option(opt::MON_OSD_MIN_IN_RATIO) * map.existing().count() as f64;
    let next = round.next_osdmap();
    let mut count_in = map.existing().filter(|(id, _)| next.is_in(*id)).count();
    for (id, down_for) in due {
        if (count_in as f64) < min_in {
            return;
        }
        let Some(osd) = round.next_osdmap().osd(id).filter(|osd| !osd.is_up() && osd.is_in()) else {
            continue;
        };
        if has_flag(round, id, &osd, MapFlags::NOOUT, OsdState::NOOUT) {
            continue;
        }
        let mut next = round.next_osdmap();
        next.change_state(id, OsdState::AUTOOUT, OsdState::default());
        let mut xinfo = osd.xinfo;
        xinfo.old_weight = osd.weight;
        next.next.new_weight.insert(id, FixedWeight::ZERO);
        next.next.new_xinfo.insert(id, xinfo);
        count_in -= 1;
        let text = format!("Marking osd.{id} out (has been down for {} seconds)", down_for.as_secs());
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        request_epoch(round);
    }
}

/// Whether an OSD's down-out interval has expired. A laggy OSD gets longer, unless it is destroyed. An interval of
/// 0 never expires.
fn is_due(round: &Round<'_>, id: OsdId, down_for: Duration) -> bool {
    let Some(osd) = round.osdmap().osd(id) else { return false };
    let (interval, may_be_laggy) = match osd.state.contains(OsdState::DESTROYED) {
        true => (round.option(opt::MON_OSD_DESTROYED_OUT_INTERVAL), false),
        false => (
            round.option(opt::MON_OSD_DOWN_OUT_INTERVAL),
            round.option(opt::MON_OSD_ADJUST_DOWN_OUT_INTERVAL),
        ),
    };
    let extra = if may_be_laggy { laggy_secs(round, osd, down_for) } else { 0.0 };
    !interval.is_zero() && down_for.as_secs_f64() >= interval.as_secs_f64() + extra
}

/// Returns the OSDs in buckets that are entirely down and of type `limit` or higher.
fn in_down_subtrees(map: &OsdMap, limit: &str) -> BTreeSet<OsdId> {
    let crush = &map.crush;
    let Some(limit) = crush.type_named(limit).filter(|limit| *limit > 0) else { return BTreeSet::new() };
    let large = crush.all_buckets().filter(|bucket| i32::from(bucket.type_id) >= limit);
    let down = large.filter(|bucket| !crush.is_shadow(bucket.id) && is_down(map, bucket.id));
    down.flat_map(|bucket| crush.devices_under(bucket.id)).map(OsdId).collect()
}

fn is_down(map: &OsdMap, item: i32) -> bool {
    match map.crush.bucket(item) {
        Some(bucket) => bucket.items.iter().all(|child| is_down(map, *child)),
        None => !map.is_up(OsdId(item)),
    }
}

//! Old maps go when nobody needs them: OSDs whose groups are not clean ask for all maps since they were.

use mon_types::id::MapEpoch;
use mon_types::kv::Transaction;
use serde_json::{Value, json};

use super::{Osd, prune};
use crate::effect::Halt;
use crate::service::versions::FIRST_COMMITTED;
use crate::service::{Live, Read, Round, Service, View};

/// How many maps go at least at a time, and at most.
const AT_ONCE: (u64, u64) = (250, 500);

pub(super) fn trim(round: &Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
    // Not with every value: there may be thousands of OSDs to ask.
    if !round.next.osd.is_due && !round.next.osd.has_upkeep {
        return Ok(());
    }
    let versions = round.maps.osd.versions;
    let kept = u64::try_from(round.number("mon_min_osdmap_epochs")).unwrap_or_default();
    let most = versions.last.0.saturating_sub(kept);
    let least = versions.first.0 + AT_ONCE.0;
    let oldest = (most >= least).then(|| oldest_needed(&round.view, round.live)).flatten();
    let until = oldest.map_or(0, |oldest| most.min(oldest.0.into()));
    if until < least {
        let has_new_map = round.next.osd.is_due;
        return if has_new_map { prune::prune(&round.view, most, value) } else { Ok(()) };
    }
    let until = until.min(versions.first.0 + AT_ONCE.1);
    for epoch in versions.first.0..until {
        value.erase(Osd::NAME, epoch.to_string());
        value.erase(Osd::NAME, format!("full_{epoch}"));
    }
    value.put_u64(Osd::NAME, FIRST_COMMITTED, until);
    prune::trimmed(&round.view, until, value)
}

/// The oldest map that any OSD may still ask for; none while that is not known of all groups.
fn oldest_needed(view: &View<'_>, live: &Live) -> Option<MapEpoch> {
    let osdmap = &view.maps.osd;
    let beacons = &live.osd.beacons;
    let all: usize = osdmap.map.pools.iter().map(|(_, pool)| pool.pg_num as usize).sum();
    let told: usize = beacons.values().map(|beacon| beacon.groups).sum();
    // Those that are out come back as new, or ask for the maps that there are.
    let is_heard = osdmap
        .map
        .existing()
        .filter(|(_, osd)| osd.is_in())
        .all(|(id, _)| beacons.get(&id).is_some_and(|beacon| beacon.epoch > MapEpoch(0)));
    if told < all || !is_heard {
        return None;
    }
    let clean = beacons.values().filter(|beacon| beacon.groups > 0).map(|beacon| beacon.clean_since);
    let has = beacons.values().map(|beacon| beacon.epoch);
    clean.chain(has).chain(osdmap.creating.oldest()).chain([osdmap.map.epoch]).min()
}

/// Why old maps are still there: since when all groups are clean, and how far OSDs are. The leader knows.
pub(crate) fn clean_epochs(read: &Read<'_>) -> Value {
    let epochs = read.live.osd.beacons.iter();
    let epochs: Value = epochs.map(|(id, beacon)| json!({ "id": id.0, "epoch": beacon.epoch.0 })).collect();
    let oldest = oldest_needed(&read.view, read.live).unwrap_or_default();
    json!({ "min_last_epoch_clean": oldest.0, "osd_epochs": epochs })
}

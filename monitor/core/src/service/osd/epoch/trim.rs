//! Trims old OSD maps. An unclean PG needs every map since it was last clean, and a running OSD every map after its
//! own.

use mon_options::opt;
use mon_types::id::MapEpoch;
use mon_types::kv::{Op, Transaction};
use serde_json::{Value, json};

use crate::effect::Halt;
use crate::service::osd::{Osd, epoch::prune};
use crate::service::versions::FIRST_COMMITTED;
use crate::service::{Live, Read, Round, Service, View};

/// A trim of this many maps is followed by a compaction. An ordinary trim has half as many.
const BACKLOG_MAPS: u64 = 500;

pub(in crate::service::osd) fn trim(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
    // Skip most proposals: there may be thousands of OSDs to check.
    if !round.next.osd.needs_epoch && !round.next.osd.has_upkeep {
        return Ok(());
    }
    let versions = round.maps.osd.versions;
    let kept = u64::try_from(round.option(opt::MON_MIN_OSDMAP_EPOCHS)).unwrap_or_default();
    let most = versions.last.0.saturating_sub(kept);
    let count = |key| u64::try_from(round.option::<i64>(key)).unwrap_or_default();
    let least = versions.first.0.saturating_add(count(opt::PAXOS_SERVICE_TRIM_MIN).max(1));
    let until = if most >= least { most.min(trim_floor(round)) } else { 0 };
    if until < least {
        // Pruning needs no new epoch: ceph-mon reloads the manifest after every commit.
        return prune::prune(&round.view, most, value);
    }
    let backlog_end = until.saturating_sub(BACKLOG_MAPS);
    let until = match count(opt::PAXOS_SERVICE_TRIM_MAX) {
        0 => until,
        at_once => until.min(versions.first.0.saturating_add(at_once)),
    };
    let until = prune::trim_stop(round, until)?;
    if until <= versions.first.0 {
        return Ok(());
    }
    for epoch in versions.first.0..until {
        value.erase(Osd::NAME, epoch.to_string());
        value.erase(Osd::NAME, format!("full_{epoch}"));
    }
    value.put_u64(Osd::NAME, FIRST_COMMITTED, until);
    // Only once for all steps of a trim, because a compaction rewrites the maps that remain.
    if (versions.first.0..until).contains(&backlog_end) {
        value.push(Op::Compact { prefix: Osd::NAME.into(), range: None });
    }
    prune::update_manifest_after_trim(&round.view, until, value)
}

/// Returns the epoch before which maps may be trimmed.
fn trim_floor(round: &Round<'_>) -> u64 {
    if round.option(opt::MON_DEBUG_BLOCK_OSDMAP_TRIM) {
        return 0;
    }
    match u64::try_from(round.option(opt::MON_OSD_FORCE_TRIM_TO)) {
        Ok(forced) if (1..round.maps.osd.versions.last.0).contains(&forced) => forced,
        Ok(_) | Err(_) => oldest_needed(&round.view, round.live).0.into(),
    }
}

/// Returns the oldest epoch that a PG or an OSD may still request, or 0 while any PG is unreported. A down OSD does
/// not itself block trimming: if it has PGs, they are not clean.
fn oldest_needed(view: &View<'_>, live: &Live) -> MapEpoch {
    let osdmap = &view.maps.osd;
    let pgs = live.osd.last_epoch_clean.floors(&osdmap.map).map(|(_, floor)| floor);
    let osds = live.osd.beacons.values().filter_map(|beacon| beacon.epoch);
    pgs.chain(osds).chain(osdmap.creating.oldest_create_epoch()).fold(osdmap.map.epoch, MapEpoch::min)
}

/// Builds the `osdmap_clean_epochs` section of `ceph report`, which shows the pool or OSD that blocks trimming.
pub(crate) fn clean_epochs(read: &Read<'_>) -> Value {
    let floors = read.live.osd.last_epoch_clean.floors(&read.maps.osd.map);
    let pools: Value = floors.map(|(id, floor)| json!({ "poolid": id.0, "floor": floor.0 })).collect();
    let epochs = read.live.osd.beacons.iter().filter_map(|(id, beacon)| Some((id, beacon.epoch?)));
    let epochs: Value = epochs.map(|(id, epoch)| json!({ "id": id.0, "epoch": epoch.0 })).collect();
    json!({
        "min_last_epoch_clean": oldest_needed(&read.view, read.live).0,
        "last_epoch_clean": { "per_pool": pools },
        "osd_epochs": epochs,
    })
}

/// Describes a backlog of maps that are not trimmed. Only the leader knows what holds them.
pub(crate) fn untrimmed(read: &Read<'_>) -> Option<String> {
    const NAMED_MAX: usize = 5;
    let (osdmap, versions) = (&read.maps.osd, read.maps.osd.versions);
    let [kept, batch] =
        [opt::MON_MIN_OSDMAP_EPOCHS, opt::PAXOS_SERVICE_TRIM_MIN].map(|key| read.option(key).unsigned_abs());
    let count = (versions.last.0 + 1).saturating_sub(versions.first.0);
    if count <= kept.saturating_add(batch.saturating_mul(2)) {
        return None;
    }
    let stored = format!("{count} OSD maps are stored, from epoch {}", versions.first);
    if !read.is_leader() {
        return Some(stored);
    }
    let holds = |epoch: MapEpoch| u64::from(epoch.0) < versions.first.0.saturating_add(batch.max(1));
    let pools = read.live.osd.last_epoch_clean.floors(&osdmap.map).filter(|(_, floor)| holds(*floor));
    let pools = pools.map(|(id, floor)| {
        let name = osdmap.map.pool_name(id).map(ToString::to_string).unwrap_or_default();
        match floor.0 {
            0 => format!("pool '{name}' has a PG that no OSD has reported to this leader"),
            _ => format!("pool '{name}' has a PG that was last clean in epoch {floor}"),
        }
    });
    let osds = read
        .live
        .osd
        .beacons
        .iter()
        .filter_map(|(id, beacon)| Some((id, beacon.epoch.filter(|it| holds(*it))?)));
    let creating = osdmap.creating.oldest_create_epoch().filter(|epoch| holds(*epoch));
    let is_blocked = read.option(opt::MON_DEBUG_BLOCK_OSDMAP_TRIM);
    let causes: Vec<String> =
        (is_blocked.then(|| "mon_debug_block_osdmap_trim is set".to_owned()).into_iter())
            .chain(creating.map(|epoch| format!("a PG of epoch {epoch} is still being created")))
            .chain(pools)
            .chain(osds.map(|(id, epoch)| format!("osd.{id} is at epoch {epoch}")))
            .take(NAMED_MAX)
            .collect();
    (!causes.is_empty()).then(|| format!("{stored}: {}", causes.join("; ")))
}

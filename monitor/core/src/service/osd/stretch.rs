//! Stretch mode: data in two sites, and a tiebreaker monitor in a third.
//!
//! A site is a CRUSH bucket, and each monitor has a CRUSH location. When all monitors and all OSDs of one site are
//! down, the other continues alone. This module performs the transitions of [`mon_osdmap::stretch`] automatically.
//! Monitors of a failed site may not become leader until its OSDs have recovered.

mod commands;
mod pools;
mod sessions;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_osdmap::pool::{Pool, PoolType};
use mon_types::id::Version;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::pgmap::PgMapDigest;

pub(super) use self::commands::COMMANDS;
pub(super) use self::pools::COMMANDS as POOLS;
pub(crate) use self::sessions::osds_in_other_sites;

use crate::service::osd::epoch::pending::request_epoch;
use crate::service::request::{Errno, Failure};
use crate::service::{LocalContext, Round, View, log, monmap};

/// A data site.
#[derive(Debug, Default)]
struct Site {
    /// The ID of the site's bucket.
    id: i32,
    /// The names of the site's monitors.
    mons: BTreeSet<String>,
    /// Whether one of the site's monitors is in quorum.
    has_mon: bool,
    /// Whether one of the site's OSDs is up.
    has_osd: bool,
}

/// The start of a site's recovery: the local monotonic time, and the version of the manager's last report before
/// it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Recovery {
    since: Duration,
    report: Version,
}

/// Returns the sites by name: the locations of all monitors but the tiebreaker. If a shrink of the monmap has left only
/// one location, the other site is the one other bucket with OSDs.
fn sites(view: &View<'_>) -> BTreeMap<String, Site> {
    let (map, monmap) = (&view.maps.osd.map, view.monmap());
    let Some(kind) = map.crush.types.get(&map.stretch.bucket) else { return BTreeMap::new() };
    let mut sites: BTreeMap<String, Site> = BTreeMap::new();
    let data_mons = || monmap.mons.iter().filter(|(name, _)| **name != monmap.tiebreaker);
    for (name, info) in data_mons() {
        let Some(place) = info.crush_location.get(kind) else { continue };
        let Some(id) = map.crush.item_named(place) else { continue };
        let rank = monmap.rank_of(name);
        let is_up = view.quorum.is_some_and(|quorum| rank.is_some_and(|rank| quorum.members.contains(&rank)));
        let site = sites.entry(place.clone()).or_default();
        (site.id, site.has_mon) = (id, site.has_mon || is_up);
        site.mons.insert(name.clone());
    }
    let locations: BTreeSet<_> = data_mons().map(|(_, info)| info.crush_location.get(kind)).collect();
    if locations.len() == 1 && sites.len() == 1 {
        let buckets = map.crush.subtrees_of_type(map.stretch.bucket).into_iter();
        let named = buckets.filter_map(|bucket| Some((map.crush.names.get(&bucket.id)?, bucket.id)));
        let others =
            named.filter(|(name, id)| !sites.contains_key(*name) && !map.crush.devices_under(*id).is_empty());
        if let [(name, id)] = others.collect::<Vec<_>>()[..] {
            sites.insert(name.clone(), Site { id, ..Site::default() });
        }
    }
    for site in sites.values_mut() {
        site.has_osd = map.crush.devices_under(site.id).into_iter().any(|osd| map.is_up(OsdId(osd)));
    }
    sites
}

/// Records when a recovery starts. Every member does, so an election does not restart the minimum wait.
pub(super) fn map_changed(here: &mut LocalContext<'_>) {
    let maps = here.view.maps;
    let now = Recovery { since: here.view.now.mono, report: maps.mgrstat.versions.last };
    let began = here.live.osd.recovery.unwrap_or(now);
    here.live.osd.recovery = (maps.osd.map.stretch.recovering > 0).then_some(began);
}

/// Moves between healthy, degraded and recovery stretch mode when the conditions are met.
pub(super) fn upkeep(round: &mut Round<'_>) {
    let mode = round.osdmap().stretch;
    let is_changing = round.next.osd.inc.as_ref().is_some_and(|inc| inc.new_stretch.is_some());
    if !mode.enabled || is_changing {
        return;
    }
    let sites = sites(&round.view);
    let (alive, lost): (Vec<_>, Vec<_>) = sites.iter().partition(|(_, site)| site.has_mon || site.has_osd);
    if mode.degraded == 0 {
        if let ([(left, site)], [(name, gone)]) = (&alive[..], &lost[..]) {
            let text = format!("site {name} is down: entering degraded stretch mode on site {left}");
            log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
            round.next_osdmap().lose_site(site.id);
            monmap::edit(round).stretch_marked_down.extend(gone.mons.iter().cloned());
            request_epoch(round);
        }
    } else if mode.recovering == 0 {
        let is_back = sites.values().all(|site| site.has_mon && site.has_osd);
        if is_back && up_ratio(round) > round.option(opt::MON_STRETCH_CLUSTER_RECOVERY_RATIO) {
            enter_recovery_mode(round);
        }
    } else if has_caught_up(round) {
        enter_healthy_mode(round);
    }
}

/// Returns the fraction of OSDs that are up.
fn up_ratio(round: &Round<'_>) -> f64 {
    let (all, up) = round
        .osdmap()
        .existing()
        .fold((0_u32, 0_u32), |(all, up), (_, osd)| (all + 1, up + u32::from(osd.is_up())));
    f64::from(up) / f64::from(all.max(1))
}

fn enter_recovery_mode(round: &mut Round<'_>) {
    let text = "the failed site is back: entering recovery stretch mode".to_owned();
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    round.next_osdmap().begin_recovery();
    request_epoch(round);
}

fn enter_healthy_mode(round: &mut Round<'_>) {
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, "entering healthy stretch mode".to_owned());
    let min_size = u8::try_from(round.option(opt::MON_STRETCH_POOL_MIN_SIZE)).unwrap_or(2);
    round.next_osdmap().end_recovery(min_size);
    if !monmap::current(round).stretch_marked_down.is_empty() {
        monmap::edit(round).stretch_marked_down.clear();
    }
    request_epoch(round);
}

/// Whether all PGs are clean according to a manager report from after the site returned. Earlier reports are stale.
fn has_caught_up(round: &Round<'_>) -> bool {
    let (now, report) = (round.now.mono, round.view.maps.mgrstat.versions.last);
    let Some(began) = round.live.osd.recovery else { return false };
    let least = round.option(opt::MON_STRETCH_RECOVERY_MIN_WAIT);
    now.saturating_sub(began.since) > least
        && report > began.report
        && (round.osdmap().pools.is_empty() || is_clean(&round.view.maps.mgrstat.stat.digest))
}

fn is_clean(digest: &PgMapDigest) -> bool {
    let is_active = digest.num_pg > 0 && digest.num_pg_active == digest.num_pg && digest.num_pg_unknown == 0;
    is_active && digest.pg_sum.stats.sum.degraded == 0
}

/// Rejects erasure-coded pools in stretch mode, because they cannot run on one site.
pub(super) fn check_pool_type(round: &mut Round<'_>, kind: PoolType) -> Result<(), Failure> {
    match kind == PoolType::Erasure && round.next_osdmap().stretch().enabled {
        true => Err(Failure::refused(Errno::EINVAL, "stretch mode does not support erasure-coded pools")),
        false => Ok(()),
    }
}

/// Returns the default rule in stretch mode, which is not stored anywhere: the first of those that most stretch pools
/// have.
pub(super) fn usual_rule(round: &mut Round<'_>) -> Option<u8> {
    let mut users: BTreeMap<u8, u32> = BTreeMap::new();
    for (_, pool) in round.next_osdmap().pools().filter(|(_, pool)| pool.is_stretched()) {
        *users.entry(pool.crush_rule).or_default() += 1;
    }
    users.into_iter().min_by_key(|(_, count)| Reverse(*count)).map(|(rule, _)| rule)
}

/// Applies the stretch mode settings to a new pool.
pub(super) fn configure_new_pool(
    round: &mut Round<'_>,
    pool: &mut Pool,
    size: Option<i64>,
) -> Result<(), Failure> {
    let map = round.next_osdmap();
    let mode = map.stretch();
    if !mode.enabled {
        return Ok(());
    }
    let like = map.pools().find(|(_, other)| other.is_stretched()).and_then(|(_, other)| other.peering_crush);
    let copies = round.option(opt::MON_STRETCH_POOL_SIZE);
    if size.is_some_and(|size| size > 0 && size != copies) {
        let text = format!("pools must have size {copies} in stretch mode: omit the size");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let min_size = u8::try_from(round.option(opt::MON_STRETCH_POOL_MIN_SIZE)).unwrap_or(2);
    pool.size = u8::try_from(copies).unwrap_or(4);
    pool.min_size = if mode.degraded > 0 { (min_size / 2).max(1) } else { min_size };
    // In degraded mode, the other pools record the surviving site.
    pool.peering_crush = Some(like.filter(|_| mode.degraded > 0).unwrap_or_else(|| mode.peering()));
    Ok(())
}

//! Health checks of stretch mode: the locations of the monitors, and the two sites in the CRUSH map.

use mon_options::opt;
use mon_types::health::{HealthCheckMap, Severity};

use super::check::add_warning;
use crate::command::format::six_digits;
use crate::service::View;
use crate::service::checks::has_check;

pub(super) fn check(view: &View<'_>, checks: &mut HealthCheckMap) {
    if view.monmap().stretch_mode {
        check_locations(view, checks);
    }
    if view.maps.osd.map.stretch.enabled {
        check_sites(view, checks);
    }
}

fn check_locations(view: &View<'_>, checks: &mut HealthCheckMap) {
    let (monmap, crush) = (view.monmap(), &view.maps.osd.map.crush);
    let unset = monmap.mons.values().filter(|info| info.crush_location.is_empty());
    let detail: Vec<_> =
        unset.map(|info| format!("mon {} has no location set while in stretch mode", info.name)).collect();
    let summary = format!(
        "{} monitor(s) have no location set while in stretch mode; this may cause issues with failover, OSD \
         connections, netsplit handling, etc",
        detail.len()
    );
    add_warning(checks, "MON_LOCATION_NOT_SET", summary, detail);
    if has_check(view.identity.release, "NONEXISTENT_MON_CRUSH_LOC_STRETCH_MODE") {
        let in_sites = monmap.mons.values().filter(|info| info.name != monmap.tiebreaker);
        let buckets = in_sites.flat_map(|info| info.crush_location.values());
        let missing = buckets.filter(|name| crush.item_named(name).is_none());
        let detail: Vec<_> = missing.map(|name| format!("CRUSH location {name} does not exist")).collect();
        let summary = format!("{} monitor(s) have nonexistent CRUSH location", detail.len());
        add_warning(checks, "NONEXISTENT_MON_CRUSH_LOC_STRETCH_MODE", summary, detail);
    }
}

fn check_sites(view: &View<'_>, checks: &mut HealthCheckMap) {
    let map = &view.maps.osd.map;
    let weights: Vec<_> =
        map.crush.subtrees_of_type(map.stretch.bucket).iter().map(|bucket| bucket.weight).collect();
    let (code, summary) = match weights[..] {
        [one, other] if has_check(view.identity.release, "STRETCH_MODE_BUCKET_WEIGHT_IMBALANCE") => {
            let delta = view.option(opt::MON_STRETCH_MAX_BUCKET_WEIGHT_DELTA);
            if f64::from(one.abs_diff(other)) <= delta * f64::from(one.min(other)) {
                return;
            }
            let summary =
                format!("Stretch mode buckets differ in weight by more than {}%", six_digits(delta * 100.0));
            ("STRETCH_MODE_BUCKET_WEIGHT_IMBALANCE", summary)
        }
        [one, other] if one != other && has_check(view.identity.release, "UNEVEN_WEIGHTS_STRETCH_MODE") => {
            ("UNEVEN_WEIGHTS_STRETCH_MODE", "Stretch mode buckets have different weights!".into())
        }
        [_, _] => return,
        _ => ("INCORRECT_NUM_BUCKETS_STRETCH_MODE", "Stretch mode buckets != 2".into()),
    };
    checks.add(code, Severity::Warning, summary).count = 0;
}

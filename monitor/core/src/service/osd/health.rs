//! Health checks for OSDs, pools and cluster-wide settings.
//!
//! Health is computed in every round, and there may be thousands of OSDs, so the results are cached with the map.

mod down;
mod full;
mod pools;
mod settings;

use std::sync::OnceLock;

use mon_options::opt;
use mon_osdmap::OsdMap;
use mon_types::health::{HealthCheck, HealthCheckMap, Severity};
use mon_types::release::Release;

use super::Committed;
use crate::service::View;
use crate::service::checks::DETAIL_MAX;

/// The monitor options that affect these checks.
#[derive(Debug, Clone, PartialEq)]
struct Options {
    release: Release,
    tunables: bool,
    required_tunables: String,
    straw_version: bool,
    hit_sets: bool,
    redundancy: bool,
    power_of_two: bool,
    failsafe_full_ratio: f64,
    public_network: String,
    degraded_stretch_mode: bool,
}

impl Options {
    fn from_view(view: &View<'_>) -> Self {
        let release = view.identity.release;
        Self {
            release,
            tunables: view.option(opt::MON_WARN_ON_LEGACY_CRUSH_TUNABLES),
            required_tunables: view.option(opt::MON_CRUSH_MIN_REQUIRED_VERSION),
            straw_version: view.option(opt::MON_WARN_ON_CRUSH_STRAW_CALC_VERSION_ZERO),
            hit_sets: view.option(opt::MON_WARN_ON_CACHE_POOLS_WITHOUT_HIT_SETS),
            redundancy: view.option(opt::MON_WARN_ON_POOL_NO_REDUNDANCY),
            power_of_two: view.option(opt::MON_WARN_ON_POOL_PG_NUM_NOT_POWER_OF_TWO),
            public_network: view.option(opt::PUBLIC_NETWORK),
            degraded_stretch_mode: view.option(opt::MON_WARN_ON_DEGRADED_STRETCH_MODE),
            failsafe_full_ratio: view.option(opt::OSD_FAILSAFE_FULL_RATIO),
        }
    }
}

/// The cached checks of a map, with the options that they were computed for.
#[derive(Debug, Default)]
pub(super) struct CheckCache(OnceLock<(Options, HealthCheckMap)>);

pub(super) fn checks(view: &View<'_>, of: &Committed) -> HealthCheckMap {
    let options = Options::from_view(view);
    let compute = || (options.clone(), compute_checks(&of.map, &options));
    let (by, found) = of.health_cache.0.get_or_init(compute);
    if *by == options { found.clone() } else { compute_checks(&of.map, &options) }
}

fn compute_checks(map: &OsdMap, options: &Options) -> HealthCheckMap {
    let mut checks = HealthCheckMap::default();
    down::checks(&mut checks, map);
    full::checks(&mut checks, map, options);
    settings::checks(&mut checks, map, options);
    pools::checks(&mut checks, map, options);
    checks
}

/// Adds a check with one detail line per affected item. Adds nothing if `detail` is empty.
fn add_check<'a>(
    checks: &'a mut HealthCheckMap,
    code: &str,
    severity: Severity,
    detail: Vec<String>,
    summary: impl FnOnce(usize) -> String,
) -> Option<&'a mut HealthCheck> {
    let count = detail.len();
    if count == 0 {
        return None;
    }
    let check = checks.add(code, severity, summary(count));
    check.count = i64::try_from(count).unwrap_or(i64::MAX);
    check.detail = detail.into_iter().take(DETAIL_MAX).collect();
    Some(check)
}

//! The health check for settings that keep `mon_host_failure_timeout` from working.

use mon_options::opt;
use mon_types::health::{HealthCheckMap, Severity};

use super::verdict::TIMEOUT_MIN;
use crate::service::{View, config, fs, osd};

const DETAIL_MAX: usize = 20;

pub(crate) fn check(view: &View<'_>, checks: &mut HealthCheckMap) {
    if view.option(opt::MON_HOST_FAILURE_TIMEOUT).is_zero() {
        return;
    }
    let detail = obstacles(view);
    if !detail.is_empty() {
        let summary = "mon_host_failure_timeout does not take full effect";
        let check = checks.add("MON_HOST_FAILURE_TIMEOUT", Severity::Warning, summary.to_owned());
        check.count = i64::try_from(detail.len()).unwrap_or(i64::MAX);
        check.detail = detail.into_iter().take(DETAIL_MAX).collect();
    }
}

fn obstacles(view: &View<'_>) -> Vec<String> {
    let Some(timeout) = view.host_failure_timeout() else {
        return vec!["Ceph's timeouts apply while a ceph-mon is in the quorum".into()];
    };
    let mut found = Vec::new();
    if view.option(opt::MON_HOST_FAILURE_TIMEOUT) < TIMEOUT_MIN {
        found.push(format!("the minimum of {} s applies", TIMEOUT_MIN.as_secs()));
    }
    if config::values_anywhere(view, opt::MON_CLIENT_PING_TIMEOUT).next().is_some() {
        found.push("mon_client_ping_timeout is set, and decides when clients leave a dead monitor".into());
    }
    if config::values_anywhere(view, opt::MON_CLIENT_PING_INTERVAL).any(|interval| interval > timeout / 2) {
        found.push("mon_client_ping_interval is set, and delays clients that leave a dead monitor".into());
    }
    let default = osd::default_lease(view);
    if config::values_anywhere(view, opt::OSD_POOL_DEFAULT_READ_LEASE_RATIO).next().is_some()
        && default > timeout
    {
        let secs = default.as_secs_f64();
        found.push(format!(
            "osd_pool_default_read_lease_ratio is set: no host fails before its lease of {secs:.1} s"
        ));
    }
    for map in view.maps.fs.map.filesystems.values().map(|fs| &fs.mds_map) {
        let (name, delay) = (&map.fs_name, fs::failover_delay(view, map));
        if delay > timeout {
            found.push(format!(
                "mds_reconnect_timeout is set, and ends before the clients' caps: an MDS of fs '{name}' on a silent \
                 host is replaced only after {:.1} s",
                delay.as_secs_f64()
            ));
        }
    }
    let map = &view.maps.osd.map;
    for (id, pool) in map.pools.iter() {
        if let Some(lease) = osd::chosen_lease(pool).filter(|lease| *lease > timeout) {
            let (name, secs) =
                (map.pool_name(*id).map(ToString::to_string).unwrap_or_default(), lease.as_secs_f64());
            found.push(format!(
                "pool '{name}' has a read_lease_interval: no host fails before its {secs:.1} s"
            ));
        }
    }
    found
}

//! The health checks for what keeps `mon_host_failure_timeout` from working, and for fenced hosts that run.

use std::collections::BTreeSet;

use mon_options::opt;
use mon_types::health::{HealthCheckMap, Severity};

use super::verdict::TIMEOUT_MIN;
use crate::service::{Live, View, config, fs, osd};

const DETAIL_MAX: usize = 20;

pub(crate) fn check(view: &View<'_>, live: &Live, checks: &mut HealthCheckMap) {
    let mut detail = conflicting_settings(view);
    detail.extend(live.hosts.readiness.warnings(view.now.mono));
    let summary = "mon_host_failure_timeout does not take full effect".into();
    add_warning(checks, "MON_HOST_FAILURE_TIMEOUT", summary, detail);

    let reports = live.hosts.reports.of_quorum(view).into_iter().filter_map(|(_, report)| report);
    let fenced: BTreeSet<_> = reports.flat_map(|report| &report.fenced).collect();
    let line = |ip| {
        format!(
            "host {ip} is fenced, so its clients, MDS daemons and managers cannot work: once it has been restarted, run `ceph node unfence {ip}`"
        )
    };
    let summary = format!("{} fenced host(s) are running", fenced.len());
    add_warning(checks, "HOST_FENCED", summary, fenced.into_iter().map(line).collect());
}

fn add_warning(checks: &mut HealthCheckMap, code: &str, summary: String, detail: Vec<String>) {
    if !detail.is_empty() {
        let check = checks.add(code, Severity::Warning, summary);
        check.count = i64::try_from(detail.len()).unwrap_or(i64::MAX);
        check.detail = detail.into_iter().take(DETAIL_MAX).collect();
    }
}

pub(super) fn conflicting_settings(view: &View<'_>) -> Vec<String> {
    if view.option(opt::MON_HOST_FAILURE_TIMEOUT).is_zero() {
        return Vec::new();
    }
    let Some(timeout) = view.host_failure_timeout() else {
        return vec!["Ceph's timeouts apply while a ceph-mon is in the quorum".into()];
    };
    let mut found = Vec::new();
    if view.option(opt::MON_HOST_FAILURE_TIMEOUT) < TIMEOUT_MIN {
        found.push(format!("the minimum of {} s applies", TIMEOUT_MIN.as_secs()));
    }
    if timeout > view.option(opt::OSD_HEARTBEAT_GRACE) {
        found.push("osd_heartbeat_grace is shorter, and marks the OSDs of a silent host down first".into());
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

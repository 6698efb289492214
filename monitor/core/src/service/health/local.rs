//! This member's local health checks, which it sends to the leader.

use std::sync::Arc;

use mon_options::opt;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::message::MMonHealthChecks;

use crate::command::units;
use crate::config::Settings;
use crate::event::IdOrigin;
use crate::service::LocalContext;
use crate::service::checks::DETAIL_MAX;
use crate::service::request::Requester;

/// Sends the local checks to the leader. A peon repeats them until they are committed, because messages to the leader
/// can be lost (`HealthMonitor::check_member_health`).
pub(super) fn report_checks(here: &mut LocalContext<'_>) {
    let Some(quorum) = here.view.quorum else { return };
    let checks = local_checks(here);
    if here.live.health.leader.as_ref() == Some(&checks) && (quorum.is_leader || is_committed(here, &checks))
    {
        return;
    }
    here.live.health.leader = Some(checks.clone());
    if quorum.is_leader {
        here.live.health.members.insert(quorum.leader, checks);
        here.request_upkeep();
    } else {
        here.send_to_leader(MMonHealthChecks { health_checks: checks, ..Default::default() });
    }
}

/// Returns whether these are the committed checks of this member.
fn is_committed(here: &LocalContext<'_>, checks: &HealthCheckMap) -> bool {
    let rank = here.monmap().rank_of(&here.identity.name).and_then(|rank| i32::try_from(rank.0).ok());
    let committed = rank.and_then(|rank| here.maps.health.quorum.0.get(&rank));
    committed.map_or(checks.0.is_empty(), |committed| committed == checks)
}

/// Runs the local checks.
fn local_checks(here: &LocalContext<'_>) -> HealthCheckMap {
    let (name, settings, disk) = (&here.identity.name, here.settings, here.live.health.disk);
    let mut checks = HealthCheckMap::default();
    if let Some(percent) = disk.bytes_available.saturating_mul(100).checked_div(disk.bytes_total) {
        let (code, severity, words) = if percent <= settings.disk_error_percent {
            ("MON_DISK_CRIT", Severity::Error, "very low on available space")
        } else {
            ("MON_DISK_LOW", Severity::Warning, "low on available space")
        };
        if percent <= settings.disk_warn_percent.max(settings.disk_error_percent) {
            let check = checks.add(code, severity, format!("mon%plurals% %names% %isorare% {words}"));
            check.detail.push(format!("mon.{name} has {percent}% avail"));
        }
    }
    if disk.bytes_total > 0 && disk.bytes_store == 0 {
        let summary = "mon%plurals% %names% %isorare% running on a deleted store";
        let detail = format!(
            "the files of mon.{name} were deleted, moved or replaced, so it loses its store when it stops: \
             move them back, or add a new monitor and then remove this one"
        );
        checks.add("MON_STORE_DELETED", Severity::Error, summary).detail.push(detail);
    }
    if let Some(sync) = here.live.health.slow_sync {
        let summary = "mon%plurals% %names% %hasorhave% a slow disk";
        let detail = format!("mon.{name} takes {:.1} s to sync its store", sync.as_secs_f64());
        checks.add("MON_DISK_SLOW", Severity::Warning, summary).detail.push(detail);
    }
    if !here.live.health.second_quorum.is_empty() {
        let summary = "mon%plurals% %names% %hasorhave% found a second quorum with this cluster's fsid";
        let line = |addrs| {
            format!(
                "mon.{name} ignores the quorum of the monitor at {addrs}: stop the quorum that the OSDs do not use"
            )
        };
        checks.add("MON_SECOND_QUORUM", Severity::Error, summary).detail =
            here.live.health.second_quorum.iter().map(line).collect();
    }
    let size_max = u64::try_from(here.option(opt::MON_DATA_SIZE_WARN)).unwrap_or(u64::MAX);
    if disk.bytes_store > 0 && disk.bytes_store >= size_max {
        let summary = "mon%plurals% %names% %isorare% using a lot of disk space";
        let (size, size_max) = (units::bytes(disk.bytes_store), units::bytes(size_max));
        let detail = format!("mon.{name} is {size} >= mon_data_size_warn ({size_max})");
        checks.add("MON_DISK_BIG", Severity::Warning, summary).detail.push(detail);
    }
    if here.option(opt::MON_OSD_DOWN_OUT_INTERVAL).is_zero()
        && here.option(opt::MON_WARN_ON_OSD_DOWN_OUT_INTERVAL_ZERO)
    {
        let summary = "mon%plurals% %names% %hasorhave% mon_osd_down_out_interval set to 0";
        let detail = format!("mon.{name} has mon_osd_down_out_interval set to 0");
        checks.add("OSD_NO_DOWN_OUT_INTERVAL", Severity::Warning, summary).detail.push(detail);
    }
    if here.option(opt::MON_WARN_ON_AUTH_NOT_REQUIRED) {
        check_auth_disabled(&mut checks, name, settings);
    }
    check_address(&mut checks, here);
    for (code, check) in &here.live.health.raised {
        checks.add(code, check.severity, check.summary).detail.push(format!("mon.{name}: {}", check.detail));
    }
    let insecure = here.sessions.iter().map(|(_, session)| &session.requester);
    let mut insecure = insecure.filter(|client| client.id_origin == IdOrigin::ReclaimedInsecurely).peekable();
    if settings.allow_insecure_reclaim
        && here.option(opt::MON_WARN_ON_INSECURE_GLOBAL_ID_RECLAIM)
        && insecure.peek().is_some()
    {
        let summary = "client%plurals% %isorare% using insecure global_id reclaim";
        let check = checks.add("AUTH_INSECURE_GLOBAL_ID_RECLAIM", Severity::Warning, summary);
        let line = |client: &Arc<Requester>| {
            format!("{} at {} is using insecure global_id reclaim", client.entity, client.addrs)
        };
        check.detail.extend(
            insecure
                .by_ref()
                .take(usize::try_from(here.option(opt::MON_HEALTH_MAX_DETAIL)).unwrap_or(DETAIL_MAX))
                .map(line),
        );
        check.detail.extend(insecure.next().map(|_| "...".to_owned()));
    }
    if settings.allow_insecure_reclaim && here.option(opt::MON_WARN_ON_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED) {
        let summary = "mon%plurals% %isorare% allowing insecure global_id reclaim";
        let check = checks.add("AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED", Severity::Warning, summary);
        check.detail.push(format!("mon.{name} has auth_allow_insecure_global_id_reclaim set to true"));
    }
    if !settings.emergency_allowed_ciphers.is_empty() {
        let summary = "Monitors are configured to use emergency allowed ciphers";
        let check = checks.add("AUTH_EMERGENCY_CIPHERS_SET", Severity::Warning, summary);
        let ciphers: Vec<String> =
            settings.emergency_allowed_ciphers.iter().map(ToString::to_string).collect();
        check.detail.push(format!("mon.{name} accepts keys of type {}", ciphers.join(", ")));
    }
    checks
}

/// Warns of a cluster without authentication. Ceph does not.
fn check_auth_disabled(checks: &mut HealthCheckMap, name: &str, settings: &Settings) {
    let open = [
        (settings.allow_none, "auth_service_required", "any client that reaches its port has all rights"),
        (
            settings.allow_keyless_daemons,
            "auth_cluster_required",
            "any peer that reaches its port can act as a monitor",
        ),
    ];
    let lines = open.iter().filter(|(is_open, ..)| *is_open);
    let lines: Vec<_> =
        lines.map(|(_, option, danger)| format!("mon.{name} has {option} = none: {danger}")).collect();
    if !lines.is_empty() {
        let summary = "mon%plurals% %names% %isorare% open to everybody, without authentication";
        checks.add("AUTH_NOT_REQUIRED", Severity::Warning, summary).detail = lines;
    }
}

/// Warns if this monitor does not listen on its address in the monmap.
fn check_address(checks: &mut HealthCheckMap, here: &LocalContext<'_>) {
    let (name, addrs) = (&here.identity.name, &here.identity.addrs);
    let Some(listed) = here.monmap().mons.get(name) else { return };
    if listed.addrs.msgr2_socket() != addrs.msgr2_socket() {
        let summary = "mon%plurals% %names% %isorare% not where the monmap says";
        let check = checks.add("MON_MOVED", Severity::Warning, summary);
        check.detail.push(format!(
            "mon.{name} listens at {addrs}, and the monmap has {}: start it again on the host of that address",
            listed.addrs
        ));
    }
}

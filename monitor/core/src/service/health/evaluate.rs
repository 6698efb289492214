//! Health evaluation on the leader. The result is committed only if the change is visible to users.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::health::{HealthCheckMap, HealthMutes, QuorumChecks, Severity};
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::{
    CHECKING_SERVICES, Pending, changes, check, filestore, members, mute, netsplit, old_version, render,
    stretch,
};
use crate::effect::Halt;
use crate::service::fs::{self, Fs};
use crate::service::mgr::{self, Mgr};
use crate::service::osd::{self, Osd};
use crate::service::{Round, Service, hosts, log};

pub(super) fn evaluate_health(round: &mut Round<'_>) -> Result<(), Halt> {
    let Some(quorum) = round.view.quorum.filter(|quorum| quorum.is_leader) else { return Ok(()) };
    let committed = &round.view.maps.health;
    let members = members::collect_checks(round, quorum);
    let current = Pending::of(round);
    let mut services = current.services.clone();
    for (name, checks) in round.checks().into_iter().filter(|(name, _)| CHECKING_SERVICES.contains(name)) {
        // Ceph stores a value for each service, this monitor only for those that ever had a check.
        if !checks.0.is_empty() || services.contains_key(name) || name == "auth" {
            services.insert(name.to_owned(), checks);
        }
    }
    let mut leader = check::leader_checks(&round.view, quorum, &round.live.health.skews);
    // An election discards the skews. The committed check and its mute stay until the first round has finished.
    if round.live.health.skews.round < 2
        && quorum.members.len() > 1
        && let Some((code, check)) = committed.leader.0.get_key_value("MON_CLOCK_SKEW")
    {
        leader.0.insert(code.clone(), check.clone());
    }
    stretch::check(&round.view, &mut leader);
    hosts::check(&round.view, round.live, &mut leader);
    netsplit::check(round, quorum, &mut leader);
    old_version::check(round, &mut leader)?;
    filestore::check(round, &mut leader)?;
    let logged = check::merge(round.monmap(), &current.quorum, &current.leader, &current.services);
    let mut wanted = Pending { quorum: members, leader, services, mutes: current.mutes.clone() };
    let all = check::merge(round.monmap(), &wanted.quorum, &wanted.leader, &wanted.services);
    for line in mute::expire(&mut wanted.mutes, &all, &round.view) {
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, line);
    }
    let changed = committed.versions.last.0 == 0 || !current.is_equivalent(&wanted);
    changes::log(round, if changed { &logged } else { &all }, &all, &wanted.mutes);
    log_overall(round, &all, &wanted.mutes);
    if changed {
        if !quorum.all_moncluster {
            request_epochs(round, &wanted.services);
        }
        round.next.health = Some(wanted);
    }
    Ok(())
}

/// Requests a new epoch of each map whose checks change. A ceph-mon peon loads those checks only with a new epoch
/// (`update_from_paxos`), and would show the old ones until the map changes again.
fn request_epochs(round: &mut Round<'_>, wanted: &BTreeMap<String, HealthCheckMap>) {
    let (stored, none) = (&round.view.maps.health.services, HealthCheckMap::default());
    let changes = |name: &str| wanted.get(name).unwrap_or(&none) != stored.get(name).unwrap_or(&none);
    if changes(Osd::NAME) && !round.maps.osd.is_paused() {
        osd::request_epoch(round);
    }
    if changes(Fs::NAME) {
        fs::edit(round);
    }
    if changes(Mgr::NAME) {
        mgr::edit(round);
    }
}

/// Logs the overall status on a new leader and at each multiple of `mon_health_to_clog_interval`, with details if it has
/// changed (`Monitor::do_health_to_clog`). The entry is committed with the next change, so an idle cluster commits nothing.
fn log_overall(round: &mut Round<'_>, all: &HealthCheckMap, mutes: &HealthMutes) {
    let interval_secs = round.option(opt::MON_HEALTH_TO_CLOG_INTERVAL);
    if !round.option(opt::MON_HEALTH_TO_CLOG) || interval_secs <= 0 {
        return;
    }
    let period = i64::from(round.now.wall.sec) / interval_secs;
    if round.live.health.logged_period.replace(period) == Some(period) {
        return;
    }
    let status = render::status(all, mutes);
    let summaries: Vec<&str> = render::unmuted(all, mutes).map(|(_, check)| check.summary.as_str()).collect();
    let overall = format!("{status} {}", summaries.join("; "));
    let has_changed = round.live.health.logged_overall != overall;
    round.live.health.logged_overall = overall;
    let detail = has_changed && status != Severity::Ok && round.option(opt::MON_HEALTH_DETAIL_TO_CLOG);
    let text = render::text(all, mutes, round.now.wall, detail);
    let head = if detail { "Health detail: " } else { "overall " };
    for (number, line) in text.lines().enumerate() {
        let head = if number == 0 { head } else { "" };
        log::write_lazily(round, check::priority(status), CHANNEL_CLUSTER, format!("{head}{line}"));
    }
}

impl Pending {
    /// Whether two states differ only in values that members measure all the time, such as a latency.
    fn is_equivalent(&self, other: &Self) -> bool {
        type Gist = Vec<(String, Severity, String, i64, Vec<String>)>;
        let detail = |code: &str, lines: &[String]| {
            let is_measured = ["MON_CLOCK_SKEW", "MON_DISK_SLOW"].contains(&code);
            if is_measured { Vec::new() } else { lines.to_vec() }
        };
        let gist = |map: &HealthCheckMap| -> Gist {
            map.0
                .iter()
                .map(|(code, c)| {
                    (code.clone(), c.severity, c.summary.clone(), c.count, detail(code, &c.detail))
                })
                .collect()
        };
        let members = |checks: &QuorumChecks| -> BTreeMap<i32, Gist> {
            let all = checks.0.iter().map(|(rank, map)| (*rank, gist(map)));
            all.filter(|(_, gist)| !gist.is_empty()).collect()
        };
        members(&self.quorum) == members(&other.quorum)
            && gist(&self.leader) == gist(&other.leader)
            && non_empty_checks(&self.services).eq(non_empty_checks(&other.services))
            && self.mutes == other.mutes
    }
}

/// Returns the non-empty service checks. These are compared in full, because their details name an OSD, a module or
/// the like.
fn non_empty_checks(
    services: &BTreeMap<String, HealthCheckMap>,
) -> impl Iterator<Item = (&String, &HealthCheckMap)> {
    services.iter().filter(|(_, checks)| !checks.0.is_empty())
}

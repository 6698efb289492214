//! Health checks of members and of the leader, and their texts.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::health::{HealthCheckMap, QuorumChecks, Severity};
use mon_types::id::Rank;
use mon_types::log::Priority;
use mon_types::monmap::MonMap;

use crate::quorum::QuorumView;
use crate::service::View;

/// Clock skew of the members, as the leader measured it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ClockSkews {
    /// Seconds by rank.
    pub(crate) skews: BTreeMap<Rank, f64>,
    /// Round-trip seconds by rank.
    pub(crate) latencies: BTreeMap<Rank, f64>,
    /// Skew in seconds above which a warning is raised.
    pub(crate) allowed: f64,
    /// Timecheck round; even when the round is complete.
    pub(crate) round: u64,
}

/// Merges all checks.
pub(super) fn merge(
    map: &MonMap,
    quorum: &QuorumChecks,
    leader: &HealthCheckMap,
    services: &BTreeMap<String, HealthCheckMap>,
) -> HealthCheckMap {
    let mut all = merge_members(quorum, map);
    all.merge(leader);
    services.values().for_each(|checks| all.merge(checks));
    all
}

/// Merges the members' own checks, and fills in the placeholders of their summaries.
fn merge_members(members: &QuorumChecks, map: &MonMap) -> HealthCheckMap {
    let mut all = HealthCheckMap::default();
    let mut names: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (rank, checks) in &members.0 {
        let name = u32::try_from(*rank).ok().and_then(|rank| map.name_of(Rank(rank))).unwrap_or("?");
        checks.0.keys().for_each(|code| names.entry(code.as_str()).or_default().push(name));
        all.merge(checks);
    }
    for (code, check) in &mut all.0 {
        let mut names = names.remove(code.as_str()).unwrap_or_default();
        names.sort_unstable();
        let many = names.len() > 1;
        let word = |one: &'static str, more: &'static str| if many { more } else { one };
        check.summary = check
            .summary
            .replace("%plurals%", word("", "s"))
            .replace("%isorare%", word("is", "are"))
            .replace("%hasorhave%", word("has", "have"))
            .replace("%names%", &names.join(","));
        check.count = names.len() as i64;
    }
    all
}

/// Returns the checks that only the leader can run.
pub(super) fn leader_checks(view: &View<'_>, quorum: &QuorumView, skews: &ClockSkews) -> HealthCheckMap {
    let mut checks = HealthCheckMap::default();
    let map = view.monmap();
    let down: Vec<_> = map.by_rank().filter(|(rank, _)| !quorum.members.contains(rank)).collect();
    let age = view.now.wall.to_duration().saturating_sub(map.created.to_duration());
    if !down.is_empty() && age > view.option(opt::MON_DOWN_MKFS_GRACE) {
        let names: Vec<_> = quorum.members.iter().filter_map(|rank| map.name_of(*rank)).collect();
        let summary = format!("{}/{} mons down, quorum {}", down.len(), map.size(), names.join(","));
        let check = checks.add("MON_DOWN", Severity::Warning, summary);
        check.count = down.len() as i64;
        for (rank, info) in down {
            check
                .detail
                .push(format!("mon.{} (rank {rank}) addr {} is down (out of quorum)", info.name, info.addrs));
        }
    }
    let off: Vec<_> = skews
        .skews
        .iter()
        .filter(|(rank, skew)| skew.abs() > skews.allowed && quorum.members.contains(rank))
        .filter_map(|(rank, skew)| {
            Some((map.name_of(*rank)?, skew.abs(), skews.latencies.get(rank).copied()))
        })
        .collect();
    if !off.is_empty() {
        let names: Vec<_> = off.iter().map(|(name, ..)| format!("mon.{name}")).collect();
        let summary = format!("clock skew detected on {}", names.join(", "));
        let check = checks.add("MON_CLOCK_SKEW", Severity::Warning, summary);
        check.count = off.len() as i64;
        for (name, skew, latency) in off {
            let (allowed, latency) = (skews.allowed, latency.unwrap_or(0.0));
            check
                .detail
                .push(format!("mon.{name} clock skew {skew:.6}s > max {allowed}s (latency {latency:.6}s)"));
        }
    }
    check_msgr2(&mut checks, view);
    checks
}

fn check_msgr2(checks: &mut HealthCheckMap, view: &View<'_>) {
    let legacy = view.monmap().mons.values().filter(|info| info.addrs.msgr2_socket().is_none());
    let detail: Vec<_> = legacy
        .map(|info| format!("mon.{} is not bound to a msgr2 port, only {}", info.name, info.addrs))
        .collect();
    if view.option(opt::MON_WARN_ON_MSGR2_NOT_ENABLED) {
        let summary = format!("{} monitors have not enabled msgr2", detail.len());
        add_warning(checks, "MON_MSGR2_NOT_ENABLED", summary, detail);
    }
}

/// Adds a warning whose count is the number of detail lines, unless there are none.
pub(super) fn add_warning(checks: &mut HealthCheckMap, code: &str, summary: String, detail: Vec<String>) {
    if !detail.is_empty() {
        let check = checks.add(code, Severity::Warning, summary);
        check.count = detail.len() as i64;
        check.detail = detail;
    }
}

/// Returns the cluster log priority for a health severity.
pub(super) fn priority(severity: Severity) -> Priority {
    match severity {
        Severity::Error => Priority::ERROR,
        Severity::Warning => Priority::WARN,
        Severity::Ok => Priority::INFO,
    }
}

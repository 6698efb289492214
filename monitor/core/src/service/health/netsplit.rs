//! `MON_NETSPLIT`: members of the quorum that cannot reach each other, under the connectivity election strategy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_options::opt;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::health::HealthCheckMap;
use mon_types::id::Rank;
use mon_types::monmap::ElectionStrategy;

use super::check::add_warning;
use crate::quorum::QuorumView;
use crate::service::checks::has_check;
use crate::service::{Round, View};

/// The links between monitors that are down.
#[derive(Debug, Default)]
pub(crate) struct Links {
    /// Pairs of ranks, the lower first, that report each other as unreachable.
    cut: BTreeSet<(Rank, Rank)>,
    /// When each detail line first applied.
    since: BTreeMap<String, Duration>,
}

impl Links {
    /// Updates the links from the elector's connection reports.
    pub(crate) fn update(&mut self, scores: &ConnectionTracker) {
        let is_cut = |from: &i32, to: &i32| {
            scores.reports.get(from).is_some_and(|report| report.current.get(to) == Some(&false))
        };
        let ranks = || scores.reports.keys();
        let pairs = ranks().flat_map(|one| ranks().map(move |other| (one, other)));
        let cut = pairs.filter(|(one, other)| one < other && is_cut(one, other) && is_cut(other, one));
        let rank = |number: &i32| u32::try_from(*number).ok().map(Rank);
        self.cut = cut.filter_map(|(one, other)| rank(one).zip(rank(other))).collect();
    }
}

pub(super) fn check(round: &mut Round<'_>, quorum: &QuorumView, checks: &mut HealthCheckMap) {
    let (view, links) = (round.view, &mut round.live.health.links);
    if !has_check(view.identity.release, "MON_NETSPLIT")
        || view.monmap().strategy != ElectionStrategy::Connectivity
    {
        links.since.clear();
        return;
    }
    let (now, grace) = (view.now.mono, view.option(opt::MON_NETSPLIT_GRACE_PERIOD));
    let lines = partitions(&view, quorum, &links.cut);
    links.since.retain(|line, _| lines.contains(line));
    let is_due = |line: &String| now.saturating_sub(*links.since.entry(line.clone()).or_insert(now)) >= grace;
    let detail: Vec<_> = lines.into_iter().filter(is_due).collect();
    let summary =
        format!("{} network partition{} detected", detail.len(), if detail.len() > 1 { "s" } else { "" });
    add_warning(checks, "MON_NETSPLIT", summary, detail);
}

/// Returns one line per pair of sites whose links are all cut, and one for each other cut pair of monitors.
fn partitions(view: &View<'_>, quorum: &QuorumView, cut: &BTreeSet<(Rank, Rank)>) -> BTreeSet<String> {
    let (monmap, crush) = (view.monmap(), &view.maps.osd.map.crush);
    let site = |rank: Rank| {
        let location = &monmap.mons.get(monmap.name_of(rank)?)?.crush_location;
        location.iter().max_by_key(|(kind, _)| crush.type_named(kind)).map(|(_, name)| name.clone())
    };
    let members = |of: &String| -> Vec<Rank> {
        quorum.members.iter().copied().filter(|rank| site(*rank).as_ref() == Some(of)).collect()
    };
    let are_split = |(one, other): &(String, String)| {
        let is_cut = |a: &Rank, b: &Rank| cut.contains(&(*a.min(b), *a.max(b)));
        one != other && members(one).iter().all(|a| members(other).iter().all(|b| is_cut(a, b)))
    };
    let name = |rank| format!("mon.{}", monmap.name_of(rank).unwrap_or("?"));
    cut.iter()
        .filter(|(one, other)| quorum.members.contains(one) && quorum.members.contains(other))
        .map(|(one, other)| {
            let sites = site(*one).zip(site(*other)).filter(are_split);
            let (one, other) = sites.unwrap_or_else(|| (name(*one), name(*other)));
            format!("Netsplit detected between {} and {}", (&one).min(&other), (&one).max(&other))
        })
        .collect()
}

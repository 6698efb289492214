//! Shares what each member knows about hosts from its own sessions and probes. A report is sent when it has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::message::{Appended, HostReport};

use super::readiness;
use crate::service::request::Requester;
use crate::service::{Live, LocalContext, View};

/// Clients ping their monitor every 10 s.
pub(super) const SIGN_OF_LIFE: Duration = Duration::from_secs(12);

/// Clients stay with a silent monitor for 30 s, and then look for another.
const CLIENTS_MOVE_WITHIN: Duration = Duration::from_secs(50);

/// The most addresses that a monitor remembers having seen.
const SEEN_MAX: usize = 65_536;

#[derive(Debug, Default)]
pub(super) struct Reports {
    /// The last report of each monitor by name, including this one's.
    by_monitor: BTreeMap<String, HostReport>,
    /// When each monitor was last seen in the quorum, or else first in the monmap.
    in_quorum_at: BTreeMap<String, Duration>,
    /// When this monitor first saw the fence of each host that has a session.
    fenced_at: BTreeMap<IpAddr, Duration>,
    /// The addresses that have had a session with any member, since this monitor's start.
    seen: BTreeSet<IpAddr>,
}

impl Reports {
    pub(super) fn has_seen(&self, ip: IpAddr) -> bool {
        self.seen.contains(&ip) || self.seen.len() >= SEEN_MAX
    }

    fn remember(&mut self, report: &HostReport) {
        let room = SEEN_MAX.saturating_sub(self.seen.len());
        self.seen.extend(report.active.iter().filter_map(|ip| ip.parse::<IpAddr>().ok()).take(room));
    }

    /// Returns a monitor that has just left the quorum, and may still have a client on this host.
    pub(super) fn absent_monitor_of(&self, view: &View<'_>, ip: IpAddr) -> Option<&String> {
        let members = self.of_quorum(view);
        let recent = self.in_quorum_at.iter().filter(|(_, at)| view.now.mono < **at + CLIENTS_MOVE_WITHIN);
        let mut absent = recent.map(|(name, _)| name).filter(|name| members.iter().all(|it| it.0 != *name));
        absent.find(|name| {
            self.by_monitor.get(*name).is_none_or(|report| report.active.contains(&ip.to_string()))
        })
    }

    /// Returns each quorum member with its report. ceph-mon and earlier versions send none.
    pub(super) fn of_quorum<'a>(&'a self, view: &View<'a>) -> Vec<(&'a str, Option<&'a HostReport>)> {
        let Some(quorum) = view.quorum else { return Vec::new() };
        let names = quorum.members.iter().filter_map(|rank| view.monmap().name_of(*rank));
        let is_current = |name: &str| quorum.all_moncluster || name == view.identity.name;
        names.map(|name| (name, self.by_monitor.get(name).filter(|_| is_current(name)))).collect()
    }
}

/// Returns the silence after which all members agree to fail a host: the longest of their timeouts, or `None` if one has
/// the option off.
pub(crate) fn agreed_timeout(view: &View<'_>, live: &Live) -> Option<Duration> {
    let others =
        live.hosts.reports.of_quorum(view).into_iter().filter(|(name, _)| *name != view.identity.name);
    let mut timeouts = others.filter_map(|(_, report)| report?.timeout_ms.0).map(u64::from);
    timeouts.try_fold(view.host_failure_timeout()?, |longest, ms| {
        (ms > 0).then(|| longest.max(Duration::from_millis(ms)))
    })
}

/// Renews this monitor's report. A new quorum gets it in any case.
pub(super) fn update(here: &mut LocalContext<'_>, is_new_quorum: bool) {
    let (view, now) = (here.view, here.view.now.mono);
    let mut last_seen = BTreeMap::<IpAddr, Duration>::new();
    for (_, session) in here.sessions.iter().filter(|(_, it)| now < it.last_seen + SIGN_OF_LIFE) {
        if let Some(ip) = session.requester.ip() {
            let seen = last_seen.entry(ip.to_canonical()).or_default();
            *seen = session.last_seen.max(*seen);
        }
    }
    let earlier = std::mem::take(&mut here.live.hosts.reports.in_quorum_at);
    for (rank, info) in view.monmap().by_rank() {
        let is_absent = view.quorum.is_some_and(|quorum| !quorum.members.contains(&rank));
        let at = earlier.get(&info.name).filter(|_| is_absent).unwrap_or(&now);
        here.live.hosts.reports.in_quorum_at.insert(info.name.clone(), *at);
    }
    let fenced_at = &mut here.live.hosts.reports.fenced_at;
    fenced_at.retain(|ip, _| view.is_fenced(*ip));
    let fenced = last_seen
        .iter()
        .filter(|(ip, seen)| view.is_fenced(**ip) && **seen > *fenced_at.entry(**ip).or_insert(now));
    let report = HostReport {
        is_addition: false,
        fenced: fenced.map(|(ip, _)| ip.to_string()).collect(),
        active: last_seen.keys().map(ToString::to_string).collect(),
        obstacles: readiness::own_obstacles(here),
        timeout_ms: Appended(u32::try_from(view.host_failure_timeout().unwrap_or_default().as_millis()).ok()),
    };
    let by_monitor = &mut here.live.hosts.reports.by_monitor;
    by_monitor.retain(|name, _| view.monmap().mons.contains_key(name));
    if is_new_quorum || by_monitor.get(&view.identity.name) != Some(&report) {
        send(here, &report);
        here.live.hosts.reports.remember(&report);
        here.live.hosts.reports.by_monitor.insert(view.identity.name.clone(), report);
    }
}

/// Reports the host of a new session at once.
pub(crate) fn session_opened(here: &mut LocalContext<'_>, client: &Requester) {
    let own = here.live.hosts.reports.by_monitor.get_mut(&here.view.identity.name);
    let (Some(own), Some(ip)) = (own, client.ip()) else { return };
    let ip = ip.to_canonical().to_string();
    if own.active.insert(ip.clone()) {
        let addition =
            HostReport { is_addition: true, active: BTreeSet::from([ip]), ..HostReport::default() };
        here.live.hosts.reports.remember(&addition);
        send(here, &addition);
    }
}

fn send(here: &mut LocalContext<'_>, report: &HostReport) {
    let view = here.view;
    let Some(quorum) = view.quorum.filter(|quorum| quorum.all_moncluster && !quorum.learner) else { return };
    for (rank, info) in view.monmap().by_rank() {
        if quorum.members.contains(&rank) && info.name != view.identity.name {
            here.out.send(&info.addrs, report.clone(), None);
        }
    }
}

pub(super) fn record(here: &mut LocalContext<'_>, from: &AddrVec, report: &HostReport) {
    here.live.hosts.reports.remember(report);
    let (monmap, by_monitor) = (here.view.monmap(), &mut here.live.hosts.reports.by_monitor);
    let Some(name) = monmap.rank_of_addrs(from).and_then(|rank| monmap.name_of(rank)) else { return };
    if !report.is_addition {
        by_monitor.insert(name.to_owned(), report.clone());
    } else if let Some(known) = by_monitor.get_mut(name) {
        known.active.extend(report.active.iter().cloned());
    }
}

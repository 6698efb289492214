//! Decides whether silent hosts may be failed. The verdict asks about the hosts that are silent, and `ceph node status` asks
//! about each host as if it were.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::OsdState;
use mon_types::id::Rank;
use mon_types::message::HostReport;

use super::{MANY_HOSTS, ips, is_on};
use crate::bug::{self, Bug};
use crate::service::{Live, View, osd};

/// A member of the quorum, with its last report.
pub(super) struct Member<'a> {
    pub(super) rank: Rank,
    pub(super) name: &'a str,
    pub(super) report: Option<&'a HostReport>,
}

/// Returns why these hosts and their up OSDs must not be failed. `objection` says why a member does not vote for that.
/// If there is no reason, only the confirmation by other OSDs may be missing (`witness.rs`).
pub(super) fn obstacles(
    view: &View<'_>,
    live: &Live,
    (hosts, osds): (&BTreeSet<IpAddr>, &BTreeMap<OsdId, i32>),
    objection: impl Fn(&Member<'_>) -> Option<String>,
) -> BTreeSet<String> {
    if view.quorum.is_some_and(|quorum| !quorum.all_moncluster) {
        return ["a ceph-mon is in the quorum".into()].into();
    }
    let (map, monmap, reports) = (&view.maps.osd.map, view.monmap(), live.hosts.reports.of_quorum(view));
    let members = reports
        .into_iter()
        .filter_map(|(name, report)| Some(Member { rank: monmap.rank_of(name)?, name, report }));
    let members: Vec<_> = members.collect();
    let is_off = |it: &&Member<'_>| match it.name == view.identity.name {
        true => view.host_failure_timeout().is_none(),
        false => it.report.is_some_and(|report| report.timeout_ms.0 == Some(0)),
    };
    let (off, on): (Vec<_>, Vec<_>) = members.iter().partition(is_off);
    let has_flag = |of_map: MapFlags, own: OsdState| {
        let has_it = |id: &OsdId| {
            map.osd(*id).is_some_and(|osd| osd.state.contains(own))
                || osd::inherits_flag(view, live, *id, own)
        };
        osds.keys().any(|id| map.flags.contains(of_map) || has_it(id))
    };
    let (all, up) = view.maps.osd.counts();
    let ratio_at_last = f64::from((up + 1).saturating_sub(osds.len() as u32)) / f64::from(all.max(1));
    let checks = [
        (on.is_empty(), "mon_host_failure_timeout is not set"),
        (
            !is_one_domain(view, live, osds) || hosts.len() > osds.len() + MANY_HOSTS,
            "more than one failure domain does not answer",
        ),
        (has_flag(MapFlags::NODOWN, OsdState::NODOWN), "nodown is set"),
        // After a false alarm, the OSDs could not return.
        (has_flag(MapFlags::NOUP, OsdState::NOUP), "noup is set"),
        (
            !osds.is_empty() && ratio_at_last < view.option(opt::MON_OSD_MIN_UP_RATIO),
            "mon_osd_min_up_ratio keeps its OSDs up",
        ),
    ];
    let mut found: BTreeSet<String> = checks.into_iter().filter(|it| it.0).map(|it| it.1.into()).collect();
    let differing = off.iter().filter(|_| !on.is_empty());
    found.extend(differing.map(|it| format!("mon_host_failure_timeout is not set on mon.{}", it.name)));
    found.extend(on.into_iter().filter_map(objection));
    found
}

/// Returns the up OSDs at these addresses, each with its CRUSH host. Several CRUSH hosts with one address, as for
/// SSDs under a root of their own, count as the first.
pub(super) fn up_osds_on(view: &View<'_>, live: &Live, hosts: &BTreeSet<IpAddr>) -> BTreeMap<OsdId, i32> {
    let up = view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up() && is_on(&osd.addrs.client, hosts));
    let mut by_address = BTreeMap::new();
    let mut host = |id, addrs| {
        *by_address.entry(ips(addrs).next()).or_insert_with(|| osd::reporter_subtree(view, live, id))
    };
    up.map(|(id, osd)| (id, host(id, &osd.addrs.client))).collect()
}

pub(super) fn is_one_host(osds: &BTreeMap<OsdId, i32>) -> bool {
    osds.values().min() == osds.values().max()
}

/// Whether the OSDs are on one host, or all their hosts are in one failure domain.
pub(super) fn is_one_domain(view: &View<'_>, live: &Live, osds: &BTreeMap<OsdId, i32>) -> bool {
    let hosts = osds.values().collect::<BTreeSet<_>>().len();
    hosts <= 1
        || bug::is_on(Bug::SeveralHostsFail)
        || domains(view, live, osds).values().any(|it| it.len() == hosts)
}

/// Returns the buckets above the OSDs over whose type a pool spreads its replicas, each with the hosts of those OSDs.
fn domains(view: &View<'_>, live: &Live, osds: &BTreeMap<OsdId, i32>) -> BTreeMap<i32, BTreeSet<i32>> {
    let (map, mut types) = (&view.maps.osd.map, BTreeSet::new());
    for rule in map.pools.iter().filter_map(|(_, pool)| map.crush.rule(pool.crush_rule.into())) {
        types.extend(rule.failure_domains());
    }
    // The rule of a stretch cluster often names each site instead.
    types.extend(map.stretch.enabled.then_some(map.stretch.bucket));
    let is_domain = |item: &i32| map.crush.bucket(*item).is_some_and(|it| types.contains(&it.type_id.into()));
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for (id, host) in osds {
        for domain in live.config.crush.ancestors(id.0).filter(is_domain) {
            found.entry(domain).or_default().insert(*host);
        }
    }
    found
}

/// Whether one silent host may be the start or the sequel of a wider outage: it shares its failure domain with other
/// hosts, or another host has just been failed.
pub(super) fn may_be_wider(view: &View<'_>, live: &Live, osds: &BTreeMap<OsdId, i32>) -> bool {
    let (map, watch) = (&view.maps.osd.map, &live.hosts.watch);
    let is_elsewhere = |id: OsdId| map.is_up(id) && !osds.contains_key(&id);
    watch.unanswering().len() > watch.suspect_count()
        || domains(view, live, osds)
            .keys()
            .flat_map(|it| map.crush.devices_under(*it))
            .map(OsdId)
            .any(is_elsewhere)
}

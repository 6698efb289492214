//! Fails the daemons of the hosts in one failure domain that have been silent for `mon_host_failure_timeout`, unless a
//! guard leaves them to Ceph's timeouts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::{MANY_HOSTS, ips, is_on, watch, witness};
use crate::bug::{self, Bug};
use crate::host_probe::LeaseState;
use crate::service::{Live, LocalContext, Round, View, fs, log, mgr, osd};

/// For each silent host, the outcomes that the cluster log has.
pub(super) type Logged = BTreeMap<IpAddr, BTreeSet<String>>;

/// Returns the up OSDs at these addresses, each with its CRUSH host. Several CRUSH hosts with one address, as for
/// SSDs under a root of their own, count as the first.
fn up_osds_on(view: &View<'_>, live: &Live, hosts: &BTreeSet<IpAddr>) -> BTreeMap<OsdId, i32> {
    let up = view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up() && is_on(&osd.addrs.client, hosts));
    let mut by_address = BTreeMap::new();
    let mut host = |id, addrs| {
        *by_address.entry(ips(addrs).next()).or_insert_with(|| osd::reporter_subtree(view, live, id))
    };
    up.map(|(id, osd)| (id, host(id, &osd.addrs.client))).collect()
}

fn is_one_host(osds: &BTreeMap<OsdId, i32>) -> bool {
    osds.values().min() == osds.values().max()
}

/// Whether the OSDs are on one host, or all their hosts are in one failure domain.
fn is_one_domain(view: &View<'_>, live: &Live, osds: &BTreeMap<OsdId, i32>) -> bool {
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
fn may_be_wider(view: &View<'_>, live: &Live, osds: &BTreeMap<OsdId, i32>) -> bool {
    let (map, watch) = (&view.maps.osd.map, &live.hosts.watch);
    let is_elsewhere = |id: OsdId| map.is_up(id) && !osds.contains_key(&id);
    watch.unanswering().len() > watch.suspect_count()
        || domains(view, live, osds)
            .keys()
            .flat_map(|it| map.crush.devices_under(*it))
            .map(OsdId)
            .any(is_elsewhere)
}

/// Collects the evidence that a verdict on the suspects may need.
pub(super) fn prepare(here: &mut LocalContext<'_>) {
    if here.host_failure_timeout().is_some() {
        let lost = up_osds_on(&here.view, here.live, &here.live.hosts.watch.suspects());
        if is_one_domain(&here.view, here.live, &lost) {
            witness::advance(here, lost);
        }
    }
}

pub(super) fn upkeep(round: &mut Round<'_>) {
    let Some(timeout) = round.host_failure_timeout() else { return };
    let silent = round.live.hosts.votes.unanimous(&round.view, |vote| vote.silence.duration >= timeout);
    // Votes outlast the probes of a host whose daemons have all been failed.
    let mut suspects = round.live.hosts.watch.suspects();
    // A dead host with the only MDS stays a suspect. An objection to it must not hold for all later ones.
    let (agreed, map) = (round.live.hosts.votes.unanimous(&round.view, |vote| vote.may_fail), round.osdmap());
    if !agreed.is_empty() && agreed != silent {
        let up = map.existing().filter(|(_, osd)| osd.is_up());
        let with_osds: BTreeSet<_> = up.flat_map(|(_, osd)| ips(&osd.addrs.client)).collect();
        suspects.retain(|ip| with_osds.contains(ip) || agreed.contains(ip) || !silent.contains(ip));
    }
    let silent = &silent & &suspects;
    if silent.is_empty() {
        return;
    }
    let osds = up_osds_on(&round.view, round.live, &suspects);
    match check_guards(round, &silent, &suspects, &osds) {
        Ok(true) => fail_daemons(round, &silent, &osds),
        Ok(false) => {}
        Err(reason) => log_once(round, &silent, &format!("Ceph's timeouts apply, because {reason}")),
    }
}

/// Returns whether the hosts fail now, or the reason why they must not.
fn check_guards(
    round: &mut Round<'_>,
    silent: &BTreeSet<IpAddr>,
    suspects: &BTreeSet<IpAddr>,
    osds: &BTreeMap<OsdId, i32>,
) -> Result<bool, String> {
    let live = &*round.live;
    if !is_one_domain(&round.view, live, osds) || suspects.len() > osds.len() + MANY_HOSTS {
        return Err("more than one failure domain does not answer".into());
    }
    let agreed = live.hosts.votes.unanimous(&round.view, |vote| vote.may_fail);
    let mut own = silent
        .iter()
        .filter_map(|ip| watch::objection(&round.view, live, *ip, live.hosts.votes.shortest(*ip)));
    if let Some(objection) = own.next() {
        return Err(objection);
    }
    if !silent.is_subset(&agreed) {
        return Err("another monitor knows of a longer lease or timeout, or a recent outage".into());
    }
    if !osds.keys().all(|id| osd::can_mark_down(round, *id)) {
        return Err("nodown or mon_osd_min_up_ratio keeps an OSD up".into());
    }
    // The hosts of a rack, or the pods of a host, go silent up to a second apart, and fail together.
    if silent != suspects || osds.is_empty() {
        return Ok(silent == suspects);
    }
    let may_be_wider = may_be_wider(&round.view, round.live, osds);
    let Some(case) = round.live.hosts.witnesses.case(&round.view, osds) else { return Ok(false) };
    let Some(loss) = &case.loss else { return Ok(false) };
    let is_harmless = is_one_host(osds) && !loss.stops_pgs;
    if is_harmless && !may_be_wider {
        return Ok(true);
    }
    case.probe_at.get_or_insert(round.view.now.mono);
    match case.leases {
        None => Ok(false),
        Some(LeaseState::Expired) => Ok(true),
        Some(LeaseState::Renewed) => Err("other OSDs still reach it".into()),
        Some(LeaseState::Unknown) if is_harmless => Ok(true),
        Some(LeaseState::Unknown) => Err("no other OSD has confirmed that it is cut off".into()),
    }
}

/// Marks the OSDs down but not dead. The MDS and manager services replace their daemons in the same round.
fn fail_daemons(round: &mut Round<'_>, hosts: &BTreeSet<IpAddr>, osds: &BTreeMap<OsdId, i32>) {
    log_once(round, hosts, "its daemons are failed after mon_host_failure_timeout");
    for id in osds.keys() {
        if osd::can_mark_down(round, *id) {
            let at = round.osdmap().addrs(*id).and_then(|addrs| ips(&addrs.client).next());
            let cause = at.map(|ip| format!("host {ip} is silent")).unwrap_or_default();
            osd::mark_failed(round, *id, &cause);
        }
    }
    let (lost, others): (Vec<_>, Vec<_>) =
        round.maps.fs.map.daemons().partition(|mds| is_on(&mds.addrs, hosts));
    // Without an MDS elsewhere, the monitors may be the ones that are cut off, and nothing would be gained.
    if !others.is_empty() {
        lost.iter().for_each(|mds| fs::presume_dead(round, mds));
    }
    mgr::replace_on_hosts(round, |ip| hosts.contains(&ip));
}

fn log_once(round: &mut Round<'_>, hosts: &BTreeSet<IpAddr>, outcome: &str) {
    for ip in hosts.iter().take(MANY_HOSTS) {
        if round.live.hosts.verdicts.entry(*ip).or_default().insert(outcome.to_owned()) {
            let evidence = round.live.hosts.votes.evidence(&round.view, *ip);
            log::write(
                round,
                Priority::WARN,
                CHANNEL_CLUSTER,
                format!("Host {ip} is silent ({evidence}); {outcome}"),
            );
        }
    }
}

/// The shortest timeout. TCP keepalives are a second apart, and as long again is needed to confirm their loss.
pub(super) const TIMEOUT_MIN: Duration = Duration::from_secs(2);

impl View<'_> {
    /// Returns `mon_host_failure_timeout`, unless it is 0 or a ceph-mon is in the quorum.
    pub(crate) fn host_failure_timeout(&self) -> Option<Duration> {
        let timeout = self.option(opt::MON_HOST_FAILURE_TIMEOUT);
        let applies = !timeout.is_zero() && self.quorum.is_none_or(|quorum| quorum.all_moncluster);
        applies.then(|| timeout.clamp(TIMEOUT_MIN, Duration::from_secs(3600)))
    }
}

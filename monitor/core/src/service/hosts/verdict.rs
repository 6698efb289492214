//! Fails the daemons of the hosts in one failure domain that have been silent for `mon_host_failure_timeout`, unless a
//! guard leaves them to Ceph's timeouts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::guards::{self, Member, is_one_domain, is_one_host, may_be_wider, up_osds_on};
use super::witness::LeaseState;
use super::{MANY_HOSTS, ips, is_on, readiness, watch, witness};
use crate::service::{LocalContext, Round, View, fs, log, mgr, osd};

/// Votes and the OSDs' answers arrive within this time of the first vote. A verdict that is still missing then is logged.
const OVERDUE_AFTER: Duration = Duration::from_secs(3);

/// For each silent host, the outcomes that the cluster log has.
pub(super) type Logged = BTreeMap<IpAddr, BTreeSet<String>>;

/// Collects the evidence that a verdict on the suspects may need.
pub(super) fn prepare(here: &mut LocalContext<'_>) {
    if here.host_failure_timeout().is_some() {
        let lost = up_osds_on(&here.view, here.live, &here.live.hosts.watch.suspects());
        if is_one_domain(&here.view, here.live, &lost) {
            witness::advance(here, lost);
        }
    }
}

/// Why silent hosts are not failed.
enum Hold {
    /// Evidence is still expected.
    Wait(String),
    Reject(String),
}

pub(super) fn upkeep(round: &mut Round<'_>) {
    let (timeout, votes) = (round.host_failure_timeout(), &round.live.hosts.votes);
    if votes.hosts() == 0 {
        return;
    }
    let silent = votes.unanimous(&round.view, |vote| timeout.is_some_and(|it| vote.silence.duration >= it));
    // Votes outlast the probes of a host whose daemons have all been failed.
    let mut suspects = round.live.hosts.watch.suspects();
    // A dead host with the only MDS stays a suspect. An objection to it must not hold for all later ones.
    let (agreed, map) = (votes.unanimous(&round.view, |vote| vote.may_fail), round.osdmap());
    if !agreed.is_empty() && agreed != silent {
        let up = map.existing().filter(|(_, osd)| osd.is_up());
        let with_osds: BTreeSet<_> = up.flat_map(|(_, osd)| ips(&osd.addrs.client)).collect();
        suspects.retain(|ip| with_osds.contains(ip) || agreed.contains(ip) || !silent.contains(ip));
    }
    let (silent, mut awaited) = (&silent & &suspects, None);
    if !silent.is_empty() {
        let osds = up_osds_on(&round.view, round.live, &suspects);
        match decide(round, &silent, &suspects, &osds) {
            Ok(()) => fail_daemons(round, &silent, &osds),
            Err(Hold::Wait(reason)) => awaited = Some(reason),
            Err(Hold::Reject(reason)) => log_rejection(round, &silent, &reason),
        }
    }
    log_overdue(round, &silent, awaited);
}

fn decide(
    round: &mut Round<'_>,
    silent: &BTreeSet<IpAddr>,
    suspects: &BTreeSet<IpAddr>,
    osds: &BTreeMap<OsdId, i32>,
) -> Result<(), Hold> {
    let agreed = round.live.hosts.votes.unanimous(&round.view, |vote| vote.may_fail);
    let objection = |member: &Member<'_>| {
        silent.iter().find_map(|ip| {
            let (live, is_own) = (&*round.live, member.name == round.identity.name);
            let own =
                is_own.then(|| watch::objection(&round.view, live, *ip, live.hosts.votes.shortest(*ip)));
            own.flatten().or_else(|| missing_vote(round, member, *ip).filter(|_| !agreed.contains(ip)))
        })
    };
    let obstacles = guards::obstacles(&round.view, round.live, (suspects, osds), objection);
    if !obstacles.is_empty() {
        return Err(Hold::Reject(Vec::from_iter(obstacles).join("; ")));
    }
    // The hosts of a rack, or the pods of a host, go silent up to a second apart, and fail together.
    if let Some(other) = suspects.difference(silent).next() {
        return Err(Hold::Wait(format!("{other} is silent too, but not for all monitors")));
    }
    if osds.is_empty() {
        return Ok(());
    }
    let may_be_wider = may_be_wider(&round.view, round.live, osds);
    let unmapped = || Hold::Wait("its PGs are not mapped yet".into());
    let case = round.live.hosts.witnesses.case(&round.view, osds).ok_or_else(unmapped)?;
    let is_harmless = is_one_host(osds) && !case.loss.as_ref().ok_or_else(unmapped)?.stops_pgs;
    if is_harmless && !may_be_wider {
        return Ok(());
    }
    case.probe_at.get_or_insert(round.view.now.mono);
    match case.leases {
        None => Err(Hold::Wait("no other OSD has answered yet".into())),
        Some(LeaseState::Expired) => Ok(()),
        Some(LeaseState::Renewed) => Err(Hold::Reject("other OSDs still reach it".into())),
        Some(LeaseState::Unknown) if is_harmless => Ok(()),
        Some(LeaseState::Unknown) => {
            Err(Hold::Reject("no other OSD has confirmed that it is cut off".into()))
        }
    }
}

/// Returns why a member has not agreed to fail a host.
fn missing_vote(round: &Round<'_>, member: &Member<'_>, ip: IpAddr) -> Option<String> {
    let (vote, name) = (round.live.hosts.votes.find(round.now.mono, ip, member.rank), member.name);
    let reported = member.report.and_then(|report| report.obstacles.get(&ip.to_string())).cloned();
    match vote.filter(|vote| !vote.silence.duration.is_zero()) {
        Some(vote) if vote.may_fail => None,
        Some(_) => reported
            .or_else(|| Some(format!("mon.{name} has a longer timeout or lease, or a recent sign of life"))),
        None => reported.or_else(|| Some(format!("mon.{name} has not reported it as silent"))),
    }
}

/// Logs each silence that has outlasted the timeout for any member, and has no line yet.
fn log_overdue(round: &mut Round<'_>, silent: &BTreeSet<IpAddr>, awaited: Option<String>) {
    let timeout = round.host_failure_timeout();
    let mut overdue = round.live.hosts.votes.any(|vote| {
        (timeout.is_some() || vote.may_fail)
            && vote.silence.duration > timeout.unwrap_or_default()
            && round.now.mono >= vote.first_received_at + OVERDUE_AFTER
    });
    overdue.retain(|ip| !round.live.hosts.verdicts.contains_key(ip));
    if overdue.is_empty() {
        return;
    }
    let with_daemons = readiness::daemon_hosts(&round.view, round.live);
    for (ip, osds) in with_daemons.iter().filter(|(ip, _)| overdue.contains(ip)).take(MANY_HOSTS) {
        let host = BTreeSet::from([*ip]);
        let mut reasons =
            guards::obstacles(&round.view, round.live, (&host, osds), |it| missing_vote(round, it, *ip));
        reasons.extend(awaited.clone().filter(|_| silent.contains(ip)));
        if !reasons.is_empty() {
            log_rejection(round, &host, &Vec::from_iter(reasons).join("; "));
        }
    }
}

fn log_rejection(round: &mut Round<'_>, hosts: &BTreeSet<IpAddr>, reason: &str) {
    log_once(round, hosts, &format!("Ceph's timeouts apply, because {reason}"));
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

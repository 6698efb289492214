//! Fails the daemons of a host that has been silent for `mon_host_failure_timeout`, unless a guard leaves them to
//! Ceph's timeouts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::{MANY_HOSTS, ips, is_on};
use crate::bug::{self, Bug};
use crate::effect::Effect;
use crate::job::{Computed, Job};
use crate::service::{LocalContext, Round, View, fs, log, mgr, osd};

/// The leader's state while hosts are silent.
#[derive(Debug, Default)]
pub(super) struct Verdicts {
    /// The OSDs for which a job checks `min_size`, the number of up OSDs at that time, and the result.
    min_size: Option<(BTreeSet<OsdId>, u32, Option<bool>)>,
    /// For each host, whether the cluster log has its failure (true), or a guard that has prevented it.
    logged: BTreeMap<IpAddr, bool>,
}

fn up_osds_on(view: &View<'_>, hosts: &BTreeSet<IpAddr>) -> BTreeSet<OsdId> {
    let up = view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up());
    up.filter(|(_, osd)| is_on(&osd.addrs.client, hosts)).map(|(id, _)| id).collect()
}

/// Starts to map all PGs as soon as a host misses a probe, so that the result is there at the timeout.
pub(super) fn check_min_size(here: &mut LocalContext<'_>) {
    let (view, suspects) = (here.view, here.live.hosts.watch.suspects());
    if view.host_failure_timeout().is_none() || suspects.len() > MANY_HOSTS {
        return;
    }
    let (lost, (_, up)) = (up_osds_on(&view, &suspects), view.maps.osd.counts());
    let check = &mut here.live.hosts.verdicts.min_size;
    check.take_if(|(osds, then, result)| result.is_some() && (&*osds, *then) != (&lost, up));
    if check.is_none() && !lost.is_empty() {
        *check = Some((lost.clone(), up, None));
        let map = view.maps.osd.map.clone();
        let job = move || Computed::MinSizeKept(map.placement().has_min_size_without(&lost));
        here.out.push(Effect::Compute(Job::new(job)));
    }
}

/// Handles the result of the job.
pub(crate) fn min_size_checked(here: &mut LocalContext<'_>, is_kept: bool) {
    if let Some((_, _, result)) = &mut here.live.hosts.verdicts.min_size {
        *result = Some(is_kept);
    }
    here.request_upkeep();
}

impl Verdicts {
    /// Forgets what was found about the hosts that answer again.
    pub(super) fn retain(&mut self, suspects: &BTreeSet<IpAddr>) {
        self.logged.retain(|ip, _| suspects.contains(ip));
        self.min_size.take_if(|(_, _, result)| result.is_some() && suspects.is_empty());
    }
}

pub(super) fn upkeep(round: &mut Round<'_>) {
    let Some(timeout) = round.host_failure_timeout() else { return };
    let silent = round.live.hosts.votes.unanimous(&round.view, |vote| vote.silence.duration >= timeout);
    // Votes outlast the probes of a host whose daemons have all been failed.
    let suspects = round.live.hosts.watch.suspects();
    let silent = &silent & &suspects;
    if silent.is_empty() {
        return;
    }
    let osds = up_osds_on(&round.view, &suspects);
    match check_guards(round, &silent, &suspects, &osds) {
        Ok(true) => fail_daemons(round, &silent, &osds),
        Ok(false) => {}
        Err(reason) => log_once(round, &silent, false, &format!("Ceph's timeouts apply, because {reason}")),
    }
}

/// Returns whether the hosts fail now, or the reason why they must not.
fn check_guards(
    round: &mut Round<'_>,
    silent: &BTreeSet<IpAddr>,
    suspects: &BTreeSet<IpAddr>,
    osds: &BTreeSet<OsdId>,
) -> Result<bool, String> {
    let domains: BTreeSet<i32> = osds.iter().map(|id| osd::reporter_subtree(round, *id)).collect();
    if (domains.len() > 1 || suspects.len() > MANY_HOSTS) && !bug::is_on(Bug::SeveralHostsFail) {
        let level = round.option(opt::MON_OSD_REPORTER_SUBTREE_LEVEL);
        return Err(format!("more than one {level} does not answer"));
    }
    let live = &*round.live;
    let agreed = live.hosts.votes.unanimous(&round.view, |vote| vote.may_fail);
    if let Some(ip) = silent.difference(&agreed).next() {
        let silence = live.hosts.votes.shortest(*ip);
        let own = super::watch::objection(&round.view, live, *ip, silence);
        return Err(own.unwrap_or_else(|| {
            "another monitor knows of a longer lease or timeout, or a recent failure".into()
        }));
    }
    if !osds.iter().all(|id| osd::can_mark_down(round, *id)) {
        return Err("nodown or mon_osd_min_up_ratio keeps an OSD up".into());
    }
    let (_, up) = round.maps.osd.counts();
    let checked =
        round.live.hosts.verdicts.min_size.as_ref().filter(|(lost, then, _)| (lost, *then) == (osds, up));
    match if osds.is_empty() { Some(true) } else { checked.and_then(|(_, _, result)| *result) } {
        Some(false) => Err("a PG would have fewer than min_size OSDs".into()),
        // The addresses of one host's pods go silent up to a second apart, and fail together.
        Some(true) => Ok(silent == suspects),
        None => Ok(false),
    }
}

/// Marks the OSDs down but not dead. The MDS and manager services replace their daemons in the same round.
fn fail_daemons(round: &mut Round<'_>, hosts: &BTreeSet<IpAddr>, osds: &BTreeSet<OsdId>) {
    log_once(round, hosts, true, "its daemons are failed after mon_host_failure_timeout");
    for id in osds {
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
    mgr::replace_on_hosts(round, hosts);
}

fn log_once(round: &mut Round<'_>, hosts: &BTreeSet<IpAddr>, is_failed: bool, outcome: &str) {
    for ip in hosts.iter().take(MANY_HOSTS) {
        let logged = round.live.hosts.verdicts.logged.get(ip);
        if logged.is_none_or(|was_failed| is_failed && !was_failed) {
            round.live.hosts.verdicts.logged.insert(*ip, is_failed);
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

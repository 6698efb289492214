//! Chooses the hosts that this monitor probes, and turns the results into votes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_options::opt;
use mon_types::id::GlobalId;

use super::{record, votes};
use crate::bug::{self, Bug};
use crate::effect::Effect;
use crate::host_probe::{HostWatch, Silence};
use crate::service::session::Sessions;
use crate::service::{Live, LocalContext, View, osd};

/// Each host takes a file descriptor. Further hosts are left to Ceph's timeouts.
const HOSTS_MAX: usize = 2048;
/// At 30 % loss each way, this many probes in a row fail once in 50,000 times.
const PROBES_MIN: u32 = 16;
/// A host that has come back from a failure is left to Ceph's timeouts for this long.
const FLAPPING_TIME: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct Watch {
    /// What the daemon probes.
    current: Arc<HostWatch>,
    /// The hosts that have answered. One that never did may be behind a firewall.
    reached: BTreeSet<IpAddr>,
    /// The hosts that this monitor has voted on since their last answer.
    voted: BTreeSet<IpAddr>,
    /// The reached hosts that have not answered for a second or more.
    suspects: BTreeSet<IpAddr>,
    /// The suspects that were silent together with a host that answers again. Their ports are probably about to return.
    stragglers: BTreeSet<IpAddr>,
    /// The hosts whose daemons were failed while they were silent. Every member keeps them, so an election loses nothing.
    failed: BTreeMap<IpAddr, Failure>,
}

#[derive(Debug, Clone, Copy)]
struct Failure {
    /// The time of the failure, or of the return from it.
    at: Duration,
    has_returned: bool,
}

impl Watch {
    pub(super) fn suspect_count(&self) -> usize {
        self.suspects.len()
    }

    /// Returns the suspects, and the failed hosts that have not returned, which may no longer be probed.
    pub(super) fn unanswering(&self) -> BTreeSet<IpAddr> {
        let failed = self.failed.iter().filter(|(_, failure)| !failure.has_returned).map(|(ip, _)| ip);
        self.suspects.iter().chain(failed).copied().collect()
    }

    pub(super) fn has_voted(&self) -> bool {
        !self.voted.is_empty()
    }

    pub(super) fn probes(&self, ip: IpAddr) -> bool {
        self.current.ports.contains_key(&ip)
    }

    pub(super) fn has_reached(&self, ip: IpAddr) -> bool {
        self.reached.contains(&ip)
    }

    /// Whether a host has recently come back from a failure.
    pub(super) fn has_returned(&self, ip: IpAddr) -> bool {
        self.failed.get(&ip).is_some_and(|failure| failure.has_returned)
    }

    pub(super) fn suspects(&self) -> BTreeSet<IpAddr> {
        self.suspects.clone()
    }
}

/// Updates the hosts to probe. They stay the same during an election.
pub(super) fn update(here: &mut LocalContext<'_>) {
    let view = here.view;
    let Some(quorum) = view.quorum else { return };
    let (watch, timeout) = (&mut here.live.hosts.watch, view.host_failure_timeout());
    watch.failed.retain(|_, failure| view.now.mono < failure.at + FLAPPING_TIME);
    let mut wanted = HostWatch::default();
    if quorum.all_moncluster && !quorum.learner {
        let mut others = record::probed_daemons(&view);
        others.retain(|gid, _| timeout.is_some() || *gid != GlobalId(view.maps.mgr.map.active_gid));
        let osds = timeout.into_iter().flat_map(|_| view.maps.osd.map.existing());
        let osds = osds.filter(|(_, osd)| osd.is_up()).map(|(_, osd)| &osd.addrs.client);
        for socket in
            others.values().chain(osds).flat_map(|addrs| addrs.0.iter()).filter_map(|addr| addr.socket)
        {
            let ip = socket.ip().to_canonical();
            if !ip.is_unspecified() && (wanted.ports.len() < HOSTS_MAX || wanted.ports.contains_key(&ip)) {
                wanted.ports.entry(ip).or_default().insert(socket.port());
            }
        }
    }
    if !wanted.ports.is_empty() {
        wanted.timeout = view.option(opt::OSD_HEARTBEAT_GRACE).min(timeout.unwrap_or(Duration::MAX));
    }
    if wanted != *watch.current {
        for ip in watch.voted.iter().filter(|ip| wanted.ports.get(ip) != watch.current.ports.get(ip)) {
            watch.failed.insert(*ip, Failure { at: view.now.mono, has_returned: false });
        }
        for hosts in [&mut watch.reached, &mut watch.suspects, &mut watch.stragglers, &mut watch.voted] {
            hosts.retain(|ip| wanted.ports.contains_key(ip));
        }
        watch.current = wanted.into();
        here.out.push(Effect::WatchHosts(watch.current.clone()));
        here.live.hosts.witnesses.forget();
    }
}

/// Handles a host's answer (`None`), or a report that it is still silent.
pub(crate) fn host_probed(here: &mut LocalContext<'_>, ip: IpAddr, silence: Option<Silence>) {
    let (watch, now) = (&mut here.live.hosts.watch, here.view.now.mono);
    if !watch.current.ports.contains_key(&ip) {
        return;
    }
    let Some(mut silence) = silence else {
        watch.reached.insert(ip);
        if let Some(failure) = watch.failed.get_mut(&ip).filter(|failure| !failure.has_returned) {
            *failure = Failure { at: now, has_returned: true };
        }
        if watch.suspects.remove(&ip) {
            if !watch.stragglers.remove(&ip) {
                watch.stragglers.clone_from(&watch.suspects);
            }
            here.live.hosts.verdicts.remove(&ip);
            here.live.hosts.witnesses.forget();
        }
        if watch.voted.remove(&ip) {
            votes::cast(here, ip, Silence::default(), false);
        }
        return;
    };
    if !watch.reached.contains(&ip) {
        return;
    }
    watch.suspects.insert(ip);
    if silence.duration >= watch.current.timeout && silence.probes >= PROBES_MIN {
        watch.voted.insert(ip);
        silence.duration = silence.duration.min(since_last_message(here.sessions, now, ip));
        let may_fail = here.host_failure_timeout().is_some_and(|timeout| silence.duration >= timeout)
            && objection(&here.view, here.live, ip, silence.duration).is_none();
        votes::cast(here, ip, silence, may_fail);
    } else if here.is_leader() && here.host_failure_timeout().is_some() {
        super::schedule_count(here);
    }
}

/// Returns why this member does not agree to fail a host, although it has been silent for the timeout.
pub(super) fn objection(view: &View<'_>, live: &Live, ip: IpAddr, silence: Duration) -> Option<String> {
    if live.hosts.watch.has_returned(ip) && !bug::is_on(Bug::FlappingHostFails) {
        return Some(format!(
            "it came back from a failure in the last {} minutes",
            FLAPPING_TIME.as_secs() / 60
        ));
    }
    if live.hosts.watch.stragglers.contains(&ip) {
        return Some("a host that was silent at the same time answers again".into());
    }
    let lease = osd::longest_lease(live, view.now.mono);
    (silence < lease && !bug::is_on(Bug::HostFailsWithinLease))
        .then(|| format!("an OSD may hold a read lease of {:.1} s", lease.as_secs_f64()))
}

/// Returns for how long no session from a host has sent anything.
pub(super) fn since_last_message(sessions: &Sessions, now: Duration, ip: IpAddr) -> Duration {
    let from_host =
        sessions.iter().filter(|(_, it)| it.requester.ip().is_some_and(|from| from.to_canonical() == ip));
    from_host.map(|(_, session)| now.saturating_sub(session.last_seen)).min().unwrap_or(Duration::MAX)
}

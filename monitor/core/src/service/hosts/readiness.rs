//! Says for each host whether it would be failed within `mon_host_failure_timeout` if it died now, or why not.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_osdmap::OsdId;
use mon_types::entity::EntityType;
use serde_json::json;

use super::guards::{self, Member};
use super::{agreed_timeout, ips, record, watch};
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::command::{Command, read};
use crate::service::request::{Call, Failure};
use crate::service::{Live, LocalContext, Read, View, osd};
use crate::status::HostStatus;

pub(super) const COMMANDS: &[Command] = &[read(
    "node status",
    "show for each host whether mon_host_failure_timeout would apply to it now",
    status,
)];

/// An obstacle is a health warning after this long. The long leases after a monitor's start end sooner.
const WARN_AFTER: Duration = Duration::from_secs(120);

/// The hosts as of the last tick. There are none while the option is off.
#[derive(Debug, Default)]
pub(crate) struct Readiness {
    pub(crate) hosts: Arc<Vec<HostStatus>>,
    slow_since: BTreeMap<IpAddr, Duration>,
}

impl Readiness {
    /// Returns a line for each host that has had an obstacle for a while.
    pub(super) fn warnings(&self, now: Duration) -> impl Iterator<Item = String> {
        let lasts =
            move |host: &&HostStatus| self.slow_since.get(&host.ip).is_some_and(|at| now >= *at + WARN_AFTER);
        self.hosts
            .iter()
            .filter(lasts)
            .map(|it| format!("host {} would not fail quickly: {}", it.ip, it.obstacles.join("; ")))
    }
}

pub(super) fn update(here: &mut LocalContext<'_>) {
    let hosts = here.host_failure_timeout().map(|_| examine(&here.view, here.live)).unwrap_or_default();
    let live = &mut here.live.hosts;
    // The time after a host's return is no fault, and ends by itself.
    let slow = hosts.iter().filter(|host| !host.obstacles.is_empty() && !live.watch.has_returned(host.ip));
    let since = |ip| live.readiness.slow_since.get(&ip).copied().unwrap_or(here.view.now.mono);
    let slow_since = slow.map(|host| (host.ip, since(host.ip))).collect();
    live.readiness = Readiness { hosts: hosts.into(), slow_since };
}

/// Returns the hosts of the up OSDs, the MDS daemons and the active manager, each with its OSDs and their CRUSH host.
pub(super) fn daemon_hosts(view: &View<'_>, live: &Live) -> BTreeMap<IpAddr, BTreeMap<OsdId, i32>> {
    let mut hosts: BTreeMap<_, BTreeMap<_, _>> =
        other_daemons(view).map(|ip| (ip, BTreeMap::new())).collect();
    for (id, osd) in view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up()) {
        for ip in ips(&osd.addrs.client) {
            let osds = hosts.entry(ip).or_default();
            let bucket =
                osds.values().next().copied().unwrap_or_else(|| osd::reporter_subtree(view, live, id));
            osds.insert(id, bucket);
        }
    }
    hosts
}

/// Returns the hosts of the MDS daemons and the active manager.
pub(super) fn other_daemons<'a>(view: &View<'a>) -> impl Iterator<Item = IpAddr> + use<'a> {
    view.maps.fs.map.daemons().map(|mds| &mds.addrs).chain([&view.maps.mgr.map.active_addrs]).flat_map(ips)
}

/// Returns the name of an OSD's CRUSH host.
pub(super) fn host_name(view: &View<'_>, live: &Live, id: OsdId) -> Option<String> {
    let bucket = live.config.crush.ancestors(id.0).next()?;
    view.maps.osd.map.crush.type_and_name(bucket).map(|(_, name)| name.to_string())
}

/// Returns why this monitor would not vote to fail a daemon's host at the timeout.
fn voting_obstacle(view: &View<'_>, live: &Live, ip: IpAddr) -> Option<String> {
    let (timeout, name) =
        (agreed_timeout(view, live).or_else(|| view.host_failure_timeout())?, &view.identity.name);
    match (live.hosts.watch.probes(ip), live.hosts.watch.has_reached(ip)) {
        (false, _) => Some(format!("mon.{name} does not probe it")),
        (true, false) => Some(format!("mon.{name} has not reached it yet")),
        (true, true) => watch::objection(view, live, ip, timeout),
    }
}

/// Returns the obstacles that only this monitor knows, by host.
pub(super) fn own_obstacles(here: &LocalContext<'_>) -> BTreeMap<String, String> {
    if here.host_failure_timeout().is_none() {
        return BTreeMap::new();
    }
    let (view, live, name) = (&here.view, &*here.live, &here.view.identity.name);
    let obstacle = |ip: IpAddr| Some((ip.to_string(), voting_obstacle(view, live, ip)?));
    let mut found: BTreeMap<_, _> = daemon_hosts(view, live).into_keys().filter_map(obstacle).collect();
    let slow = live.hosts.slow_sessions.iter().filter_map(|id| here.sessions.find(*id));
    if let Some(daemon) = slow.map(|it| &it.requester.entity).find(|it| it.kind != EntityType::Client) {
        let text = format!("{daemon} keeps reconnecting, and would take 30 s to leave mon.{name}");
        found.extend(ips(&view.identity.addrs).map(|ip| (ip.to_string(), text.clone())));
    }
    found
}

fn examine(view: &View<'_>, live: &Live) -> Vec<HostStatus> {
    let (reports, with_daemons) = (live.hosts.reports.of_quorum(view), daemon_hosts(view, live));
    let members: Vec<_> = reports.iter().filter_map(|(name, _)| view.monmap().mons.get(*name)).collect();
    let mut hosts = with_daemons.clone();
    members.iter().flat_map(|it| ips(&it.addrs)).for_each(|ip| _ = hosts.entry(ip).or_default());
    // Together with such a host, any other would be more than one failure domain.
    let suspects = live.hosts.watch.suspects();
    let silent = suspects.iter().find(|ip| with_daemons.get(ip).is_some_and(|osds| !osds.is_empty()));
    let examine = |(ip, osds): (IpAddr, BTreeMap<OsdId, i32>)| {
        let objection = |member: &Member<'_>| {
            // This monitor's report may be older than the option or the host.
            let is_own = member.name == view.identity.name && with_daemons.contains_key(&ip);
            is_own.then(|| voting_obstacle(view, live, ip)).flatten().or_else(|| match member.report {
                Some(report) => report.obstacles.get(&ip.to_string()).cloned(),
                None => Some(format!("mon.{} has sent no report", member.name)),
            })
        };
        let mut obstacles = guards::obstacles(view, live, (&BTreeSet::from([ip]), &osds), objection);
        // In these two cases the verdict would not be asked about this host alone.
        let monitors_left = members.iter().filter(|it| ips(&it.addrs).all(|own| own != ip)).count();
        obstacles.extend(
            (monitors_left < view.monmap().majority()).then(|| "the quorum needs its monitor".into()),
        );
        obstacles.extend(silent.map(|ip| format!("{ip} is silent, but its OSDs are still up")));
        let name = osds.keys().next().and_then(|id| host_name(view, live, *id));
        HostStatus { ip, name, obstacles: obstacles.into_iter().collect() }
    };
    hosts.into_iter().map(examine).collect()
}

fn status(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let timeout =
        agreed_timeout(&read.view, read.live).or_else(|| read.host_failure_timeout()).unwrap_or_default();
    let (hosts, mut warnings) =
        (examine(&read.view, read.live), super::health::conflicting_settings(&read.view));
    warnings.extend(record::unprobed_daemons(&read.view));
    let up = read.view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up());
    let old = up.filter(|(_, osd)| osd.addrs.client.msgr2_socket().is_none()).count();
    warnings.extend((old > 0 && !timeout.is_zero()).then(|| {
        format!("{old} OSD(s) have no msgr2 address, and cannot confirm the failure of a rack or site")
    }));
    let text = || {
        let label = |host: &HostStatus| match &host.name {
            Some(name) => format!("{} ({name})", host.ip),
            None => host.ip.to_string(),
        };
        let width = hosts.iter().map(|host| label(host).len()).max().unwrap_or_default();
        let line = |host: &HostStatus| match host.obstacles.is_empty() {
            true => format!("{:width$}  fast: fails after {} s\n", label(host), timeout.as_secs_f64()),
            false => format!("{:width$}  slow: {}\n", label(host), host.obstacles.join("; ")),
        };
        hosts.iter().map(line).chain(warnings.iter().map(|it| format!("warning: {it}\n"))).collect()
    };
    let json = || json!({"timeout": timeout.as_secs_f64(), "hosts": hosts, "warnings": warnings});
    Ok(CommandReply::output(format::text_or_json(call.arguments.format(), text, json)))
}

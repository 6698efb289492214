//! `node fence` and `node unfence`: the blocklist entry for all clients of a host.
//!
//! Silence never fences a host's clients: after a false alarm they would lose their mounts and their buffered writes.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use mon_osdmap::blocklist::BlocklistKey;
use mon_types::addr::{AddrType, EntityAddr};
use mon_types::time::UTime;

use super::reports::SIGN_OF_LIFE;
use super::{ips, is_on, readiness};
use crate::command::timestamp;
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::{Answer, Call, Errno, Failure, Prepared, Requester};
use crate::service::{Round, View, fs, mgr, osd};

pub(super) const COMMANDS: &[Command] = &[
    write(
        "node fence",
        "blocklist all clients of a dead host, given by IP address or CRUSH host, to end their RBD locks and CephFS sessions",
        fence,
    ),
    write(
        "node unfence",
        "remove the blocklist entry of `node fence`, once the host has been restarted",
        unfence,
    ),
];

/// The entry must not expire while the host may still come back with its old state.
const TEN_YEARS: Duration = Duration::from_secs(10 * 365 * 86_400);

impl View<'_> {
    /// Whether all clients of a host are blocklisted for over a year, as by `node fence`.
    pub(crate) fn is_fenced(&self, ip: IpAddr) -> bool {
        let expiry = self.maps.osd.map.blocklist.get(&BlocklistKey(all_clients(ip)));
        expiry.is_some_and(|at| at.to_duration() >= self.now.wall.to_duration() + TEN_YEARS / 10)
    }

    /// Whether a manager or MDS is on a fenced host. It cannot reach RADOS.
    pub(crate) fn is_on_fenced_host(&self, daemon: &Requester) -> bool {
        ips(&daemon.addrs).any(|ip| self.is_fenced(ip))
    }
}

fn all_clients(ip: IpAddr) -> EntityAddr {
    EntityAddr { kind: AddrType::Any, nonce: 0, socket: Some((ip, 0).into()) }
}

/// Returns the addresses that the argument stands for: itself, or the last ones of the OSDs of a CRUSH host.
fn parse_host(round: &Round<'_>, call: &Call) -> Result<BTreeSet<IpAddr>, Failure> {
    let text = call.arguments.text("ip").unwrap_or_default();
    let mut found: BTreeSet<_> = match text.parse::<IpAddr>() {
        Ok(ip) => [ip.to_canonical()].into(),
        Err(_) => {
            let is_named =
                |id| readiness::host_name(&round.view, round.live, id).is_some_and(|name| name == text);
            let osds = round.osdmap().existing().filter(|(id, _)| is_named(*id));
            osds.flat_map(|(_, osd)| ips(&osd.addrs.client)).collect()
        }
    };
    found.retain(|ip| !ip.is_unspecified());
    let text =
        format!("invalid IP address '{text}', and no CRUSH host of that name has an OSD with an address");
    if found.is_empty() { Err(Failure::refused(Errno::EINVAL, text)) } else { Ok(found) }
}

fn fence(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let lines = parse_host(round, call)?.into_iter().map(|ip| fence_address(round, call, ip));
    Ok(Prepared::changed(CommandReply::done(lines.collect::<Result<Vec<_>, _>>()?.join("\n"))))
}

/// Returns the line of the reply.
fn fence_address(round: &mut Round<'_>, call: &Call, ip: IpAddr) -> Result<String, Failure> {
    let addr = all_clients(ip);
    if let Some(sign) = sign_of_life(round, ip).filter(|_| !call.arguments.switch("yes_i_really_mean_it")) {
        let text = format!(
            "host {ip} may be running: {sign}; its clients would lose their buffered writes. Wait, or pass \
             --yes-i-really-mean-it"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    let after = |time: Duration| UTime::from_duration(round.now.wall.to_duration().saturating_add(time));
    let until = after(TEN_YEARS);
    // An OSD map keeps the expiry of an existing entry.
    if let Some(expiry) =
        round.osdmap().blocklist.get(&BlocklistKey(addr)).filter(|at| **at < after(TEN_YEARS / 10))
    {
        let text = format!(
            "host {ip} is already blocklisted, but only until {}, which cannot be extended: run `ceph node unfence {ip}` first",
            timestamp::text(*expiry)
        );
        return Err(Failure::refused(Errno::EEXIST, text));
    }
    osd::blocklist_addrs(round, [addr], until);
    round.next_osdmap().next.old_blocklist.retain(|old| *old != addr);
    let mut line = format!("fenced all clients of {ip} until `ceph node unfence {ip}`");
    if !is_known(round, ip) {
        line += &format!(
            "\nwarning: no daemon in the maps has the address {ip}, and no client has connected from it since mon.{} \
             started; check it for a typo",
            round.identity.name
        );
    }
    Ok(line)
}

fn is_known(round: &Round<'_>, ip: IpAddr) -> bool {
    let monitors = round.monmap().mons.values().map(|it| &it.addrs);
    let in_maps = monitors.chain(round.osdmap().existing().map(|(_, osd)| &osd.addrs.client)).flat_map(ips);
    round.live.hosts.reports.has_seen(ip)
        || in_maps.chain(readiness::other_daemons(&round.view)).any(|it| it == ip)
}

fn sign_of_life(round: &Round<'_>, ip: IpAddr) -> Option<String> {
    let (host, monmap) = (BTreeSet::from([ip]), round.monmap());
    let mut up = round.osdmap().existing().filter(|(_, osd)| osd.is_up());
    if let Some((id, _)) = up.find(|(_, osd)| is_on(&osd.addrs.client, &host)) {
        return Some(format!("osd.{id} is up"));
    }
    let mut members =
        monmap.by_rank().filter(|(rank, _)| round.quorum.is_some_and(|it| it.members.contains(rank)));
    if let Some((_, info)) = members.find(|(_, info)| ips(&info.addrs).any(|own| own == ip)) {
        return Some(format!("mon.{} is in the quorum", info.name));
    }
    if let Some(name) = round.live.hosts.reports.absent_monitor_of(&round.view, ip) {
        return Some(format!("its clients may be waiting for mon.{name}, which has just left the quorum"));
    }
    round.live.hosts.reports.of_quorum(&round.view).into_iter().find_map(|(name, report)| {
        let is_active = match report {
            _ if name == round.identity.name => {
                super::watch::since_last_message(round.sessions, round.now.mono, ip) < SIGN_OF_LIFE
            }
            Some(report) => report.active.contains(&ip.to_string()),
            None => return Some(format!("mon.{name} has not reported its clients")),
        };
        is_active.then(|| format!("one of its clients has just sent mon.{name} a message"))
    })
}

/// Replaces the managers and MDS daemons of fenced hosts.
pub(super) fn upkeep(round: &mut Round<'_>) {
    let view = round.view;
    for mds in view.maps.fs.map.daemons().filter(|mds| ips(&mds.addrs).any(|ip| view.is_fenced(ip))) {
        fs::record_dead(round, mds.gid);
    }
    mgr::replace_on_hosts(round, |ip| view.is_fenced(ip));
}

fn unfence(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (mut lines, mut has_changed) = (Vec::new(), false);
    for ip in parse_host(round, call)? {
        let prepared = osd::unblocklist(round, all_clients(ip));
        has_changed |= matches!(prepared, Prepared::Changed(_));
        if let Prepared::Changed(Answer::Command(reply)) | Prepared::Unchanged(Answer::Command(reply)) =
            prepared
        {
            lines.push(reply.message);
        }
    }
    let reply = CommandReply::done(lines.join("\n"));
    Ok(if has_changed { Prepared::changed(reply) } else { Prepared::unchanged(reply) })
}

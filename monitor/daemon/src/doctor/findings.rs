//! Turns what a monitor has observed into causes and remedies.

use mon_core::status::{Member, Status};
use mon_types::addr::AddrVec;
use serde_json::Value;

use super::{Cause, Finding};
use crate::net::{Answer, Contact};

/// A smaller skew is within the error of one ping. `MON_CLOCK_SKEW` reports it.
const SKEW_MIN_SECS: f64 = 0.5;

/// A cause, and what was observed.
type Observation = (Cause, String);

/// Returns the findings for this monitor, and then for each peer.
pub(super) fn all(status: &Status, contacts: &[(&Member, Contact)]) -> Vec<Finding> {
    let own = disk(status.is_disk_hung, status.is_disk_full).into_iter().chain(untrimmed(status, contacts));
    let mut findings: Vec<Finding> = own.map(|seen| finding(&status.name, seen)).collect();
    for (peer, contact) in contacts {
        findings.extend(of_peer(status, peer, contact).into_iter().map(|seen| finding(&peer.name, seen)));
    }
    blame_this_monitor(&status.name, contacts.len(), &mut findings);
    findings.extend(cuts_between_peers(status));
    if !status.ready && findings.iter().all(|finding| finding.cause == Cause::Untrimmed) {
        let detail = format!("it is {}, and reaches all other monitors", status.state.as_str());
        findings.push(finding(&status.name, (Cause::OutOfQuorum, detail)));
    }
    findings
}

/// A difference from every peer is more likely a fault of this monitor than of all others.
fn blame_this_monitor(name: &str, peers: usize, findings: &mut Vec<Finding>) {
    let is_down = |it: &&Finding| matches!(it.cause, Cause::Refused | Cause::Timeout | Cause::Unresponsive);
    let reached = peers - findings.iter().filter(is_down).count();
    for cause in [Cause::WrongKey, Cause::WrongFsid, Cause::Mtu, Cause::PacketLoss, Cause::ClockSkew] {
        if reached > 1 && findings.iter().filter(|it| it.cause == cause).count() == reached {
            let seen: Vec<_> = findings
                .extract_if(.., |it| it.cause == cause)
                .map(|it| format!("mon.{}: {}", it.monitor, it.detail))
                .collect();
            findings.insert(
                0,
                finding(
                    name,
                    (cause, format!("it has the same problem with every peer ({})", seen.join("; "))),
                ),
            );
        }
    }
}

/// Returns the other members of the quorum that report that they have lost each other.
fn cuts_between_peers(status: &Status) -> impl Iterator<Item = Finding> {
    let others = || status.quorum.iter().filter(|name| **name != status.name);
    let has_lost = |from: &String, to: &String| {
        status.overview.peers.get(from).is_some_and(|it| it.reaches.get(to) == Some(&false))
    };
    let pairs = others().flat_map(move |one| others().map(move |other| (one, other)));
    pairs.filter(move |(one, other)| one < other && has_lost(one, other) && has_lost(other, one)).map(
        |(one, other)| finding(one, (Cause::Timeout, format!("it and mon.{other} do not reach each other"))),
    )
}

fn finding(monitor: &str, (cause, detail): Observation) -> Finding {
    let remedy = match cause {
        Cause::Refused => {
            "start the monitor; if it exits, read its log. If it runs, check its address and the firewall"
        }
        Cause::Timeout => {
            "check that its host is up, the route to it, and that the firewalls allow the port both ways"
        }
        Cause::Unresponsive => {
            "check on its host whether the process is stopped or its disk is hung, and run `mon doctor` there"
        }
        Cause::Mtu => {
            "give both hosts and all switches between them the same MTU; test it with `ping -M do -s SIZE`"
        }
        Cause::PacketLoss => {
            "check the error counters of its network interface (`ip -s link`), its cable and its switch port"
        }
        Cause::WrongKey => {
            "copy the file `keyring` from the data directory of a working monitor, or use `ceph auth get mon.` if the key \
             was rotated, and restart this one; also compare auth_cluster_required"
        }
        Cause::WrongFsid => "correct its fsid and data directory, or recreate it with this cluster's monmap",
        Cause::WrongMonmap => {
            "compare `ceph daemon mon.NAME mon_status` on both hosts, and recreate the monitor with the wrong monmap"
        }
        Cause::ClockSkew => "check NTP on both hosts",
        Cause::DiskHung => "repair the disk (see `dmesg`), or recreate the monitor on another one",
        Cause::DiskFull => "free space on its file system, or enlarge it",
        Cause::OutOfQuorum => {
            "wait for a sync or an election to end; otherwise run `mon doctor` on the other hosts, and read the log"
        }
        Cause::Untrimmed => {
            "make all PGs clean, and restart an OSD that stays at an old epoch; `ceph report` lists both under \
             osdmap_clean_epochs"
        }
    };
    Finding { monitor: monitor.into(), cause, detail, remedy: remedy.into() }
}

fn of_peer(status: &Status, peer: &Member, contact: &Contact) -> Vec<Observation> {
    let at = socket_of(peer).unwrap_or_else(|| peer.addrs.clone());
    vec![match contact {
        Contact::Refused => (Cause::Refused, format!("the connection to {at} is refused")),
        Contact::Unreachable(why) => (Cause::Timeout, format!("{at} is unreachable: {why}")),
        Contact::NoHandshake(why) => {
            (Cause::Unresponsive, format!("{at} accepts the connection, but then: {why}"))
        }
        Contact::WrongKey => (Cause::WrongKey, format!("{at} rejects the key of mon.{}", status.name)),
        Contact::LargePacketsLost => {
            (Cause::Mtu, format!("small packets reach {at}, but large ones are lost"))
        }
        Contact::Lossy { lost, samples } => {
            (Cause::PacketLoss, format!("{lost} of {samples} TCP handshakes with {at} have lost a packet"))
        }
        // Earlier versions of moncluster never answer.
        Contact::NoAnswer if peer.in_quorum => return Vec::new(),
        Contact::NoAnswer => {
            (Cause::Unresponsive, format!("{at} authenticates, but does not report its state"))
        }
        Contact::Answered(answer) => return of_answer(status, peer, answer),
    }]
}

fn of_answer(status: &Status, peer: &Member, answer: &Answer) -> Vec<Observation> {
    let (report, theirs) = (&answer.report, &answer.report["mon_status"]);
    let Some(fsid) = theirs["monmap"]["fsid"].as_str() else {
        return vec![(Cause::Unresponsive, "it sent a report without its monmap".into())];
    };
    if fsid != status.fsid.to_string() {
        return vec![(Cause::WrongFsid, format!("it belongs to cluster {fsid}, not to {}", status.fsid))];
    }
    let mut seen = Vec::from_iter(disk(report["is_disk_hung"] == true, report["is_disk_full"] == true));
    seen.extend(
        monmap_conflict(status, peer, theirs).filter(|_| !peer.in_quorum).map(|it| (Cause::WrongMonmap, it)),
    );
    if seen.is_empty() && status.ready && !peer.in_quorum && peer.rank.is_some() {
        seen.push((
            Cause::OutOfQuorum,
            format!("it is reachable, and {}", theirs["state"].as_str().unwrap_or_default()),
        ));
    }
    let skew =
        answer.clock_offset.filter(|skew| skew.abs() > SKEW_MIN_SECS + answer.round_trip.as_secs_f64());
    seen.extend(skew.map(|skew| {
        (Cause::ClockSkew, format!("its clock differs from mon.{}'s by {skew:+.1} s", status.name))
    }));
    seen
}

/// Returns why the peer's monmap keeps it from forming a quorum with this monitor.
fn monmap_conflict(status: &Status, peer: &Member, theirs: &Value) -> Option<String> {
    let (name, epoch) = (theirs["name"].as_str().unwrap_or_default(), &theirs["monmap"]["epoch"]);
    if name != peer.name {
        return Some(format!("its address belongs to mon.{name}, by that monitor's monmap of epoch {epoch}"));
    }
    let own = status.members.iter().find(|member| member.name == status.name && member.rank.is_some())?;
    let (socket, mons) = (socket_of(own)?, theirs["monmap"]["mons"].as_array()?);
    let listed = mons.iter().filter(|mon| mon["name"] == *own.name);
    let is_listed = listed
        .filter_map(|mon| mon["public_addrs"]["addrvec"].as_array())
        .flatten()
        .any(|it| it["addr"] == *socket);
    (!is_listed).then(|| {
        format!(
            "its monmap of epoch {epoch} lacks mon.{} at {socket}, which has epoch {}",
            own.name, status.monmap_epoch
        )
    })
}

fn disk(is_hung: bool, is_full: bool) -> Option<Observation> {
    let hung = is_hung.then(|| (Cause::DiskHung, "its disk does not complete reads or writes".into()));
    hung.or_else(|| {
        is_full.then(|| (Cause::DiskFull, "its disk has less free space than mon_data_avail_crit".into()))
    })
}

/// Prefers the leader's description, which has the causes.
fn untrimmed(status: &Status, contacts: &[(&Member, Contact)]) -> Option<Observation> {
    let of_leader = contacts.iter().find_map(|(peer, contact)| match contact {
        Contact::Answered(answer) if status.leader.as_ref() == Some(&peer.name) => {
            answer.report.get("untrimmed")
        }
        _ => None,
    });
    let detail = of_leader.map_or(status.overview.untrimmed.as_deref(), Value::as_str)?;
    Some((Cause::Untrimmed, detail.into()))
}

fn socket_of(member: &Member) -> Option<String> {
    Some(member.addrs.parse::<AddrVec>().ok()?.msgr2_socket()?.to_string())
}

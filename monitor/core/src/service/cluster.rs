//! Commands about the cluster as a whole. They read the state of other services and store none of their own.

mod backup;
pub(crate) mod features;
pub(crate) mod quorum;
mod report;
mod status;
pub(crate) mod version;

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::caps::Access;
use mon_types::message::{MMonGetVersion, MMonGetVersionReply, Message};
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::command::{Command, Xml, consensus_command, long_read, read, scan};
use super::handler::Handler;
use super::monmap::metadata::{counts, last_metadata};
use super::request::{Call, Errno, Failure};
use super::{LocalContext, Read, Service, View, fs, mgr, mgrstat, osd, topic};
use crate::command::arguments::Format;
use crate::command::format;
use crate::effect::CommandReply;
use crate::quorum::{ConsensusCommand, QuorumView};

/// The service.
pub(crate) struct Cluster;

const COMMANDS: &[Command] = &[
    read("status", "print a summary of health, services, data and IO", status::status)
        .long_if(status::is_long, status::status_in_job),
    read("quorum_status", "print the monitors in quorum, the leader and the monmap", quorum_status),
    scan("versions", "count running daemons by version", versions).xml(Xml::Root("version")),
    read("features", "count connected daemons and clients by release and features", feature_map).on_leader(),
    // Only the leader knows `osdmap_clean_epochs`.
    long_read("report", "print all maps, health and monitor state as JSON, for bug reports", report::report)
        .on_leader(),
    scan("node ls", "print which daemons run on which host", nodes).xml(Xml::Argument("type", "nodes")),
    read("time-sync-status", "print the clock skew and latency of each monitor", time_sync)
        .xml(Xml::Root("time_sync")),
    consensus_command(
        "mon step-down",
        "transfer leadership to another monitor",
        || ConsensusCommand::StepDown,
        "leadership is handed over",
    ),
    // As in Ceph, the reply is empty and the result goes to the cluster log.
    consensus_command(
        "mon scrub",
        "compare the stores of the monitors; the result goes to the cluster log",
        || ConsensusCommand::Scrub,
        "",
    ),
];

impl Service for Cluster {
    const NAME: &'static str = "cluster";
    const COMMANDS: &'static [&'static [Command]] = &[COMMANDS, backup::COMMANDS, version::COMMANDS];
    const MESSAGES: &'static [Handler] = &[
        // As in Ceph, a request without the caps for it gets no reply.
        handler!(Query, MonGetVersion, |read, requester, asked| {
            Ok(requester.may("mon", Access::READ).then(|| map_version(read, asked).into()))
        }),
        handler!(Query, Statfs, |read, requester, asked| match requester.may("pg", Access::READ) {
            true => Ok(mgrstat::statfs(read, asked).map(Message::from)),
            false => Ok(None),
        }),
        handler!(Query, GetPoolStats, |read, requester, asked| match requester.may("pg", Access::READ) {
            true => Ok(Some(mgrstat::pool_stats(read, asked)?.into())),
            false => Ok(None),
        }),
    ];
    type Map = ();
    type Next = ();
    type Live = features::Reports;

    fn quorum_formed(here: &mut LocalContext<'_>, _: &QuorumView) {
        here.live.cluster = features::Reports::default();
        features::report(here);
    }

    fn tick(here: &mut LocalContext<'_>) {
        features::report(here);
    }

    fn handle_peer_message(here: &mut LocalContext<'_>, from: &AddrVec, message: &Message) -> bool {
        let Message::SessionFeatures(report) = message else { return false };
        features::handle_report(here, from, report.features.clone());
        true
    }
}

/// Returns the newest and oldest version of a map; 0 if this monitor has no such map.
fn map_version(read: &Read<'_>, asked: &MMonGetVersion) -> MMonGetVersionReply {
    let versions = topic(&asked.what).and_then(|(_, topic)| (topic.versions)(read.maps)).unwrap_or_default();
    let (version, oldest_version) = (versions.last, versions.first);
    MMonGetVersionReply { handle: asked.handle, version, oldest_version }
}

fn quorum_status(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let status = quorum::status(read);
    Ok(CommandReply::output(match call.arguments.format() {
        // Ceph prints this one on one line, also in text.
        Format::Plain => format!("{status}\n").into(),
        form => format::json(form, &status),
    }))
}

fn versions(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let mut kinds = vec![
        ("mon", counts(view, "ceph_version")?),
        ("mgr", json!(mgr::count_metadata(view, "ceph_version")?)),
        ("osd", json!(osd::count_by_property(view, "ceph_version")?)),
        ("mds", json!(fs::count_metadata(view, "ceph_version")?)),
    ];
    let hides_gateways = view.identity.release >= Release::Tentacle;
    let services = view.maps.mgrstat.stat.service_map.services.iter();
    let services = services.filter(|(name, _)| !(hides_gateways && *name == "nvmeof"));
    for (name, service) in
        services.filter(|(name, _)| !["client", "mds", "mgr", "mon", "osd"].contains(&name.as_str()))
    {
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        for daemon in service.daemons.values() {
            *counts
                .entry(daemon.metadata.get("ceph_version").map_or("unknown", String::as_str))
                .or_default() += 1;
        }
        kinds.push((name, json!(counts)));
    }
    let mut overall: BTreeMap<String, u64> = BTreeMap::new();
    for (version, count) in kinds.iter().filter_map(|(_, counts)| counts.as_object()).flatten() {
        *overall.entry(version.clone()).or_default() += count.as_u64().unwrap_or(0);
    }
    // From 17 on, empty parts are left out.
    let shows_all = view.identity.release < Release::Quincy;
    let shown = kinds.into_iter().filter(|(_, counts)| shows_all || *counts != json!({}));
    let mut all: Map<_, _> = shown.map(|(kind, counts)| (kind.to_owned(), counts)).collect();
    all.insert("overall".into(), json!(overall));
    Ok(CommandReply::output(format::json(call.arguments.format(), &all.into())))
}

fn feature_map(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let all = features::json(read.identity, &read.live.cluster.combined(read, read.sessions));
    Ok(CommandReply::output(format::json(call.arguments.format(), &all)))
}

/// `node ls`: lists the daemons on each host.
fn nodes(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let mut hosts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, metadata) in last_metadata(view)? {
        let host = metadata.get("hostname").cloned().unwrap_or_default();
        hosts.entry(host).or_default().push(name);
    }
    let (mons, mgrs) = (json!(hosts), json!(mgr::by_host(view)?));
    let (osds, mdss) = (json!(osd::osds_by_host(view)?), json!(fs::by_host(view)?));
    let shown = match call.arguments.text("type").unwrap_or("all") {
        "mon" => mons,
        "mgr" => mgrs,
        "osd" => osds,
        "mds" => mdss,
        // As in ceph-mon, the `mds` key appears only if there is an MDS.
        "all" if mdss == json!({}) => json!({ "mon": mons, "osd": osds, "mgr": mgrs }),
        "all" => json!({ "mon": mons, "osd": osds, "mds": mdss, "mgr": mgrs }),
        _ => return Err(Failure::refused(Errno::EINVAL, "'type' must be one of all, osd, mon, mds, mgr")),
    };
    Ok(CommandReply::output(format::json(call.arguments.format(), &shown)))
}

fn time_sync(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let skews = &read.live.health.skews;
    let members = read.quorum.iter().flat_map(|quorum| &quorum.members);
    let each: Map<String, Value> = members
        .filter_map(|rank| {
            let name = read.monmap().name_of(*rank)?;
            let skew = skews.skews.get(rank).copied().unwrap_or(0.0);
            let latency = skews.latencies.get(rank).copied().unwrap_or(0.0);
            let mut entry = json!({ "skew": skew, "latency": latency, "health": "HEALTH_OK" });
            if skew.abs() > skews.allowed {
                entry["health"] = "HEALTH_WARN".into();
                entry["details"] = format!("clock skew {:.6}s > max {}s", skew.abs(), skews.allowed).into();
            }
            Some((name.to_owned(), entry))
        })
        .collect();
    let status = json!({
        "time_skew_status": each,
        "timechecks": {
            "epoch": read.quorum.map_or(0, |quorum| quorum.epoch.0),
            "round": skews.round,
            "round_status": if skews.round.is_multiple_of(2) { "finished" } else { "on-going" },
        },
    });
    Ok(CommandReply::output(format::json(call.arguments.format(), &status)))
}

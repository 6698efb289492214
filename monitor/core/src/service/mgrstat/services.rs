//! The service map: daemons other than Ceph's core daemons that have registered with the manager.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use mon_types::addr::AddrVec;
use mon_types::service_map::{Service, ServiceDaemon, ServiceMap};
use serde_json::{Map, Value, json};

use crate::command::{format, timestamp};
use crate::effect::CommandReply;
use crate::service::View;
use crate::service::command::{Command, Xml, long_read};
use crate::service::mgr::render::legacy_or_blank;
use crate::service::request::{Call, Failure};

pub(super) const COMMANDS: &[Command] =
    &[long_read("service dump", "print the service map: RGW, rbd-mirror and other daemons", |read, call| {
        Ok(read.reply_in_job(call, dump))
    })
    .xml(Xml::Root("service_map"))];

fn dump(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let value = json(&view.maps.mgrstat.stat.service_map);
    Ok(CommandReply::output(format::json(call.arguments.format(), &value)))
}

/// Dumps the map as Ceph does. A service's summary is an entry among its daemons.
pub(crate) fn json(map: &ServiceMap) -> Value {
    let services: Map<String, Value> = map
        .services
        .iter()
        .map(|(name, service)| {
            let mut daemons = Map::from_iter([("summary".to_owned(), Value::from(service.summary.as_str()))]);
            daemons.extend(service.daemons.iter().map(|(id, known)| (id.clone(), daemon(known))));
            (name.clone(), json!({ "daemons": daemons }))
        })
        .collect();
    json!({ "epoch": map.epoch, "modified": timestamp::text(map.modified), "services": services })
}

fn daemon(daemon: &ServiceDaemon) -> Value {
    json!({
        "start_epoch": daemon.start_epoch,
        "start_stamp": timestamp::text(daemon.start_stamp),
        "gid": daemon.gid,
        "addr": legacy_or_blank(&AddrVec([daemon.addr].into())),
        "metadata": daemon.metadata,
        "task_status": daemon.task_status,
    })
}

/// Returns the service lines of `ceph -s`.
pub(crate) fn summaries(map: &ServiceMap) -> impl Iterator<Item = (&str, String)> {
    let others = map.services.iter().filter(|(name, _)| !CORE_DAEMON_TYPES.contains(&name.as_str()));
    others.map(|(name, service)| (name.as_str(), summary(service)))
}

/// Ceph's core daemon types, which have their own lines in `ceph -s`.
const CORE_DAEMON_TYPES: [&str; 5] = ["osd", "client", "mon", "mds", "mgr"];

fn summary(service: &Service) -> String {
    if !service.summary.is_empty() {
        return service.summary.clone();
    }
    if service.daemons.is_empty() {
        return "no daemons active".into();
    }
    let values_of =
        |key: &str| service.daemons.values().filter_map(|daemon| daemon.metadata.get(key)).collect();
    let kind: Vec<&String> = values_of("daemon_type");
    let kind = kind.last().map_or("daemon", |kind| kind.as_str());
    let plural = if service.daemons.len() > 1 { "s" } else { "" };
    let mut out = format!("{} {kind}{plural} active", service.daemons.len());
    let places = [("hostname", "hosts"), ("zone_id", "zones")].map(|(key, words)| {
        let different: BTreeSet<&String> = values_of(key).into_iter().collect();
        (different.len(), words)
    });
    let places: Vec<_> =
        places.iter().filter(|(count, _)| *count > 0).map(|(n, words)| format!("{n} {words}")).collect();
    if !places.is_empty() {
        let _ = write!(out, " ({})", places.join(", "));
    }
    out
}

/// Returns the running tasks of service daemons for `ceph -s`; empty if there are none.
pub(crate) fn task_status(map: &ServiceMap) -> String {
    let mut out = String::new();
    for (name, service) in &map.services {
        let mut tasks: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (id, daemon) in &service.daemons {
            for (task, status) in &daemon.task_status {
                tasks.entry(task).or_default().push(format!("        {name}.{id}: {status}\n"));
            }
        }
        for (task, lines) in tasks {
            let _ = write!(out, "    {task}:\n{}", lines.concat());
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gateway(host: &str, status: &[(&str, &str)]) -> ServiceDaemon {
        let text = |pairs: &[(&str, &str)]| pairs.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect();
        let metadata = text(&[("hostname", host), ("zone_id", "z"), ("daemon_type", "gateway")]);
        ServiceDaemon { metadata, task_status: text(status), ..ServiceDaemon::default() }
    }

    #[test]
    fn services_are_counted_by_host_and_zone() {
        let daemons = [("a", gateway("h1", &[("sync", "idle")])), ("b", gateway("h2", &[]))];
        let daemons = daemons.into_iter().map(|(id, daemon)| (id.to_owned(), daemon)).collect();
        let rgw = Service { daemons, summary: String::new() };
        let services = [("rgw", rgw), ("osd", Service::default()), ("iscsi", Service::default())];
        let services = services.into_iter().map(|(name, service)| (name.to_owned(), service)).collect();
        let map = ServiceMap { epoch: 3, services, ..ServiceMap::default() };
        let lines: Vec<_> = summaries(&map).collect();
        let wanted = [
            ("iscsi", "no daemons active".into()),
            ("rgw", "2 gateways active (2 hosts, 1 zones)".to_owned()),
        ];
        assert_eq!(lines, wanted);
        assert_eq!(task_status(&map), "    sync:\n        rgw.a: idle\n");
        let json = json(&map);
        assert_eq!(json["services"]["osd"], json!({"daemons": {"summary": ""}}));
        assert_eq!(json["services"]["rgw"]["daemons"]["a"]["addr"], "(unrecognized address family 0)/0");
    }
}

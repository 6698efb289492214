//! MDS metadata: host, version, addresses.

use std::collections::BTreeMap;

use mon_types::encode::Encode;
use mon_types::fsmap::{FsMap, Gid, MdsInfo};
use mon_types::kv::Transaction;
use mon_types::metadata::Metadata;
use serde_json::{Map, Value, json};

use super::filter::visible;
use crate::command::format;
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::versions::read_optional;
use crate::service::{Read, Round, View};

pub(super) const COMMANDS: &[Command] = &[
    read("mds metadata", "print the metadata of one MDS or all: host, version, addresses", metadata),
    read("mds versions", "count MDS daemons by version", |read, call| counted(read, call, "ceph_version")),
    read("mds count-metadata", "count MDS daemons by a metadata field", |read, call| {
        counted(read, call, call.arguments.text("property").unwrap_or_default())
    })
    .xml(Xml::Argument("property", "mds count-metadata")),
];

const PREFIX: &str = "mds_metadata";
const KEY: &str = "last_metadata";

type All = BTreeMap<Gid, Metadata>;

fn all(view: &View<'_>) -> Result<All, Halt> {
    Ok(read_optional(view.store, PREFIX, KEY)?.unwrap_or_default())
}

/// Stores the metadata of booting daemons, and drops that of daemons no longer in the map.
pub(super) fn store(
    round: &Round<'_>,
    map: &FsMap,
    reported: BTreeMap<Gid, Metadata>,
    value: &mut Transaction,
) -> Result<(), Halt> {
    let before = all(&round.view)?;
    let mut after = before.clone();
    after.extend(reported);
    after.retain(|gid, _| map.daemon(*gid).is_some());
    if before != after {
        value.put(PREFIX, KEY, after.to_bytes());
    }
    Ok(())
}

/// Counts daemons by the value of a metadata property.
pub(crate) fn count(view: &View<'_>, property: &str) -> Result<BTreeMap<String, u64>, Halt> {
    let all = all(view)?;
    let mut counts = BTreeMap::new();
    for info in view.maps.fs.map.daemons() {
        let value = all.get(&info.gid).and_then(|told| told.get(property).cloned());
        *counts.entry(value.unwrap_or_else(|| "unknown".into())).or_default() += 1;
    }
    Ok(counts)
}

/// Returns daemon names by host.
pub(crate) fn by_host(view: &View<'_>) -> Result<BTreeMap<String, Vec<String>>, Halt> {
    let all = all(view)?;
    let mut hosts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for info in by_gid(&view.maps.fs.map).into_values() {
        if let Some(host) = all.get(&info.gid).and_then(|told| told.get("hostname")) {
            hosts.entry(host.clone()).or_default().push(info.name.clone());
        }
    }
    Ok(hosts)
}

fn by_gid(map: &FsMap) -> BTreeMap<Gid, &MdsInfo> {
    map.daemons().map(|info| (info.gid, info)).collect()
}

fn metadata(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, all) = (visible(&read.view, &call.requester), all(&read.view)?);
    let properties = |gid: Gid| -> Map<String, Value> {
        let told = all.get(&gid).cloned().unwrap_or_default();
        told.into_iter().map(|(key, value)| (key, value.into())).collect()
    };
    let form = call.arguments.format();
    let Some(who) = call.arguments.text("who").filter(|who| !who.is_empty()) else {
        let each = by_gid(&map).into_values().map(|info| {
            let name = [("name".to_owned(), Value::from(info.name.as_str()))];
            Value::from(name.into_iter().chain(properties(info.gid)).collect::<Map<_, _>>())
        });
        return Ok(CommandReply::output(format::json(form, &each.collect())));
    };
    let Some(info) = super::commands::find_daemon(&map, who) else {
        // Programs expect a JSON object even on failure.
        let output = format::json(form, &json!({}));
        return Ok(CommandReply {
            output,
            ..CommandReply::refused(Errno::EINVAL, super::commands::daemon_not_found(who))
        });
    };
    Ok(CommandReply::output(format::json(form, &properties(info.gid).into())))
}

fn counted(read: &Read<'_>, call: &Call, property: &str) -> Result<CommandReply, Failure> {
    Ok(CommandReply::output(format::json(call.arguments.format(), &json!(count(&read.view, property)?))))
}

/// Returns the name and metadata of every MDS in the map.
pub(crate) fn by_name(view: &View<'_>) -> Result<Vec<(String, Metadata)>, Halt> {
    let mut all = all(view)?;
    let daemons = view.maps.fs.map.daemons();
    Ok(daemons.filter_map(|info| Some((info.name.clone(), all.remove(&info.gid)?))).collect())
}

//! Metadata of managers: host, version, addresses.

use std::collections::BTreeMap;

use mon_types::metadata::Metadata;
use serde_json::{Map, Value, json};

use super::METADATA_PREFIX;
use crate::command::format;
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::versions::{read_metadata, require_metadata};
use crate::service::{Read, View};

pub(super) const COMMANDS: &[Command] = &[
    read("mgr metadata", "print the metadata of one manager or all: host, version, addresses", metadata),
    read("mgr versions", "count managers by version", versions).xml(Xml::Root("ceph_version")),
    read("mgr count-metadata", "count managers by a metadata field", count_metadata)
        .xml(Xml::Argument("property", "mgr count-metadata")),
];

fn load_metadata(view: &View<'_>, name: &str) -> Result<Option<Metadata>, Halt> {
    read_metadata(view.store, METADATA_PREFIX, name)
}

/// Counts managers by the value of a property.
pub(crate) fn count(view: &View<'_>, property: &str) -> Result<BTreeMap<String, u64>, Halt> {
    let mut counts = BTreeMap::new();
    for name in view.maps.mgr.map.names() {
        let value = load_metadata(view, name)?.and_then(|mut metadata| metadata.remove(property));
        *counts.entry(value.unwrap_or_else(|| "unknown".into())).or_default() += 1;
    }
    Ok(counts)
}

/// Returns manager names by host.
pub(crate) fn by_host(view: &View<'_>) -> Result<BTreeMap<String, Vec<String>>, Halt> {
    let mut hosts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for name in view.maps.mgr.map.names() {
        if let Some(host) = load_metadata(view, name)?.and_then(|mut metadata| metadata.remove("hostname")) {
            hosts.entry(host).or_default().push(name.to_owned());
        }
    }
    Ok(hosts)
}

fn metadata(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let shown = |name: &str, metadata: Metadata| {
        let mut out = Map::from_iter([("name".to_owned(), Value::from(name))]);
        out.extend(metadata.into_iter().map(|(key, value)| (key, value.into())));
        Value::from(out)
    };
    let map = &read.maps.mgr.map;
    let value = match call.arguments.text("who").filter(|who| !who.is_empty()) {
        Some(who) if !map.names().any(|name| name == who) => {
            return Err(Failure::refused(Errno::ENOENT, format!("mgr.{who} does not exist")));
        }
        Some(who) => shown(who, require_metadata(read.store, METADATA_PREFIX, "mgr", who)?),
        None => {
            let all = map.names().map(|name| Ok(shown(name, load_metadata(read, name)?.unwrap_or_default())));
            all.collect::<Result<Vec<_>, Halt>>()?.into()
        }
    };
    Ok(CommandReply::output(format::json(call.arguments.format(), &value)))
}

fn versions(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    counted(read, call, "ceph_version")
}

fn count_metadata(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    counted(read, call, call.arguments.text("property").unwrap_or_default())
}

fn counted(read: &Read<'_>, call: &Call, property: &str) -> Result<CommandReply, Failure> {
    Ok(CommandReply::output(format::json(call.arguments.format(), &json!(count(read, property)?))))
}

/// Returns the name and metadata of every manager in the map.
pub(crate) fn by_name(view: &View<'_>) -> Result<Vec<(String, Metadata)>, Halt> {
    let mut all = Vec::new();
    for name in view.maps.mgr.map.names() {
        all.extend(load_metadata(view, name)?.map(|metadata| (name.to_owned(), metadata)));
    }
    Ok(all)
}

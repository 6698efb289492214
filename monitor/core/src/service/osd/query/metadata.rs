//! Commands that show OSD metadata.

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::OsdId;
use mon_osdmap::osd::OsdState;
use mon_types::columns::{Align, TextTable};
use mon_types::metadata::Metadata;
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::requested_osd;
use crate::command::format::{json as to_json, text_or_json};
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Command, Xml, read, scan};
use crate::service::osd::daemons::metadata::{load, metadata_field, require};
use crate::service::request::{Call, Errno, Failure};
use crate::service::{Read, View};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    scan("osd metadata", "print the metadata of one OSD or all: host, devices, version", metadata),
    scan("osd count-metadata", "count OSDs by a metadata field", count)
        .xml(Xml::Argument("property", "osd count-metadata")),
    scan("osd versions", "count OSDs by version", versions).xml(Xml::Root("ceph_version")),
    scan(
        "osd numa-status",
        "print the NUMA nodes of each OSD's network, storage and CPU affinity",
        numa_status,
    ),
    read("osd find", "print the address, host and CRUSH location of an OSD", find),
];

fn metadata(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let form = call.arguments.format();
    // As in Ceph, a negative ID means all OSDs.
    if call.arguments.int("id").is_some_and(|id| id >= 0)
        && let Some(id) = requested_osd(view, call, Errno::ENOENT)?
    {
        let fields = require(view, id)?;
        return Ok(CommandReply::output(to_json(form, &metadata_with_id(id, fields))));
    }
    Ok(CommandReply::output(to_json(form, &all_metadata(view)?)))
}

/// Converts an OSD's metadata to JSON, with its ID first.
fn metadata_with_id(id: OsdId, fields: Metadata) -> Value {
    let fields = fields.into_iter().map(|(key, value)| (key, value.into()));
    [("id".to_owned(), Value::from(id.0))].into_iter().chain(fields).collect::<Map<_, _>>().into()
}

/// Returns the metadata of all OSDs.
pub(crate) fn all_metadata(view: &View<'_>) -> Result<Value, Halt> {
    let ids = view.maps.osd.map.existing().map(|(id, _)| id);
    ids.map(|id| Ok(metadata_with_id(id, load(view, id)?.unwrap_or_default())))
        .collect::<Result<Vec<_>, Halt>>()
        .map(Value::from)
}

/// Counts OSDs by the value of a metadata property. An OSD without it counts as `unknown`.
pub(crate) fn count_by_property(view: &View<'_>, property: &str) -> Result<BTreeMap<String, u64>, Halt> {
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    // As in Ceph, only running OSDs count: upgrades wait until `ceph versions` shows one version.
    for (id, _) in view.maps.osd.map.existing().filter(|(id, _)| view.maps.osd.map.is_up(*id)) {
        let value = metadata_field(view, id, property)?;
        *counts.entry(value.unwrap_or_else(|| "unknown".into())).or_default() += 1;
    }
    Ok(counts)
}

/// Returns the OSDs on each host. Tentacle (20) leaves out destroyed ones.
pub(crate) fn osds_by_host(view: &View<'_>) -> Result<BTreeMap<String, Vec<i32>>, Halt> {
    let mut hosts: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    let shows_destroyed = view.identity.release < Release::Tentacle;
    for (id, _) in view
        .maps
        .osd
        .map
        .existing()
        .filter(|(_, osd)| shows_destroyed || !osd.state.contains(OsdState::DESTROYED))
    {
        if let Some(host) = metadata_field(view, id, "hostname")? {
            hosts.entry(host).or_default().push(id.0);
        }
    }
    Ok(hosts)
}

fn count(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let counts = count_by_property(view, call.arguments.text("property").unwrap_or_default())?;
    Ok(CommandReply::output(to_json(call.arguments.format(), &json!(counts))))
}

fn versions(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let counts = count_by_property(view, "ceph_version")?;
    Ok(CommandReply::output(to_json(call.arguments.format(), &json!(counts))))
}

const NUMA_COLUMNS: [(&str, Align); 6] = [
    ("OSD", Align::Right),
    ("HOST", Align::Left),
    ("NETWORK", Align::Right),
    ("STORAGE", Align::Right),
    ("AFFINITY", Align::Right),
    ("CPUS", Align::Left),
];

/// The metadata keys that list the NUMA nodes of an OSD's network interfaces and of its disks.
const NUMA_NODE_LISTS: [&str; 2] = ["network_numa_nodes", "objectstore_numa_nodes"];
/// The number of CPUs that Linux's `cpu_set_t` holds.
const CPUS_MAX: u16 = 1024;

/// Parses a CPU list such as `0-3,8`.
fn parse_cpu_list(list: &str) -> Option<BTreeSet<u16>> {
    let mut cpus = BTreeSet::new();
    for range in list.split(',').filter(|range| !range.is_empty()) {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        cpus.extend(first.parse::<u16>().ok()?..=last.parse::<u16>().ok()?.min(CPUS_MAX - 1));
    }
    Some(cpus)
}

fn numa_status(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (mut table, mut all) = (TextTable::new(&NUMA_COLUMNS), Vec::new());
    for (id, _) in view.maps.osd.map.existing() {
        let Some(fields) = load(view, id)? else { continue };
        let field = |key: &str| fields.get(key).map(String::as_str);
        let host = field("hostname").unwrap_or_default();
        let (node, cpus) = field("numa_node").zip(field("numa_node_cpus")).unwrap_or(("-", "-"));
        let [network, storage] = NUMA_NODE_LISTS.map(|key| field(key).unwrap_or("-"));
        table.row([id.to_string().as_str(), host, network, storage, node, cpus].map(String::from));

        // ceph-mon shows a node that does not parse as 0, which is a real node.
        let number = |text: &str| text.trim().parse::<i64>().ok().map(Value::from);
        let mut one =
            Map::from_iter([("osd".to_owned(), Value::from(id.0)), ("host".to_owned(), host.into())]);
        for key in ["network_numa_node", "objectstore_numa_node", "numa_node"] {
            one.extend(field(key).and_then(number).map(|node| (key.to_owned(), node)));
        }
        for key in NUMA_NODE_LISTS {
            let nodes = |list: &str| list.split(',').filter_map(number).collect::<Value>();
            one.extend(field(key).map(|list| (key.to_owned(), nodes(list))));
        }
        let cpus = field("numa_node_cpus").and_then(parse_cpu_list);
        one.extend(cpus.map(|cpus| ("numa_node_cpus".to_owned(), json!(cpus))));
        all.push(one.into());
    }
    let form = call.arguments.format();
    Ok(CommandReply::output(text_or_json(form, || table.to_text(), || Value::Array(all))))
}

fn find(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let id = requested_osd(read, call, Errno::ENOENT)?;
    let found = id.and_then(|id| Some((id, map.osd(id)?)));
    let (id, osd) = found.ok_or_else(|| Failure::refused(Errno::EINVAL, "'id' is missing"))?;
    let dumped = osd.dump(id);
    let mut all = Map::new();
    let mut put = |key: &str, value: Value| drop(all.insert(key.into(), value));
    put("osd", id.0.into());
    put("addrs", dumped["public_addrs"].clone());
    put("osd_fsid", osd.fsid.to_string().into());
    let fields = load(&read.view, id)?.unwrap_or_default();
    for (key, property) in [
        ("host", "hostname"),
        ("container_hostname", "container_hostname"),
        ("container_image", "container_image"),
        ("container_name", "container_name"),
        ("pod_name", "pod_name"),
        ("pod_namespace", "pod_namespace"),
    ] {
        if let Some(value) = fields.get(property) {
            put(key, value.as_str().into());
        }
    }
    let ancestors = std::iter::successors(map.crush.parent(id.0), |item| map.crush.parent(*item));
    put("crush_location", json!(map.crush.location(ancestors)));
    Ok(CommandReply::output(to_json(call.arguments.format(), &all.into())))
}

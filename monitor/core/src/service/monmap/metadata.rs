//! Metadata of the monitors: host, version, addresses.

use std::collections::BTreeMap;

use mon_types::kv::Transaction;
use mon_types::metadata::{LastMetadata, Metadata};
use rand_chacha::rand_core::Rng;
use serde_json::{Map, Value};

use crate::command::format;
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::versions::read_optional;
use crate::service::{Read, Round, View};

pub(super) const COMMANDS: &[Command] = &[
    read("mon metadata", "print the metadata of one monitor or all: host, version, addresses", metadata),
    read("mon versions", "count monitors by version", versions).xml(Xml::Root("ceph_version")),
    read("mon count-metadata", "count monitors by a metadata field", count_metadata)
        .xml(Xml::Argument("property", "mon count-metadata")),
];

pub(super) const PREFIX: &str = "monitor_store";
pub(super) const KEY: &str = "last_metadata";

/// Returns the stored metadata, and the same updated with what members sent in the election.
pub(super) fn stored_and_next(view: &View<'_>) -> Result<(LastMetadata, LastMetadata), Halt> {
    let stored: LastMetadata = read_optional(view.store, PREFIX, KEY)?.unwrap_or_default();
    let size = view.monmap().size();
    let in_map = |rank: i32| usize::try_from(rank).is_ok_and(|rank| rank < size);
    let mut metadata: BTreeMap<i32, _> =
        stored.0.clone().into_iter().filter(|(rank, _)| in_map(*rank)).collect();
    let reported = view.quorum.into_iter().flat_map(|quorum| &quorum.metadata);
    metadata.extend(
        reported.filter_map(|(rank, reported)| Some((i32::try_from(rank.0).ok()?, reported.clone()))),
    );
    Ok((stored, LastMetadata(metadata)))
}

/// Adds the cluster's permanent fingerprint.
pub(super) fn store_fingerprint(round: &mut Round<'_>, value: &mut Transaction) {
    let mut fingerprint = [0; 16];
    round.rng.fill_bytes(&mut fingerprint);
    value.put("monitor", "cluster_fingerprint", fingerprint.to_vec());
}

/// Returns each monitor's metadata by name, as of the last election.
pub(crate) fn last_metadata(read: &View<'_>) -> Result<BTreeMap<String, Metadata>, Halt> {
    let stored: LastMetadata = read_optional(read.store, PREFIX, KEY)?.unwrap_or_default();
    let name_of =
        |rank| read.monmap().name_of(mon_types::id::Rank(u32::try_from(rank).ok()?)).map(String::from);
    Ok(stored.0.into_iter().filter_map(|(rank, metadata)| Some((name_of(rank)?, metadata))).collect())
}

fn metadata(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let form = call.arguments.format();
    let all = last_metadata(read)?;
    let Some(name) = call.arguments.text("id") else {
        let list = read.monmap().by_rank().map(|(_, info)| {
            let name = [("name".to_owned(), Value::from(info.name.as_str()))];
            let rest = all.get(&info.name).map(properties).unwrap_or_default();
            Value::Object(name.into_iter().chain(rest).collect())
        });
        return Ok(CommandReply::output(format::json(form, &list.collect())));
    };
    match all.get(name) {
        Some(metadata) => Ok(CommandReply::output(format::json(form, &properties(metadata).into()))),
        None if read.monmap().mons.contains_key(name) => {
            Err(Failure::refused(Errno::ENOENT, format!("mon.{name} has not reported its metadata yet")))
        }
        None => Err(Failure::refused(Errno::ENOENT, "requested mon not found")),
    }
}

fn versions(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    Ok(CommandReply::output(format::json(call.arguments.format(), &counts(read, "ceph_version")?)))
}

fn count_metadata(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let property = call.arguments.text("property").unwrap_or_default();
    Ok(CommandReply::output(format::json(call.arguments.format(), &counts(read, property)?)))
}

fn properties(metadata: &Metadata) -> Map<String, Value> {
    metadata.iter().map(|(key, value)| (key.clone(), Value::from(value.as_str()))).collect()
}

/// Counts the monitors by the value of a property.
pub(crate) fn counts(read: &View<'_>, property: &str) -> Result<Value, Halt> {
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    for metadata in last_metadata(read)?.values() {
        let value = metadata.get(property).cloned().unwrap_or_else(|| "unknown".into());
        *counts.entry(value).or_default() += 1;
    }
    Ok(counts.into_iter().map(|(value, count)| (value, Value::from(count))).collect::<Map<_, _>>().into())
}

//! Commands that print the monmap.

use mon_types::monmap::MonMap;
use serde_json::json;

use super::{Monmap, render};
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::versions::read_old_map;
use crate::service::{Read, Service};

pub(super) const COMMANDS: &[Command] = &[
    read("mon dump", "print the monmap, optionally of an earlier epoch", dump).xml(Xml::Root("monmap")),
    read("mon stat", "print epoch, addresses and quorum on one line", stat).xml(Xml::Root("monmap")),
    read("mon getmap", "write the binary monmap, for monmaptool", getmap),
];

/// Returns the map of the requested epoch.
fn map_of(read: &Read<'_>, call: &Call) -> Result<MonMap, Failure> {
    let epoch = call.arguments.int("epoch").unwrap_or(0);
    if epoch == 0 {
        return Ok(read.monmap().clone());
    }
    match read_old_map(read.store, Monmap::NAME, &epoch.to_string())? {
        Some(map) => Ok(map),
        None => Err(Failure::refused(Errno::ENOENT, format!("there is no map for epoch {epoch}"))),
    }
}

fn dump(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, release) = (map_of(read, call)?, read.identity.release);
    let quorum: Vec<u32> =
        read.quorum.map(|quorum| quorum.members.iter().map(|rank| rank.0).collect()).unwrap_or_default();
    let value = || {
        let mut dump = render::json(&map, release);
        dump.insert("quorum".into(), quorum.into());
        dump.into()
    };
    let output = format::text_or_json(call.arguments.format(), || render::text(&map, release), value);
    Ok(CommandReply::output(output).with_message(format!("dumped monmap epoch {}", map.epoch)))
}

fn getmap(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = map_of(read, call)?;
    Ok(CommandReply::output(map.to_bytes_for(call.requester.encoding_features()))
        .with_message(format!("got monmap epoch {}", map.epoch)))
}

fn stat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = read.monmap();
    let members: Vec<_> = read
        .quorum
        .iter()
        .flat_map(|quorum| &quorum.members)
        .map(|rank| (rank.0, map.name_of(*rank).unwrap_or_default()))
        .collect();
    let leader = read.quorum.and_then(|quorum| Some((quorum.leader, map.name_of(quorum.leader)?)));
    let text = || {
        let epoch = read.quorum.map_or(0, |quorum| quorum.epoch.0);
        let (rank, name) = leader.map_or((String::new(), ""), |(rank, name)| (rank.to_string(), name));
        let ranks: Vec<_> = members.iter().map(|(rank, _)| rank.to_string()).collect();
        let names: Vec<_> = members.iter().map(|(_, name)| *name).collect();
        let summary = render::summary(map, read.identity.release);
        let (ranks, names) = (ranks.join(","), names.join(","));
        format!("{summary}, election epoch {epoch}, leader {rank} {name}, quorum {ranks} {names}\n")
    };
    let value = || {
        json!({
            "epoch": map.epoch,
            "min_mon_release_name": map.min_mon_release.name(),
            "num_mons": map.size(),
            "leader": leader.map_or("", |(_, name)| name),
            "quorum": members.iter().map(|(rank, name)| json!({"rank": rank, "name": name})).collect::<Vec<_>>(),
        })
    };
    Ok(CommandReply::output(format::text_or_json(call.arguments.format(), text, value)))
}

//! Commands that dump the OSD map or list parts of it.

use mon_osdmap::OsdId;
use mon_types::encode::Encode;
use mon_types::id::Version;
use serde_json::{Value, json};

use super::{requested_map, requested_osd};
use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::Read;
use crate::service::command::{Command, Xml, long_read, read};
use crate::service::osd::epoch::messages::MapSource;
use crate::service::request::{Call, Errno, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    long_read("osd dump", "print the OSD map, optionally of an earlier epoch", dump).xml(Xml::Root("osdmap")),
    long_read("osd info", "print the OSD map entry of one OSD, or of all", info),
    read("osd ls", "list OSD ids", ls),
    read("osd getmaxosd", "print max_osd, the number of OSD ids in the map", max_osd),
    read("osd getmap", "write the binary OSD map, for osdmaptool", get_map).xml(Xml::Plain),
    read("osd lspools", "list pools with their ids", pools),
];

fn dump(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let (map, release, format) = (requested_map(read, call)?, read.identity.release, call.arguments.format());
    Ok(Job::reply(move || {
        CommandReply::output(text_or_json(format, || map.to_text(release), || map.dump(release)))
    }))
}

fn info(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let map = read.maps.osd.map.clone();
    let one = requested_osd(read, call, Errno::EINVAL)?;
    let format = call.arguments.format();
    Ok(Job::reply(move || {
        let wanted = || map.existing().filter(|(id, _)| one.is_none_or(|one| one == *id));
        let text = || wanted().map(|(id, osd)| osd.to_text(id) + "\n").collect();
        let json = || {
            let mut all = wanted().map(|(id, osd)| osd.dump(id));
            match one {
                Some(_) => all.next().unwrap_or_default(),
                None => all.collect(),
            }
        };
        CommandReply::output(text_or_json(format, text, json))
    }))
}

fn ls(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = requested_map(read, call)?;
    let ids: Vec<OsdId> = map.existing().map(|(id, _)| id).collect();
    Ok(CommandReply::output(format_ids(call, &ids)))
}

/// Formats OSD IDs, one per line.
pub(super) fn format_ids(call: &Call, ids: &[OsdId]) -> bytes::Bytes {
    let text = || ids.iter().map(|id| format!("{id}\n")).collect();
    text_or_json(call.arguments.format(), text, || ids.iter().map(|id| id.0).collect())
}

fn max_osd(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (epoch, max) = (read.maps.osd.map.epoch, read.maps.osd.map.max_osd());
    let text = || format!("max_osd = {max} in epoch {epoch}\n");
    let json = || json!({ "epoch": epoch, "max_osd": max });
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}

fn get_map(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = requested_map(read, call)?;
    let epoch = map.epoch;
    let bytes = match Version(epoch.0.into()) == read.maps.osd.versions.last {
        true => MapSource::new(&read.view).full_map(map.encode_features(), read.maps.osd.versions.last)?,
        false => map.to_bytes(),
    };
    Ok(CommandReply::output(bytes).with_message(format!("got osdmap epoch {epoch}")))
}

fn pools(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let names = || read.maps.osd.map.pool_names.iter();
    let text = || names().map(|(id, name)| format!("{id} {name}\n")).collect();
    let json = || -> Value {
        names().map(|(id, name)| json!({ "poolnum": id.0, "poolname": name.to_string() })).collect()
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}

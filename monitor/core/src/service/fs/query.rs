//! Commands that print file systems.

use std::borrow::Cow;
use std::time::Duration;

use mon_options::opt;
use mon_types::fsmap::{Filesystem, FsId, FsMap};
use mon_types::id::Version;
use serde_json::{Value, json};

use super::commands::CLIENT_FEATURES;
use super::filter::{filtered, visible};
use super::{Fs, render};
use crate::command::arguments::Format;
use crate::command::format::{json as to_json, text_or_json};
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::versions::read_old_map;
use crate::service::{Read, Service};

pub(super) const COMMANDS: &[Command] = &[
    read("fs ls", "list file systems", list),
    read("fs dump", "print the FSMap, optionally of an earlier epoch", dump).xml(Xml::Root("fsmap")),
    read("fs get", "print the MDS map of a file system", get).xml(Xml::Root("filesystem")),
    read("fs lsflags", "list the flags of a file system", flags).xml(Xml::Root("flags_state")),
    read("fs compat show", "print the compat and incompat features of a file system", compat),
    read("fs feature ls", "list the client features that a file system can require", features),
    read("mds stat", "print the MDS ranks and their states on one line", stat).xml(Xml::Root("mds_stat")),
    read(
        "mds compat show",
        "print the default compat and incompat features of new file systems",
        default_compat,
    ),
    read("mds last-seen", "print how long ago an MDS was last in the FSMap", last_seen),
];

/// Returns the file system that the `fs_name` argument names, from a map already filtered for the client.
fn require_fs<'a>(map: &'a FsMap, call: &Call) -> Result<(FsId, &'a Filesystem), Failure> {
    let name = call.arguments.text("fs_name").unwrap_or_default();
    map.find_by_name(name)
        .ok_or_else(|| Failure::refused(Errno::ENOENT, format!("filesystem '{name}' not found")))
}

fn list(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, osds) = (visible(&read.view, &call.requester), &read.maps.osd.map);
    let pool = |id| osds.pool_name(id).map(ToString::to_string).unwrap_or_default();
    let all = || map.filesystems.values().map(|fs| &fs.mds_map);
    let text = || match map.filesystems.is_empty() {
        true => "No filesystems enabled\n".into(),
        false => all()
            .map(|fs| {
                let data: String = fs.data_pools.iter().map(|id| pool(*id) + " ").collect();
                format!(
                    "name: {}, metadata pool: {}, data pools: [{data}]\n",
                    fs.fs_name,
                    pool(fs.metadata_pool)
                )
            })
            .collect(),
    };
    let value = || -> Value {
        let each = all().map(|fs| {
            json!({
                "name": fs.fs_name,
                "metadata_pool": pool(fs.metadata_pool),
                "metadata_pool_id": fs.metadata_pool.0,
                "data_pool_ids": fs.data_pools.iter().map(|id| id.0).collect::<Vec<_>>(),
                "data_pools": fs.data_pools.iter().map(|id| pool(*id)).collect::<Vec<_>>(),
            })
        });
        each.collect()
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, value)))
}

fn dump(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let epoch = call.arguments.int("epoch").and_then(|epoch| u64::try_from(epoch).ok());
    let newest = visible(&read.view, &call.requester);
    let map = match epoch.map(Version).filter(|epoch| *epoch != read.maps.fs.versions.last) {
        None => newest,
        // Filter an earlier epoch by the client's caps, too.
        Some(epoch) => {
            let old = load_epoch(read, epoch)?.ok_or_else(|| Failure::refused(Errno::ENOENT, ""))?;
            Cow::Owned(filtered(&old, &call.requester).into_owned())
        }
    };
    let release = read.identity.release;
    let (text, value) = (|| render::text(&map, release), || render::json(&map, release));
    let output = text_or_json(call.arguments.format(), text, value);
    Ok(CommandReply::output(output).with_message(format!("dumped fsmap epoch {}", map.epoch)))
}

/// Loads the map of an epoch; `None` if it is not stored.
fn load_epoch(read: &Read<'_>, epoch: Version) -> Result<Option<FsMap>, Failure> {
    let mut map: Option<FsMap> = read_old_map(read.store, Fs::NAME, &epoch.to_string())?;
    map.iter_mut().for_each(FsMap::add_implied_compat);
    Ok(map)
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = visible(&read.view, &call.requester);
    let (id, fs) = require_fs(&map, call)?;
    let release = read.identity.release;
    let text = || render::filesystem(id, fs, release);
    let value = || render::filesystem_json(id, fs, release);
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, value)))
}

fn flags(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = visible(&read.view, &call.requester);
    let flags = require_fs(&map, call)?.1.mds_map.flags;
    let text = || render::flag_names(flags) + "\n";
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || render::flag_states(flags))))
}

fn compat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = visible(&read.view, &call.requester);
    let compat = &require_fs(&map, call)?.1.mds_map.compat;
    let text = || format!("{compat}\n");
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || render::compat_json(compat))))
}

fn default_compat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let compat = &read.maps.fs.map.default_compat;
    let text = || format!("{compat}\n");
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || render::compat_json(compat))))
}

fn features(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let known = || {
        let all = CLIENT_FEATURES.iter().enumerate();
        all.filter(|(_, (since, _))| *since <= read.identity.release).map(|(bit, (_, name))| (bit, *name))
    };
    let text = || known().map(|(bit, name)| format!("{bit} {name}\n")).collect();
    let value = || known().map(|(bit, name)| json!({ "index": bit, "name": name })).collect();
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, value)))
}

fn stat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = visible(&read.view, &call.requester);
    let versions = read.maps.fs.versions;
    let text = || match render::stat(&map) {
        line if line.is_empty() => line,
        line => line + "\n",
    };
    let value = || {
        json!({
            "fsmap": render::json(&map, read.identity.release),
            "mdsmap_first_committed": versions.first,
            "mdsmap_last_committed": versions.last,
        })
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, value)))
}

/// `mds last-seen`: searches the recent epochs, newest first. An MDS was last seen when the next epoch was created.
fn last_seen(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let name = call.arguments.text("id").unwrap_or_default();
    let versions = read.maps.fs.versions;
    let mut age = Duration::ZERO;
    for epoch in (versions.first.0..=versions.last.0).rev() {
        if age > read.option(opt::MON_FSMAP_PRUNE_THRESHOLD) {
            break;
        }
        let Some(map) = load_epoch(read, Version(epoch))? else { continue };
        let map = filtered(&map, &call.requester);
        let Some(info) = map.daemons().find(|info| info.name == name) else {
            age = read.now.wall.to_duration().saturating_sub(map.btime.unwrap_or_default().to_duration());
            continue;
        };
        let age = format!("{}s", age.as_secs());
        let value = || json!({ "info": render::daemon_json(info), "last-seen": age, "epoch": epoch });
        let output = match call.arguments.format() {
            Format::Plain => format!("{age}\n").into(),
            form @ (Format::Json | Format::JsonPretty) => to_json(form, &value()),
        };
        return Ok(CommandReply::output(output));
    }
    Err(Failure::refused(Errno::ENOENT, format!("mds {name} not found in recent FSMaps")))
}

//! `config dump` and the other commands that show options.

use std::ops::ControlFlow;

use mon_options::{ChangeSet, entity, history_prefix, option_name, show};
use mon_types::id::Version;
use mon_types::kv::{KvRead, StoreError};
use mon_types::release::Release;

use super::subscribe::with_entity;
use super::{database, options};
use crate::command::{format, timestamp};
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, long_read, read, scan};
use crate::service::request::{Call, Errno, Failure};
use crate::service::{Read, View, kv};

pub(super) const COMMANDS: &[Command] = &[
    long_read("config dump", "print the config database", |read, call| Ok(read.reply_in_job(call, dump)))
        .xml(Xml::Root("config")),
    read("config get", "print the options that apply to a daemon or client, or one option's value", get)
        .xml(Xml::Root("config")),
    scan("config log", "print recent changes to the config database", log).xml(Xml::Root("changesets")),
    read("config ls", "list all option names", ls).xml(Xml::Root("options")),
    read("config help", "print an option's type, default and description", help).xml(Xml::Root("option")),
    read(
        "config generate-minimal-conf",
        "print a minimal ceph.conf for clients, with fsid and mon_host",
        minimal_conf,
    )
    .xml(Xml::Plain),
];

/// Number of changes that `config log` shows by default.
const LOG_SHOWN: i64 = 10;

fn dump(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (database, options) = (database(view), options(view));
    Ok(CommandReply::output(format::text_or_json(
        call.arguments.format(),
        || show::dump_text(database, options),
        || show::dump_json(database, options),
    )))
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let who = call.arguments.text("who").unwrap_or_default();
    let name = entity(if read.identity.release >= Release::Tentacle { who.trim() } else { who })?;
    let (database, options) = (database(read), options(read));
    let key = call.arguments.text("key").map(option_name);
    if key.as_deref() == Some("fsid") {
        return Ok(CommandReply::output(format!("{}\n", read.monmap().fsid)));
    }
    with_entity(read.maps, &name, &read.live.config.crush.locate(&name, ""), |entity| {
        Ok(CommandReply::output(match &key {
            // Text in every format.
            Some(key) => show::get_one(database, options, entity, key)?.into(),
            None => format::text_or_json(
                call.arguments.format(),
                || show::get_text(database, options, entity),
                || show::get_json(database, options, entity),
            ),
        }))
    })
}

fn log(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let last = view.maps.config.last().0;
    // A negative number means all.
    let count = u64::try_from(call.arguments.int("num").unwrap_or(LOG_SHOWN)).unwrap_or(last).min(last);
    let versions = (last - count + 1..=last).rev();
    let sets = versions.map(|version| change_set(view.store, Version(version)));
    let sets = sets.collect::<Result<Vec<_>, _>>()?;
    Ok(CommandReply::output(format::text_or_json(
        call.arguments.format(),
        || show::log_text(&sets, timestamp::text),
        || show::log_json(&sets, timestamp::text),
    )))
}

/// Returns the changes of a version; empty if its history was removed.
pub(super) fn change_set(store: &dyn KvRead, version: Version) -> Result<ChangeSet, StoreError> {
    let mut keys = Vec::new();
    kv::for_each_key(store, &history_prefix(version), "", &mut |key, value| {
        keys.push((key.to_owned(), value.clone()));
        ControlFlow::Continue(())
    })?;
    Ok(ChangeSet::read(version, keys.iter().map(|(key, value)| (key.as_str(), value.as_ref()))))
}

fn ls(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let options = options(read);
    Ok(CommandReply::output(format::text_or_json(
        call.arguments.format(),
        || show::ls_text(options),
        || show::ls_json(options),
    )))
}

fn help(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let options = options(read);
    let name = option_name(call.arguments.text("key").unwrap_or_default());
    let option = options.find(&name).ok_or_else(|| Failure::refused(Errno::ENOENT, ""))?;
    Ok(CommandReply::output(format::text_or_json(
        call.arguments.format(),
        || show::help_text(&option),
        || show::help_json(&option),
    )))
}

fn minimal_conf(read: &Read<'_>, _: &Call) -> Result<CommandReply, Failure> {
    let map = read.monmap();
    let monitors = map.mons.values().map(|info| &info.addrs);
    let fsid = map.fsid.to_string();
    Ok(CommandReply::output(show::minimal_conf(database(read), options(read), &fsid, monitors)))
}

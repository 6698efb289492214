//! Output of the `config` commands: plain text, and JSON with ceph-mon's keys in ceph-mon's order.

mod help;

use std::fmt::Write as _;

use mon_types::addr::{AddrType, AddrVec, PORT_LEGACY};
use mon_types::columns::{Align, TextTable};
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Map, Value, json};

pub use self::help::{help_json, help_text};
use crate::change::ChangeSet;
use crate::command::{Code, Refused};
use crate::database::{Database, Effective, Entity, Setting};
use crate::module::Schema;
use crate::spec::{OptionFlags, OptionSpec};
use crate::target::{GLOBAL, Mask};

fn settings_table() -> TextTable {
    TextTable::new(&["WHO", "MASK", "LEVEL", "OPTION", "VALUE", "RO"].map(|heading| (heading, Align::Left)))
}

fn spec<'a>(options: &'a Schema, name: &'a str) -> OptionSpec<'a> {
    options.find(name).unwrap_or_else(|| OptionSpec::unknown(name))
}

fn row(options: &Schema, who: String, setting: &Setting) -> [String; 6] {
    let option = spec(options, &setting.name);
    let read_only = if option.can_update_at_runtime() { "" } else { "*" };
    let (mask, level) = (setting.mask.to_string(), option.level.name().into());
    [who, mask, level, setting.name.clone(), setting.value.clone(), read_only.into()]
}

fn mask_json(mask: &Mask, into: &mut Map<String, Value>) {
    if let Some((kind, name)) = &mask.location {
        into.insert("location_type".into(), kind.as_str().into());
        into.insert("location_value".into(), name.as_str().into());
    }
    if let Some(class) = &mask.device_class {
        into.insert("device_class".into(), class.as_str().into());
    }
}

/// `config dump`: all settings. Ceph 16 indents the sections of types and IDs.
#[must_use]
pub fn dump_text(database: &Database, options: &Schema) -> String {
    let mut table = settings_table();
    for Effective { section, setting } in database.in_dump_order() {
        let indent = match section {
            _ if options.release() >= Release::Quincy || section == GLOBAL => 0,
            _ if section.contains('.') => 4,
            _ => 2,
        };
        table.row(row(options, format!("{:indent$}{section}", ""), setting));
    }
    table.to_text()
}

/// `config dump` as JSON.
#[must_use]
pub fn dump_json(database: &Database, options: &Schema) -> Value {
    let entry = |Effective { section, setting }: Effective<'_>| {
        let option = spec(options, &setting.name);
        let mut entry = Map::new();
        entry.insert("section".into(), section.into());
        entry.insert("name".into(), setting.name.as_str().into());
        entry.insert("value".into(), setting.value.as_str().into());
        entry.insert("level".into(), option.level.name().into());
        entry.insert("can_update_at_runtime".into(), option.can_update_at_runtime().into());
        entry.insert("mask".into(), setting.mask.to_string().into());
        mask_json(&setting.mask, &mut entry);
        Value::Object(entry)
    };
    database.in_dump_order().map(entry).collect()
}

/// `config get WHO`: the settings that apply to an entity.
#[must_use]
pub fn get_text(database: &Database, options: &Schema, entity: &Entity<'_>) -> String {
    let mut table = settings_table();
    for Effective { section, setting } in database.effective(entity).into_values() {
        table.row(row(options, section.into(), setting));
    }
    table.to_text()
}

/// `config get WHO` as JSON.
#[must_use]
pub fn get_json(database: &Database, options: &Schema, entity: &Entity<'_>) -> Value {
    let entry = |(name, Effective { section, setting }): (&str, Effective<'_>)| {
        let mut mask = Map::new();
        mask_json(&setting.mask, &mut mask);
        let runtime = spec(options, name).can_update_at_runtime();
        let entry = json!({
            "value": setting.value,
            "section": section,
            "mask": mask,
            "can_update_at_runtime": runtime,
        });
        (name.to_owned(), entry)
    };
    Value::Object(database.effective(entity).into_iter().map(entry).collect())
}

/// `config get WHO KEY`: the effective value or the default, with a trailing newline. Never printed as JSON.
///
/// # Errors
/// If the option does not exist, or cannot be stored in the database. (`fsid` is such an option too: the caller
/// answers it with the cluster's FSID and does not call this.)
pub fn get_one(
    database: &Database,
    options: &Schema,
    entity: &Entity<'_>,
    key: &str,
) -> Result<String, Refused> {
    let name = crate::target::option_name(key);
    let unknown = || Refused { code: Code::NotFound, message: format!("unrecognized key '{name}'") };
    let option = options.find(&name).ok_or_else(unknown)?;
    if option.flags.has_any(OptionFlags::NO_MON_UPDATE) {
        return Err(Refused::invalid(format!("{name} is special and cannot be stored by the mon")));
    }
    let is_client = entity.name.split('.').next() == Some("client");
    let set = database.effective(entity).get(name.as_str()).map(|found| found.setting.value.clone());
    Ok(set.unwrap_or_else(|| option.default_for(is_client)) + "\n")
}

/// `config log`: the change sets in the order passed, newest first. `stamp` formats a timestamp as Ceph does.
#[must_use]
pub fn log_text(sets: &[ChangeSet], stamp: impl Fn(UTime) -> String) -> String {
    sets.iter().map(|set| set.text(&stamp(set.stamp))).collect()
}

/// `config log` as JSON.
#[must_use]
pub fn log_json(sets: &[ChangeSet], stamp: impl Fn(UTime) -> String) -> Value {
    let change = |(key, (before, since)): (&String, &(Option<String>, Option<String>))| {
        let mut change = Map::from_iter([("name".to_owned(), Value::from(key.as_str()))]);
        for (side, text) in [("previous_value", before), ("new_value", since)] {
            if let Some(text) = text {
                change.insert(side.into(), text.as_str().into());
            }
        }
        Value::Object(change)
    };
    let set = |set: &ChangeSet| {
        json!({
            "version": set.version.0,
            "timestamp": stamp(set.stamp),
            "name": set.description,
            "changes": set.changes.iter().map(change).collect::<Vec<_>>(),
        })
    };
    sets.iter().map(set).collect()
}

/// `config ls`: one name per line.
#[must_use]
pub fn ls_text(options: &Schema) -> String {
    options.listed().flat_map(|name| [name, "\n"]).collect()
}

/// `config ls` as JSON.
#[must_use]
pub fn ls_json(options: &Schema) -> Value {
    options.listed().collect()
}

/// `config generate-minimal-conf`: what a client needs to find the cluster. The monitors' addresses come in the order of
/// their names.
#[must_use]
pub fn minimal_conf<'a>(
    database: &Database,
    options: &Schema,
    fsid: &str,
    monitors: impl IntoIterator<Item = &'a AddrVec>,
) -> String {
    let hosts: Vec<_> = monitors.into_iter().map(host).collect();
    let mut out = format!("# minimal ceph.conf for {fsid}\n[global]\n\tfsid = {fsid}\n\tmon_host = ");
    out += &(hosts.join(" ") + "\n");
    // Later releases send these settings to clients after they connect.
    if options.release() < Release::Quincy {
        // Types first, then single entities.
        let mut sections: Vec<_> = database.sections().filter(|name| *name != GLOBAL).collect();
        sections.sort_by_key(|name| name.contains('.'));
        out += &bootstrap(database.section(GLOBAL));
        for name in sections {
            let lines = bootstrap(database.section(name));
            if !lines.is_empty() {
                out += &format!("\n[{name}]\n{lines}");
            }
        }
    }
    out
}

/// Formats a monitor's addresses. A lone msgr1 address at the default port uses the format of clients before Ceph
/// 14.
fn host(addrs: &AddrVec) -> String {
    match &*addrs.0 {
        [only] if only.kind == AddrType::Legacy && only.socket.is_some_and(|at| at.port() == PORT_LEGACY) => {
            let text = only.to_string();
            text.strip_prefix("v1:").unwrap_or(&text).into()
        }
        _ => addrs.to_string(),
    }
}

/// Formats the settings that a client needs to log in.
fn bootstrap(settings: &[Setting]) -> String {
    let mut out = String::new();
    for setting in settings.iter().filter(|setting| setting.name == "auth_client_required") {
        let note = if setting.mask.is_empty() { "" } else { "# masked option excluded: " };
        // Writing to a string cannot fail.
        let _ = writeln!(out, "\t{note}{} = {}", setting.name, setting.value);
    }
    out
}

#[cfg(test)]
mod tests;

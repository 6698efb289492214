//! Commands for device classes: `ssd`, `hdd` and custom ones.

use std::borrow::Cow;
use std::collections::BTreeSet;

use mon_osdmap::crush::EditError;
use mon_osdmap::{OsdId, OsdMap};
use serde_json::{Value, json};

use super::{check_new_names, edit_crush};
use crate::command::format::{json as to_json, text_or_json};
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::osd::commands::{BadOsdId, is_wildcard, parse_osd};
use crate::service::osd::epoch::pending::{changed, may_skip_epoch, set_crush};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd crush set-device-class", "set the device class of OSDs, such as ssd", set_class),
    write("osd crush rm-device-class", "clear the device class of OSDs", remove_osd_class),
    read("osd crush get-device-class", "print the device class of OSDs", get_osd_class),
    read("osd crush class ls", "list device classes", |read, call| {
        let names = read.maps.osd.map.crush.class_names.values().cloned().collect::<Vec<_>>();
        Ok(CommandReply::output(to_json(call.arguments.format(), &names.into())))
    }),
    read("osd crush class ls-osd", "list the OSDs of a device class", list_class_osds),
    write("osd crush class create", "create a device class", create),
    write("osd crush class rm", "remove a device class, and clear it on its OSDs", remove),
    write("osd crush class rename", "rename a device class", rename),
];

fn class_arg(call: &Call) -> &str {
    call.arguments.text("class").unwrap_or_default()
}

/// Parses the OSDs that a command lists, and appends errors to `text`. If an ID fails to parse, also returns
/// the number of OSDs before it.
fn parse_osds(round: &mut Round<'_>, call: &Call, text: &mut String) -> (Vec<OsdId>, Option<usize>) {
    let words = call.arguments.texts("ids");
    if is_wildcard(&words) {
        return (round.osdmap().existing().map(|(id, _)| id).collect(), None);
    }
    let (mut found, mut first_bad) = (Vec::new(), None);
    for word in words {
        match parse_osd(round.osdmap(), word) {
            Err(BadOsdId { why, .. }) => {
                *text += &format!("{why}, unable to parse osd id:\"{word}\". ");
                first_bad.get_or_insert(found.len());
            }
            Ok(id) if !round.next_osdmap().exists(id) => *text += &format!("osd.{id} does not exist. "),
            Ok(id) => found.push(id),
        }
    }
    (found, first_bad)
}

fn join_ids(ids: &[OsdId]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn set_class(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let class = class_arg(call);
    if class.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "(22) Invalid argument"));
    }
    let mut text = String::new();
    let (devices, _) = parse_osds(round, call, &mut text);
    // Every starting OSD sends this command, so the map is copied only for a change.
    let mut crush = Cow::Borrowed(round.next_crush());
    let mut done = Vec::new();
    for id in devices {
        let has = crush.class_of(id.0);
        if let Some(has) = has.filter(|has| *has != class) {
            return Err(EditError::HasClass { device: id.0, has: has.into(), wanted: class.into() }.into());
        }
        let is_set = has.is_some() && crush.names.contains_key(&id.0);
        if !is_set && crush.to_mut().set_device_class(id.0, class)? {
            done.push(id);
        } else {
            text += &format!(
                "osd.{id} already set to class {class}. set-device-class item id {id} name 'osd.{id}' device_class '{class}': \
                 no change. "
            );
        }
    }
    let text = format!("{text}set osd(s) {} to class '{class}'", join_ids(&done));
    if matches!(crush, Cow::Borrowed(_)) && may_skip_epoch(round) {
        return Ok(Prepared::changed(CommandReply::done(text)));
    }
    let crush = crush.into_owned();
    check_new_names(round, &crush)?;
    set_crush(round, crush);
    Ok(changed(round, text))
}

/// Whether the command names one OSD, which has a class.
pub(in crate::service::osd) fn names_osd_with_class(map: &OsdMap, call: &Call) -> bool {
    let has_class = |word| parse_osd(map, word).is_ok_and(|id| map.crush.class_of(id.0).is_some());
    matches!(call.arguments.texts("ids")[..], [word] if has_class(word))
}

fn remove_osd_class(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let mut text = String::new();
    let (mut devices, first_bad) = parse_osds(round, call, &mut text);
    devices.truncate(first_bad.unwrap_or(usize::MAX));
    let mut crush = round.next_crush().clone();
    let mut done = Vec::new();
    for id in devices {
        if crush.class_of(id.0).is_some() && !crush.names.contains_key(&id.0) {
            return Err(Failure::refused(Errno::ENOENT, format!("{text}osd.{id} does not have a name")));
        }
        match crush.remove_device_class(id.0)? {
            true => done.push(id),
            false => text += &format!("osd.{id} belongs to no class, "),
        }
    }
    if first_bad.is_some() {
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    set_crush(round, crush);
    Ok(changed(round, format!("{text}done removing class of osd(s): {}", join_ids(&done))))
}

fn get_osd_class(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let crush = &read.maps.osd.map.crush;
    let mut all = Vec::new();
    for word in call.arguments.texts("ids") {
        let bad = |_| Failure::refused(Errno::EINVAL, format!("unable to parse osd id:'{word}'"));
        let id = parse_osd(&read.maps.osd.map, word).map_err(bad)?.0;
        all.push((id, crush.class_of(id).unwrap_or_default()));
    }
    all.sort_unstable();
    all.dedup();

    let text = || match all.as_slice() {
        [(_, "")] => String::new(),
        [(_, class)] => format!("{class}\n"),
        _ => all.iter().map(|(id, class)| format!("osd.{id} {class}\n")).collect(),
    };
    let json =
        || -> Value { all.iter().map(|(id, class)| json!({ "osd": id, "device_class": class })).collect() };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}

fn list_class_osds(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let crush = &read.maps.osd.map.crush;
    let wanted = crush.class_named(class_arg(call));
    let devices = crush.item_classes.range(0..).filter(|(_, class)| Some(**class) == wanted);
    let ids: Vec<i32> = devices.map(|(id, _)| *id).collect();
    let text = || ids.iter().map(|id| format!("{id}\n")).collect();
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || json!(ids))))
}

fn unchanged(text: String) -> Result<Prepared, Failure> {
    Ok(Prepared::unchanged(CommandReply::done(text)))
}

fn create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let class = class_arg(call);
    if round.next_crush().class_named(class).is_some() {
        return unchanged(format!("class '{class}' already exists"));
    }
    let id = edit_crush(round, |crush| Ok(crush.create_class(class)))?;
    Ok(changed(round, format!("created class {class} with id {id} to crush map")))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let class = class_arg(call);
    let Some(id) = round.next_crush().class_named(class) else { return unchanged(String::new()) };
    let crush = round.next_crush();
    let mut devices =
        crush.item_classes.range(0..).filter(|(_, class)| **class == id).map(|(device, _)| *device);
    let nameless = devices.find(|device| !crush.names.contains_key(device));
    edit_crush(round, |crush| crush.remove_class(class))?;
    let map = round.next_osdmap();
    let names = map.base.erasure_code_profiles.keys().chain(map.next.new_erasure_code_profiles.keys());
    let uses_class = |name: &String| {
        let wanted =
            map.erasure_code_profile(name).and_then(|profile| profile.get(&"crush-device-class".into()));
        wanted.is_some_and(|wanted| *wanted == *class)
    };
    let users: BTreeSet<String> = names.map(ToString::to_string).filter(uses_class).collect();
    if !users.is_empty() {
        let users = Vec::from_iter(users).join(",");
        let text = format!("class '{class}' is still referenced by erasure-code-profile(s): {users}");
        return Err(Failure::refused(Errno::EBUSY, text));
    }
    if let Some(device) = nameless {
        return Err(Failure::refused(Errno::ENOENT, format!("osd.{device} does not have a name")));
    }
    Ok(changed(round, format!("removed class {class} with id {id} from crush map")))
}

fn rename(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (from, to) = (text("srcname"), text("dstname"));
    let has = |name: &str| round.next_crush().class_named(name).is_some();
    if !has(from) && has(to) {
        return unchanged(format!("already renamed to '{to}'"));
    }
    let failed =
        |errno, why| Err(Failure::refused(errno, format!("fail to rename '{from}' to '{to}' : {why}")));
    let mut crush = round.next_crush().clone();
    match crush.rename_class(from, to) {
        Ok(()) => {}
        Err(EditError::NameTaken(_)) => return failed(Errno::EEXIST, "(17) File exists"),
        Err(_) => return failed(Errno::ENOENT, "(2) No such file or directory"),
    }
    check_new_names(round, &crush)?;
    set_crush(round, crush);
    Ok(changed(round, format!("rename class '{from}' to '{to}'")))
}

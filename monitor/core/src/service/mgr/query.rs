//! Commands that print the manager map.

use mon_types::columns::{Align, TextTable};
use mon_types::mgrmap::MgrMap;
use serde_json::{Value, json};

use super::modules::always_on_for_release;
use super::{Mgr, render};
use crate::command::arguments::Format;
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::versions::read_old_map;
use crate::service::{Read, Service};
use mon_types::release::Release;

pub(super) const COMMANDS: &[Command] = &[
    read("mgr dump", "print the manager map, optionally of an earlier epoch", dump).xml(Xml::Root("mgrmap")),
    read("mgr stat", "print the active manager and the number of standbys", stat).xml(Xml::Root("stat")),
    read("mgr services", "list the URLs that manager modules serve", services).xml(Xml::Root("services")),
    read("mgr module ls", "list manager modules", modules).xml(Xml::Root("modules")),
];

fn dump(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let newest = &read.maps.mgr.map;
    let form = call.arguments.format();
    let epoch = call.arguments.int("epoch").unwrap_or_else(|| newest.epoch.0.into());
    if epoch == i64::from(newest.epoch.0) {
        return Ok(CommandReply::output(format::serialized(form, &render::dump(newest))));
    }
    match read_old_map::<MgrMap>(read.store, Mgr::NAME, &epoch.to_string())? {
        Some(map) => Ok(CommandReply::output(format::serialized(form, &render::dump(&map)))),
        None => Err(Failure::refused(Errno::ENOENT, format!("there is no map for epoch {epoch}"))),
    }
}

fn stat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.mgr.map;
    let value = json!({
        "epoch": map.epoch,
        "available": map.available,
        "active_name": map.active_name,
        "num_standby": map.standbys.len(),
    });
    Ok(CommandReply::output(format::json(call.arguments.format(), &value)))
}

fn services(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    Ok(CommandReply::output(format::json(call.arguments.format(), &json!(read.maps.mgr.map.services))))
}

fn modules(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, release) = (&read.maps.mgr.map, read.identity.release);
    let always_on = always_on_for_release(map, release);
    let enabled: Vec<&String> = map.modules.iter().filter(|name| !always_on.contains(*name)).collect();
    let others = map.available_modules.iter();
    let others =
        others.filter(|module| !map.modules.contains(&module.name) && !always_on.contains(&module.name));
    let is_forced_off = |name: &str| map.force_disabled.iter().any(|disabled| disabled.contains(name));
    let form = call.arguments.format();
    if form == Format::Plain && release >= Release::Quincy {
        let mut table = TextTable::new(&[("MODULE", Align::Left), ("", Align::Left)]);
        for name in always_on {
            let state =
                if is_forced_off(name) { "off (always on but force-disabled)" } else { "on (always on)" };
            table.row([name.clone(), state.into()]);
        }
        enabled.iter().for_each(|name| table.row([(*name).clone(), "on".into()]));
        others.for_each(|module| table.row([module.name.clone(), "-".into()]));
        return Ok(CommandReply::output(table.to_text()));
    }
    let mut value = json!({ "always_on_modules": always_on });
    if let Some(disabled) = &map.force_disabled {
        value["force_disabled_modules"] = json!(disabled);
    }
    value["enabled_modules"] = json!(enabled);
    value["disabled_modules"] = others.map(render::module).collect::<Value>();
    Ok(CommandReply::output(format::json(form, &value)))
}

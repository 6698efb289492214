//! Commands for CRUSH rules, which select the OSDs of a pool's PGs.

use mon_osdmap::crush::{NewRule, RuleType};
use mon_types::release::Release;
use serde_json::json;

use super::{always_json, edit_crush, erasure};
use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::osd::epoch::pending::changed;
use crate::service::osd::erasure::{DEFAULT, restore_default};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd crush rule ls", "list CRUSH rules", ls),
    read("osd crush rule list", "deprecated alias of osd crush rule ls", ls),
    read("osd crush rule ls-by-class", "list the CRUSH rules that use a device class", ls_by_class),
    read("osd crush rule dump", "print one CRUSH rule, or all", dump),
    write(
        "osd crush rule create-replicated",
        "create a CRUSH rule for replicated pools from a root, a failure domain and a device class",
        create_replicated,
    ),
    write(
        "osd crush rule create-simple",
        "create a CRUSH rule from a root, a failure domain and a mode (firstn or indep)",
        create_simple,
    ),
    write(
        "osd crush rule create-erasure",
        "create a CRUSH rule from an erasure-code profile",
        create_erasure,
    ),
    write("osd crush rule rename", "rename a CRUSH rule", rename),
    write("osd crush rule rm", "remove a CRUSH rule that no pool uses", remove),
];

fn list(call: &Call, names: &[String]) -> CommandReply {
    let text = || names.iter().map(|name| format!("{name}\n")).collect();
    CommandReply::output(text_or_json(call.arguments.format(), text, || json!(names)))
}

fn ls(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    Ok(list(call, &read.maps.osd.map.crush.rule_names.values().cloned().collect::<Vec<_>>()))
}

fn ls_by_class(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let crush = &read.maps.osd.map.crush;
    let class = call.arguments.text("class").unwrap_or_default();
    let missing = || Failure::refused(Errno::ENOENT, format!("failed to get rules by class '{class}'"));
    let id = crush.class_named(class).ok_or_else(missing)?;
    let rules = crush.rules_by_class(id).into_iter().filter_map(|rule| crush.rule_names.get(&rule).cloned());
    Ok(list(call, &rules.collect::<Vec<_>>()))
}

fn dump(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let crush = &read.maps.osd.map.crush;
    let release = read.identity.release;
    let shown = match call.arguments.text("name").filter(|name| !name.is_empty()) {
        None => crush.dump_rules(release),
        Some(name) => {
            let found = crush.rule_named(name).and_then(|id| crush.dump_rule(id, release));
            found.ok_or_else(|| Failure::refused(Errno::ENOENT, format!("unknown crush rule '{name}'")))?
        }
    };
    Ok(CommandReply::output(always_json(call, &shown)))
}

fn rule_size_range(round: &Round<'_>, indep: bool) -> [u8; 2] {
    match round.identity.release {
        Release::Pacific if indep => [3, 20],
        Release::Pacific => [1, 10],
        _ => [1, 100],
    }
}

fn add(round: &mut Round<'_>, call: &Call, class: &str, indep: bool) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let name = text("name");
    if round.next_crush().rule_named(name).is_some() {
        return Ok(Prepared::unchanged(CommandReply::done(format!("rule {name} already exists"))));
    }
    let sizes = rule_size_range(round, indep);
    edit_crush(round, |crush| {
        crush.add_rule(&NewRule {
            name,
            root: text("root"),
            failure_domain: text("type"),
            class,
            rule_type: RuleType::REPLICATED,
            is_indep: indep,
            failure_domains: 0,
            devices_per_failure_domain: 0,
            sizes,
        })
    })?;
    Ok(changed(round, ""))
}

fn create_replicated(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    add(round, call, call.arguments.text("class").unwrap_or_default(), false)
}

fn create_simple(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    match call.arguments.text("mode").unwrap_or_default() {
        "" | "firstn" => add(round, call, "", false),
        "indep" => add(round, call, "", true),
        mode => Err(Failure::refused(Errno::EINVAL, format!("unknown mode {mode}"))),
    }
}

fn create_erasure(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let profile = call.arguments.text("profile").filter(|name| !name.is_empty()).unwrap_or(DEFAULT);
    if restore_default(round, profile, true)? {
        return Ok(Prepared::NextRound);
    }
    if round.next_crush().rule_named(name).is_some() {
        return Ok(Prepared::unchanged(CommandReply::done(format!("rule {name} already exists"))));
    }
    let id = erasure::add_rule(round, name, profile)?;
    Ok(changed(round, format!("created rule {name} at {id}")))
}

fn rename(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (from, to) = (text("srcname"), text("dstname"));
    if from == to {
        return Ok(Prepared::unchanged(CommandReply::done(
            "destination rule name is equal to source rule name",
        )));
    }
    let has = |name: &str| round.next_crush().rule_named(name).is_some();
    if !has(from) && has(to) {
        return Ok(Prepared::unchanged(CommandReply::done(format!("already renamed to '{to}'"))));
    }
    edit_crush(round, |crush| crush.rename_rule(from, to))?;
    Ok(changed(round, ""))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let Some(id) = round.next_crush().rule_named(name) else {
        return Ok(Prepared::unchanged(CommandReply::done(format!("rule {name} does not exist"))));
    };
    if round.next_osdmap().pools().any(|(_, pool)| i32::from(pool.crush_rule) == id) {
        let what = if round.identity.release > Release::Pacific { "rule" } else { "ruleset" };
        let shown =
            if round.identity.release > Release::Pacific { format!("({id})") } else { id.to_string() };
        return Err(Failure::refused(Errno::EBUSY, format!("crush {what} {name} {shown} is in use")));
    }
    edit_crush(round, |crush| crush.remove_rule(name))?;
    Ok(changed(round, ""))
}

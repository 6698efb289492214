//! Commands that set flags such as `noout` on the cluster, on CRUSH nodes, on device classes or on single OSDs.

use mon_osdmap::OsdId;
use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::OsdState;
use mon_types::release::Release;

use super::parse_osd;
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::{changed, request_epoch};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd set", "set a cluster-wide OSD map flag, such as noout", set),
    write("osd unset", "clear a cluster-wide OSD map flag, such as noout", unset),
    write("osd pause", "pause all client reads and writes", |round, _| {
        Ok(change_map_flags(round, PAUSE, true))
    }),
    write("osd unpause", "resume client reads and writes", |round, _| {
        Ok(change_map_flags(round, PAUSE, false))
    }),
    write(
        "osd set-group",
        "set noup, nodown, noin or noout on OSDs, CRUSH nodes or device classes",
        set_group,
    ),
    write(
        "osd unset-group",
        "clear noup, nodown, noin or noout on OSDs, CRUSH nodes or device classes",
        unset_group,
    ),
    write("osd add-noup", "set noup on OSDs, so that they are not marked up", |r, c| {
        change_osd_flag(r, c, OsdState::NOUP, true)
    }),
    write("osd add-nodown", "set nodown on OSDs, so that they are not marked down", |r, c| {
        change_osd_flag(r, c, OsdState::NODOWN, true)
    }),
    write("osd add-noin", "set noin on OSDs, so that they are not marked in automatically", |r, c| {
        change_osd_flag(r, c, OsdState::NOIN, true)
    }),
    write("osd add-noout", "set noout on OSDs, so that they are not marked out automatically", |r, c| {
        change_osd_flag(r, c, OsdState::NOOUT, true)
    }),
    write("osd rm-noup", "clear noup on OSDs", |r, c| change_osd_flag(r, c, OsdState::NOUP, false)),
    write("osd rm-nodown", "clear nodown on OSDs", |r, c| change_osd_flag(r, c, OsdState::NODOWN, false)),
    write("osd rm-noin", "clear noin on OSDs", |r, c| change_osd_flag(r, c, OsdState::NOIN, false)),
    write("osd rm-noout", "clear noout on OSDs", |r, c| change_osd_flag(r, c, OsdState::NOOUT, false)),
];

const PAUSE: MapFlags = MapFlags::PAUSERD.with(MapFlags::PAUSEWR);

/// The flags that an administrator may set and unset.
pub(in crate::service::osd) const SETTABLE: [MapFlags; 12] = [
    MapFlags::NOUP,
    MapFlags::NODOWN,
    MapFlags::NOOUT,
    MapFlags::NOIN,
    MapFlags::NOBACKFILL,
    MapFlags::NOREBALANCE,
    MapFlags::NORECOVER,
    MapFlags::NOSCRUB,
    MapFlags::NODEEP_SCRUB,
    MapFlags::NOTIERAGENT,
    MapFlags::NOSNAPTRIM,
    MapFlags::NOAUTOSCALE,
];

fn parse_flag(round: &Round<'_>, call: &Call) -> Result<MapFlags, Failure> {
    let key = call.arguments.text("key").unwrap_or_default();
    if key == "pause" {
        return Ok(PAUSE);
    }
    let is_known =
        |flag: &MapFlags| *flag != MapFlags::NOAUTOSCALE || round.identity.release > Release::Pacific;
    let mut known = SETTABLE.into_iter().filter(is_known);
    let found = known.find(|flag| flag.names().eq([key]));
    found.ok_or_else(|| Failure::refused(Errno::EINVAL, format!("unrecognized flag '{key}'")))
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if call.arguments.text("key") == Some("pglog_hardlimit") {
        let is_up = round.osdmap().existing().any(|(_, osd)| osd.is_up());
        if !is_up && !call.arguments.switch("yes_i_really_mean_it") {
            return Err(Failure::refused(Errno::EPERM, super::requirements::NO_OSDS_UP));
        }
        return Ok(change_map_flags(round, MapFlags::PGLOG_HARDLIMIT, true));
    }
    let flag = parse_flag(round, call)?;
    Ok(change_map_flags(round, flag, true))
}

fn unset(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let flag = parse_flag(round, call)?;
    Ok(change_map_flags(round, flag, false))
}

fn change_map_flags(round: &mut Round<'_>, flags: MapFlags, on: bool) -> Prepared {
    let map = round.next_osdmap();
    let now = map.flags();
    map.next.new_flags = Some(if on { now.with(flags) } else { now.without(flags) });
    let verb = if on { "set" } else { "unset" };
    changed(round, format!("{flags} is {verb}"))
}

/// The flags that can also be set on single OSDs.
const PER_OSD_FLAGS: [(&str, OsdState); 4] = [
    ("noup", OsdState::NOUP),
    ("nodown", OsdState::NODOWN),
    ("noin", OsdState::NOIN),
    ("noout", OsdState::NOOUT),
];

fn set_group(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let flags = parse_group_flags(call)?;
    change_group_flags(round, &call.arguments.texts("who"), flags, true)
}

fn unset_group(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let flags = parse_group_flags(call)?;
    change_group_flags(round, &call.arguments.texts("who"), flags, false)
}

fn change_osd_flag(
    round: &mut Round<'_>,
    call: &Call,
    flags: OsdState,
    on: bool,
) -> Result<Prepared, Failure> {
    change_group_flags(round, &call.arguments.texts("ids"), flags, on)
}

fn parse_group_flags(call: &Call) -> Result<OsdState, Failure> {
    let words = call.arguments.text("flags").unwrap_or_default();
    words.split(',').try_fold(OsdState::default(), |all, word| {
        let known = PER_OSD_FLAGS.iter().find(|(name, _)| *name == word);
        known.map(|(_, flag)| all.with(*flag)).ok_or_else(|| {
            let text = format!("unrecognized flag '{word}', must be one of {{noup,nodown,noin,noout}}");
            Failure::refused(Errno::EINVAL, text)
        })
    })
}

fn change_group_flags(
    round: &mut Round<'_>,
    who: &[&str],
    flags: OsdState,
    on: bool,
) -> Result<Prepared, Failure> {
    if who.is_empty() {
        let text = "must specify at least one or more targets to set/unset";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let (set, clear) = if on { (flags, OsdState::default()) } else { (OsdState::default(), flags) };
    let changed_by = |now: OsdState| now.with(set).without(clear);
    let (mut text, mut has_good, mut has_changed) = (String::new(), false, false);
    // As in Ceph, the targets before `all` apply too, and those after it are not read.
    let named = who.iter().take_while(|word| !["any", "all", "*"].contains(word));
    let mut all: Vec<String> = named.map(|word| (*word).to_owned()).collect();
    if all.len() < who.len() {
        all.extend(round.osdmap().existing().map(|(id, _)| id.to_string()));
    }
    for word in &all {
        if let Ok(id) = parse_osd(round.osdmap(), word) {
            has_good = true;
            if !round.next_osdmap().exists(id) {
                text += &format!("osd.{id} does not exist. ");
            } else {
                has_changed |= round.next_osdmap().change_state(OsdId(id.0), set, clear);
            }
            continue;
        }
        let crush = round.next_crush();
        let (node, class) = (crush.item_named(word), crush.class_named(word));
        let map = round.next_osdmap();
        if let Some(node) = node {
            let now =
                map.next.new_crush_node_flags.get(&node).or_else(|| map.base.crush_node_flags.get(&node));
            let next = changed_by(now.copied().unwrap_or_default());
            map.next.new_crush_node_flags.insert(node, next);
        } else if let Some(class) = class {
            let (next, base) = (&map.next.new_device_class_flags, &map.base.device_class_flags);
            let now = next.get(&class).or_else(|| base.get(&class));
            let flags = changed_by(now.copied().unwrap_or_default());
            map.next.new_device_class_flags.insert(class, flags);
        } else {
            text += &format!("unable to parse osd id or crush node or device class: \"{word}\". ");
            continue;
        }
        (has_good, has_changed) = (true, true);
    }
    if !has_good {
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let reply = CommandReply::done(text);
    if !has_changed {
        return Ok(Prepared::unchanged(reply));
    }
    request_epoch(round);
    Ok(Prepared::changed(reply))
}

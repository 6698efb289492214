//! Commands for CRUSH tunables: the profiles, and `straw_calc_version`, the only tunable that is set individually.

use mon_osdmap::crush::CrushMap;
use serde_json::json;

use super::{always_json, check_client_compat, edit_crush};
use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::osd::epoch::pending::{changed, set_crush};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd crush tunables", "set the CRUSH tunables profile; this can move data", set_profile),
    write("osd crush set-tunable", "set the CRUSH tunable straw_calc_version to 0 or 1", set_tunable),
    read("osd crush get-tunable", "print the CRUSH tunable straw_calc_version", get_tunable),
    read(
        "osd crush show-tunables",
        "print the CRUSH tunables and the client features that they require",
        |read, call| {
            let tunables = read.maps.osd.map.crush.dump_tunables(read.identity.release);
            Ok(CommandReply::output(always_json(call, &tunables)))
        },
    ),
    write("osd crush set-all-straw-buckets-to-straw2", "convert all straw buckets to straw2", |round, _| {
        let mut crush = round.next_crush().clone();
        crush.convert_straw_buckets();
        check_client_compat(round, &crush)?;
        set_crush(round, crush);
        Ok(changed(round, ""))
    }),
];

fn set_profile(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let profile = call.arguments.text("profile").unwrap_or_default();
    let mut crush: CrushMap = round.next_crush().clone();
    // Unlike crushtool, the command also resets `straw_calc_version` for `argonaut`.
    if !crush.set_tunables_profile(if profile == "argonaut" { "legacy" } else { profile }) {
        return Err(Failure::refused(Errno::EINVAL, format!("unrecognized profile '{profile}'")));
    }
    check_client_compat(round, &crush)?;
    set_crush(round, crush);
    Ok(changed(round, format!("adjusted tunables profile to {profile}")))
}

fn set_tunable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("tunable").unwrap_or_default();
    let value = call.arguments.int("value").unwrap_or_default();
    if name != STRAW_CALC_VERSION {
        return Err(Failure::refused(Errno::EINVAL, format!("unrecognized tunable '{name}'")));
    }
    let version = u8::try_from(value).ok().filter(|version| *version <= 1);
    let version = version
        .ok_or_else(|| Failure::refused(Errno::EINVAL, format!("value must be 0 or 1; got {value}")))?;
    edit_crush(round, |crush| {
        crush.tunables.straw_calc_version = version;
        Ok(())
    })?;
    Ok(changed(round, format!("adjusted tunable {name} to {value}")))
}

fn get_tunable(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    if call.arguments.text("tunable") != Some(STRAW_CALC_VERSION) {
        return Err(Failure::refused(Errno::EINVAL, ""));
    }
    let version = read.maps.osd.map.crush.tunables.straw_calc_version;
    let json = || json!({ STRAW_CALC_VERSION: version });
    Ok(CommandReply::output(text_or_json(call.arguments.format(), || format!("{version}\n"), json)))
}

const STRAW_CALC_VERSION: &str = "straw_calc_version";

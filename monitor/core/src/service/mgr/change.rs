//! `mgr fail`, `mgr gone` and `mgr set`.

use super::failover::{check_beacon_timeouts, drop_active, drop_standby, promote};
use super::{current, edit};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::gone::ExitReport;
use crate::service::request::{Call, Errno, Failure, Prepared};
use mon_types::mgrmap::MgrMap;

pub(super) const COMMANDS: &[Command] = &[
    write("mgr fail", "mark a manager (default: the active one) failed, so that a standby takes over", fail),
    write("mgr gone", "report that a manager process has exited, so that a standby takes over", gone),
    write("mgr set", "set 'down' to true to keep all managers from becoming active", set),
];

fn fail(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let map = current(round);
    let active = Some(map.active_name.as_str()).filter(|_| map.active_gid != 0);
    let Some(who) = call.arguments.text("who").or(active).map(String::from) else {
        return Ok(done(round, "Currently no active mgr"));
    };
    // A number is a global id, even if a manager has it as its name.
    let gid = who.parse::<u64>().ok();
    let is_meant = |known: u64, name: &str| gid.map_or(name == who, |gid| gid == known);
    if map.active_gid != 0 && is_meant(map.active_gid, &map.active_name) {
        drop_active(round);
    } else if let Some(standby) = map.standbys.values().find(|s| is_meant(s.gid, &s.name)) {
        let gid = standby.gid;
        drop_standby(round, gid);
    } else {
        return Ok(done(round, format!("Daemon not found '{who}', already failed?")));
    }
    promote(round);
    Ok(done(round, ""))
}

fn gone(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (gone, map) = (ExitReport::parse(round, call)?, current(round));
    let mut standbys = map.standbys.values();
    if map.active_gid != 0 && gone.matches(&map.active_name, map.active_gid, &map.active_addrs) {
        round.live.mgr.dead = Some((map.active_gid, round.view.now.mono));
        check_beacon_timeouts(round);
    } else if let Some(standby) =
        standbys.find(|known| gone.matches(&known.name, known.gid, &Default::default()))
    {
        let gid = standby.gid;
        drop_standby(round, gid);
    } else {
        return Ok(gone.not_found());
    }
    Ok(done(round, ""))
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let down = match (text("var"), text("val").to_ascii_lowercase().as_str()) {
        ("down", "true" | "yes" | "1") => true,
        ("down", "false" | "no" | "0") => false,
        ("down", value) => {
            let text = format!("'{value}' is neither true nor false");
            return Err(Failure::refused(Errno::EINVAL, text));
        }
        (name, _) => {
            return Err(Failure::refused(Errno::EINVAL, format!("'{name}' cannot be set: only 'down' can")));
        }
    };
    let flags = edit(round).flags.get_or_insert_default();
    if down {
        *flags |= MgrMap::FLAG_DOWN;
        if current(round).active_gid != 0 {
            drop_active(round);
        }
    } else {
        *flags &= !MgrMap::FLAG_DOWN;
        promote(round);
    }
    Ok(done(round, ""))
}

/// Completes a command. Always creates a new epoch, as Ceph does.
fn done(round: &mut Round<'_>, text: impl Into<String>) -> Prepared {
    edit(round);
    Prepared::changed(CommandReply::done(text))
}

//! Commands that act on a single MDS.

use std::collections::BTreeSet;

use mon_types::fsmap::{FsId, FsMap, Gid, MdsInfo, MdsState};

use super::{
    daemon_not_found, find_daemon, has_slow_failover_warning, parse_bool, refused, require_confirmation, text,
};
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::fs::beacon::edit_daemon;
use crate::service::fs::blocklist;
use crate::service::fs::filter::{filtered, may_change_id, visible};
use crate::service::fs::pending::{current, done, edit};
use crate::service::fs::upkeep::reported_dead;
use crate::service::gone::ExitReport;
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round, log};
use mon_types::log::{CHANNEL_CLUSTER, Priority};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("mds fail", "mark an MDS failed and blocklist it, so that a standby takes over", fail),
    write("mds gone", "report that an MDS process has exited, so that a standby takes over", gone),
    write("mds rm", "remove an MDS that holds no rank from the FSMap", remove),
    write("mds freeze", "freeze or unfreeze an MDS; a frozen MDS is neither replaced nor promoted", freeze),
    write("mds set_state", "force the state of an MDS in the FSMap (for tests)", set_state),
    read("mds ok-to-stop", "check whether file systems stay available without these daemons", ok_to_stop),
];

fn fail(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let who = text(call, "role_or_gid");
    let map = filtered(current(round), &call.requester);
    let found = find_daemon(current(round), who);
    let Some(info) = found.filter(|info| map.roles.contains_key(&info.gid)).cloned() else {
        let text = format!(
            "{}MDS named '{who}' does not exist, is not up or you lack the permission to see.",
            daemon_not_found(who)
        );
        return if found.is_some() { Err(refused(Errno::EINVAL, text)) } else { Ok(done(round, text)) };
    };
    may_change_daemon(call, &map, info.gid)?;
    if has_slow_failover_warning(round, [&info].into_iter()) {
        require_confirmation(
            call,
            "an MDS reports MDS_TRIM or MDS_CACHE_OVERSIZED: failover will take \
             long; to fail it anyway, add --yes-i-really-mean-it",
        )?;
    }
    blocklist::fail(round, info.gid);
    let text = format!("daemon mds.{} marked failed by {}", info.name, call.requester.entity);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    Ok(done(round, format!("failed mds gid {}", info.gid)))
}

fn gone(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let gone = ExitReport::parse(round, call)?;
    let map = filtered(current(round), &call.requester);
    let found = map.daemons().find(|info| gone.matches(&info.name, info.gid.0, &info.addrs));
    let Some(gid) = found.map(|info| info.gid) else { return Ok(gone.not_found()) };
    may_change_daemon(call, &map, gid)?;
    reported_dead(round, gid);
    Ok(done(round, ""))
}

fn may_change_daemon(call: &Call, map: &FsMap, gid: Gid) -> Result<(), Failure> {
    may_change_id(&call.requester, map, map.roles.get(&gid).copied().unwrap_or(FsId::NONE))
}

/// Finds the daemon with the command's `gid`.
fn by_gid<'a>(map: &'a FsMap, call: &Call) -> Result<&'a MdsInfo, String> {
    let gid = call.arguments.int("gid").unwrap_or_default();
    let found = u64::try_from(gid).ok().and_then(|gid| map.daemon(Gid(gid)));
    // Caps for some file systems hide the roles of standbys.
    let found = found.filter(|info| map.roles.contains_key(&info.gid));
    found.ok_or_else(|| format!("mds gid {gid} does not exist"))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let map = filtered(current(round), &call.requester);
    let (gid, state, name, rank) = match by_gid(&map, call) {
        Ok(info) => (info.gid, info.state, info.name.clone(), info.rank),
        Err(text) => return Ok(done(round, text)),
    };
    may_change_daemon(call, &map, gid)?;
    // The states from replay on are positive; creating and starting are not.
    if state.0 > 0 {
        return Err(refused(Errno::EBUSY, format!("cannot remove active mds.{name} rank {rank}")));
    }
    blocklist::fail(round, gid);
    Ok(done(round, format!("removed mds gid {gid}")))
}

fn freeze(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let who = text(call, "role_or_gid");
    let map = filtered(current(round), &call.requester);
    let gid = find_daemon(current(round), who)
        .map(|info| info.gid)
        .ok_or_else(|| refused(Errno::EINVAL, daemon_not_found(who)))?;
    may_change_daemon(call, &map, gid)?;
    let on = parse_bool(text(call, "val"))?;
    let now = round.now.wall;
    if let Some(info) = edit_daemon(edit(round), gid, now) {
        info.flags = if on { info.flags | MdsInfo::FROZEN } else { info.flags & !MdsInfo::FROZEN };
    }
    Ok(done(round, format!("{} mds.{gid}", if on { "freezing" } else { "unfreezing" })))
}

fn set_state(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let map = filtered(current(round), &call.requester);
    let info = by_gid(&map, call).map_err(|text| refused(Errno::EINVAL, text))?;
    let gid = info.gid;
    may_change_daemon(call, &map, gid)?;
    // ceph-mon and the MDS abort on a map in which a standby has another state.
    if !info.state.holds_rank() {
        return Err(refused(
            Errno::EINVAL,
            format!("mds gid {gid} holds no rank, so its state cannot be set"),
        ));
    }
    let state = call.arguments.int("state").and_then(|state| i32::try_from(state).ok()).map(MdsState);
    let state = state.ok_or_else(|| refused(Errno::EINVAL, "invalid MDS state"))?;
    let now = round.now.wall;
    if let Some(info) = edit_daemon(edit(round), gid, now) {
        info.state = state;
    }
    Ok(done(round, format!("set mds gid {gid} to state {} {}", state.0, state.name())))
}

/// Each rank needs its standby-replay MDS or a standby to take over, and no file system may be degraded.
fn ok_to_stop(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = visible(&read.view, &call.requester);
    if map.filesystems.values().any(|fs| fs.mds_map.is_degraded()) {
        return Err(refused(Errno::EBUSY, "one or more filesystems is currently degraded"));
    }
    let names = call.arguments.texts("ids");
    let leaving: BTreeSet<Gid> =
        names.iter().filter_map(|name| find_daemon(&map, name)).map(|info| info.gid).collect();
    let all = || map.daemons().filter(|info| leaving.contains(&info.gid));
    let keeps_follower = |info: &MdsInfo| {
        let fs = map.roles.get(&info.gid).and_then(|id| map.filesystems.get(id));
        let follower = fs.and_then(|fs| fs.mds_map.follower(info.rank));
        follower.is_some_and(|follower| !leaving.contains(&follower.gid))
    };
    let busy: Vec<_> = all().filter(|info| info.state.holds_rank() && !keeps_follower(info)).collect();
    let idle: Vec<_> = all().filter(|info| map.standbys.contains_key(&info.gid)).collect();
    let free = map.standbys.len().saturating_sub(idle.len());
    if busy.len() > free {
        let list =
            |all: &[&MdsInfo]| all.iter().map(|info| info.gid.to_string()).collect::<Vec<_>>().join(",");
        let text = format!(
            "insufficent standby MDS daemons to stop active gids {} and/or standby gids {}",
            list(&busy),
            list(&idle)
        );
        return Err(refused(Errno::EBUSY, text));
    }
    Ok(CommandReply::done(format!("should be safe to stop [{}]", names.join(","))))
}

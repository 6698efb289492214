//! Commands for failed and damaged ranks.

use super::{parse_role, refused, require_confirmation, text};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::filter::{filtered, may_change_id};
use crate::service::fs::pending::{current, done, edit_fs};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("mds repaired", "mark a damaged MDS rank repaired, so that a standby takes it over", repaired),
    write(
        "mds rmfailed",
        "remove a rank from the failed set, so that no standby takes it over",
        remove_failed,
    ),
];

fn repaired(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let map = filtered(current(round), &call.requester);
    let (id, rank) = parse_role(&map, text(call, "role"))?;
    may_change_id(&call.requester, &map, id)?;
    let is_damaged = map.filesystems.get(&id).is_some_and(|fs| fs.mds_map.damaged.contains(&rank));
    if !is_damaged {
        return Ok(done(round, "nothing to do: rank is not damaged"));
    }
    if let Some(fs) = edit_fs(round, id) {
        fs.damaged.remove(&rank);
        fs.failed.insert(rank);
    }
    Ok(done(round, format!("repaired: restoring rank {id}:{rank}")))
}

fn remove_failed(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    require_confirmation(
        call,
        "WARNING: this can make your filesystem inaccessible! Add --yes-i-really-mean-it if you are sure you wish to continue.",
    )?;
    let wanted = text(call, "role");
    let map = filtered(current(round), &call.requester);
    let (id, rank) = parse_role(&map, wanted).map_err(|failure| match failure {
        Failure::Refused(_, text) => refused(Errno::EINVAL, format!("{text}invalid role '{wanted}'")),
        halt @ Failure::Halt(_) => halt,
    })?;
    may_change_id(&call.requester, &map, id)?;
    if let Some(fs) = edit_fs(round, id) {
        fs.failed.remove(&rank);
    }
    Ok(done(round, format!("removed failed mds.{id}:{rank}")))
}

//! `osd undo` and `osd undo-to`: revert the placement changes of an earlier epoch, or all since one, in one new epoch.

use mon_osdmap::pool::{Pool, PoolFlags};
use mon_osdmap::{OsdMap, PoolId, Undo, UndoError};
use mon_types::id::{MapEpoch, Version};

use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::crush::check_installable;
use crate::service::osd::epoch::pending::{changed, set_crush};
use crate::service::osd::epoch::share;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write(
        "osd undo",
        "revert an epoch's changes to CRUSH, weights and the placement of pools, with the upmaps that it dropped",
        undo,
    ),
    write(
        "osd undo-to",
        "revert all changes to CRUSH, weights, upmaps and the placement of pools after an epoch",
        undo_to,
    ),
];

fn undo(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    // Conflicts are found in the committed map.
    if round.next.osd.needs_epoch {
        return Ok(Prepared::NextRound);
    }
    let epoch = Version(call.arguments.int("epoch").unwrap_or_default().unsigned_abs());
    let refused = |errno, why: &str| Failure::refused(errno, format!("cannot undo epoch {epoch}: {why}"));
    let maps = share::map_at(&round.view, epoch.previous())?.zip(share::map_at(&round.view, epoch)?);
    let (before, after) = maps.ok_or_else(|| {
        let versions = round.maps.osd.versions;
        refused(
            Errno::ENOENT,
            &format!("only epochs {} to {} can be undone", versions.first.next(), versions.last),
        )
    })?;
    let undo = round.osdmap().undo(&before, &after).map_err(|error| {
        let remedy = match error {
            UndoError::Conflict(_) => format!(
                "; `mon history` shows in which epoch, and `mon undo --to {}` also reverts all later ones",
                epoch.previous()
            ),
            UndoError::NoPlacementChange | UndoError::Irreversible(_) => String::new(),
        };
        refused(Errno::EINVAL, &format!("{error}{remedy}"))
    })?;
    let Some(undo) = undo else {
        return Ok(Prepared::unchanged(CommandReply::done(format!("epoch {epoch} is already undone"))));
    };
    let next = apply(round, undo, refused)?;
    Ok(changed(round, format!("undid epoch {epoch} in epoch {next}")))
}

fn undo_to(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if round.next.osd.needs_epoch {
        return Ok(Prepared::NextRound);
    }
    let epoch = Version(call.arguments.int("epoch").unwrap_or_default().unsigned_abs());
    let refused =
        |errno, why: &str| Failure::refused(errno, format!("cannot undo the epochs after {epoch}: {why}"));
    let versions = round.maps.osd.versions;
    let earlier = share::map_at(&round.view, epoch)?.ok_or_else(|| {
        refused(Errno::ENOENT, &format!("the monitors have epochs {} to {}", versions.first, versions.last))
    })?;
    let (undo, stays) =
        round.osdmap().undo_to(&earlier).map_err(|error| refused(Errno::EINVAL, &error.to_string()))?;
    let stays = if stays.is_empty() { String::new() } else { format!("; not undone: {}", stays.join("; ")) };
    let Some(undo) = undo else {
        return Ok(Prepared::unchanged(CommandReply::done(format!(
            "nothing to undo after epoch {epoch}{stays}"
        ))));
    };
    let next = apply(round, undo, refused)?;
    Ok(changed(round, format!("undid the epochs after {epoch} in epoch {next}{stays}")))
}

/// Checks the changes, and makes them those of the round. Returns their epoch.
fn apply(
    round: &mut Round<'_>,
    Undo { inc, crush }: Undo,
    refused: impl Fn(Errno, &str) -> Failure,
) -> Result<MapEpoch, Failure> {
    let now = round.osdmap();
    for (id, pool) in &inc.new_pools {
        check_pool(now, *id, pool).map_err(|why| refused(Errno::EPERM, &why))?;
    }
    let needed =
        now.apply(&inc).map_err(|error| refused(Errno::EINVAL, &error.to_string()))?.min_compat_client();
    if needed > now.min_compat_client().max(now.require_min_compat_client) {
        return Err(refused(Errno::EPERM, &format!("it needs require_min_compat_client {needed}")));
    }
    let next = inc.epoch;
    *round.next_osdmap().next = inc;
    // A restored rule may have been removed since.
    check_installable(round, crush.as_ref().unwrap_or(&now.crush)).map_err(|failure| match failure {
        Failure::Refused(errno, why) => refused(errno, &why),
        other => other,
    })?;
    if let Some(crush) = crush {
        set_crush(round, crush);
    }
    Ok(next)
}

/// Applies the guards of `osd pool set` to a reverted pool.
fn check_pool(map: &OsdMap, id: PoolId, pool: &Pool) -> Result<(), String> {
    let Some(now) = map.pool(id) else { return Ok(()) };
    let counts = |pool: &Pool| (pool.pg_num_target, pool.pgp_num_target, pool.pgp_num);
    let problem = if pool.size != now.size && now.flags.contains(PoolFlags::NOSIZECHANGE) {
        "has the flag nosizechange"
    } else if counts(pool) != counts(now) && now.flags.contains(PoolFlags::NOPGCHANGE) {
        "has the flag nopgchange"
    } else if pool.size == 1 && now.size > 1 {
        "would have one replica; use `ceph osd pool set` for that"
    } else if pool.min_size > pool.size {
        "would have a min_size above its size"
    } else if pool.pgp_num_target > pool.pg_num_target || pool.pgp_num > pool.pg_num_pending {
        "would have a pgp_num above its pg_num"
    } else {
        return Ok(());
    };
    Err(format!("pool '{}' {problem}", map.pool_name_or_empty(id)))
}

//! Helpers for the commands that change the monmap.
//!
//! Membership commands accept `expected_epoch` (the command is rejected if the map has changed since) and
//! `operation_id` (a retry gets the first result and changes nothing, see `operations/reply_cache.rs`).

use std::collections::BTreeSet;

use mon_types::monmap::{AddError, MonInfo, MonMap};

use super::{current, edit, guard};
use crate::bug::{self, Bug};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::request::{Call, Errno, Failure, Prepared};

/// Whether a command changed the map, with the status message for the client.
pub(super) enum Change {
    Done(String),
    None(String),
}

/// Runs a membership change. Only one is allowed per epoch: two changes that are each safe may not be safe
/// together.
pub(super) fn run_membership_change(
    round: &mut Round<'_>,
    call: &Call,
    change: fn(&mut Round<'_>, &Call) -> Result<Change, Failure>,
) -> Result<Prepared, Failure> {
    if has_pending_membership_change(round) {
        return Ok(Prepared::NextRound);
    }
    run_change(round, call, change)
}

/// Runs a monmap command atomically, after checking `expected_epoch`.
pub(super) fn run_change(
    round: &mut Round<'_>,
    call: &Call,
    change: fn(&mut Round<'_>, &Call) -> Result<Change, Failure>,
) -> Result<Prepared, Failure> {
    if let Some(expected) = call.arguments.int("expected_epoch") {
        let actual = current(round).epoch;
        if i64::from(actual.0) != expected && !bug::is_on(Bug::StaleEpochAccepted) {
            let text =
                format!("the monmap is at epoch {actual}, not {expected}: look again before changing it");
            return Err(Failure::refused(Errno::ECANCELED, text));
        }
    }
    Ok(match guard::guarded(round, |round| change(round, call))? {
        Change::Done(text) => Prepared::changed(CommandReply::done(text)),
        Change::None(text) => Prepared::unchanged(CommandReply::done(text)),
    })
}

/// Whether this round already changes the membership.
pub(super) fn has_pending_membership_change(round: &Round<'_>) -> bool {
    let members = |map: &MonMap| map.mons.values().map(|info| info.addrs.clone()).collect::<BTreeSet<_>>();
    let names = |map: &MonMap| map.mons.keys().cloned().collect::<BTreeSet<_>>();
    let committed = round.monmap();
    // A member that only gets its real name does not count.
    let differs = |map: &MonMap| names(map) != names(committed) && members(map) != members(committed);
    round.next.monmap.map.as_ref().is_some_and(differs) && !bug::is_on(Bug::MembersChangedTogether)
}

/// Fails with ENOENT unless the monitor exists.
pub(super) fn require_mon(round: &Round<'_>, name: &str) -> Result<(), Failure> {
    match current(round).mons.contains_key(name) {
        true => Ok(()),
        false => Err(Failure::refused(Errno::ENOENT, format!("mon.{name} does not exist"))),
    }
}

pub(super) fn edit_mon(
    round: &mut Round<'_>,
    name: &str,
    change: impl FnOnce(&mut MonInfo),
) -> Result<Change, Failure> {
    require_mon(round, name)?;
    let mut info = current(round).mons.get(name).cloned().unwrap_or_default();
    let before = info.clone();
    change(&mut info);
    if info == before {
        return Ok(Change::None(String::new()));
    }
    edit(round).mons.insert(name.into(), info);
    Ok(Change::Done(String::new()))
}

pub(super) fn refused(error: AddError) -> Failure {
    let errno = match error {
        AddError::Unreachable(_) => Errno::EINVAL,
        AddError::NameTaken(_) | AddError::AddrTaken { .. } => Errno::EEXIST,
    };
    Failure::refused(errno, error.to_string())
}

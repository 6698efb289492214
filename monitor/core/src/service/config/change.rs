//! `config set` and the other commands that change options.

use bytes::Bytes;
use mon_options::{
    ChangeSet, Database, PREFIX, Pending, assimilate, no_such_version, parse_conf, rm, set, set_notice,
};
use mon_types::id::Version;

use super::query::change_set;
use super::{database, options};
use crate::budget::{MeteredStore, TURN_WORK};
use crate::command::limits::{NAME_BYTES_MAX, check_length};
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, kv};

pub(super) const COMMANDS: &[Command] = &[
    write("config set", "set an option in the config database", set_option).secret(&["value"]).frequent(),
    write("config rm", "remove an option from the config database", remove_option),
    write("config reset", "revert the config database to a version listed by config log", reset),
    write(
        "config assimilate-conf",
        "import a ceph.conf given with -i, and print the options that were not imported",
        assimilate_conf,
    )
    .xml(Xml::Plain),
];

/// Maximum size of an option's value, in bytes.
const VALUE_BYTES_MAX: usize = 1 << 20;
/// Maximum size of the file for `config assimilate-conf`, in bytes.
const CONF_BYTES_MAX: usize = 8 << 20;
/// Maximum number of options in that file.
const CONF_OPTIONS_MAX: usize = 10_000;

/// Edits the settings whose keys start with `keys`. Returns `None` if the edit must wait for the next round.
pub(super) fn change<T>(
    round: &mut Round<'_>,
    keys: &str,
    edit: impl FnOnce(&mut Pending, &Database) -> T,
) -> Option<T> {
    let database = database(&round.view);
    let prefix = format!("{PREFIX}{keys}");
    let pending = &round.next.config.pending;
    // `pending` does not include what `config-key` has changed in this round.
    let mut changed = kv::pending(round, &prefix);
    let is_seen = changed.all(|(key, value)| {
        pending.value(database, &key[PREFIX.len()..]).map(str::as_bytes) == value.map(Bytes::as_ref)
    });
    drop(changed);
    if !is_seen || kv::is_revision_returned(round, &prefix) || round.next.config.is_reset {
        return None;
    }
    let names = |pending: &Pending| pending.changes(keys).map(|(key, _)| key.to_owned()).collect::<Vec<_>>();
    // If an operation undoes a change of an earlier one, the original value must be written again.
    let before = names(&round.next.config.pending);
    let result = edit(&mut round.next.config.pending, database);
    for key in before.into_iter().chain(names(&round.next.config.pending)) {
        let value = round.next.config.pending.value(database, &key);
        let value = value.map(|value| Bytes::copy_from_slice(&mon_types::text::to_bytes(value)));
        kv::set(round, &format!("{PREFIX}{key}"), value);
    }
    Some(result)
}

fn put(round: &mut Round<'_>, key: &str, value: Option<String>) -> Prepared {
    let message =
        value.as_ref().and_then(|value| set_notice(key, value, round.identity.release)).unwrap_or_default();
    let done = CommandReply { message, ..CommandReply::default() };
    match change(round, key, |pending, database| pending.put(database, key, value)) {
        Some(true) => Prepared::changed(done),
        Some(false) => Prepared::unchanged(done),
        None => Prepared::NextRound,
    }
}

fn set_option(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    check_length("value", text("value").len(), VALUE_BYTES_MAX)?;
    let force = call.arguments.switch("force");
    let (key, value) = set(options(&round.view), text("who"), text("name"), text("value"), force)?;
    Ok(put(round, &key, Some(value)))
}

fn remove_option(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let key = rm(options(&round.view), text("who"), text("name"))?;
    Ok(put(round, &key, None))
}

/// The progress of a `config reset`. The history is never trimmed, so reading it may take several turns.
#[derive(Debug)]
pub(super) struct Reset {
    to: u64,
    /// The version of the config keys, which hold the history.
    keys: Option<Version>,
    /// The newest version that is not read yet.
    next: Version,
    /// The oldest change of each setting so far.
    undone: ChangeSet,
}

fn reset(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if !round.next.config.pending.is_empty() {
        return Ok(Prepared::NextRound);
    }
    let last = round.maps.config.last();
    let to = call.arguments.int("num").and_then(|to| u64::try_from(to).ok());
    let to = to.filter(|to| *to <= last.0).ok_or_else(no_such_version)?;
    let keys = round.maps.config.keys;
    let started = round.live.config.reset.take().filter(|reset| (reset.to, reset.keys) == (to, keys));
    let mut reset = started.unwrap_or_else(|| Reset { to, keys, next: last, undone: ChangeSet::default() });
    let store = MeteredStore::new(round.store);
    while reset.next.0 > to {
        if store.work() >= TURN_WORK / 2 {
            round.live.config.reset = Some(reset);
            return Ok(Prepared::Unfinished);
        }
        reset.undone.changes.extend(change_set(&store, reset.next)?.changes);
        reset.next = reset.next.previous();
    }
    let undone = [reset.undone];
    let done = CommandReply::default();
    Ok(match change(round, "", |pending, database| pending.reset(database, &undone, Version(to))) {
        Some(true) => {
            round.next.config.is_reset = true;
            Prepared::changed(done)
        }
        Some(false) => Prepared::unchanged(done),
        None => Prepared::NextRound,
    })
}

fn assimilate_conf(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    check_length("input", call.input.len(), CONF_BYTES_MAX)?;
    // The file may have escapes, from the output of `config dump`.
    let normal = std::str::from_utf8(&call.input).map(mon_types::text::normalize);
    let input = normal.as_deref().map_or(&call.input[..], str::as_bytes);
    let conf = parse_conf(input).map_err(|error| Failure::refused(Errno::EINVAL, error.to_string()))?;
    let count: usize = conf.values().map(|settings| settings.len()).sum();
    if count > CONF_OPTIONS_MAX {
        let text = format!("the file has {count} options; the limit is {CONF_OPTIONS_MAX}: split it");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    for (section, settings) in &conf {
        check_length("section", section.len(), NAME_BYTES_MAX)?;
        settings.values().try_for_each(|value| check_length("value", value.len(), VALUE_BYTES_MAX))?;
    }
    let options = options(&round.view);
    let Some(done) = change(round, "", |pending, database| assimilate(pending, database, options, &conf))
    else {
        return Ok(Prepared::NextRound);
    };
    let mut reply = CommandReply::output(done.leftover);
    if let Some(code) = done.refused {
        reply.code = Errno::from(code).code();
    }
    Ok(if done.changed { Prepared::changed(reply) } else { Prepared::unchanged(reply) })
}

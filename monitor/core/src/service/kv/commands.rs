//! `config-key ...`

use std::ops::ControlFlow;

use bytes::Bytes;
use mon_options::{Schema, locks_out};
use mon_types::text::to_bytes;
use serde_json::{Value, json};

use super::{DATA_PREFIX, for_each_key, read_keys, revision, set, value};
use crate::bug::{self, Bug};
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read, scan, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round, View};

pub(super) const COMMANDS: &[Command] = &[
    read("config-key get", "print a key's value", get).xml(Xml::Plain).reveals_secrets(),
    read("config-key exists", "succeed if a key exists", exists),
    scan("config-key ls", "list all keys", ls).xml(Xml::Root("keys")),
    scan("config-key list", "deprecated alias of config-key ls", ls).xml(Xml::Root("keys")),
    scan("config-key dump", "print keys with their values, optionally those with a prefix", dump)
        .xml(Xml::Root("config-key_store"))
        .reveals_secrets(),
    read("config-key stat", "print a key's value with the revision that config-key cas takes", stat)
        .reveals_secrets(),
    scan("config-key page", "list one page of the keys with a prefix, starting after a given key", page),
    write("config-key set", "set a key to a value given as an argument or with -i", put)
        .secret(&["val"])
        .frequent(),
    write("config-key put", "deprecated alias of config-key set", put).secret(&["val"]),
    write("config-key rm", "remove a key", remove),
    write("config-key del", "deprecated alias of config-key rm", remove),
    write(
        "config-key cas",
        "compare and swap: set a key only if it is unchanged since a revision",
        compare_and_swap,
    )
    .secret(&["val"]),
];

fn key(call: &Call) -> &str {
    call.arguments.text("key").unwrap_or_default()
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    Ok(match read.store.read(DATA_PREFIX, key(call))? {
        // The value is returned unchanged in every format.
        Some(value) => CommandReply::output(value),
        None => CommandReply::refused(Errno::ENOENT, ""),
    })
}

fn exists(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let key = key(call);
    Ok(match read.store.read(DATA_PREFIX, key)? {
        Some(_) => CommandReply::done(format!("key '{key}' exists")),
        None => CommandReply::refused(Errno::ENOENT, format!("key '{key}' doesn't exist")),
    })
}

fn stat(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let key = key(call);
    let value = read.store.read(DATA_PREFIX, key)?;
    let revision = revision(read.store, key, value.as_ref())?;
    let text = value.as_ref().and_then(|value| std::str::from_utf8(value).ok());
    let stat = json!({
        "key": key,
        "revision": revision,
        "exists": value.is_some(),
        "size": value.as_ref().map_or(0, Bytes::len),
        "text": text,
        "version": read.maps.kv.versions.last,
    });
    Ok(CommandReply::output(format::json(call.arguments.format(), &stat)))
}

fn dump(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let all = read_keys(view.store, key(call), dump_value)?.1.collect();
    Ok(CommandReply::output(format::json(call.arguments.format(), &Value::Object(all))))
}

/// Lists up to `limit` keys after a given key, for listings too long for one reply. Not in Ceph.
fn page(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (after, limit) = (call.arguments.text("after"), call.arguments.int("limit"));
    let limit = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
    let (mut keys, mut more) = (Vec::new(), false);
    for_each_key(view.store, key(call), after.unwrap_or_default(), &mut |key, _| {
        more = keys.len() >= limit;
        if more {
            return ControlFlow::Break(());
        }
        keys.push(Value::from(key));
        ControlFlow::Continue(())
    })?;
    Ok(CommandReply::output(format::json(call.arguments.format(), &json!({ "keys": keys, "more": more }))))
}

fn ls(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let keys = read_keys(view.store, "", |_| ())?.1.map(|(key, ())| key.into()).collect();
    Ok(CommandReply::output(format::json(call.arguments.format(), &Value::Array(keys))))
}

/// Rejects a setting that would lock out all clients. `config set --force` overrides this.
fn check_setting(round: &Round<'_>, key: &str, value: &Bytes) -> Result<(), Failure> {
    let options = Schema::new(round.identity.release);
    let text = std::str::from_utf8(value).unwrap_or_default();
    match locks_out(&options, key, text) {
        Some(reason) => {
            Err(Failure::refused(Errno::EINVAL, format!("{reason}, or 'ceph config set --force'")))
        }
        None => Ok(()),
    }
}

/// Checks a write. Returns true if it must wait for the next round.
fn must_wait(round: &Round<'_>, call: &Call) -> Result<bool, Failure> {
    let (key, size_max) = (key(call), round.settings.kv_value_bytes_max);
    if key.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "must specify a key"));
    }
    let size = call.arguments.text("val").map_or(call.input.len(), |text| to_bytes(text).len());
    if size > size_max {
        let text = format!("value of {size} bytes is too long: the limit is {size_max}");
        return Err(Failure::refused(Errno::EFBIG, text));
    }
    // All writes of a round get the same revision, so a key whose revision was returned to a client must not change
    // again.
    Ok(round.next.kv.returned_revisions.contains(key) && !bug::is_on(Bug::RevisionOfTwoValues))
}

fn value_argument(call: &Call) -> Option<Bytes> {
    call.arguments.text("val").map(|text| Bytes::copy_from_slice(&to_bytes(text)))
}

fn put(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if must_wait(round, call)? {
        return Ok(Prepared::NextRound);
    }
    let (key, value) = (key(call), value_argument(call).unwrap_or_else(|| call.input.clone()));
    check_setting(round, key, &value)?;
    set(round, key, Some(value));
    Ok(Prepared::changed(CommandReply::done(["set ", key].concat())))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if must_wait(round, call)? {
        return Ok(Prepared::NextRound);
    }
    let (key, reply) = (key(call), CommandReply::done("key deleted"));
    if value(round, key)?.is_none() {
        return Ok(Prepared::unchanged(reply));
    }
    set(round, key, None);
    Ok(Prepared::changed(reply))
}

/// Sets a key if it has the expected revision. Without a value, removes it.
fn compare_and_swap(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if must_wait(round, call)? {
        return Ok(Prepared::NextRound);
    }
    let key = key(call);
    let expected = call.arguments.int("expected_version").unwrap_or(0);
    let next = round.maps.kv.versions.last.next();
    let pending = round.next.kv.values.get(key).filter(|_| !bug::is_on(Bug::SwapIgnoresPending));
    let actual = match pending {
        Some(Some(_)) => next.0,
        Some(None) => 0,
        None => {
            let value = round.store.read(DATA_PREFIX, key)?;
            revision(round.store, key, value.as_ref())?
        }
    };
    let form = call.arguments.format();
    let outcome = |revision: u64, swapped: bool| {
        format::json(form, &json!({"key": key, "revision": revision, "swapped": swapped}))
    };
    if u64::try_from(expected) != Ok(actual) {
        let text = format!("key '{key}' is at revision {actual}, not {expected}: read it again");
        let mut reply = CommandReply::refused(Errno::ECANCELED, text);
        reply.output = outcome(actual, false);
        return Ok(Prepared::unchanged(reply));
    }
    let value = value_argument(call).or_else(|| (!call.input.is_empty()).then(|| call.input.clone()));
    if let Some(value) = &value {
        check_setting(round, key, value)?;
    }
    let revision = if value.is_some() { next.0 } else { 0 };
    round.next.kv.returned_revisions.insert(key.into());
    set(round, key, value);
    Ok(Prepared::changed(CommandReply::output(outcome(revision, true))))
}

/// Formats a value for `config-key dump`: as a string if it is printable ASCII.
fn dump_value(value: &Bytes) -> Value {
    let printable = |c: char| matches!(c, ' '..='~' | '\n' | '\t');
    match std::str::from_utf8(value) {
        Ok(text) if text.chars().all(printable) => text.into(),
        _ => format!("<<< binary blob of length {} >>>", value.len()).into(),
    }
}

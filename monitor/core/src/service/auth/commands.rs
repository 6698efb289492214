//! Commands that create, change and remove entities.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::release::Release;

use super::entity::{
    cap_pairs, check_changeable, first_mismatched_cap, given_caps, has_verbose_replies, key_kind,
    lookup_entity, require_entity,
};
use super::import::read_keyring;
use super::{keys, render};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, Xml, write};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(super) const COMMANDS: &[Command] = &[
    write("auth add", "create an entity, with caps and an optional keyring given with -i", add).xml(XML),
    write("auth get-or-create", "print an entity's keyring; creates the entity if needed", |round, call| {
        get_or_create(round, call, false)
    })
    .xml(XML)
    .reveals_secrets(),
    write("auth get-or-create-key", "print an entity's key; creates the entity if needed", |round, call| {
        get_or_create(round, call, true)
    })
    .xml(XML)
    .reveals_secrets(),
    write("auth caps", "replace the caps of an entity", set_caps).xml(XML),
    write("auth rm", "remove an entity", remove).xml(XML),
    write("auth del", "deprecated alias of auth rm", remove).xml(XML),
    write("auth rotate", "replace an entity's key, and print the new keyring", rotate).xml(XML),
];

pub(super) const XML: Xml = Xml::Root("auth");

fn add(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, known) = lookup_entity(round, call)?;
    let name = check_changeable(round, name)?;
    let mut given = given_caps(round, call)?;
    let mut from_file = None;
    if !call.input.is_empty() {
        let (key, file_caps) = from_keyring(&call.input, &name)?;
        if !file_caps.is_empty() && !given.is_empty() {
            let text = "caps cannot be given on the command line and in the keyring";
            return Err(Failure::refused(Errno::EINVAL, text));
        }
        if given.is_empty() {
            given = file_caps;
        }
        from_file = Some(key);
    }
    if let Some(known) = known {
        check_matches_existing(&name, &known, from_file.as_ref(), &given)?;
        return Ok(Prepared::unchanged(CommandReply::default()));
    }
    let mut auth = match from_file {
        Some(key) => EntityAuth { key, ..EntityAuth::default() },
        None => {
            let kind = key_kind(round, call)?;
            keys::generate(round, kind)
        }
    };
    given.iter().for_each(|(service, text)| auth.set_caps(service, text));
    let said = format!("added key for {name}");
    keys::change(round, vec![(name, Some(auth))])?;
    Ok(Prepared::changed(CommandReply::done(said)))
}

/// Returns an entity's key and caps from the keyring passed with a command. As in Ceph, only caps on the command
/// line are validated.
fn from_keyring(input: &[u8], name: &EntityName) -> Result<(CryptoKey, BTreeMap<String, String>), Failure> {
    let keyring = read_keyring(input)?;
    let Some(auth) = keyring.entities.get(name).cloned() else {
        return Err(Failure::refused(Errno::EINVAL, format!("key for {name} not found in provided keyring")));
    };
    let given = auth.caps_text().map(|(service, text)| (service.to_owned(), text)).collect();
    Ok((auth.key, given))
}

/// Checks that an existing entity matches the request. Adding an identical entity succeeds.
pub(super) fn check_matches_existing(
    name: &EntityName,
    known: &EntityAuth,
    key: Option<&CryptoKey>,
    given: &BTreeMap<String, String>,
) -> Result<(), Failure> {
    if key.is_some_and(|key| key.secret() != known.key.secret()) {
        return Err(Failure::refused(Errno::EEXIST, format!("entity {name} exists but key does not match")));
    }
    if given.len() != known.caps.len() {
        let text = format!("entity {name} exists but caps do not match: change them with 'ceph auth caps'");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    match first_mismatched_cap(known, given) {
        Some(service) => {
            let text = format!("entity {name} exists but cap {service} does not match");
            Err(Failure::refused(Errno::EINVAL, text))
        }
        None => Ok(()),
    }
}

fn get_or_create(round: &mut Round<'_>, call: &Call, key_only: bool) -> Result<Prepared, Failure> {
    let (name, known) = lookup_entity(round, call)?;
    let given = given_caps(round, call)?;
    let form = call.arguments.format();
    let output = |auth: &EntityAuth| {
        CommandReply::output(match key_only {
            true => render::key(form, &auth.key, "\n"),
            false => render::keyring_without_caps(form, &name, auth),
        })
    };
    if let Some(known) = known {
        if let Some(service) = first_mismatched_cap(&known, &given) {
            let text = format!("key for {name} exists but cap {service} does not match");
            return Err(Failure::refused(Errno::EINVAL, text));
        }
        return Ok(Prepared::unchanged(output(&known)));
    }
    let kind = key_kind(round, call)?;
    let mut auth = keys::generate(round, kind);
    given.iter().for_each(|(service, text)| auth.set_caps(service, text));
    let reply = output(&auth);
    keys::change(round, vec![(name, Some(auth))])?;
    Ok(Prepared::changed(reply))
}

fn set_caps(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    // As in Ceph, an odd number of words is reported before a missing entity, and invalid caps after it.
    if call.arguments.texts("caps").len() % 2 == 1 {
        given_caps(round, call)?;
    }
    let (name, mut auth) = require_entity(round, call)?;
    let given = cap_pairs(round, call)?;
    auth.caps.clear();
    // The first entry of a service wins, in every release.
    given.iter().rev().for_each(|(service, text)| auth.set_caps(service, text));
    let said = format!("updated caps for {name}");
    let output = match round.identity.release {
        Release::Pacific | Release::Quincy | Release::Reef => Bytes::new(),
        Release::Squid | Release::Tentacle => render::keyring(call.arguments.format(), &name, &auth),
    };
    let name = check_changeable(round, name)?;
    keys::change(round, vec![(name, Some(auth))])?;
    Ok(Prepared::changed(CommandReply::output(output).with_message(said)))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, known) = lookup_entity(round, call)?;
    let talkative = has_verbose_replies(round);
    if name == EntityName::mon() {
        return Err(Failure::refused(
            Errno::EINVAL,
            "mon. cannot be removed: the monitors authenticate with its key",
        ));
    }
    if known.is_none() {
        let text = if talkative { format!("entity {name} does not exist") } else { String::new() };
        return Ok(Prepared::unchanged(CommandReply::done(text)));
    }
    keys::change(round, vec![(name, None)])?;
    Ok(Prepared::changed(CommandReply::done(if talkative { "updated" } else { "" })))
}

fn rotate(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let kind = key_kind(round, call)?;
    let (name, mut auth) = require_entity(round, call)?;
    auth.key = keys::generate(round, kind).key;
    auth.pending_key = None;
    let output = render::keyring(call.arguments.format(), &name, &auth);
    let name = check_changeable(round, name)?;
    keys::change(round, vec![(name, Some(auth))])?;
    Ok(Prepared::changed(CommandReply::output(output)))
}

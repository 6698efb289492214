//! Commands that print entities.

use std::fmt::Write as _;

use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::key_server::KeyServerData;
use mon_types::keyring::Keyring;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::commands::XML;
use super::render::{entity, key, keyring};
use crate::command::arguments::Format;
use crate::command::{format, timestamp};
use crate::effect::CommandReply;
use crate::service::command::{Command, long_read, read};
use crate::service::request::{Call, Errno, Failure};
use crate::service::{Read, View};

pub(super) const COMMANDS: &[Command] = &[
    read("auth get", "print an entity's keyring", get).xml(XML).reveals_secrets(),
    read("auth get-key", "print an entity's key", print_key).xml(XML).reveals_secrets(),
    read("auth print-key", "alias of auth get-key", print_key).xml(XML).reveals_secrets(),
    read("auth print_key", "alias of auth get-key", print_key).xml(XML).reveals_secrets(),
    long_read("auth export", "print an entity, or all of them, as a keyring", |read, call| {
        Ok(read.reply_in_job(call, export))
    })
    .xml(XML)
    .reveals_secrets(),
    long_read("auth ls", "print all entities with their keys and caps", |read, call| {
        Ok(read.reply_in_job(call, ls))
    })
    .xml(XML)
    .reveals_secrets(),
    long_read("auth list", "deprecated alias of auth ls", |read, call| Ok(read.reply_in_job(call, ls)))
        .xml(XML)
        .reveals_secrets(),
    long_read(
        "auth dump-keys",
        "print the keys of all entities and the rotating service keys",
        |read, call| Ok(read.reply_in_job(call, dump_keys)),
    )
    .xml(XML),
];

/// Releases before 17 print more on stderr.
fn has_verbose_replies(view: &View<'_>) -> bool {
    view.identity.release < Release::Quincy
}

/// Returns the entity that a command names, or fails with the message from `missing`.
fn find(
    view: &View<'_>,
    call: &Call,
    missing: impl Fn(&EntityName) -> String,
) -> Result<(EntityName, EntityAuth), Failure> {
    let text = call.arguments.text("entity").unwrap_or_default();
    let Ok(name) = text.parse::<EntityName>() else {
        return Err(Failure::refused(Errno::EINVAL, format!("invalid entity_auth {text}")));
    };
    let of_file = (name == EntityName::mon()).then_some(&view.settings.mon_key);
    match view.maps.auth.keys.secrets.get(&name).or(of_file).cloned() {
        Some(auth) => Ok((name, auth)),
        None => Err(Failure::refused(Errno::ENOENT, missing(&name))),
    }
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (name, auth) = find(read, call, |name| format!("failed to find {name} in keyring"))?;
    let reply = CommandReply::output(keyring(call.arguments.format(), &name, &auth));
    Ok(if has_verbose_replies(read) {
        reply.with_message(format!("exported keyring for {name}"))
    } else {
        reply
    })
}

fn print_key(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (_, auth) = find(read, call, |name| format!("don't have {name}"))?;
    Ok(CommandReply::output(key(call.arguments.format(), &auth.key, "")))
}

fn export(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let form = call.arguments.format();
    if call.arguments.text("entity").is_some_and(|text| !text.is_empty()) {
        let (name, auth) = find(view, call, |name| format!("no key for {name}"))?;
        return Ok(CommandReply::output(keyring(form, &name, &auth)));
    }
    let secrets = &view.maps.auth.keys.secrets;
    let entities = secrets.iter().map(|(name, auth)| (name.clone(), auth.clone())).collect();
    let text = || Keyring { entities }.to_text().to_string();
    let list = || secrets.iter().map(|(name, auth)| entity(name, auth)).collect();
    Ok(CommandReply::output(format::text_or_json(form, text, list)))
}

fn ls(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let keys = &view.maps.auth.keys;
    // As in Ceph, pending keys are not listed.
    let listed =
        |(name, auth): (_, &EntityAuth)| entity(name, &EntityAuth { pending_key: None, ..auth.clone() });
    let dump = || json!({ "auth_dump": keys.secrets.iter().map(listed).collect::<Vec<_>>() });
    let reply = CommandReply::output(format::text_or_json(call.arguments.format(), || listing(keys), dump));
    Ok(if has_verbose_replies(view) { reply.with_message("installed auth entries:\n") } else { reply })
}

fn dump_keys(view: &View<'_>, call: &Call) -> Result<CommandReply, Failure> {
    match call.arguments.format() {
        Format::Plain => Err(Failure::refused(Errno::EINVAL, "plain output is not supported: add -f json")),
        form => Ok(CommandReply::output(format::json(form, &dump(&view.maps.auth.keys)))),
    }
}

fn listing(keys: &KeyServerData) -> String {
    let mut out = String::new();
    for (name, auth) in &keys.secrets {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{name}\n\tkey: {}", auth.key.to_base64().as_str());
        for (service, text) in auth.caps_text() {
            let _ = writeln!(out, "\tcaps: [{service}] {text}");
        }
    }
    out
}

/// Dumps key types and timestamps, without secrets.
fn dump(keys: &KeyServerData) -> Value {
    let about = |key: &CryptoKey| {
        json!({
            "type": key.kind() as u16,
            "type_str": key.kind().as_str(),
            "created": timestamp::text(key.created()),
        })
    };
    let secrets = keys.secrets.iter().map(|(name, auth)| {
        let caps =
            auth.caps_text().map(|(service, text)| json!({"service_name": service, "access_spec": text}));
        json!({
            "entity": {"type": name.kind as u32, "type_str": name.kind.as_str(), "id": name.id},
            "auth": {
                "key": about(&auth.key),
                "pending_key": about(&auth.pending_key.clone().unwrap_or_default()),
                "caps": caps.collect::<Vec<_>>(),
            },
        })
    });
    let rotating = keys.rotating.iter().map(|(service, secrets)| {
        let list = secrets.secrets.iter().map(|(id, secret)| {
            json!({"id": id, "expiring_key": {"key": about(&secret.key), "expiration": timestamp::text(secret.expires)}})
        });
        json!({
            "entity": {"type": *service as u32, "type_str": service.as_str(), "id": ""},
            "secrets": {"max_ver": secrets.id_max, "keys": list.collect::<Vec<_>>()},
        })
    });
    json!({
        "data": {
            "version": keys.version,
            "rotating_version": keys.rotating_version,
            "secrets": secrets.collect::<Vec<_>>(),
            "rotating_secrets": rotating.collect::<Vec<_>>(),
        },
    })
}

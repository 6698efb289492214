//! The pending key of an entity, for a rotation in which one of two keys is always accepted.
//!
//! The pending key replaces the current key when the entity first logs in with it, as in Ceph since 17. ceph-mon
//! notifies the leader on each tick; moncluster does so at once, and repeats it until the change is committed.

use std::collections::BTreeMap;

use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::key_server::KeyServerData;
use mon_types::message::MMonUsedPendingKeys;
use mon_types::release::Release;

use super::entity::{check_changeable, key_kind, require_entity};
use super::{commands, keys, render};
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{LocalContext, Round};

pub(super) const COMMANDS: &[Command] = &[
    write(
        "auth get-or-create-pending",
        "print an entity's keyring with its pending key; creates the pending key if needed",
        get_or_create,
    )
    .xml(commands::XML)
    .reveals_secrets(),
    write("auth commit-pending", "replace an entity's key with its pending key", commit).xml(commands::XML),
    write("auth clear-pending", "remove an entity's pending key", clear).xml(commands::XML),
];

/// Pending keys that were used to log in and have not replaced the current keys yet.
#[derive(Debug, Default)]
pub(super) struct Used(BTreeMap<EntityName, CryptoKey>);

/// Maximum number of tracked pending keys. Others are picked up at a later login.
const WAITING_MAX: usize = 1024;

fn get_or_create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, mut auth) = require_entity(round, call)?;
    let name = check_changeable(round, name)?;
    if round.monmap().min_mon_release < Release::Quincy.number() {
        let text = "pending_keys are not available until after upgrading to quincy";
        return Err(Failure::refused(Errno::EPERM, text));
    }
    let changed = auth.pending().is_none();
    if changed {
        let kind = key_kind(round, call)?;
        auth.pending_key = Some(keys::generate(round, kind).key);
    }
    let bare = EntityAuth { caps: Default::default(), ..auth.clone() };
    let reply = CommandReply::output(render::keyring(call.arguments.format(), &name, &bare));
    if !changed {
        return Ok(Prepared::unchanged(reply));
    }
    keys::change(round, vec![(name, Some(auth))])?;
    Ok(Prepared::changed(reply))
}

fn commit(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, auth) = require_entity(round, call)?;
    let name = check_changeable(round, name)?;
    let Some(key) = auth.pending().cloned() else {
        return Ok(Prepared::unchanged(CommandReply::done("no pending key")));
    };
    keys::change(round, vec![(name, Some(EntityAuth { key, pending_key: None, ..auth }))])?;
    Ok(Prepared::changed(CommandReply::default()))
}

fn clear(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, auth) = require_entity(round, call)?;
    let name = check_changeable(round, name)?;
    if auth.pending().is_none() {
        return Ok(Prepared::unchanged(CommandReply::default()));
    }
    keys::change(round, vec![(name, Some(EntityAuth { pending_key: None, ..auth }))])?;
    Ok(Prepared::changed(CommandReply::default()))
}

/// Records that an entity logged in with its pending key.
pub(crate) fn used_pending_key(here: &mut LocalContext<'_>, entity: EntityName, key: CryptoKey) {
    if record_used_key(here, entity, key) {
        report_used_keys(here);
    }
}

/// Handles a member's report of used pending keys.
pub(super) fn handle_used_keys(here: &mut LocalContext<'_>, told: &MMonUsedPendingKeys) {
    if here.is_leader() {
        for (entity, key) in &told.keys {
            if record_used_key(here, entity.clone(), key.clone()) {
                here.request_upkeep();
            }
        }
    }
}

/// Sends the used keys to the leader, or schedules upkeep on the leader.
pub(super) fn report_used_keys(here: &mut LocalContext<'_>) {
    let used = &here.live.auth.pending_keys.0;
    if used.is_empty() {
        return;
    }
    if here.is_leader() {
        here.request_upkeep();
    } else {
        here.send_to_leader(MMonUsedPendingKeys { keys: used.clone(), ..Default::default() });
    }
}

/// Drops keys that have replaced the current ones, or are no longer pending.
pub(super) fn prune_used_keys(here: &mut LocalContext<'_>) {
    let keys = &here.view.maps.auth.keys;
    here.live.auth.pending_keys.0.retain(|entity, key| is_pending(keys, entity, key));
}

/// Promotes used pending keys, unless they were changed in the meantime. They stay in the list until the commit,
/// because the proposal may be lost.
pub(super) fn promote_used_keys(round: &mut Round<'_>) {
    for (name, key) in round.live.auth.pending_keys.0.clone() {
        let Some(auth) = keys::current(round).secrets.get(&name).cloned() else { continue };
        if auth.pending() == Some(&key) {
            keys::set(round, name, EntityAuth { key, pending_key: None, ..auth });
        }
    }
}

fn record_used_key(here: &mut LocalContext<'_>, entity: EntityName, key: CryptoKey) -> bool {
    let used = &mut here.live.auth.pending_keys.0;
    let wanted = used.len() < WAITING_MAX && is_pending(&here.view.maps.auth.keys, &entity, &key);
    if wanted {
        used.insert(entity, key);
    }
    wanted
}

fn is_pending(keys: &KeyServerData, entity: &EntityName, key: &CryptoKey) -> bool {
    keys.secrets.get(entity).and_then(|auth| auth.pending()) == Some(key)
}

//! Rotating secrets, with which services verify tickets.

use std::time::Duration;

use mon_cephx::rotating::{SERVICES, is_rotation_due, rotate};
use mon_types::entity::EntityType;
use mon_types::key_server::{KeyServerChange, Rotating};
use mon_types::time::UTime;

use super::{commands, keys, policy};
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Failure, Prepared};
use crate::service::{Round, monmap};

pub(super) const COMMANDS: &[Command] = &[write(
    "auth wipe-rotating-service-keys",
    "replace the rotating service keys now, using the current cipher",
    wipe,
)
.xml(commands::XML)];

/// For this long after a jump of the clocks, secrets are extended instead of replaced. It spans an election.
const JUMP_WINDOW: Duration = Duration::from_secs(30);

/// Creates new secrets for services whose secret expires soon.
pub(super) fn rotate_if_due(round: &mut Round<'_>) {
    let wall = round.now.wall;
    let mut rotating = keys::current(round).rotating.clone();
    if SERVICES
        .into_iter()
        .all(|service| rotating.get(&service).is_some_and(|has| !is_rotation_due(has, wall)))
    {
        return;
    }
    let kind = policy(round).service.0;
    let ttl = round.settings.ticket_ttl;
    let mut changed = false;
    for service in SERVICES {
        let secrets = rotating.entry(service).or_default();
        let ttl = if service == EntityType::Auth { ttl.auth } else { ttl.service };
        // Tickets that were issued a moment ago need these secrets, and a daemon whose clock has not jumped would not
        // request new ones.
        if let Some(jump) =
            round.clock_jump_within(JUMP_WINDOW).filter(|jump| is_rotation_due(secrets, jump.at.wall))
        {
            for secret in secrets.secrets.values_mut() {
                secret.expires = UTime::from_duration(secret.expires.to_duration() + jump.by);
                changed = true;
            }
        }
        changed |= rotate(secrets, kind, ttl, wall, round.rng);
    }
    if changed {
        let version = keys::current(round).rotating_version + 1;
        keys::apply(round, KeyServerChange::SetRotating(Rotating { version, secrets: rotating }));
    }
}

/// Replaces the secrets of all services except AUTH: without that one all tickets would become invalid.
fn wipe(round: &mut Round<'_>, _: &Call) -> Result<Prepared, Failure> {
    let kind = policy(round).service.0;
    let ttl: Duration = round.settings.ticket_ttl.service;
    let wall = round.now.wall;
    let mut rotating = keys::current(round).rotating.clone();
    for (service, secrets) in &mut rotating {
        if *service != EntityType::Auth {
            secrets.secrets.clear();
            rotate(secrets, kind, ttl, wall, round.rng);
        }
    }
    let version = keys::current(round).rotating_version + 1;
    keys::apply(round, KeyServerChange::SetRotating(Rotating { version, secrets: rotating }));
    let version = round.maps.auth.versions.last.next();
    monmap::set_auth_epoch(round, version);
    Ok(Prepared::changed(CommandReply::done("wiped rotating service keys!")))
}

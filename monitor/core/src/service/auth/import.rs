//! `auth import`: entities from a keyring file.
//!
//! A large keyring is checked as a whole, and then imported over several values. The command stays first in the queue
//! meanwhile, and a new leader starts it again.

use bytes::Bytes;
use mon_types::entity::EntityName;
use mon_types::keyring::{BadKeyring, Keyring};

use super::entity::has_verbose_replies;
use super::{commands, keys, lockout, mon_key, policy};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(super) const COMMANDS: &[Command] =
    &[write("auth import", "create or update entities from a keyring given with -i", import)
        .xml(commands::XML)];

/// Maximum size of a keyring in one command, in bytes: about 50,000 entities.
const KEYRING_BYTES_MAX: usize = 8 << 20;

/// Maximum number of entities that one value imports.
const ENTITIES_PER_VALUE: usize = 2000;

/// Bytes of a keyring after which the next entity is parsed in another turn.
const PARSE_BYTES: usize = 1 << 20;

/// The progress of an import.
#[derive(Debug, Default)]
pub(super) struct Import {
    /// The command's input, whose address identifies the command.
    input: Bytes,
    parsed_bytes: usize,
    keyring: Keyring,
    /// The checked entities that are not imported yet.
    changes: Vec<lockout::Change>,
    reply: CommandReply,
}

impl Import {
    /// Parses the next part of the input. An error or a repeated entity needs the whole keyring as its context.
    fn parse_part(&mut self) -> Result<(), Failure> {
        let rest = &self.input[self.parsed_bytes..];
        let starts_entity = |bytes: &[u8]| matches!(bytes, [last, b'\n', b'['] if *last != b'\\');
        let next = rest.windows(3).skip(PARSE_BYTES).position(starts_entity);
        let part = &rest[..next.map_or(rest.len(), |at| PARSE_BYTES + at + 2)];
        let is_new =
            |part: &Keyring| part.entities.keys().all(|name| !self.keyring.entities.contains_key(name));
        match read_keyring(part).ok().filter(|part| self.input.len() <= KEYRING_BYTES_MAX && is_new(part)) {
            Some(keyring) => {
                self.keyring.entities.extend(keyring.entities);
                self.parsed_bytes += part.len();
            }
            None => (self.keyring, self.parsed_bytes) = (read_keyring(&self.input)?, self.input.len()),
        }
        Ok(())
    }
}

/// Parses the keyring passed with a command.
pub(super) fn read_keyring(input: &[u8]) -> Result<Keyring, Failure> {
    if input.len() > KEYRING_BYTES_MAX {
        let text =
            format!("the keyring has {} bytes; the limit is {KEYRING_BYTES_MAX}: split it", input.len());
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let text = mon_types::text::from_output(input);
    text.parse().map_err(|error: BadKeyring| Failure::refused(Errno::EINVAL, error.to_string()))
}

/// Imports entities unchanged, as exported by another cluster, even with caps that do not parse (`AUTH_BAD_CAPS`
/// reports them). Entities without caps are rejected: a client's own keyring file has none, and importing it would
/// remove the client's caps.
fn import(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let started = round.live.auth.import.take().filter(|import| import.input.as_ptr() == call.input.as_ptr());
    if call.input.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "auth import: no data supplied: give a keyring with -i"));
    }
    let mut import = started.unwrap_or_else(|| Import { input: call.input.clone(), ..Import::default() });
    if import.parsed_bytes < import.input.len() {
        import.parse_part()?;
        if import.parsed_bytes < import.input.len() {
            round.live.auth.import = Some(import);
            return Ok(Prepared::Unfinished);
        }
        (import.changes, import.reply) = check_import(round, std::mem::take(&mut import.keyring))?;
        if import.input.len() > PARSE_BYTES {
            round.live.auth.import = Some(import);
            return Ok(Prepared::Unfinished);
        }
    }
    if import.changes.is_empty() {
        return Ok(Prepared::unchanged(import.reply));
    }
    let mut part: Vec<_> = import.changes.drain(..import.changes.len().min(ENTITIES_PER_VALUE)).collect();
    let is_administrator = |policy: &_, (name, auth): &lockout::Change| {
        auth.as_ref().is_some_and(|auth| lockout::is_administrator(policy, name, auth))
    };
    // Caps may move to a client in a later part, which must then be imported with this one.
    if lockout::check(round, &part).is_err() {
        let policy = policy(round);
        let successor = import.changes.iter().position(|change| is_administrator(&policy, change));
        part.extend(successor.map(|at| import.changes.remove(at)));
    }
    keys::change(round, part)?;
    if import.changes.is_empty() {
        return Ok(Prepared::changed(import.reply));
    }
    round.live.auth.import = Some(import);
    Ok(Prepared::Unfinished)
}

/// Returns the changes of an import, and its reply.
fn check_import(
    round: &Round<'_>,
    keyring: Keyring,
) -> Result<(Vec<lockout::Change>, CommandReply), Failure> {
    for (name, auth) in &keyring.entities {
        if auth.caps.is_empty() {
            let text = format!(
                "auth import: no caps supplied for {name}: nothing was imported. Add them to the keyring, or use 'ceph auth \
                 add'"
            );
            return Err(Failure::refused(Errno::EINVAL, text));
        }
        if auth.key.is_empty() {
            return Err(Failure::refused(Errno::EINVAL, format!("{name} has no key")));
        }
    }
    // An export of this cluster may have the key of `mon.`. Another key cannot be imported, and must not be skipped silently.
    let mon = keyring.entities.get(&EntityName::mon());
    let present = keys::find(round, &EntityName::mon()).unwrap_or_default();
    let is_mon_skipped = mon.is_some_and(|auth| auth.key.secret() != present.key.secret());
    let changes: Vec<_> = keyring
        .entities
        .into_iter()
        .filter(|(name, _)| *name != EntityName::mon())
        .map(|(name, auth)| (name, Some(auth)))
        .collect();
    keys::check(round, &changes)?;
    let said = match has_verbose_replies(round) {
        _ if is_mon_skipped && mon_key::can_rotate(&round.view) => {
            "imported keyring without mon.: change that key with 'ceph auth rotate mon.'"
        }
        _ if is_mon_skipped => {
            "imported keyring without mon.: change that key in the keyring file of each monitor"
        }
        true => "imported keyring",
        false => "",
    };
    Ok((changes, CommandReply::done(said)))
}

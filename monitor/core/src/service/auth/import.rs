//! `auth import`: entities from a keyring file.

use mon_types::entity::EntityName;
use mon_types::keyring::{BadKeyring, Keyring};

use super::entity::has_verbose_replies;
use super::{commands, keys, mon_key};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(super) const COMMANDS: &[Command] =
    &[write("auth import", "create or update entities from a keyring given with -i", import)
        .xml(commands::XML)];

/// Maximum size of a keyring in one command, in bytes: about 50,000 entities.
const KEYRING_BYTES_MAX: usize = 8 << 20;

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
    if call.input.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "auth import: no data supplied: give a keyring with -i"));
    }
    let keyring = read_keyring(&call.input)?;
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
    let changed = !changes.is_empty();
    keys::change(round, changes)?;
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
    let reply = CommandReply::done(said);
    Ok(if changed { Prepared::changed(reply) } else { Prepared::unchanged(reply) })
}

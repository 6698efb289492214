//! Keeps keys out of stored replies, which outlive `auth rm` and key rotation. A duplicate command gets the stored
//! reply with the entity's current keys.

use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;

use super::keys;
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::request::{Call, Errno};

/// The code of a redacted reply, ENOKEY. An earlier moncluster thus does not pass a placeholder off as a key.
const REDACTED: i32 = -126;
/// The placeholders for the key and the pending key.
const PLACEHOLDERS: [&str; 2] = ["\0key\0", "\0pending key\0"];

/// Returns a reply as it may be stored. `round` must include the command's changes.
pub(crate) fn redact_keys(round: &Round<'_>, call: &Call, reply: &CommandReply) -> CommandReply {
    let has_output = reply.code == 0 && !reply.output.is_empty();
    let Some(auth) = has_output.then(|| entity(round, call)).flatten() else { return reply.clone() };
    let mut text = String::from_utf8_lossy(&reply.output).into_owned();
    for (placeholder, key) in PLACEHOLDERS.into_iter().zip(keys_of(&auth)) {
        if let Some(key) = key {
            text = text.replace(key.to_base64().as_str(), placeholder);
        }
    }
    CommandReply { code: REDACTED, message: reply.message.clone(), output: text.into() }
}

/// Reverses [`redact_keys`].
pub(crate) fn restore_keys(round: &Round<'_>, call: &Call, stored: CommandReply) -> CommandReply {
    if stored.code != REDACTED {
        return stored;
    }
    let (auth, mut text) = (entity(round, call), String::from_utf8_lossy(&stored.output).into_owned());
    for (placeholder, key) in PLACEHOLDERS.into_iter().zip(auth.as_ref().map(keys_of).unwrap_or_default()) {
        match key {
            Some(key) => text = text.replace(placeholder, &key.to_base64()),
            None if text.contains(placeholder) => {
                let text = "the command has succeeded, but the key in its reply was removed since";
                return CommandReply::refused(Errno::ENOENT, text);
            }
            None => {}
        }
    }
    CommandReply { code: 0, message: stored.message, output: text.into() }
}

fn entity(round: &Round<'_>, call: &Call) -> Option<EntityAuth> {
    keys::find(round, &call.arguments.text("entity")?.parse().ok()?)
}

fn keys_of(auth: &EntityAuth) -> [Option<&CryptoKey>; 2] {
    [Some(&auth.key), auth.pending()]
}

//! Helpers for the commands that change entities.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKind;
use mon_types::entity::EntityName;
use mon_types::release::Release;

use super::{caps, keys, mon_key, policy};
use crate::service::Round;
use crate::service::request::{Call, Errno, Failure};

/// Returns the entity that a command names, with its current key and caps if it exists.
pub(super) fn lookup_entity(
    round: &Round<'_>,
    call: &Call,
) -> Result<(EntityName, Option<EntityAuth>), Failure> {
    let text = call.arguments.text("entity").unwrap_or_default();
    let name: EntityName =
        text.parse().map_err(|_| Failure::refused(Errno::EINVAL, "bad entity name".to_owned()))?;
    // An invalid or disallowed key type is an error even if the entity exists and no key is generated.
    if requested_kind(call)?.is_some() {
        key_kind(round, call)?;
    }
    let known = keys::find(round, &name);
    Ok((name, known))
}

/// Returns the entity that a command names; fails with ENOENT if it does not exist.
pub(super) fn require_entity(round: &Round<'_>, call: &Call) -> Result<(EntityName, EntityAuth), Failure> {
    let (name, known) = lookup_entity(round, call)?;
    match known {
        Some(auth) => Ok((name, auth)),
        None => Err(Failure::refused(Errno::ENOENT, format!("entity {name} does not exist"))),
    }
}

/// Rejects `mon.` in a cluster whose monitors take that key only from their keyring files.
pub(super) fn check_changeable(round: &Round<'_>, name: EntityName) -> Result<EntityName, Failure> {
    if name == EntityName::mon() && !mon_key::can_rotate(&round.view) {
        let text = "the key of mon. is in the keyring file of each monitor: change it there";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(name)
}

/// Returns the caps of a new entity by service. If a service is listed twice, the last entry wins, or from Squid on the
/// first.
pub(super) fn given_caps(round: &Round<'_>, call: &Call) -> Result<BTreeMap<String, String>, Failure> {
    let mut pairs = cap_pairs(round, call)?;
    if round.identity.release >= Release::Squid {
        pairs.reverse();
    }
    Ok(pairs.into_iter().collect())
}

/// Returns the command's pairs of service and caps, in order.
pub(super) fn cap_pairs(round: &Round<'_>, call: &Call) -> Result<Vec<(String, String)>, Failure> {
    caps::parse_pairs(&call.arguments.texts("caps"), round.option(opt::MON_AUTH_VALIDATE_ALL_CAPS))
        .map_err(|error| Failure::refused(Errno::EINVAL, error.to_string()))
}

/// Parses the `key_type` argument.
fn requested_kind(call: &Call) -> Result<Option<CryptoKind>, Failure> {
    let Some(word) = call.arguments.text("key_type").filter(|word| !["", "preferred"].contains(word)) else {
        return Ok(None);
    };
    match word.parse() {
        Ok(CryptoKind::None) | Err(_) => {
            Err(Failure::refused(Errno::EINVAL, format!("invalid key type: {word}: use aes or aes256k")))
        }
        Ok(kind) => Ok(Some(kind)),
    }
}

/// Returns the type for a new key: the requested type, or the policy's preferred one.
pub(super) fn key_kind(round: &Round<'_>, call: &Call) -> Result<CryptoKind, Failure> {
    let policy = policy(round);
    let kind = requested_kind(call)?.unwrap_or(policy.preferred.0);
    // The option is on by default while the policy allows `aes`.
    let is_forbidden = opt::MON_AUTH_ALLOW_INSECURE_KEY.find(&round.settings.options) == Some(false);
    if kind == CryptoKind::Aes && is_forbidden && round.identity.release >= Release::Squid {
        let text = "keys of type aes are insecure: use aes256k, or set mon_auth_allow_insecure_key";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    if !policy.allows(kind) {
        let text = format!("keys of type {kind} are not allowed: see 'mon set auth_allowed_ciphers'");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(kind)
}

/// Releases before 17 print more on stderr.
pub(super) fn has_verbose_replies(round: &Round<'_>) -> bool {
    round.identity.release < Release::Quincy
}

pub(super) fn first_mismatched_cap(auth: &EntityAuth, given: &BTreeMap<String, String>) -> Option<String> {
    let differs = |(service, text): &(&String, &String)| {
        !auth.caps_text().any(|(known, has)| known == *service && has == **text)
    };
    given.iter().find(differs).map(|(service, _)| service.clone())
}

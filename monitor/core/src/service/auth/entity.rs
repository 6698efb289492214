//! Helpers of the commands for entities.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKind;
use mon_types::entity::EntityName;
use mon_types::release::Release;

use super::{caps, keys, mon_key, policy};
use crate::service::Round;
use crate::service::request::{Call, Errno, Failure};

/// The entity that a command names, with its present key and caps.
pub(super) fn named(round: &Round<'_>, call: &Call) -> Result<(EntityName, Option<EntityAuth>), Failure> {
    let text = call.arguments.text("entity").unwrap_or_default();
    let name: EntityName =
        text.parse().map_err(|_| Failure::refused(Errno::EINVAL, "bad entity name".to_owned()))?;
    // An invalid key type is an error even if the entity exists and no key is generated.
    requested_kind(call)?;
    let known = keys::find(round, &name);
    Ok((name, known))
}

/// An entity that must exist.
pub(super) fn existing(round: &Round<'_>, call: &Call) -> Result<(EntityName, EntityAuth), Failure> {
    let (name, known) = named(round, call)?;
    match known {
        Some(auth) => Ok((name, auth)),
        None => Err(Failure::refused(Errno::ENOENT, format!("entity {name} does not exist"))),
    }
}

/// Rejects `mon.` in a cluster whose monitors take that key only from their keyring files.
pub(super) fn changeable(round: &Round<'_>, name: EntityName) -> Result<EntityName, Failure> {
    if name == EntityName::mon() && !mon_key::can_rotate(&round.view) {
        let text = "the key of mon. is in the keyring file of each monitor: change it there";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(name)
}

/// Caps by service. If a service is given twice, the last counts.
pub(super) fn given_caps(round: &Round<'_>, call: &Call) -> Result<BTreeMap<String, String>, Failure> {
    caps::pairs(&call.arguments.texts("caps"), round.option(opt::MON_AUTH_VALIDATE_ALL_CAPS))
        .map(|pairs| pairs.into_iter().collect())
        .map_err(|error| Failure::refused(Errno::EINVAL, error.to_string()))
}

/// The `key_type` argument.
fn requested_kind(call: &Call) -> Result<Option<CryptoKind>, Failure> {
    let Some(word) = call.arguments.text("key_type").filter(|word| !word.is_empty()) else { return Ok(None) };
    match word.parse() {
        Ok(CryptoKind::None) | Err(_) => {
            Err(Failure::refused(Errno::EINVAL, format!("invalid key type: {word}: use aes or aes256k")))
        }
        Ok(kind) => Ok(Some(kind)),
    }
}

/// The type of a new key: the requested one, or the preferred one of the policy.
pub(super) fn key_kind(round: &Round<'_>, call: &Call) -> Result<CryptoKind, Failure> {
    let policy = policy(round);
    let kind = requested_kind(call)?.unwrap_or(policy.preferred.0);
    if !policy.allows(kind) && !round.settings.allow_insecure_key {
        let text = format!("keys of type {kind} are not allowed: see 'mon set auth_allowed_ciphers'");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(kind)
}

/// Releases before 17 print more on stderr.
pub(super) fn is_talkative(round: &Round<'_>) -> bool {
    round.identity.release < Release::Quincy
}

pub(super) fn mismatch(auth: &EntityAuth, given: &BTreeMap<String, String>) -> Option<String> {
    let differs = |(service, text): &(&String, &String)| {
        !auth.caps_text().any(|(known, has)| known == *service && has == **text)
    };
    given.iter().find(differs).map(|(service, _)| service.clone())
}

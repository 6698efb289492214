//! Keys that are created and removed together with a daemon. Used by the service that owns the daemon's map.

use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;

use super::{keys, stored_release};
use crate::service::Round;
use crate::service::request::Failure;

/// An entity with its key and its caps by service.
pub(crate) struct Daemon {
    pub(crate) name: EntityName,
    pub(crate) key: CryptoKey,
    pub(crate) caps: Vec<(&'static str, String)>,
}

/// Whether an entity exists, as of this round.
pub(crate) fn exists(round: &Round<'_>, name: &EntityName) -> bool {
    keys::find(round, name).is_some()
}

/// Fails if an entity already exists with a different key or different caps.
pub(crate) fn check(round: &Round<'_>, daemons: &[Daemon]) -> Result<(), Failure> {
    for Daemon { name, key, caps } in daemons {
        if let Some(known) = keys::find(round, name) {
            let caps = caps.iter().map(|(service, text)| ((*service).to_owned(), text.clone())).collect();
            super::commands::check_matches_existing(name, &known, Some(key), &caps)?;
        }
    }
    Ok(())
}

pub(crate) fn create(round: &mut Round<'_>, daemons: Vec<Daemon>) -> Result<(), Failure> {
    check(round, &daemons)?;
    let release = stored_release(&round.view);
    let changes = daemons.into_iter().map(|Daemon { name, key, caps }| {
        let mut auth = EntityAuth::new(key, release);
        caps.iter().for_each(|(service, text)| auth.set_caps(service, text));
        (name, Some(auth))
    });
    keys::change(round, changes.collect())
}

/// Removes the entities, skipping those that do not exist.
pub(crate) fn remove(round: &mut Round<'_>, names: &[EntityName]) -> Result<(), Failure> {
    let known = names.iter().filter(|name| exists(round, name)).map(|name| (name.clone(), None));
    let known: Vec<_> = known.collect();
    match known.is_empty() {
        true => Ok(()),
        false => keys::change(round, known),
    }
}

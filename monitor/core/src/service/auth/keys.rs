//! Reads and changes keys, including the pending changes of the current round.

use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKind;
use mon_types::entity::EntityName;
use mon_types::key_server::{AuthChange, KeyServerChange, KeyServerData};

use super::{caps, lockout, stored_release};
use crate::command::limits;
use crate::service::Round;
use crate::service::request::{Errno, Failure};

/// Returns the keys as of this round.
pub(super) fn current<'a>(round: &'a Round<'_>) -> &'a KeyServerData {
    round.next.auth.keys.as_ref().map_or(&round.view.maps.auth.keys, |(keys, _)| keys)
}

/// Returns an entity as of this round. `mon.` comes from the keyring file until a command changes it.
pub(super) fn find(round: &Round<'_>, name: &EntityName) -> Option<EntityAuth> {
    let of_file = (*name == EntityName::mon()).then_some(&round.settings.mon_key);
    current(round).secrets.get(name).or(of_file).cloned()
}

/// Applies the changes of one command atomically.
pub(super) fn change(round: &mut Round<'_>, changes: Vec<lockout::Change>) -> Result<(), Failure> {
    check(round, &changes)?;
    for (name, auth) in changes {
        match auth {
            Some(auth) => set(round, name, auth),
            None => {
                let mut auth = EntityAuth::default();
                auth.convert_to_release(stored_release(&round.view));
                apply(round, KeyServerChange::Remove { name, auth });
            }
        }
    }
    Ok(())
}

/// Rejects the changes of one command if they are too large, or would lock out all administrators.
pub(super) fn check(round: &Round<'_>, changes: &[lockout::Change]) -> Result<(), Failure> {
    for (name, auth) in changes {
        auth.iter().try_for_each(|auth| check_size(round, name, auth))?;
    }
    lockout::check(round, changes)
}

/// Maximum length of a new entity's name in bytes, without its type.
const NAME_BYTES_MAX: usize = 1024;
/// Maximum size of all caps of an entity with their service names, in bytes. A keyring may name any services.
const CAPS_BYTES_MAX: usize = 1 << 20;

/// Rejects a new name or new caps that are too long.
fn check_size(round: &Round<'_>, name: &EntityName, auth: &EntityAuth) -> Result<(), Failure> {
    let known = current(round).secrets.get(name);
    if known.is_none() {
        limits::check_length("entity name", name.id.len(), NAME_BYTES_MAX)?;
    }
    if known.is_some_and(|known| known.caps == auth.caps) {
        return Ok(());
    }
    let checked = auth.caps_text().try_for_each(|(service, text)| caps::check_length(service, &text));
    checked.map_err(|error| Failure::refused(Errno::EINVAL, format!("{name}: {error}")))?;
    let total: usize = auth.caps.iter().map(|(service, encoded)| service.len() + encoded.len()).sum();
    if total > CAPS_BYTES_MAX {
        let text = format!("{name}: the caps have {total} bytes in total; the limit is {CAPS_BYTES_MAX}");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(())
}

/// Sets an entity without the lockout check.
pub(super) fn set(round: &mut Round<'_>, name: EntityName, mut auth: EntityAuth) {
    auth.convert_to_release(stored_release(&round.view));
    apply(round, KeyServerChange::Add { name, auth });
}

pub(super) fn apply(round: &mut Round<'_>, change: KeyServerChange) {
    let committed = &round.view.maps.auth;
    let (keys, findings) =
        round.next.auth.keys.get_or_insert_with(|| (committed.keys.clone(), committed.findings.clone()));
    keys.apply(&change);
    findings.apply(&change);
    round.next.auth.list.push(AuthChange::Keys(change));
}

/// Generates a key without caps.
pub(super) fn generate(round: &mut Round<'_>, kind: CryptoKind) -> EntityAuth {
    let key = mon_cephx::rotating::generate_key(kind, round.view.now.wall, round.rng);
    EntityAuth::new(key, stored_release(&round.view))
}

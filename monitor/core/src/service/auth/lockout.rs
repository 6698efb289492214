//! Rejects changes of keys, caps or key types that would lock out all administrators.
//!
//! An administrator is a client with full caps (`mon 'allow *'`) and a key of an accepted type. As long as one
//! exists, any other mistake can be corrected with commands. [`check`] sees all entity changes of a command
//! together, so that caps can move from one client to another in one step.

use std::collections::BTreeSet;

use mon_types::auth::EntityAuth;
use mon_types::caps::MonCap;
use mon_types::crypto_key::CryptoKind;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::MonFeatures;
use mon_types::monmap::CipherPolicy;

use super::{keys, policy};
use crate::service::request::{Errno, Failure};
use crate::service::{Round, View};

/// The new state of an entity; `None` if it is removed.
pub(super) type Change = (EntityName, Option<EntityAuth>);

/// Rejects changes that would leave no administrator, and keys that a member could not read.
pub(super) fn check(round: &Round<'_>, changes: &[Change]) -> Result<(), Failure> {
    let (policy, keys) = (policy(round), keys::current(round));
    let newer = |auth: &EntityAuth| {
        [Some(&auth.key), auth.pending()].into_iter().flatten().any(|key| key.kind() == CryptoKind::Aes256k)
    };
    if let Some((name, _)) = changes.iter().find(|(_, auth)| auth.as_ref().is_some_and(newer))
        && !reads_aes256k(&round.view)
    {
        let text = format!(
            "{name} would have a key of type aes256k, which older monitors in the quorum cannot read: upgrade them \
             first, or use a key of type aes"
        );
        return Err(Failure::refused(Errno::EOPNOTSUPP, text));
    }
    let is_now =
        |name: &EntityName| keys.secrets.get(name).is_some_and(|auth| is_administrator(&policy, name, auth));
    let Some((lost, _)) = changes.iter().find(|(name, _)| is_now(name)) else { return Ok(()) };
    let stays = changes
        .iter()
        .any(|(name, auth)| auth.as_ref().is_some_and(|auth| is_administrator(&policy, name, auth)));
    let changed: BTreeSet<&EntityName> = changes.iter().map(|(name, _)| name).collect();
    if stays || keys.secrets.keys().any(|name| !changed.contains(name) && is_now(name)) {
        return Ok(());
    }
    let text = format!(
        "{lost} is the last client with mon 'allow *' that can log in: nobody could undo this. Give another client these \
         caps first"
    );
    Err(Failure::refused(Errno::EPERM, text))
}

/// Whether one of the present administrators could still log in with only these key types.
pub(super) fn admits_administrators(round: &Round<'_>, next: &CipherPolicy) -> bool {
    let secrets = &keys::current(round).secrets;
    let any = |policy: &CipherPolicy| secrets.iter().any(|(name, auth)| is_administrator(policy, name, auth));
    any(next) || !any(&policy(round))
}

pub(super) fn is_administrator(policy: &CipherPolicy, name: &EntityName, auth: &EntityAuth) -> bool {
    let caps = || auth.caps_for(EntityType::Mon).and_then(|text| text.parse::<MonCap>().ok());
    name.kind == EntityType::Client
        && policy.allows(auth.key.kind())
        && caps().is_some_and(|caps| caps.is_unlimited())
}

/// Whether every member can read aes256k keys. ceph-mon before 20.2.4 crashes on one.
fn reads_aes256k(view: &View<'_>) -> bool {
    view.quorum.is_none_or(|quorum| {
        quorum.all_moncluster || quorum.mon_features.contains(MonFeatures::CEPHX_AUTH_AES256K)
    })
}

//! `mon set auth_*`: the key types that the cluster accepts and creates. The policy is stored in the monmap, but
//! only this service knows its effect on clients.

use std::collections::BTreeSet;

use mon_types::crypto_key::CryptoKind;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::MonFeatures;
use mon_types::monmap::{Cipher, CipherPolicy};

use super::{keys, lockout};
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, monmap};

pub(super) const COMMANDS: &[Command] = &[write("mon set", "set a cipher policy of the cluster", set)];

/// Sets the cipher policy. Unlike Ceph, rejects `none` and a list that omits the type of a key in use.
fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let value = call.arguments.text("value").unwrap_or_default();
    if !supports_policy(round) {
        let text = "some monitors in the quorum do not support cipher policies";
        return Err(Failure::refused(Errno::EOPNOTSUPP, text));
    }
    let before = monmap::current(round).ciphers.clone().unwrap_or_else(CipherPolicy::upgraded);
    let mut policy = before.clone();
    match (name, parse_ciphers(value)?.as_slice()) {
        ("auth_allowed_ciphers", ciphers @ [_, ..]) => {
            policy.allowed = ciphers.to_vec();
            policy.allowed.sort();
            check_allowed_ciphers(round, &policy, value)?;
        }
        ("auth_service_cipher", [cipher]) => policy.service = *cipher,
        ("auth_preferred_cipher", [cipher]) => policy.preferred = *cipher,
        _ => return Err(Failure::refused(Errno::EINVAL, format!("invalid value '{value}' for {name}"))),
    }
    if policy == before {
        return Ok(Prepared::unchanged(CommandReply::done("already set")));
    }
    // Otherwise the first complete quorum requires the feature, and cephadm and Rook set the policy without waiting for that.
    let is_optional = round.quorum.is_some_and(|quorum| quorum.all_moncluster)
        && !round.identity.enables_point_release_features;
    if is_optional && !monmap::current(round).persistent_features.contains(MonFeatures::CEPHX_AUTH_AES256K) {
        let text = "the monmap lacks the feature cephx_auth_aes256k: upgrade all daemons to 19.2.6, 20.2.4 or later, \
                    then run 'ceph mon feature set cephx_auth_aes256k --yes-i-really-mean-it'";
        return Err(Failure::refused(Errno::EOPNOTSUPP, text));
    }
    monmap::edit(round).ciphers = Some(policy);
    Ok(Prepared::changed(CommandReply::default()))
}

fn parse_ciphers(value: &str) -> Result<Vec<Cipher>, Failure> {
    let mut ciphers = Vec::new();
    for word in value.split([',', ' ']).filter(|word| !word.is_empty()) {
        match word.parse::<CryptoKind>() {
            Ok(CryptoKind::None) => {
                let text = "'none' would disable keys: use aes or aes256k";
                return Err(Failure::refused(Errno::EINVAL, text));
            }
            Ok(kind) if ciphers.contains(&Cipher(kind)) => {}
            Ok(kind) => ciphers.push(Cipher(kind)),
            Err(error) => return Err(Failure::refused(Errno::EINVAL, error.to_string())),
        }
    }
    Ok(ciphers)
}

/// Rejects a list that omits the type of a key that must be able to log in. Includes this round's changes.
fn check_allowed_ciphers(round: &Round<'_>, policy: &CipherPolicy, value: &str) -> Result<(), Failure> {
    let admin = EntityName::new(EntityType::Client, "admin");
    let mon = keys::find(round, &EntityName::mon()).unwrap_or_default().key.kind();
    let admin = keys::current(round).secrets.get(&admin).map(|auth| auth.key.kind());
    let in_use: BTreeSet<_> = admin.into_iter().chain((mon != CryptoKind::None).then_some(mon)).collect();
    if let Some(kind) = in_use.into_iter().find(|kind| !policy.allows(*kind)) {
        let text = format!("client.admin or mon. has a key of type {kind}: rotate it first, or keep {kind}");
        return Err(Failure::refused(Errno::EPERM, text));
    }
    if !lockout::admits_administrators(round, policy) {
        let text = format!(
            "every client with mon 'allow *' has a key of another type than {value}: rotate one first"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    Ok(())
}

/// Whether every member understands a policy. Older members silently ignore one in the monmap.
fn supports_policy(round: &Round<'_>) -> bool {
    round.quorum.is_some_and(|quorum| quorum.mon_features.contains(MonFeatures::CEPHX_AUTH_AES256K))
}

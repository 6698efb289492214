//! Reads the secrets of a store that may be too damaged to run.

use bytes::Bytes;
use mon_types::encode::Decode;
use mon_types::key_server::{AuthChange, AuthIncremental, StoredAuthFull};
use mon_types::keyring::Keyring;
use mon_types::kv::{KvRead, StoreError};

use super::salvage::stored_versions;
use crate::service::versions::LAST_COMMITTED;

const DM_CRYPT: &str = "dm-crypt/";

/// The secrets without which daemons cannot start.
pub struct ReadableKeys {
    pub keyring: Keyring,
    /// The number of versions of the auth database whose changes the keyring lacks.
    pub versions_lost: u64,
    /// The config-keys with the dm-crypt keys of OSDs.
    pub dm_crypt: Vec<(String, Bytes)>,
}

/// Applies every readable change of the auth database to its newest readable full copy.
///
/// # Errors
/// When the store cannot be read.
pub fn readable_keys(store: &dyn KvRead) -> Result<ReadableKeys, StoreError> {
    let read = |key: String| store.read("auth", &key).ok().flatten();
    let copy =
        |version| Some((version, StoredAuthFull::from_stored(&read(format!("full_{version}"))?).ok()?));
    let (base, copy) =
        stored_versions(store, "auth", "full_")?.into_iter().rev().find_map(copy).unwrap_or_default();
    let (mut keys, versions) = (copy.full.keys, stored_versions(store, "auth", "")?);
    let last = store.read_u64("auth", LAST_COMMITTED)?.max(versions.last().copied()).unwrap_or(0);
    let mut versions_lost = last.saturating_sub(base);
    let newer = versions.into_iter().filter(|version| *version > base);
    for changes in newer.filter_map(|it| AuthIncremental::from_stored(&read(it.to_string())?).ok()) {
        versions_lost = versions_lost.saturating_sub(1);
        for change in &changes.0 {
            if let AuthChange::Keys(change) = change {
                keys.apply(change);
            }
        }
    }
    let entities = keys.secrets.iter().map(|(name, auth)| (name.clone(), auth.clone())).collect();
    let (mut dm_crypt, mut start) = (Vec::new(), DM_CRYPT.to_owned());
    while let Some((key, value)) =
        store.scan("mon_config_key", &start, 1)?.pop().filter(|it| it.0.starts_with(DM_CRYPT))
    {
        start = format!("{key}\0");
        dm_crypt.push((key, value));
    }
    Ok(ReadableKeys { keyring: Keyring { entities }, versions_lost, dm_crypt })
}

//! Selects what goes into a backup.

use mon_backup::Manifest;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::keyring::Keyring;
use mon_types::kv::{KvRead, Transaction};

use super::BackupError;

/// The prefix and key under which a backup has the monitor's keyring file. The store does not have the key of `mon.`.
pub const KEYRING: (&str, &str) = ("file", "keyring");

/// Keys per scan. Small, because a value can be an OSD map of several megabytes.
const PAGE_KEYS: usize = 16;
const TRANSACTION_BYTES: u64 = 1 << 20;

/// Rejects a store that a cluster could not be restored from.
pub(super) fn check(store: &dyn KvRead) -> Result<(), BackupError> {
    if store.read("mon_sync", "in_sync")?.is_some() {
        return Err(BackupError::Unavailable("the monitor is synchronizing its store"));
    }
    for service in ["osdmap", "mdsmap", "auth"] {
        if store.read_version(service, "last_committed")?.0 == 0 {
            return Err(BackupError::Unavailable("the monitor has never been in a quorum"));
        }
    }
    Ok(())
}

pub(super) fn manifest(store: &dyn KvRead, monitor: &str, in_quorum: bool) -> Result<Manifest, BackupError> {
    check(store)?;
    let last = |service| store.read_version(service, "last_committed").map(|version| version.0);
    let fsid = store.read("monitor", "cluster_uuid")?.unwrap_or_default();
    Ok(Manifest {
        fsid: String::from_utf8_lossy(&fsid).trim().into(),
        monitor: monitor.into(),
        created_ms: jiff::Timestamp::now().as_millisecond(),
        in_quorum,
        paxos_version: last("paxos")?,
        monmap_epoch: last("monmap")?,
        osdmap_epoch: last("osdmap")?,
        ..Manifest::default()
    })
}

pub(super) fn each_transaction(
    store: &dyn KvRead,
    mon_key: &CryptoKey,
    mut write: impl FnMut(&Transaction) -> Result<(), BackupError>,
) -> Result<(), BackupError> {
    let mut transaction = Transaction::new();
    if !mon_key.is_empty() {
        let mut mon = EntityAuth { key: mon_key.clone(), ..EntityAuth::default() };
        mon.set_caps("mon", "allow *");
        transaction.put(
            KEYRING.0,
            KEYRING.1,
            Keyring::single(EntityName::mon(), mon).to_text().as_bytes().to_vec(),
        );
    }
    for prefix in mon_core::restore::prefixes() {
        let mut next = Some(String::new());
        while let Some(start) = next {
            let page = store.scan(prefix, &start, PAGE_KEYS)?;
            next = page.last().filter(|_| page.len() == PAGE_KEYS).map(|(key, _)| format!("{key}\0"));
            for (key, value) in page {
                transaction.put(prefix, key, value);
                if transaction.size_bytes() >= TRANSACTION_BYTES {
                    write(&std::mem::take(&mut transaction))?;
                }
            }
        }
    }
    write(&transaction)
}

//! Makes the readable keys of a damaged store consistent again.

use mon_types::encode::{Decode, Encode};
use mon_types::id::Version;
use mon_types::kv::{KvRead, StoreError, Transaction};

use crate::consensus::paxos::log::append_changes;
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED};

/// A service with its new first version.
type Trimmed = (&'static str, u64);

/// Returns the write that replays the newest Paxos values. It brings back every lost key that they have changed.
///
/// # Errors
/// When the store cannot be read.
pub fn replay_log(store: &dyn KvRead) -> Result<Transaction, StoreError> {
    let (versions, mut write) = (stored_versions(store, "paxos", "")?, Transaction::new());
    // The newest value may only have been accepted. A quorum of one would commit it anyway.
    let last = store.read_u64("paxos", LAST_COMMITTED)?.max(versions.last().copied()).unwrap_or(0);
    let first = run_start(last, |version| versions.binary_search(&version).is_ok());
    for key in (first..=last).map(|version| version.to_string()) {
        let value = Transaction::from_bytes(&store.read("paxos", &key)?.unwrap_or_default());
        append_changes(&mut write, value.map_err(|error| StoreError::undecodable("paxos", &key, &error))?);
    }
    versions.iter().filter(|version| **version < first).for_each(|old| write.erase("paxos", old.to_string()));
    if first > last {
        // The newest value is lost, and older ones would undo its changes. A log needs one value.
        write.put_version("paxos", Version(last), Transaction::new().to_bytes());
    }
    write.put_u64("paxos", FIRST_COMMITTED, first.min(last));
    write.put_u64("paxos", LAST_COMMITTED, last);
    Ok(write)
}

/// Returns the write that trims services to their newest versions without a gap, so that no client asks for a lost one.
/// No daemon needs their older versions. Also returns the trimmed services, each with its new first version.
///
/// # Errors
/// When the store cannot be read.
pub fn trim_to_gaps(store: &dyn KvRead) -> Result<(Transaction, Vec<Trimmed>), StoreError> {
    let (mut write, mut trimmed) = (Transaction::new(), Vec::new());
    for service in ["kv", "logm", "mdsmap", "mgr", "mgrstat", "monmap", "nvmeofgw"] {
        let versions = stored_versions(store, service, "")?;
        let last = match (store.read_u64(service, LAST_COMMITTED)?, versions.last()) {
            (None, Some(newest)) => {
                write.put_u64(service, LAST_COMMITTED, *newest);
                *newest
            }
            (last, _) => last.unwrap_or(0),
        };
        if matches!(service, "monmap" | "mdsmap") && versions.binary_search(&last).is_err() {
            return Err(StoreError::Damaged {
                what: service.into(),
                why: "the newest version is lost".into(),
            });
        }
        let first = run_start(last, |it| versions.binary_search(&it).is_ok());
        if first > last || store.read_u64(service, FIRST_COMMITTED)? >= Some(first) {
            continue;
        }
        versions.iter().filter(|it| **it < first).for_each(|old| write.erase(service, old.to_string()));
        write.put_u64(service, FIRST_COMMITTED, first);
        trimmed.push((service, first));
    }
    // Without these keys a service would take itself for new, and start empty.
    for service in ["auth", "osdmap"] {
        let (versions, full) =
            (stored_versions(store, service, "")?, stored_versions(store, service, "full_")?);
        if versions.is_empty() {
            return Err(StoreError::Damaged { what: service.into(), why: "all versions are lost".into() });
        }
        let last = versions.last().max(full.last());
        for (key, version) in
            [(FIRST_COMMITTED, versions.first()), (LAST_COMMITTED, last), ("full_latest", full.last())]
        {
            if let (None, Some(version)) = (store.read_u64(service, key)?, version) {
                write.put_u64(service, key, *version);
            }
        }
    }
    Ok((write, trimmed))
}

/// Returns the sorted numbers of the keys that are `stem` and a number.
pub(super) fn stored_versions(store: &dyn KvRead, prefix: &str, stem: &str) -> Result<Vec<u64>, StoreError> {
    let (mut versions, mut start) = (Vec::new(), stem.to_owned());
    while let Some((key, _)) = store.scan(prefix, &start, 1)?.pop() {
        versions.extend(key.strip_prefix(stem).and_then(|number| number.parse::<u64>().ok()));
        start = format!("{key}\0");
    }
    versions.sort_unstable();
    Ok(versions)
}

/// Returns the first of the consecutive versions that end at `last`, or `last + 1` if that one is missing.
fn run_start(last: u64, has: impl Fn(u64) -> bool) -> u64 {
    (0..=last).rev().take_while(|version| has(*version)).last().unwrap_or(last + 1)
}

//! The requester side of a store sync.
//!
//! ```text
//! full:    cookie --> chunk: mark, wipe, copy --> chunk, ... last --> apply the values since, unmark --> probe again
//! recent:  cookie --> values, values, ... last ----------------------------------------------> probe again
//! ```
//!
//! A full sync copies keys while the provider keeps committing, so the copy is not a consistent snapshot. Replaying
//! all values committed since the start makes it consistent. Until then the store is marked unusable, so a crash at
//! any point leads to another full sync.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, DecodeError};
use mon_types::id::Version;
use mon_types::kv::{KvRead, Op, StoreError, Transaction};
use mon_types::text;

use super::prefixes::PREFIXES;
use crate::bug::{self, Bug};
use crate::consensus::paxos::log;
use crate::effect::WriteId;
use crate::status::SyncStatus;

/// The kind of sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Copies the whole store.
    Full,
    /// Copies only the missing Paxos values.
    Recent,
}

/// A sync in progress.
#[derive(Debug, Clone)]
pub(crate) struct Requester {
    pub(super) provider: AddrVec,
    pub(super) kind: Kind,
    pub(super) stage: Stage,
    /// Full sync: the provider's version when the copy started.
    pub(super) start: Version,
    pub(super) reached: Version,
    /// Full sync: whether the local store has been wiped.
    pub(super) wiped: bool,
    /// Full sync: whether the local history is discarded because it diverged from the quorum's.
    pub(crate) discards_history: bool,
    pub(super) deadline: Duration,
    /// The keys or Paxos values received so far.
    pub(super) keys: usize,
    /// The size of the chunks received so far.
    pub(super) bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Waiting for the provider's cookie.
    Requesting,
    /// Receiving chunks. The next is requested once the `stored` write has completed.
    Copying { cookie: u64, stored: Option<WriteId> },
    /// The last chunk is being written, or the changes of the values up to `replayed`.
    Finishing { write: WriteId, replayed: Version },
    /// The completion marker is being written.
    Ending { write: WriteId },
}

impl Requester {
    pub(crate) fn provider(&self) -> &AddrVec {
        &self.provider
    }

    pub(crate) fn status(&self) -> SyncStatus {
        let (keys, bytes) = (self.keys as u64, self.bytes as u64);
        SyncStatus { full: self.kind == Kind::Full, keys, bytes, provider: self.provider.to_string() }
    }

    /// Returns the provider's cookie, 0 outside the copy, and the version at which the copy started.
    pub(crate) fn session(&self) -> (u64, Version) {
        match self.stage {
            Stage::Copying { cookie, .. } => (cookie, self.start),
            Stage::Requesting | Stage::Finishing { .. } | Stage::Ending { .. } => (0, self.start),
        }
    }

    /// Whether the provider has sent everything, so that only local writes remain.
    pub(super) fn has_all(&self) -> bool {
        matches!(self.stage, Stage::Finishing { .. } | Stage::Ending { .. })
    }
}

/// Returns a transaction that erases all synced prefixes.
pub(super) fn wipe() -> Transaction {
    // No key sorts after all others. This one is 256 bytes 0xff; a scrub reports a stale key that starts with it.
    let end = text::from_bytes(&[0xff; 256]);
    let mut wipe = Transaction::new();
    for prefix in PREFIXES {
        wipe.erase_range(prefix, "", &*end);
    }
    wipe
}

/// Returns the puts in a chunk of a full sync, without unknown prefixes and local Paxos keys.
pub(super) fn chunk_puts(chunk: &[u8]) -> Result<Transaction, DecodeError> {
    let mut copies = Transaction::new();
    for op in Transaction::from_bytes(chunk)?.ops() {
        match op {
            Op::Put { prefix, key, .. } => {
                let known = PREFIXES.contains(&prefix.as_str());
                if known && !(prefix == log::PREFIX && log::is_private(key)) {
                    copies.push(op.clone());
                }
            }
            Op::Erase { .. } | Op::Compact { .. } | Op::EraseRange { .. } => {}
        }
    }
    Ok(copies)
}

/// Returns the Paxos values in a chunk.
pub(crate) fn chunk_values(chunk: &[u8]) -> Result<BTreeMap<Version, Bytes>, DecodeError> {
    let mut values = BTreeMap::new();
    for op in Transaction::from_bytes(chunk)?.ops() {
        match op {
            Op::Put { prefix, key, value } if prefix == log::PREFIX => {
                if let Ok(version) = key.parse() {
                    values.insert(Version(version), value.clone());
                }
            }
            Op::Put { .. } | Op::Erase { .. } | Op::Compact { .. } | Op::EraseRange { .. } => {}
        }
    }
    Ok(values)
}

/// Returns the next write that makes a copied store consistent, and the version that it reaches. It replays about
/// `bytes_max` of the values after `start`. Returns `None` if the copy lacks one of them.
pub(super) fn replay_transaction(
    store: &dyn KvRead,
    start: Version,
    last: Version,
    bytes_max: usize,
) -> Result<Option<(Transaction, Version)>, StoreError> {
    if store.read(log::PREFIX, log::FIRST_COMMITTED)?.is_none() {
        // This is not a store copy but the reply to an earlier request, with values only.
        return Ok(None);
    }
    let mut write = Transaction::new();
    let start = if bug::is_on(Bug::SyncWithoutReplay) { last } else { start };
    let mut bytes = 0;
    for n in start.0 + 1..=last.0 {
        let key = n.to_string();
        let Some(value) = store.read(log::PREFIX, &key)? else { return Ok(None) };
        let changes = Transaction::from_bytes(&value)
            .map_err(|error| StoreError::undecodable(log::PREFIX, &key, &error))?;
        log::append_changes(&mut write, changes);
        bytes += value.len();
        if bytes >= bytes_max && n < last.0 {
            return Ok(Some((write, Version(n))));
        }
    }
    // Drop the values that the provider had accepted but not committed. This monitor has not accepted them.
    let mut beyond = last.next();
    while store.read(log::PREFIX, &beyond.to_string())?.is_some() {
        write.erase(log::PREFIX, beyond.to_string());
        beyond = beyond.next();
    }
    log::put_last_committed(&mut write, last);
    Ok(Some((write, last)))
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::encode::Encode;

    use super::*;

    #[test]
    fn the_values_of_a_long_sync_are_replayed_in_small_writes() {
        let (store, mut copy) = (MemoryStore::new(), Transaction::new());
        copy.put_u64(log::PREFIX, log::FIRST_COMMITTED, 1);
        for version in 1..=100 {
            let mut value = Transaction::new();
            value.put("kv", "key", vec![version; 1000]);
            copy.put_version(log::PREFIX, Version(version.into()), value.to_bytes());
        }
        store.apply(&[copy], true).unwrap();
        let (mut replayed, last) = (Version(0), Version(100));
        while replayed < last {
            let (write, reached) = replay_transaction(&store, replayed, last, 3000).unwrap().unwrap();
            assert!(write.size_bytes() < 4000 && reached > replayed);
            store.apply(&[write], true).unwrap();
            replayed = reached;
            assert_eq!(u64::from(store.read("kv", "key").unwrap().unwrap()[0]), replayed.0);
        }
    }
}

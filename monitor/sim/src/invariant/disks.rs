//! The on-disk state that invariants need, as the process sees it and as a power loss would leave it. It is tracked
//! independently of the core.

use std::hash::{DefaultHasher, Hash, Hasher};

use mon_store::MemoryStore;
use mon_types::encode::Decode;
use mon_types::id::{Epoch, MapEpoch, Pn, Version};
use mon_types::kv::{KvRead, Op, Transaction};
use mon_types::monmap::MonMap;

/// The consensus state on one disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Facts {
    /// The election epoch.
    pub epoch: Epoch,
    /// The highest proposal number promised.
    pub accepted_pn: Pn,
    /// The highest proposal number used as a leader.
    pub last_pn: Pn,
    /// The last accepted value: version, proposal number, and a hash of the content.
    pub pending: (Version, Pn, u64),
    /// The oldest value.
    pub first: Version,
    /// The newest committed value.
    pub last: Version,
    /// The newest monmap, committed or from a peer.
    pub map: MapEpoch,
    /// Whether a sync is in progress.
    pub in_sync: bool,
    /// Whether a sync was requested.
    pub forced: bool,
    /// What the current sync must restore: the last committed version, and the accepted value's version and hash.
    pub kept: (Version, Version, u64),
}

/// A disk as its process sees it, and as the worst power cut would leave it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Disk {
    /// As the process sees it.
    pub seen: Facts,
    /// After the worst power cut.
    pub durable: Facts,
}

#[derive(Debug, Default)]
pub struct Disks(Vec<Disk>);

impl Disks {
    #[must_use]
    pub fn of(&self, node: usize) -> Disk {
        self.0.get(node).copied().unwrap_or_default()
    }

    pub(super) fn reload(&mut self, node: usize, store: &MemoryStore) {
        let facts = Facts::read(store);
        let durable = match store.unsynced_batches() {
            0 => facts,
            _ => self.of(node).durable,
        };
        *self.slot(node) = Disk { seen: facts, durable };
    }

    pub(super) fn replace(&mut self, node: usize, store: &MemoryStore) {
        let facts = Facts::read(store);
        *self.slot(node) = Disk { seen: facts, durable: facts };
    }

    pub(super) fn wrote(&mut self, node: usize, store: &MemoryStore, transaction: &Transaction, sync: bool) {
        let disk = self.slot(node);
        disk.seen.update_after_write(store, transaction);
        if sync {
            disk.durable = disk.seen;
        }
    }

    fn slot(&mut self, node: usize) -> &mut Disk {
        if self.0.len() <= node {
            self.0.resize(node + 1, Disk::default());
        }
        &mut self.0[node]
    }
}

impl Facts {
    /// Whether this version with this value is committed or accepted here, or certainly will be again before the member
    /// takes part in anything.
    #[must_use]
    pub fn holds(&self, version: Version, value: u64) -> bool {
        let (floor, accepted, kept) = self.kept;
        let in_sync = self.in_sync && (floor >= version || (accepted, kept) == (version, value));
        self.last >= version || self.pending.0 == version && self.pending.2 == value || in_sync
    }

    fn read(store: &MemoryStore) -> Self {
        let mut facts = Self::default();
        facts.read_epoch(store);
        facts.read_promises(store);
        facts.read_committed(store);
        facts.read_pending(store);
        facts.read_map(store);
        facts.read_sync(store);
        facts
    }

    /// Updates the state after a write.
    fn update_after_write(&mut self, store: &MemoryStore, transaction: &Transaction) {
        let (mut pending, mut map, mut sync) = (false, false, false);
        for op in transaction.ops() {
            let (prefix, key) = match op {
                Op::Put { prefix, key, .. } | Op::Erase { prefix, key } => (prefix.as_str(), key.as_str()),
                Op::EraseRange { .. } => {
                    *self = Self::read(store);
                    return;
                }
                Op::Compact { .. } => continue,
            };
            match (prefix, key) {
                ("monitor", _) => self.read_epoch(store),
                ("paxos", "accepted_pn" | "last_pn") => self.read_promises(store),
                ("paxos", "first_committed" | "last_committed") => self.read_committed(store),
                ("paxos", "pending_v" | "pending_pn") => pending = true,
                ("paxos", version) => pending |= version.parse() == Ok(self.pending.0.0),
                ("monmap", _) => map = true,
                ("mon_sync", _) => (map, sync) = (true, true),
                _ => {}
            }
        }
        if pending {
            self.read_pending(store);
        }
        if map {
            self.read_map(store);
        }
        if sync {
            self.read_sync(store);
        }
    }

    fn read_epoch(&mut self, store: &MemoryStore) {
        self.epoch = Epoch(number(store, "monitor", "election_epoch") as u32);
    }

    fn read_promises(&mut self, store: &MemoryStore) {
        self.accepted_pn = Pn(number(store, "paxos", "accepted_pn"));
        self.last_pn = Pn(number(store, "paxos", "last_pn"));
    }

    fn read_committed(&mut self, store: &MemoryStore) {
        self.first = Version(number(store, "paxos", "first_committed"));
        self.last = Version(number(store, "paxos", "last_committed"));
    }

    fn read_pending(&mut self, store: &MemoryStore) {
        let version = Version(number(store, "paxos", "pending_v"));
        let value = hash_of(store, "paxos", &version.to_string());
        self.pending = (version, Pn(number(store, "paxos", "pending_pn")), value);
    }

    fn read_map(&mut self, store: &MemoryStore) {
        let shown = store.read("mon_sync", "latest_monmap").ok().flatten();
        let shown = shown.and_then(|map| MonMap::from_bytes(&map).ok()).map_or(MapEpoch(0), |map| map.epoch);
        self.map = MapEpoch(number(store, "monmap", "last_committed") as u32).max(shown);
    }

    fn read_sync(&mut self, store: &MemoryStore) {
        let has = |key| store.read("mon_sync", key).is_ok_and(|value| value.is_some());
        self.in_sync = has("in_sync");
        self.forced = has("force_sync");
        self.kept = (
            Version(number(store, "mon_sync", "last_committed_floor")),
            Version(number(store, "mon_sync", "accepted_v")),
            hash_of(store, "mon_sync", "accepted_value"),
        );
    }
}

/// Reads an integer. A memory store cannot fail, and an invalid integer counts as missing, because the core's own
/// checks are tested with damaged stores.
fn number(store: &MemoryStore, prefix: &str, key: &str) -> u64 {
    store.read_u64(prefix, key).ok().flatten().unwrap_or(0)
}

fn hash_of(store: &MemoryStore, prefix: &str, key: &str) -> u64 {
    store.read(prefix, key).ok().flatten().map_or(0, |value| hash(&value))
}

/// Returns a hash of a value that is the same in every run.
#[must_use]
pub(super) fn hash(value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use mon_store::KvStore;
    use mon_types::encode::Encode;

    use super::*;

    const KEYS: [(&str, &str); 15] = [
        ("monitor", "election_epoch"),
        ("paxos", "accepted_pn"),
        ("paxos", "last_pn"),
        ("paxos", "first_committed"),
        ("paxos", "last_committed"),
        ("paxos", "pending_v"),
        ("paxos", "pending_pn"),
        ("paxos", "3"),
        ("paxos", "7"),
        ("monmap", "last_committed"),
        ("mon_sync", "in_sync"),
        ("mon_sync", "force_sync"),
        ("mon_sync", "last_committed_floor"),
        ("mon_sync", "accepted_v"),
        ("mon_sync", "accepted_value"),
    ];

    #[test]
    fn incremental_update_matches_a_full_read() {
        let (store, mut facts) = (MemoryStore::new(), Facts::default());
        let mut writes = Vec::new();
        for value in [3, 7, 3] {
            for (prefix, key) in KEYS {
                let mut write = Transaction::new();
                write.put_u64(prefix, key, value);
                writes.push(write);
            }
        }
        let mut shown = Transaction::new();
        shown.put("mon_sync", "latest_monmap", MonMap { epoch: MapEpoch(9), ..MonMap::default() }.to_bytes());
        writes.push(shown);
        for (prefix, key) in KEYS {
            let mut write = Transaction::new();
            write.erase(prefix, key);
            writes.push(write);
        }
        let mut wipe = Transaction::new();
        wipe.erase_range("mon_sync", "a", "z");
        writes.push(wipe);
        for write in writes {
            store.apply(std::slice::from_ref(&write), true).unwrap();
            facts.update_after_write(&store, &write);
            assert_eq!(facts, Facts::read(&store), "after {write:?}");
        }
    }
}

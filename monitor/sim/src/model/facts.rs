//! The observed state of one member: its disk, what a power loss would leave of it, and its role.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use mon_core::consensus::{Consensus, Role};
use mon_store::MemoryStore;
use mon_types::kv::KvRead;

use crate::node::index_of;

/// The checked contents of one disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Disk {
    pub(super) first: u64,
    pub(super) last: u64,
    /// Hashes of the values, committed or accepted, by version.
    pub(super) values: BTreeMap<u64, u64>,
    pub(super) accepted_pn: u64,
    pub(super) last_pn: u64,
    /// Version and proposal number of the last accepted value.
    pub(super) pending: (u64, u64),
    pub(super) epoch: u64,
}

/// See the module documentation.
#[derive(Debug, Clone, Default)]
pub(super) struct Facts {
    /// Whether the process is running.
    pub(super) runs: bool,
    /// Whether writes are pending.
    pub(super) writes: bool,
    /// Whether a message that belongs to no term is waiting for a pending write.
    pub(super) holds_termless_message: bool,
    /// Whether the member leads and may propose.
    pub(super) proposes: bool,
    /// If the member leads: the epoch and the quorum size.
    pub(super) leads: Option<(u32, usize)>,
    /// The epoch and leader of the member's quorum.
    pub(super) quorum: Option<(u32, usize)>,
    /// The members of its current monmap.
    pub(super) map: Vec<usize>,
    pub(super) seen: Disk,
    pub(super) durable: Disk,
    /// A violation that concerns only this member.
    pub(super) broken: Option<String>,
}

impl Facts {
    pub(super) fn read(index: usize, consensus: Option<&Consensus>, store: &MemoryStore) -> Self {
        let seen = Disk::read(store);
        let durable = if store.unsynced_batches() == 0 { seen.clone() } else { Disk::after_cut(store) };
        let mut facts = Self { seen, durable, ..Self::default() };
        facts.broken = (facts.seen.first.max(1)..=facts.seen.last)
            .find(|version| !facts.seen.values.contains_key(version))
            .map(|version| format!("member {index} lacks version {version}"));
        let Some(consensus) = consensus else { return facts };
        facts.runs = true;
        facts.proposes = consensus.can_propose();
        facts.map = consensus.monmap().ranks.iter().map(|name| index_of(name)).collect();
        if matches!(consensus.role(), Role::Leader | Role::Peon) {
            let leader = consensus.leader().and_then(|rank| facts.map.get(rank.0 as usize)).copied();
            facts.quorum = leader.map(|leader| (consensus.epoch().0, leader));
        }
        if consensus.role() == Role::Leader {
            let size = consensus.view().map_or(0, |view| view.members.len());
            facts.leads = Some((consensus.epoch().0, size));
            if size < facts.map.len() / 2 + 1 {
                let count = facts.map.len();
                facts.broken = Some(format!("member {index} leads {size} of {count}"));
            }
        }
        facts
    }
}

impl Disk {
    pub(super) fn after_cut(store: &MemoryStore) -> Self {
        let left = store.clone();
        left.crash();
        Self::read(&left)
    }

    pub(super) fn read(store: &MemoryStore) -> Self {
        // A memory store fails only on an injected error.
        let number = |prefix, key| store.read_u64(prefix, key).ok().flatten().unwrap_or(0);
        let values = store.scan("paxos", "", 1000).unwrap_or_default();
        let values = values.into_iter().filter_map(|(key, value)| Some((key.parse().ok()?, hash(&value))));
        Self {
            first: number("paxos", "first_committed"),
            last: number("paxos", "last_committed"),
            values: values.collect(),
            accepted_pn: number("paxos", "accepted_pn"),
            last_pn: number("paxos", "last_pn"),
            pending: (number("paxos", "pending_v"), number("paxos", "pending_pn")),
            epoch: number("monitor", "election_epoch"),
        }
    }

    /// Whether the disk has a value, or had it before it was trimmed.
    pub(super) fn holds(&self, version: u64, value: u64) -> bool {
        self.values.get(&version) == Some(&value) || self.last >= version && self.first > version
    }
}

/// Returns a hash of a value that is the same in every run.
pub(super) fn hash(value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

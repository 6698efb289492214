//! The safety invariants that the tests check.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mon_types::kv::KvRead;

/// Watches all nodes of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    /// The value of each version, on any node that committed it.
    chosen: BTreeMap<u64, Bytes>,
    /// The leader of each epoch.
    leaders: BTreeMap<u32, usize>,
    /// Serials that were acknowledged to a client.
    acked: BTreeSet<u64>,
    pub(crate) reads_answered: u64,
    /// Whether a monitor may ack a better candidate in the same epoch, as in Ceph. One of the two leaders then has
    /// no peons.
    pub(crate) ceph_mon_votes: bool,
    pub(crate) elections: u64,
}

impl Oracle {
    /// Checks that a node's committed values up to `last` match those of all other nodes.
    pub(crate) fn committed(&mut self, node: usize, store: &dyn KvRead, last: u64) {
        let first = store.read_u64("paxos", "first_committed").unwrap().unwrap_or(1).max(1);
        // Older versions were checked when they were committed.
        for version in first.max(last.saturating_sub(30))..=last {
            let value = store.read("paxos", &version.to_string()).unwrap();
            let value = value.unwrap_or_else(|| panic!("node {node} committed {version} but has no value"));
            match self.chosen.get(&version) {
                Some(chosen) => assert_eq!(*chosen, value, "node {node} disagrees about version {version}"),
                None => {
                    self.chosen.insert(version, value);
                }
            }
        }
    }

    pub(crate) fn record_leader(&mut self, node: usize, epoch: u32) {
        assert!(epoch.is_multiple_of(2), "node {node} leads in odd epoch {epoch}");
        let other = *self.leaders.entry(epoch).or_insert(node);
        assert!(other == node || self.ceph_mon_votes, "two leaders in epoch {epoch}: {other} and {node}");
        self.elections += 1;
    }

    pub(crate) fn acked(&mut self, serial: u64) {
        self.acked.insert(serial);
    }

    pub(crate) fn acked_count(&self) -> usize {
        self.acked.len()
    }

    /// Returns all acknowledged writes. A read that starts now must see them.
    pub(crate) fn must_see(&self) -> BTreeSet<u64> {
        self.acked.clone()
    }

    pub(crate) fn check_read(&mut self, node: usize, store: &dyn KvRead, must_see: &BTreeSet<u64>) {
        for serial in must_see {
            assert!(has(store, *serial), "a read at node {node} misses acknowledged write {serial}");
        }
        self.reads_answered += 1;
    }

    /// Checks that a node's store has every acknowledged write.
    pub(crate) fn check_nothing_lost(&self, node: usize, store: &dyn KvRead) {
        for serial in &self.acked {
            assert!(has(store, *serial), "acknowledged write {serial} is lost at node {node}");
        }
    }
}

fn has(store: &dyn KvRead, serial: u64) -> bool {
    store.read("kv", &format!("w{serial}")).unwrap().is_some()
}

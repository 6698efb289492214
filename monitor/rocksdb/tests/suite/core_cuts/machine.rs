//! One machine of the cluster: a monitor process on a real store, an in-memory model of the store, and the disk
//! states that a power cut may leave until the next synced write.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;

use mon_core::config::Config;
use mon_core::config::Identity;
use mon_core::driver::DurabilityQueue;
use mon_core::effect::WriteId;
use mon_core::event::Event;
use mon_core::monitor::Monitor;
use mon_rocksdb::RocksStore;
use mon_sim::node::{addrs, fsid, name};
use mon_store::{Digest, KvStore, MemoryStore};
use mon_types::features::{Features, MonFeatures};
use mon_types::kv::{Op, Transaction};
use mon_types::release::Release;

use super::cut::Cut;
use super::promises::Promises;
use crate::folder::Files;

/// A simulated machine.
pub(crate) struct Machine {
    pub(crate) identity: Identity,
    pub(crate) data: PathBuf,
    /// In-memory model: the expected content of the store after each write.
    pub(crate) model: MemoryStore,
    prefixes: BTreeSet<String>,
    pub(crate) process: Option<Running>,
    pub(crate) writes: usize,
    pub(crate) promises: Promises,
    /// The files as of the last synced write.
    pub(crate) durable: Arc<Files>,
    /// States that a cut may leave until the next synced write.
    pub(crate) exposed: Vec<State>,
}

/// State that is lost when the process dies.
pub(crate) struct Running {
    pub(crate) core: Monitor,
    pub(crate) store: RocksStore,
    pub(crate) durability: DurabilityQueue,
    pub(crate) inbox: VecDeque<Event>,
    pub(crate) disk: VecDeque<(WriteId, Transaction, bool)>,
}

/// A disk after some number of writes.
#[derive(Clone)]
pub(crate) struct State {
    number: usize,
    pub(crate) files: Arc<Files>,
    pub(crate) content: Arc<Vec<(String, Digest)>>,
}

impl Machine {
    pub(crate) fn new(node: usize, folder: &Path) -> Self {
        Self {
            identity: Identity {
                name: name(node),
                addrs: addrs(node),
                fsid: fsid(),
                release: Release::Tentacle,
                features: Features::all(Release::Tentacle),
                mon_features: MonFeatures::all(Release::Tentacle),
                enables_point_release_features: false,
                crush_location: BTreeMap::new(),
                metadata: [("hostname".to_owned(), name(node))].into(),
                command_table: bytes::Bytes::from_static(b"table"),
                extra_probe_peers: Vec::new(),
            },
            data: folder.join(name(node)),
            model: MemoryStore::new(),
            prefixes: BTreeSet::new(),
            process: None,
            writes: 0,
            promises: Promises::default(),
            durable: Arc::default(),
            exposed: Vec::new(),
        }
    }

    /// Applies a completed write to the model.
    pub(crate) fn record_write(&mut self, transaction: &Transaction, sync: bool) {
        self.writes += 1;
        self.model.apply(std::slice::from_ref(transaction), sync).unwrap();
        self.prefixes.extend(transaction.ops().iter().map(|op| match op {
            Op::Put { prefix, .. } | Op::Erase { prefix, .. } => prefix.to_string(),
            Op::Compact { prefix, .. } | Op::EraseRange { prefix, .. } => prefix.to_string(),
        }));
    }

    pub(crate) fn expose(&mut self) {
        self.expose_files(Arc::clone(&self.durable));
    }

    pub(crate) fn expose_files(&mut self, files: Arc<Files>) {
        let digest = |prefix: &String| (prefix.clone(), self.model.digest(prefix).unwrap());
        let content = Arc::new(self.prefixes.iter().map(digest).collect());
        self.exposed.push(State { number: self.writes, files, content });
    }

    /// Submits for checking every state that a power cut could leave now, with the promises made so far.
    pub(crate) fn cut(&mut self, config: &Config, cuts: Option<&SyncSender<Cut>>) {
        let states = std::mem::take(&mut self.exposed);
        let last = states.last().cloned();
        for State { number, files, content } in states {
            let what = format!("{} after write {number}", self.identity.name);
            if let Some(cuts) = cuts {
                cuts.send(self.state_cut(what, files, &content, config)).unwrap();
            }
        }
        // The next write can be torn.
        self.exposed.extend(last);
    }

    pub(crate) fn state_cut(
        &self,
        what: String,
        left: Arc<Files>,
        content: &Arc<Vec<(String, Digest)>>,
        config: &Config,
    ) -> Cut {
        let (said, identity) = (self.promises.clone(), self.identity.clone());
        Cut { what, left, torn: None, content: Arc::clone(content), said, identity, config: config.clone() }
    }
}

/// Removes compaction hints. Compaction has its own crash points (`faults`), and its thread would change files
/// while they are read.
pub(crate) fn without_hints(transaction: &Transaction) -> Transaction {
    let mut plain = Transaction::new();
    for op in transaction.ops() {
        if !matches!(op, Op::Compact { .. }) {
            plain.push(op.clone());
        }
    }
    plain
}

//! One simulated monitor: consensus, a store, a disk queue, and a minimal stand-in for the services.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mon_core::config::Config;
use mon_core::config::Identity;
use mon_core::consensus::{Consensus, Outcome};
use mon_core::cx::Cx;
use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::{Effect, Effects, Halt, WriteId};
use mon_core::event::Event;
use mon_core::now::Now;
use mon_core::quorum::{ReadId, ScrubReport};
use mon_store::{KvStore, MemoryStore};
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::features::{Features, MonFeatures};
use mon_types::id::Fsid;
use mon_types::kv::Transaction;
use mon_types::monmap::MonMap;
use mon_types::release::Release;
use mon_types::time::UTime;

use crate::oracle::Oracle;

pub(crate) fn addrs(node: usize) -> AddrVec {
    AddrVec::msgr2(format!("10.0.0.{}:3300", node + 1).parse().unwrap())
}

pub(crate) fn name(node: usize) -> String {
    char::from(b'a' + node as u8).to_string()
}

pub(crate) fn fsid() -> Fsid {
    "11111111-2222-3333-4444-555555555555".parse().unwrap()
}

pub(crate) fn identity(node: usize) -> Identity {
    Identity {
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
    }
}

/// A process with its disk. The store outlives the process.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) index: usize,
    pub(crate) config: Config,
    pub(crate) store: MemoryStore,
    pub(crate) consensus: Option<Consensus>,
    effects: Effects,
    durability: DurabilityQueue,
    /// Pending disk writes, with their completion times.
    pub(crate) disk: VecDeque<(Duration, WriteId, Transaction, bool)>,
    pub(crate) paused: bool,
    /// Events received while paused.
    pub(crate) inbox: VecDeque<Event>,
    pub(crate) halted: Option<Halt>,
    /// Incarnation counter. Events for an earlier process are dropped.
    pub(crate) incarnation: u64,
    pub(crate) clock_offset: Duration,
    /// Serial of the write in flight, if this node proposed it.
    in_flight: Option<u64>,
    reads: BTreeMap<ReadId, BTreeSet<u64>>,
    pub(crate) committed: u64,
    pub(crate) quorum_losses: u64,
    /// The peers in the last `Effect::Peers`.
    pub(crate) peers: Vec<AddrVec>,
    /// Pings and ping replies sent, across restarts.
    pub(crate) pings: u64,
    /// Requests to follow that this node rejected as a ceph-mon.
    pub(crate) rejected_follows: u64,
    /// Warnings logged, across restarts.
    pub(crate) warnings: Vec<String>,
    /// The last copy that was kept of a store before it was replaced.
    pub(crate) kept_copy: Option<MemoryStore>,
    /// Reports of the scrubs that this node led.
    pub(crate) scrubs: Vec<ScrubReport>,
    /// This disk's fsync latency range in microseconds, if it differs from the cluster's.
    pub(crate) sync_us: Option<(u64, u64)>,
    /// Whether this node belongs to a second quorum, which the oracle does not see.
    pub(crate) is_unchecked: bool,
    /// The addresses in `mon_host`.
    pub(crate) seeds: Vec<AddrVec>,
    /// The time of the last commit, which a whole monitor takes from its cluster log.
    committed_at: UTime,
}

impl Node {
    pub(crate) fn new(index: usize, config: Config, map: &MonMap) -> Self {
        let store = MemoryStore::new();
        let mut mkfs = Transaction::new();
        mkfs.put("mkfs", "monmap", map.to_bytes());
        store.apply(&[mkfs], true).unwrap();
        Self {
            index,
            config,
            store,
            consensus: None,
            effects: Effects::default(),
            durability: DurabilityQueue::default(),
            disk: VecDeque::new(),
            paused: false,
            inbox: VecDeque::new(),
            halted: None,
            incarnation: 0,
            clock_offset: Duration::from_secs(index as u64 * 1000),
            in_flight: None,
            reads: BTreeMap::new(),
            committed: 0,
            quorum_losses: 0,
            peers: Vec::new(),
            pings: 0,
            rejected_follows: 0,
            warnings: Vec::new(),
            kept_copy: None,
            scrubs: Vec::new(),
            sync_us: None,
            is_unchecked: false,
            seeds: Vec::new(),
            committed_at: UTime::default(),
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.consensus.is_some() && self.halted.is_none()
    }

    pub(crate) fn consensus(&self) -> &Consensus {
        self.consensus.as_ref().unwrap()
    }

    /// Starts the process from the store's contents.
    pub(crate) fn boot(&mut self, seed: [u8; 32]) {
        self.incarnation += 1;
        self.effects = Effects::default();
        self.durability = DurabilityQueue::default();
        self.in_flight = None;
        self.reads.clear();
        self.halted = None;
        self.paused = false;
        self.inbox.clear();
        let identity = Identity { extra_probe_peers: self.seeds.clone(), ..identity(self.index) };
        let consensus = Consensus::new(identity, self.config.clone(), seed, &self.store).unwrap();
        self.consensus.insert(consensus).set_served_at(self.committed_at);
    }

    /// kill -9 and a power cut at once: the disk keeps the first `kept` of the writes that were not synced.
    pub(crate) fn crash(&mut self, kept: usize) {
        self.consensus = None;
        self.disk.clear();
        self.inbox.clear();
        self.paused = false;
        self.incarnation += 1;
        self.store.crash_keeping(kept);
    }

    /// kill -9 without a power cut: writes already issued reach the disk.
    pub(crate) fn kill(&mut self) {
        self.consensus = None;
        for (_, _, write, sync) in std::mem::take(&mut self.disk) {
            self.store.apply(&[write], sync).unwrap();
        }
        self.inbox.clear();
        self.paused = false;
        self.incarnation += 1;
    }

    /// Handles one event and returns the effects that need not wait for the disk.
    pub(crate) fn handle(&mut self, time: Duration, event: Event, oracle: &mut Oracle) -> Vec<Effect> {
        if !self.is_running() {
            return Vec::new();
        }
        let mut turn = Turn { node: self, time, oracle, ready: Vec::new() };
        turn.feed(event);
        turn.ready
    }

    fn now(&self, time: Duration) -> Now {
        let wall = UTime::from_duration(Duration::from_secs(1_700_000_000) + time);
        Now { mono: time + self.clock_offset, wall }
    }

    /// Returns the node's next deadline in cluster time.
    pub(crate) fn deadline(&self) -> Option<Duration> {
        let due = self.consensus.as_ref()?.next_deadline()?;
        Some(due.saturating_sub(self.clock_offset))
    }

    fn run(&mut self, time: Duration, event: Event, oracle: &mut Oracle) -> Result<(), Halt> {
        let now = self.now(time);
        let mut effects = std::mem::take(&mut self.effects);
        // The store is moved out during the event, and is accessed only through `cx`.
        let store = std::mem::take(&mut self.store);
        let result = {
            let cx = &mut Cx { now, store: &store, out: &mut effects };
            let mut consensus = self.consensus.take().unwrap();
            let result =
                route(&mut consensus, cx, event).and_then(|()| self.settle(&mut consensus, cx, oracle));
            self.consensus = Some(consensus);
            result
        };
        self.store = store;
        self.effects = effects;
        result
    }

    fn settle(
        &mut self,
        consensus: &mut Consensus,
        cx: &mut Cx<'_>,
        oracle: &mut Oracle,
    ) -> Result<(), Halt> {
        loop {
            let outcomes = consensus.take_outcomes();
            if outcomes.is_empty() && !consensus.propose_fence(cx, |_, _, _| Ok(Transaction::new()))? {
                assert_eq!(consensus.check_invariants(), Ok(()), "{:?}", consensus.role());
                return Ok(());
            }
            for outcome in outcomes {
                self.outcome(consensus, cx, oracle, outcome)?;
            }
        }
    }

    fn outcome(
        &mut self,
        consensus: &mut Consensus,
        cx: &mut Cx<'_>,
        oracle: &mut Oracle,
        outcome: Outcome,
    ) -> Result<(), Halt> {
        let oracle = if self.is_unchecked { &mut Oracle::default() } else { oracle };
        match outcome {
            Outcome::QuorumFormed(view) => {
                self.in_flight = None;
                if view.is_leader {
                    oracle.record_leader(self.index, view.epoch.0);
                }
            }
            Outcome::ElectionCalled | Outcome::QuorumChanged(_) => {}
            Outcome::Scrubbed(report) => self.scrubs.push(report),
            Outcome::QuorumLost => {
                self.quorum_losses += 1;
                self.in_flight = None;
                self.reads.clear();
            }
            Outcome::Committed { version } => {
                oracle.committed(self.index, cx.store, version.0);
                (self.committed, self.committed_at) = (version.0, cx.now.wall);
                if let Some(serial) = self.in_flight.take() {
                    assert!(
                        cx.store.read("kv", &format!("w{serial}")).unwrap().is_some(),
                        "ack of a lost write"
                    );
                    oracle.acked(serial);
                }
                self.refresh(consensus, cx)?;
            }
            Outcome::StoreReplaced { .. } => {
                let last = cx.store.read_u64("paxos", "last_committed").unwrap().unwrap_or(0);
                oracle.committed(self.index, cx.store, last);
                self.committed = last;
                self.refresh(consensus, cx)?;
            }
            Outcome::ReadReady(id) => {
                if let Some(must_see) = self.reads.remove(&id) {
                    oracle.check_read(self.index, cx.store, &must_see);
                }
            }
        }
        Ok(())
    }

    fn refresh(&mut self, consensus: &mut Consensus, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(last) = cx.store.read_u64("monmap", "last_committed").unwrap() else { return Ok(()) };
        let bytes = cx.store.read("monmap", &last.to_string()).unwrap().unwrap();
        let map = MonMap::from_bytes(&bytes).unwrap();
        let mut learners = BTreeMap::new();
        for (name, bytes) in cx.store.scan("kv", "learner/", 100).unwrap() {
            if let Some(name) = name.strip_prefix("learner/") {
                learners.insert(name.to_owned(), AddrVec::from_bytes(&bytes).unwrap());
            }
        }
        consensus.set_monmap(cx, &map, &learners)
    }

    /// Proposes a client's write at this node, if it may propose.
    pub(crate) fn propose(
        &mut self,
        time: Duration,
        serial: u64,
        write: Transaction,
        oracle: &mut Oracle,
    ) -> Option<Vec<Effect>> {
        if !self.is_running() || self.paused || !self.consensus().can_propose() {
            return None;
        }
        self.in_flight = Some(serial);
        let effects = self.call(time, oracle, |consensus, cx| consensus.propose(cx, write));
        Some(effects)
    }

    /// Starts a client's read at this node.
    pub(crate) fn read(&mut self, time: Duration, oracle: &mut Oracle) -> Vec<Effect> {
        if !self.is_running() || self.paused || self.consensus().view().is_none() {
            return Vec::new();
        }
        let must_see = oracle.must_see();
        let mut id = None;
        let mut early = Vec::new();
        let effects = self.call(time, oracle, |consensus, cx| {
            id = Some(consensus.request_read(cx)?);
            early = consensus.take_outcomes();
            Ok(())
        });
        for outcome in early {
            if let Outcome::ReadReady(ready) = outcome {
                assert_eq!(Some(ready), id);
                oracle.check_read(self.index, &self.store, &must_see);
                return effects;
            }
        }
        self.reads.extend(id.map(|id| (id, must_see)));
        effects
    }

    /// Calls into consensus and processes the resulting outcomes and effects.
    pub(crate) fn call(
        &mut self,
        time: Duration,
        oracle: &mut Oracle,
        call: impl FnOnce(&mut Consensus, &mut Cx<'_>) -> Result<(), Halt>,
    ) -> Vec<Effect> {
        let now = self.now(time);
        let mut effects = std::mem::take(&mut self.effects);
        let store = std::mem::take(&mut self.store);
        let cx = &mut Cx { now, store: &store, out: &mut effects };
        let mut consensus = self.consensus.take().unwrap();
        let result = call(&mut consensus, cx).and_then(|()| self.settle(&mut consensus, cx, oracle));
        self.store = store;
        match result {
            Ok(()) => self.consensus = Some(consensus),
            Err(halt) => self.halted = Some(halt),
        }
        let out: Vec<Effect> = effects.drain().collect();
        self.effects = effects;
        let mut turn = Turn { node: self, time, oracle, ready: Vec::new() };
        turn.dispatch(out);
        turn.ready
    }
}

/// Collects a node's outgoing effects for the cluster.
struct Turn<'a> {
    node: &'a mut Node,
    time: Duration,
    oracle: &'a mut Oracle,
    ready: Vec<Effect>,
}

impl Driver for Turn<'_> {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        Some(&mut self.node.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        if let Err(halt) = self.node.run(self.time, event, self.oracle) {
            self.node.halted = Some(halt);
            self.node.consensus = None;
        }
        self.node.effects.drain().collect()
    }

    fn execute_effect(&mut self, effect: Effect) {
        self.ready.push(effect);
    }
}

fn route(consensus: &mut Consensus, cx: &mut Cx<'_>, event: Event) -> Result<(), Halt> {
    match event {
        Event::Started => consensus.start(cx),
        Event::Deadline => consensus.deadline(cx),
        Event::Persisted(id) => consensus.persisted(cx, id),
        Event::PeerConnected { peer, features } => consensus.peer_connected(cx, &peer, features),
        Event::PeerDown { peer, refused } => consensus.peer_down(cx, &peer, refused),
        Event::PeerMessage { peer, message } => consensus.handle_peer(cx, &peer, *message).map(|_| ()),
        Event::Terminate => consensus.terminate(cx),
        other => panic!("not a consensus event: {other:?}"),
    }
}

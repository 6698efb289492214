//! A cluster of complete monitors on real stores. The network has no faults, disks keep synced data, and time
//! advances when nothing else can run. A seed determines the order of events.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::{Effect, Halt};
use mon_core::event::{Event, RequestId};
use mon_core::monitor::Monitor;
use mon_core::now::Now;
use mon_rocksdb::{TableFormat, create, open};
use mon_sim::history::{Action, Key, Outcome, Value};
use mon_sim::node::{addrs, fsid, name};
use mon_sim::process::{Process, Request};
use mon_store::KvStore;
use mon_types::features::Features;
use mon_types::id::MapEpoch;
use mon_types::monmap::{MonInfo, MonMap};
use mon_types::release::Release;
use mon_types::time::UTime;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::cut::{Cut, tears};
use super::files;
use super::machine::{Machine, Running, without_hints};
use crate::folder::{self, Files};

/// Number of registers that are written.
const KEYS: u64 = 6;
/// Request IDs from this one on are reads.
const READS: u64 = 1 << 32;
/// Step limit, higher than any wait here needs.
const STEPS_MAX: usize = 200_000;

/// The simulated cluster.
pub(crate) struct Cluster {
    folder: PathBuf,
    machines: Vec<Machine>,
    config: Config,
    time: Duration,
    rng: ChaCha8Rng,
    requests: u64,
    /// The write that is waiting for its reply.
    pending_write: Option<(RequestId, Key, Value)>,
    /// The last acknowledged value of each register.
    newest: BTreeMap<Key, Value>,
    acknowledged: usize,
    answers: BTreeMap<RequestId, Option<Outcome>>,
    full_syncs: usize,
    cuts: Option<SyncSender<Cut>>,
}

impl Cluster {
    /// Creates machines with fresh stores, all powered off.
    pub(crate) fn new(folder: &Path, size: usize, cuts: Option<SyncSender<Cut>>) -> Self {
        let mut map = MonMap { fsid: fsid(), epoch: MapEpoch(0), ..MonMap::default() };
        for node in 0..size {
            map.add(MonInfo::new(name(node), addrs(node))).unwrap();
        }
        let mut cluster = Self::with(folder, size, cuts);
        for machine in &mut cluster.machines {
            std::fs::create_dir_all(&machine.data).unwrap();
            let store = create(&machine.data, TableFormat::Reef).unwrap();
            let mkfs = Monitor::mkfs(&map);
            store.apply(std::slice::from_ref(&mkfs), true).unwrap();
            machine.record_write(&mkfs, true);
            drop(store);
            machine.durable = Arc::new(files::read_stable(&machine.data));
        }
        cluster
    }

    fn with(folder: &Path, size: usize, cuts: Option<SyncSender<Cut>>) -> Self {
        // Small limits: values are trimmed early, so that a monitor that was down needs a full sync in many chunks.
        let config = Config {
            paxos_min: 4,
            paxos_trim_min: 2,
            paxos_trim_max: 8,
            paxos_max_join_drift: 3,
            sync_payload_keys_max: 6,
            ..Config::default()
        };
        Self {
            folder: folder.into(),
            machines: (0..size).map(|node| Machine::new(node, folder)).collect(),
            config,
            time: Duration::from_secs(100),
            rng: ChaCha8Rng::seed_from_u64(9),
            requests: 0,
            pending_write: None,
            newest: BTreeMap::new(),
            acknowledged: 0,
            answers: BTreeMap::new(),
            full_syncs: 0,
            cuts,
        }
    }

    pub(crate) fn writes(&self) -> usize {
        self.machines.iter().map(|machine| machine.writes).sum()
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged
    }

    pub(crate) fn full_syncs(&self) -> usize {
        self.full_syncs
    }

    /// Returns the index of the leader.
    pub(crate) fn leader(&self) -> Option<usize> {
        let running = |node: &usize| self.machines[*node].process.as_ref().map(|it| it.core.consensus());
        (0..self.machines.len())
            .filter(|node| running(node).is_some_and(|it| it.role() == Role::Leader))
            .max_by_key(|node| running(node).map(|it| it.epoch()))
    }

    /// Starts a powered-off machine on its data directory.
    pub(crate) fn start(&mut self, node: usize) {
        if self.machines[node].process.is_some() {
            return;
        }
        let machine = &mut self.machines[node];
        let store = open(&machine.data, TableFormat::Reef).unwrap();
        let seed = self.rng.random();
        let core = Monitor::boot(machine.identity.clone(), self.config.clone(), seed, &store).unwrap();
        let inbox = VecDeque::from([Event::Started]);
        machine.process = Some(Running {
            core,
            store,
            durability: DurabilityQueue::default(),
            inbox,
            disk: VecDeque::new(),
        });
        // Opening the store has synced its changes to the files.
        machine.durable = Arc::new(files::read_stable(&machine.data));
        machine.expose();
        for other in (0..self.machines.len()).filter(|other| *other != node) {
            self.connect(node, other);
        }
    }

    fn connect(&mut self, a: usize, b: usize) {
        if [a, b].iter().any(|node| self.machines[*node].process.is_none()) {
            return;
        }
        let features = Features::all(Release::Tentacle).0;
        for (node, peer) in [(a, b), (b, a)] {
            self.deliver(node, Event::PeerConnected { peer: addrs(peer), features });
        }
    }

    fn deliver(&mut self, node: usize, event: Event) {
        if let Some(process) = &mut self.machines[node].process {
            process.inbox.push_back(event);
        }
    }

    /// Kills a process. With `power_cut`, only synced data is left.
    pub(crate) fn kill(&mut self, node: usize, power_cut: bool) {
        let machine = &mut self.machines[node];
        let Some(process) = machine.process.take() else { return };
        drop(process);
        if power_cut {
            folder::restore(&machine.durable, &machine.data);
            let lost = machine.model.unsynced_batches();
            machine.model.crash();
            machine.writes -= lost;
        } else {
            machine.model.apply(&[], true).unwrap();
        }
        machine.cut(&self.config, self.cuts.as_ref());
        machine.exposed.clear();
        for other in (0..self.machines.len()).filter(|other| *other != node) {
            self.deliver(other, Event::PeerDown { peer: addrs(node), refused: true });
        }
    }

    /// Runs one randomly chosen step.
    fn step(&mut self) {
        let mut ready = Vec::new();
        for (node, machine) in self.machines.iter().enumerate() {
            let Some(process) = &machine.process else { continue };
            ready.extend((!process.inbox.is_empty()).then_some((node, false)));
            ready.extend((!process.disk.is_empty()).then_some((node, true)));
        }
        if ready.is_empty() {
            return self.advance_time();
        }
        match ready[self.rng.random_range(0..ready.len())] {
            (node, true) => self.write_to_disk(node),
            (node, false) => {
                let process = self.machines[node].process.as_mut();
                if let Some(event) = process.and_then(|process| process.inbox.pop_front()) {
                    NodeDriver { cluster: self, node }.feed(event);
                }
            }
        }
    }

    /// Advances time to the next timer, when nothing is in flight.
    fn advance_time(&mut self) {
        let due = |machine: &Machine| Process::next_deadline(&machine.process.as_ref()?.core);
        let next = self.machines.iter().filter_map(due).min().unwrap();
        self.time = self.time.max(next);
        for machine in &mut self.machines {
            if due(machine).is_some_and(|due| due <= self.time)
                && let Some(process) = &mut machine.process
            {
                process.inbox.push_back(Event::Deadline);
            }
        }
    }

    pub(crate) fn steps(&mut self, count: usize) {
        (0..count).for_each(|_| self.step());
    }

    fn until(&mut self, what: &str, done: impl Fn(&Self) -> bool) {
        for _ in 0..STEPS_MAX {
            if done(self) {
                return;
            }
            self.step();
        }
        panic!("still waiting for {what}");
    }

    /// Runs until all running monitors form one writable quorum, and returns the leader.
    pub(crate) fn settle(&mut self) -> Option<usize> {
        self.until("a quorum", |cluster| {
            let running = || cluster.machines.iter().filter_map(|machine| machine.process.as_ref());
            let Some(leader) = cluster.leader() else { return false };
            let Some(leader) = &cluster.machines[leader].process else { return false };
            let leader = leader.core.consensus();
            leader.can_propose()
                && leader.view().is_some_and(|view| view.members.len() == running().count())
                && running().all(|it| it.core.consensus().last_committed() == leader.last_committed())
        });
        self.leader()
    }

    /// Sends a client write, to the leader if there is one, and waits for the reply.
    pub(crate) fn write(&mut self) {
        let key = Key(self.rng.random_range(0..KEYS));
        self.send_write(key);
        self.wait_for_reply();
    }

    /// Sends a client write without waiting. It uses a separate register, because it may commit at any time.
    pub(crate) fn write_without_waiting(&mut self) {
        self.send_write(Key(KEYS));
    }

    fn send_write(&mut self, key: Key) {
        self.requests += 1;
        let (id, value) = (RequestId(self.requests), Value(self.requests));
        let running = (0..self.machines.len()).find(|node| self.machines[*node].process.is_some());
        let Some(node) = self.leader().or(running) else { return };
        self.pending_write = Some((id, key, value));
        self.send_request(node, id, Request::Client(key, Action::Write(value)));
    }

    fn send_request(&mut self, node: usize, id: RequestId, request: Request) {
        let now = self.now();
        let Some(process) = &mut self.machines[node].process else { return };
        Process::handle_request(&mut process.core, now, &process.store, id, request);
        let effects = Process::effects(&mut process.core);
        NodeDriver { cluster: self, node }.dispatch(effects);
    }

    fn wait_for_reply(&mut self) {
        let Some((id, key, value)) = self.pending_write.take() else { return };
        self.until("an answer", |cluster| cluster.answers.contains_key(&id));
        assert_eq!(self.answers[&id], Some(Outcome::Written), "{key:?} {value:?}");
        self.newest.insert(key, value);
        self.acknowledged += 1;
    }

    /// Simulates a power cut of all machines on a copy of the cluster. The restarted copy must return every
    /// acknowledged write.
    pub(crate) fn check_blackout_on_copy(&self, number: usize) {
        let folder = self.folder.join(format!("blackout-{number}"));
        let mut copy = Self::with(&folder, self.machines.len(), None);
        for (machine, from) in copy.machines.iter_mut().zip(&self.machines) {
            folder::restore(&from.durable, &machine.data);
        }
        (0..copy.machines.len()).for_each(|node| copy.start(node));
        let leader = copy.settle().unwrap();
        for (register, (key, value)) in self.newest.iter().enumerate() {
            let id = RequestId(READS + register as u64);
            copy.send_request(leader, id, Request::Client(*key, Action::Read));
            copy.until("a read", |copy| copy.answers.contains_key(&id));
            let held = &copy.answers[&id];
            assert_eq!(*held, Some(Outcome::Held(Some(*value))), "{key:?} after blackout {number}");
        }
        drop(copy);
        std::fs::remove_dir_all(&folder).unwrap();
    }

    fn now(&self) -> Now {
        let wall = UTime::from_duration(Duration::from_secs(1_800_000_000) + self.time);
        Now { mono: self.time, wall }
    }

    fn apply_effect(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Persist { id, transaction, sync } => {
                if let Some(process) = &mut self.machines[node].process {
                    process.disk.push_back((id, transaction, sync));
                }
            }
            Effect::Send { to, message, .. } => {
                self.machines[node].promises.on_send(&message);
                if let Some(to) = (0..self.machines.len()).find(|other| addrs(*other) == to) {
                    self.deliver(to, Event::PeerMessage { peer: addrs(node), message });
                }
            }
            Effect::RenewPeer { peer } => {
                if let Some(other) = (0..self.machines.len()).find(|other| addrs(*other) == peer) {
                    self.connect(node, other);
                }
            }
            Effect::AdminReply { request, reply } => {
                let outcome = match request.0 < READS {
                    true => Monitor::outcome(Action::Write(Value(request.0)), &reply),
                    false => Monitor::outcome(Action::Read, &reply),
                };
                self.answers.insert(request, outcome);
            }
            Effect::Halt(halt @ (Halt::StoreDamaged(_) | Halt::Invariant(_) | Halt::FeaturesMissing(_))) => {
                panic!("{} stops: {halt}", name(node));
            }
            Effect::Log(_, text) => self.full_syncs += usize::from(text.starts_with("synced up to")),
            _ => {}
        }
    }

    fn write_to_disk(&mut self, node: usize) {
        let machine = &mut self.machines[node];
        let Some(process) = &mut machine.process else { return };
        let Some((id, transaction, sync)) = process.disk.pop_front() else { return };
        let transaction = without_hints(&transaction);
        if sync {
            // After this sync, a power cut can no longer leave the earlier states.
            machine.cut(&self.config, self.cuts.as_ref());
        }
        let Some(process) = &mut machine.process else { return };
        process.store.apply(std::slice::from_ref(&transaction), sync).unwrap();
        machine.record_write(&transaction, sync);
        let files = Arc::new(files::read_stable(&machine.data));
        if let Some(cuts) = &self.cuts
            && let Some(before) = machine.exposed.last().cloned()
        {
            for torn in tears(&before.files, &files) {
                let mut left = Files::clone(&files);
                // The mark is written after the sync.
                left.extend(before.files.iter().filter(|(path, _)| path.ends_with("SYNCED")).map(clone_pair));
                let what = format!("{} in write {}", name(node), machine.writes);
                let cut = machine.state_cut(what, Arc::new(left), &before.content, &self.config);
                cuts.send(Cut { torn: Some(torn), ..cut }).unwrap();
            }
        }
        if sync {
            machine.exposed.clear();
            machine.durable = Arc::clone(&files);
        }
        machine.expose_files(files);
        self.deliver(node, Event::Persisted(id));
    }

    /// Cuts the power of all machines that still run.
    pub(crate) fn finish(mut self) {
        (0..self.machines.len()).for_each(|node| self.kill(node, true));
    }
}

struct NodeDriver<'a> {
    cluster: &'a mut Cluster,
    node: usize,
}

impl Driver for NodeDriver<'_> {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        Some(&mut self.cluster.machines[self.node].process.as_mut()?.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        let now = self.cluster.now();
        let machine = &mut self.cluster.machines[self.node];
        if let Event::PeerMessage { message, .. } = &event {
            machine.promises.on_receive(message);
        }
        let process = machine.process.as_mut().unwrap();
        process.core.handle(now, &process.store, event);
        process.core.effects().collect()
    }

    fn execute_effect(&mut self, effect: Effect) {
        self.cluster.apply_effect(self.node, effect);
    }
}

fn clone_pair<A: Clone, B: Clone>((a, b): (&A, &B)) -> (A, B) {
    (a.clone(), b.clone())
}

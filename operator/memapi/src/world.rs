//! The simulated cluster: objects, nodes, monitors and time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::{Duration, Instant};

use crate::controllers;
use crate::faults::FaultProxy;
use crate::kind::{KINDS, Kind, NODES, PVCS, SERVICES};
use crate::object::{self, Key, set, uid};
use crate::quorum::{Disk, EXTERNAL, Process, Quorum, View};
use crate::role::{Permission, Role};
use crate::rules::{self, QuorumState};
use crate::store::Store;
use crate::{Crash, Faults};

/// A simulated cluster. Clones share the same state.
#[derive(Clone)]
pub struct World {
    state: Arc<Mutex<State>>,
    began: Instant,
    offset_ms: u64,
    /// Notifies watches of changes.
    pub(crate) changed: watch::Sender<u64>,
}

/// A snapshot of a cluster, which can be restored any number of times.
#[derive(Clone)]
pub struct Snapshot(State);

impl Snapshot {
    /// Returns the simulated time of the snapshot.
    #[must_use]
    pub fn now(&self) -> jiff::Timestamp {
        timestamp(self.0.store.now_ms)
    }
}

#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) store: Store,
    pub(crate) quorum: Quorum,
    /// Nodes that are down, with the time when they failed. Their Node objects may still exist.
    pub(crate) dead: BTreeMap<String, u64>,
    /// Nodes that are partitioned from the network.
    pub(crate) cut_off: BTreeSet<String>,
    pub(crate) violations: Vec<String>,
    /// Log of the operator's calls, for failure messages.
    pub(crate) calls: Vec<String>,
    pub(crate) addresses: u64,
    /// The first two octets of Service addresses.
    pub(crate) range: String,
    /// The store version and quorum that the controllers last saw, and the number of idle steps since.
    last_seen: (u64, Option<View>, u32),
    pub(crate) role: Role,
    /// Kinds for which creation is rejected, by plural name, with the error message.
    pub(crate) refused: BTreeMap<String, String>,
    /// The kinds, by plural, whose lists across all namespaces fail.
    pub(crate) unlisted: BTreeSet<String>,
    /// PVCs whose disks are full, by UID, with their capacity at that time.
    pub(crate) full: BTreeMap<String, String>,
}

/// Interval between controller steps, in simulated time.
const STEP: Duration = Duration::from_millis(500);
/// The controllers run at least once in this many idle steps, for changes that depend only on time.
const ROUNDS_IDLE_MAX: u32 = 3;
/// 2026-01-01T00:00:00Z.
const BEGAN_S: i64 = 1_767_225_600;

impl Default for World {
    fn default() -> Self {
        Self::new()
    }
}

impl World {
    /// Creates an empty cluster. Needs a tokio runtime with a paused clock.
    #[must_use]
    pub fn new() -> Self {
        Self::with(State { range: "10.96".into(), ..State::default() })
    }

    /// Restores a cluster from a snapshot.
    #[must_use]
    pub fn restore(snapshot: &Snapshot) -> Self {
        Self::with(snapshot.0.clone())
    }

    fn with(mut state: State) -> Self {
        let offset_ms = state.store.now_ms;
        state.store.now = format_time(offset_ms);
        Self {
            state: Arc::new(Mutex::new(state)),
            began: Instant::now(),
            offset_ms,
            changed: watch::Sender::new(0),
        }
    }

    /// Takes a snapshot of the cluster.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        let mut state = self.lock().clone();
        state.calls.clear();
        state.store.now_ms = self.now_ms();
        Snapshot(state)
    }

    /// Returns an API client without fault injection.
    pub fn client(&self) -> kube::Client {
        self.faulty_client(&FaultProxy::without_faults())
    }

    /// Creates a fault-injecting proxy between an operator and this cluster.
    #[must_use]
    pub fn proxy(&self, seed: u64, faults: Faults, crash: Option<Crash>) -> FaultProxy {
        FaultProxy::new(seed, faults, crash)
    }

    /// Returns an API client that goes through `proxy`.
    pub fn faulty_client(&self, proxy: &FaultProxy) -> kube::Client {
        kube::Client::new(crate::service::ApiServer::new(self.clone(), proxy.clone()), "default")
    }

    /// Runs the controllers forever.
    pub async fn run(self) {
        let mut clock = tokio::time::interval(STEP);
        loop {
            clock.tick().await;
            self.step();
        }
    }

    /// Runs one step of the controllers and the quorum.
    pub fn step(&self) {
        self.change(|state| {
            state.run_controllers();
            let now_ms = state.store.now_ms;
            let misplaced = state.unreachable_voters();
            let lost = state.quorum.step(now_ms, &state.cut_off, &state.dead, &misplaced);
            state.violations.extend(lost);
        });
    }

    /// Returns the simulated time.
    #[must_use]
    pub fn now(&self) -> jiff::Timestamp {
        timestamp(self.now_ms())
    }

    fn now_ms(&self) -> u64 {
        self.offset_ms + self.began.elapsed().as_millis() as u64
    }

    /// Runs `work` on the state and notifies watches of changes.
    pub(crate) fn change<T>(&self, work: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.lock();
        state.store.now_ms = self.now_ms();
        state.store.now = format_time(state.store.now_ms);
        let before = state.store.version;
        let result = work(&mut state);
        let after = state.store.version;
        drop(state);
        if before != after {
            self.changed.send_replace(after);
        }
        result
    }

    /// Like `change`, for a call of the operator: checks the invariants before and after it.
    pub(crate) fn change_as_operator<T>(&self, what: &str, work: impl FnOnce(&mut State) -> T) -> T {
        self.change(|state| {
            let before = QuorumState::of(state);
            let result = work(state);
            let after = QuorumState::of(state);
            let broken = rules::check_invariants(&before, &after, what);
            state.violations.extend(broken);
            result
        })
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Returns the invariant violations so far.
    #[must_use]
    pub fn violations(&self) -> Vec<String> {
        self.lock().violations.clone()
    }

    /// Returns the operator's calls so far.
    #[must_use]
    pub fn calls(&self) -> Vec<String> {
        self.lock().calls.clone()
    }

    /// Restricts the operator to these permissions. A request that needs any other is a violation.
    pub fn grant(&self, rights: BTreeSet<Permission>) {
        self.lock().role.granted = Some(rights);
    }

    /// Returns the permissions that the operator has used since they were granted.
    #[must_use]
    pub fn permissions_used(&self) -> BTreeSet<Permission> {
        self.lock().role.used.clone()
    }

    // Actions of administrators, and hardware faults.

    /// Adds a ready node.
    pub fn add_node(&self, name: &str) {
        self.change(|state| {
            let now = state.store.now.clone();
            let mut node = json!({
                "metadata": {"labels": {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}},
                "spec": {}, "status": {},
            });
            object::set_condition(&mut node, "Ready", "True", &now);
            state.dead.remove(name);
            let key = Store::key(NODES, "", name);
            state.store.create(NODES, &key, node).unwrap();
        });
    }

    /// Stops a node at once, with all its pods.
    pub fn kill_node(&self, name: &str) {
        self.change(|state| {
            let now = state.store.now_ms;
            state.dead.insert(name.into(), now);
        });
    }

    /// Restarts a dead node.
    pub fn revive_node(&self, name: &str) {
        self.change(|state| state.dead.remove(name));
    }

    /// Partitions a node from the network, or reconnects it.
    pub fn cut_off_node(&self, name: &str, is_cut_off: bool) {
        self.change(
            |state| if is_cut_off { state.cut_off.insert(name.into()) } else { state.cut_off.remove(name) },
        );
    }

    /// Deletes the files on a PVC's volume. The monitor that used them exits.
    pub fn wipe_claim(&self, namespace: &str, name: &str) {
        self.change(|state| {
            let claim = state.store.get(&Store::key(PVCS, namespace, name)).unwrap().clone();
            state.quorum.wipe(uid(&claim));
        });
    }

    /// Adds a voter outside Kubernetes, as an administrator would. It has rank 0 and leads. Its node is called
    /// `external`.
    pub fn add_external_voter(&self, name: &str) {
        self.change(|state| {
            let quorum = &mut state.quorum;
            let disk = Disk {
                name: name.into(),
                fsid: quorum.fsid.clone(),
                version: quorum.committed,
                monmap_edit: None,
                restored: None,
            };
            quorum.disks.insert(EXTERNAL.into(), disk);
            let process = Process {
                name: name.into(),
                claim: EXTERNAL.into(),
                address: String::new(),
                node: EXTERNAL.into(),
                since_ms: 0,
                http_listen: String::new(),
            };
            quorum.processes.insert(EXTERNAL.into(), process);
            quorum.voters.insert(0, (name.into(), "192.0.2.1:3300".into()));
            quorum.epoch += 1;
            quorum.view = None;
        });
    }

    /// Fills a PVC's volume. The monitor on it exits.
    pub fn fill_claim(&self, namespace: &str, name: &str) {
        self.change(|state| {
            let claim = state.store.get(&Store::key(PVCS, namespace, name)).unwrap().clone();
            state.full.insert(uid(&claim).into(), object::text(&claim, "/status/capacity/storage").into());
            state.quorum.processes.retain(|_, process| process.claim != uid(&claim));
        });
    }

    /// Returns whether the monitor at a pod's address serves HTTP on this port.
    #[must_use]
    pub fn listens(&self, pod_ip: &str, port: u16) -> bool {
        let suffix = format!(":{port}");
        self.lock()
            .quorum
            .processes
            .values()
            .any(|it| it.address == pod_ip && it.http_listen.ends_with(&suffix))
    }

    /// Creates or patches an object, as an administrator would.
    ///
    /// # Panics
    /// If the API server would reject it.
    pub fn put(&self, plural: &str, namespace: &str, name: &str, object: Value) {
        let kind = kind_of(plural);
        let key = Store::key(kind, namespace, name);
        self.change(|state| match state.store.get(&key).is_some() {
            true => state.store.merge(kind, &key, crate::store::Part::Main, &object).unwrap(),
            false => state.store.create(kind, &key, object).unwrap(),
        });
    }

    /// Fails every list of a kind across all namespaces from now on, so that no new watch of it starts.
    pub fn fail_lists(&self, plural: &str) {
        self.lock().unlisted.insert(plural.into());
    }

    /// Rejects the creation of objects of a kind, as a quota or policy does. `None` allows it again.
    pub fn reject_creation(&self, plural: &str, why: Option<&str>) {
        self.change(|state| match why {
            Some(why) => drop(state.refused.insert(plural.into(), why.into())),
            None => drop(state.refused.remove(plural)),
        });
    }

    /// Changes the Service IP range, as in another Kubernetes cluster or after reconfiguring the API servers.
    /// Addresses in the old range become unreachable.
    pub fn move_services(&self, range: &str) {
        self.change(|state| state.range = range.into());
    }

    /// Deletes an object, as an administrator would.
    pub fn delete(&self, plural: &str, namespace: &str, name: &str) {
        let kind = kind_of(plural);
        self.change(|state| {
            // It may already be gone.
            let _ = state.store.delete(kind, &Store::key(kind, namespace, name), &json!({}));
        });
    }

    /// Evicts a pod as `kubectl drain` does. Returns `false` if its PodDisruptionBudget does not allow it now.
    #[must_use]
    pub fn evict(&self, namespace: &str, name: &str) -> bool {
        self.change(|state| crate::server::evict(state, namespace, name, &Value::Null).is_ok())
    }

    /// Deletes an object despite its finalizers, as a mistake of an administrator or a controller would.
    pub fn destroy(&self, plural: &str, namespace: &str, name: &str) {
        let kind = kind_of(plural);
        self.change(|state| {
            let key = Store::key(kind, namespace, name);
            if let Some(object) = state.store.get(&key).cloned() {
                state.store.remove(kind, &key);
                state.quorum.forget_disk(uid(&object));
            }
        });
    }

    /// Makes changes for which running watches get no event.
    pub fn hide_from_watches(&self, change: impl FnOnce()) {
        let seen = self.lock().store.history.len();
        change();
        self.lock().store.history.truncate(seen);
    }

    /// Returns the current state of an object.
    #[must_use]
    pub fn get(&self, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        self.lock().store.get(&Store::key(kind_of(plural), namespace, name)).map(|object| (**object).clone())
    }

    /// Returns all objects of a kind in a namespace.
    #[must_use]
    pub fn list(&self, plural: &str, namespace: &str) -> Vec<Value> {
        let state = self.lock();
        let here = |(key, _): &(&Key, &Arc<Value>)| key.namespace == namespace;
        state.store.list(kind_of(plural)).filter(here).map(|(_, object)| (**object).clone()).collect()
    }

    /// Returns the names of the voters, by rank.
    #[must_use]
    pub fn voters(&self) -> Vec<String> {
        self.lock().quorum.voters.iter().map(|(name, _)| name.clone()).collect()
    }

    /// Returns whether a monitor's process runs. Its pod's status shows that only later.
    #[must_use]
    pub fn is_running(&self, name: &str) -> bool {
        self.lock().quorum.processes.values().any(|process| process.name == name)
    }

    /// Returns the names of the quorum members.
    #[must_use]
    pub fn in_quorum(&self) -> Vec<String> {
        self.lock().quorum.in_quorum()
    }

    #[must_use]
    pub fn leader(&self) -> Option<String> {
        self.lock().quorum.view.as_ref().map(|view| view.leader.clone())
    }

    /// Returns the number of committed values.
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.lock().quorum.committed
    }

    /// Isolates a running monitor from the quorum for some time.
    pub fn mute(&self, name: &str, until_ms_from_now: u64) {
        self.change(|state| {
            let until = state.store.now_ms + until_ms_from_now;
            state.quorum.muted.insert(name.into(), until);
        });
    }

    /// Sets a field of an object, as a Kubernetes controller would.
    pub fn set(&self, plural: &str, namespace: &str, name: &str, path: &[&str], value: Value) {
        let kind = kind_of(plural);
        self.change(|state| {
            state.store.update(kind, &Store::key(kind, namespace, name), |object| set(object, path, value));
        });
    }

    /// Compacts the change history, so that resumed watches must relist.
    pub fn compact(&self) {
        self.change(|state| {
            state.store.compacted = state.store.version;
            state.store.history.clear();
        });
    }
}

fn kind_of(plural: &str) -> Kind {
    *KINDS.iter().find(|kind| kind.plural == plural).unwrap_or_else(|| panic!("no kind {plural}"))
}

fn timestamp(ms: u64) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(BEGAN_S * 1000 + ms as i64).unwrap()
}

fn format_time(ms: u64) -> String {
    jiff::Timestamp::from_second(timestamp(ms).as_second()).unwrap().to_string()
}

/// Parses a timestamp into milliseconds of simulated time.
pub(crate) fn millis(text: &str) -> u64 {
    text.parse::<jiff::Timestamp>().map_or(0, |time| (time.as_millisecond() - BEGAN_S * 1000).max(0) as u64)
}

impl State {
    /// Runs the controllers if something has changed, or enough idle steps have passed.
    fn run_controllers(&mut self) {
        let (version, view, rounds) = &self.last_seen;
        if *version == self.store.version && *view == self.quorum.view && *rounds < ROUNDS_IDLE_MAX {
            self.last_seen.2 += 1;
            return;
        }
        controllers::step(self);
        self.last_seen = (self.store.version, self.quorum.view.clone(), 0);
    }

    pub(crate) fn allocate_address(&mut self, prefix: &str) -> String {
        self.addresses += 1;
        format!("{prefix}.{}.{}", self.addresses / 250, self.addresses % 250 + 1)
    }

    /// Returns the unreachable voters: their Service's address differs from the monmap's, or is outside the Service
    /// range.
    pub(crate) fn unreachable_voters(&self) -> BTreeSet<String> {
        let leads = |address: &str| !address.starts_with("10.9") || address.starts_with(&self.range);
        let lost =
            self.quorum.voters.iter().filter(|(_, address)| !leads(address)).map(|(name, _)| name.clone());
        let services = self.store.list(SERVICES).filter_map(|(_, service)| {
            let name = object::label(service, "moncluster.io/member");
            let (_, address) = self.quorum.voters.iter().find(|(voter, _)| voter == name)?;
            let at = match object::text(service, "/spec/type") {
                "LoadBalancer" => "/status/loadBalancer/ingress/0/ip",
                _ => "/spec/clusterIP",
            };
            // A Service without an address yet counts as absent: existing connections stay.
            let ip = object::text(service, at);
            let is_there = ip.is_empty() || address.starts_with(&format!("{ip}:"));
            (!is_there).then(|| name.to_owned())
        });
        services.chain(lost).collect()
    }

    /// Returns whether a node is running and has a Node object.
    pub(crate) fn node_is_up(&self, name: &str) -> bool {
        !self.dead.contains_key(name) && self.store.get(&Store::key(NODES, "", name)).is_some()
    }
}

//! Simulated NVMe-oF gateways with sessions to real monitors.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mon_client::{Client, Target};
use mon_types::addr::{AddrType, EntityAddr};
use mon_types::id::Version;
use mon_types::message::Message;
pub use moncluster_gateway::Abort;
use moncluster_gateway::{Gateway, TOPIC, group, subsystem};
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// The gateways of one group.
#[derive(Debug)]
pub struct Gateways {
    target: Target,
    runtime: Handle,
    processes: BTreeMap<String, Process>,
    started: u32,
}

#[derive(Debug)]
struct Process {
    state: Arc<Mutex<State>>,
    task: JoinHandle<()>,
}

/// The state of a process.
#[derive(Debug)]
pub struct State {
    pub gateway: Gateway,
    /// Whether it neither sends nor receives, as if it were stopped.
    pub is_paused: bool,
    /// Whether it sends beacons, but leaves its maps for later.
    pub is_deaf: bool,
    /// Why it has aborted, and on the map of which monitor.
    pub abort: Option<(Abort, Option<SocketAddr>)>,
}

/// The default of `nvmeof_mon_client_tick_period`.
const BEACON_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the command `nvme-gw VERB` for the group.
#[must_use]
pub fn command(verb: &str, mut arguments: Value) -> Value {
    arguments["prefix"] = json!(format!("nvme-gw {verb}"));
    (arguments["pool"], arguments["group"]) = (json!(group().pool), json!(group().name));
    arguments
}

impl Gateways {
    #[must_use]
    pub fn new(target: Target, runtime: Handle) -> Self {
        // Like librados, it tries until it succeeds.
        let target = Target { open_timeout: Duration::MAX, ..target };
        Self { target, runtime, processes: BTreeMap::new(), started: 0 }
    }

    /// Starts a process, and kills the gateway's previous one. It has a namespace in each of four ANA groups.
    pub fn start(&mut self, id: &str, sends_diffs: bool) {
        self.started += 1;
        let socket = Some(([192, 0, 2, 2], 0).into());
        let addr = EntityAddr { kind: AddrType::Any, nonce: self.started, socket };
        let subsystems = vec![subsystem("nqn.a", 1..=4, &format!("192.0.2.3:0/{}", self.started))];
        let gateway = Gateway::new(id, subsystems, sends_diffs);
        let state = Arc::new(Mutex::new(State { gateway, is_paused: false, is_deaf: false, abort: None }));
        let task = self.runtime.spawn(run(self.target.clone(), addr, Arc::clone(&state)));
        self.processes.insert(id.into(), Process { state, task });
    }

    /// Kills a gateway's process.
    pub fn kill(&mut self, id: &str) {
        self.processes.remove(id);
    }

    /// Returns the state of a gateway's process, unless it was killed.
    #[must_use]
    pub fn state(&self, id: &str) -> Option<MutexGuard<'_, State>> {
        self.processes.get(id).map(|process| lock(&process.state))
    }

    /// Returns the ANA groups that each running process serves.
    #[must_use]
    pub fn served(&self) -> BTreeMap<&str, Vec<u32>> {
        let all = self.processes.iter().map(|(id, process)| (id.as_str(), lock(&process.state)));
        all.filter(|(_, it)| it.abort.is_none() && !it.is_paused)
            .map(|(id, it)| (id, it.gateway.optimized()))
            .collect()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn run(target: Target, addr: EntityAddr, state: Arc<Mutex<State>>) {
    // A process that is rejected never serves, which the tests notice.
    let Ok(client) = Client::open_as_daemon(target, addr).await else { return };
    let mut messages = client.subscribe(&[(TOPIC, Version(0))]);
    let mut ticks = tokio::time::interval(BEACON_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    while lock(&state).abort.is_none() {
        let receives = Some(lock(&state)).is_some_and(|state| !state.is_paused && !state.is_deaf);
        tokio::select! {
            _ = ticks.tick() => {
                let mut state = lock(&state);
                if !state.is_paused && client.monitor().is_some() {
                    client.send(state.gateway.beacon());
                }
            }
            Some(message) = messages.recv(), if receives => {
                if let Message::GatewayMap(map) = message {
                    let mut state = lock(&state);
                    state.abort = state.gateway.handle_map(&map).err().map(|abort| (abort, client.monitor()));
                }
            }
        }
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

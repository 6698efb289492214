//! The simulated world: machines, network, disks, clients and time. It handles one event after the other.
//!
//! A run depends only on its plan. The invariants are checked after every event of a process, and the first
//! violation ends the run.

mod ambush;
mod clocks;
mod command_checks;
mod crowd;
mod daemons;
mod disk;
mod drill;
mod driver;
mod failover;
mod fault_schedule;
mod faults;
mod hosts;
mod learner_checks;
mod lease_cut;
mod muted_leader;
mod recovery;
mod refusal;
mod requests;
mod scripted;
mod second_cluster;
mod sessions;
mod settle;
mod sim_event;
mod stretch;
mod succession;
mod sync_cut;
mod users;
mod wire;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_core::consensus::Role;
use mon_core::driver::Driver;
use mon_core::effect::Halt;
use mon_core::event::Event;
use mon_store::KvStore;
use mon_types::id::MapEpoch;
use mon_types::kv::Transaction;
use mon_types::monmap::{MonInfo, MonMap};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::clients::Clients;
use crate::event_queue::EventQueue;
use crate::fault::Class;
use crate::invariant::{Invariants, Violation};
use crate::net::Net;
use crate::node::{Clock, Node, Running, addrs, fsid, name};
use crate::plan::{Micros, Plan};
use crate::process::{Process, Request};
use crate::trace::Trace;
use crate::users::Users;
use crate::wire::Wire;
use sim_event::SimEvent;

/// See the module documentation.
#[derive(Debug)]
pub struct World<P> {
    pub plan: Plan,
    /// The simulated time.
    pub now: Duration,
    /// Number of events that processes have handled.
    pub events: u64,
    /// The machines.
    pub nodes: Vec<Node<P>>,
    pub clients: Clients,
    pub users: Users,
    daemons: daemons::Daemons,
    /// By machine.
    probes: BTreeMap<usize, failover::Probes>,
    /// The OSDs that no other OSD reaches.
    without_peers: BTreeSet<mon_osdmap::OsdId>,
    /// The trace of the run.
    pub trace: Trace,
    /// Number of faults by kind.
    pub faults: BTreeMap<Class, u64>,
    pub faults_drawn: u64,
    pub invariants: Invariants,
    /// The first violation.
    pub violation: Option<Violation>,
    net: Net,
    /// Sessions and frames, in wire mode.
    wire: Option<Wire>,
    rng: ChaCha8Rng,
    event_queue: EventQueue<SimEvent>,
    next_request: u64,
    faults_ended: bool,
    /// The command check that is waiting for its reply.
    command_checks: command_checks::CommandCheck,
    /// When a change of the monmap was last requested.
    changed_at: Duration,
    second: u64,
    in_second: u64,
}

const EVENTS_PER_SECOND_MAX: u64 = 40_000;

impl<P: Process> World<P> {
    /// Creates a world and starts all planned monitors.
    #[must_use]
    pub fn new(plan: Plan, readable: bool) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(plan.seed ^ 0x0077_6f72_6c64);
        let mut map =
            MonMap { fsid: fsid(), epoch: MapEpoch(0), strategy: plan.strategy, ..MonMap::default() };
        for index in 0..plan.voters {
            // Names and addresses differ, so adding cannot fail.
            let _rank = map.add(MonInfo::new(name(index), addrs(index)));
        }
        let count = plan.voters + plan.spares;
        let nodes = (0..count).map(|index| new_node(index, &plan, &map, &mut rng)).collect();
        let mut world = Self {
            now: Duration::from_secs(1),
            events: 0,
            nodes,
            clients: Clients::new(plan.clients, plan.keys, !P::SERVICES),
            users: Users::default(),
            daemons: daemons::Daemons::default(),
            probes: BTreeMap::new(),
            without_peers: BTreeSet::new(),
            trace: Trace::new(readable),
            faults: BTreeMap::new(),
            faults_drawn: 0,
            invariants: Invariants::all(P::SERVICES, &plan.config),
            violation: None,
            net: Net::default(),
            wire: plan.frames.map(Wire::new),
            rng,
            event_queue: EventQueue::default(),
            next_request: 0,
            faults_ended: false,
            command_checks: command_checks::CommandCheck::default(),
            changed_at: Duration::ZERO,
            second: 0,
            in_second: 0,
            plan,
        };
        for node in 0..world.plan.voters {
            world.start(node);
        }
        for client in 0..world.plan.clients {
            let at = world.now + Duration::from_millis(500);
            world.schedule(at, SimEvent::Client { client, after: 0 });
        }
        if world.plan.users > 0 {
            world.create_users();
        }
        if world.plan.daemons {
            world.install_daemons();
        }
        world.install_crowd();
        world.draw_fault(0);
        world
    }

    /// Returns the live leader with the highest epoch, if any.
    #[must_use]
    pub fn leader(&self) -> Option<usize> {
        let leads = |node: &Node<P>| {
            node.is_live() && node.core().is_some_and(|core| core.consensus().role() == Role::Leader)
        };
        (0..self.nodes.len())
            .filter(|node| leads(&self.nodes[*node]))
            .max_by_key(|node| self.nodes[*node].core().map(|core| core.consensus().epoch()))
    }

    /// Sends a request to a process.
    pub fn send_request(&mut self, node: usize, request: Request) -> u64 {
        self.next_request += 1;
        let id = self.next_request;
        let mut at = self.now + self.random_duration(self.plan.latencies.delay);
        let machine = &mut self.nodes[node];
        if matches!(request, Request::Consensus(_)) {
            at = at.max(machine.commands_until);
            machine.commands_until = at;
        }
        let life = machine.incarnation;
        self.schedule(at, SimEvent::Request { node, incarnation: life, id, request: Box::new(request) });
        id
    }

    /// Starts a machine's process.
    pub fn start(&mut self, node: usize) {
        let seed: [u8; 32] = self.rng.random();
        let mut config = self.plan.config.clone();
        config.learner = self.nodes[node].learner;
        config.ceph_mon_rule = self.plan.emulates_ceph_mon(node);
        let machine = &mut self.nodes[node];
        if machine.process.is_some() || machine.gone {
            return;
        }
        self.trace.line(self.now, || format!("{} starts", name(node)));
        machine.incarnation += 1;
        machine.paused = false;
        match P::boot(machine.identity.clone(), config, seed, &machine.store) {
            Ok(core) => machine.process = Some(Running::new(core)),
            Err(halt) => return self.halted(node, halt),
        }
        self.check(|invariants, nodes| invariants.started(nodes, node));
        // Messages in sessions of the earlier process were lost with it.
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            self.drop_session(node, other);
        }
        self.feed(node, Event::Started);
        if self.nodes[node].full {
            self.measure_disk(node);
        }
        for other in 0..self.nodes.len() {
            if other != node && self.nodes[other].process.is_some() {
                self.try_connect(node, other);
            }
        }
    }

    fn wake(&mut self, node: usize, life: u64) {
        let machine = &mut self.nodes[node];
        let Some(process) = machine.process.as_mut().filter(|_| machine.incarnation == life) else { return };
        process.wake = None;
        if machine.paused {
            return;
        }
        let mono = machine.clock.at(self.now).mono;
        if process.core.next_deadline().is_some_and(|due| due <= mono) {
            self.feed(node, Event::Deadline);
        } else {
            self.schedule_wake(node);
        }
    }

    fn schedule_wake(&mut self, node: usize) {
        let machine = &mut self.nodes[node];
        let Some(process) = &mut machine.process else { return };
        let Some(due) = process.core.next_deadline() else { return };
        // A process reacts to its timer with some delay.
        let at = machine.clock.when(due).max(self.now + Duration::from_micros(1));
        if process.wake.is_none_or(|planned| at < planned) {
            process.wake = Some(at);
            let life = machine.incarnation;
            self.schedule(at, SimEvent::Wake { node, incarnation: life });
        }
    }

    /// Delivers an event to a process, and applies its effects.
    fn feed(&mut self, node: usize, event: Event) {
        let machine = &mut self.nodes[node];
        let Some(process) = &mut machine.process else { return };
        if machine.paused {
            process.inbox.push_back(event);
            return;
        }
        self.trace_event(node, &event);
        self.turn(node, |driver| driver.feed(event));
    }

    /// Handles a process that has halted by itself.
    fn halted(&mut self, node: usize, halt: Halt) {
        self.trace.line(self.now, || format!("{} stops: {halt}", name(node)));
        match halt {
            Halt::Terminated => {}
            Halt::Removed => {
                if self.nodes[node].may_stay(self.now) {
                    self.check(|invariants, nodes| invariants.left_early(nodes, node));
                }
                // A real monitor would have to be wiped and get another name.
                self.nodes[node].gone = true;
            }
            Halt::StoreDamaged(_)
            | Halt::FeaturesMissing(_)
            | Halt::ReleaseMismatch(_)
            | Halt::AddressOfAnother { .. }
            | Halt::Invariant(_) => {
                self.violate("halt", format!("{} halted: {halt}", name(node)));
            }
        }
        self.stop_process(node, false);
    }

    /// Detects message storms by counting events per simulated second.
    fn detect_storm(&mut self) {
        let second = self.now.as_secs();
        if self.second != second {
            (self.second, self.in_second) = (second, 0);
        }
        self.in_second += 1;
        if self.in_second > EVENTS_PER_SECOND_MAX {
            self.violate("storm", format!("{} events within a second", self.in_second));
        }
    }

    fn trace_event(&mut self, node: usize, event: &Event) {
        self.trace.mix(self.now.as_nanos() as u64);
        self.trace.mix(node as u64);
        let word = match event {
            Event::Persisted(id) => id.0,
            Event::PeerMessage { message, .. } => message.message.kind().into(),
            _ => 0,
        };
        self.trace.mix(word);
        if self.trace.is_readable() {
            let text = format!("{event:?}");
            let short: String = text.chars().take(400).collect();
            self.trace.line(self.now, || format!("{} <- {short}", name(node)));
        }
    }

    fn check(&mut self, look: impl FnOnce(&mut Invariants, &[Node<P>]) -> Result<(), Violation>) {
        if let Err(violation) = look(&mut self.invariants, &self.nodes)
            && self.violation.is_none()
        {
            self.trace.line(self.now, || format!("VIOLATION {violation}"));
            self.violation = Some(violation);
        }
    }

    pub(crate) fn violate(&mut self, invariant: &'static str, what: String) {
        self.check(|_, _| Err(Violation { invariant, what }));
    }

    fn random_duration(&mut self, (low, high): Micros) -> Duration {
        Duration::from_micros(self.rng.random_range(low..=high.max(low)))
    }

    fn schedule(&mut self, at: Duration, event: SimEvent) {
        self.event_queue.add(at, event);
    }
}

fn new_node<P: Process>(index: usize, plan: &Plan, map: &MonMap, rng: &mut ChaCha8Rng) -> Node<P> {
    let clock = Clock {
        offset_ns: rng.random_range(0..1_000_000_000_000),
        drift_ppm: rng.random_range(-plan.drift_ppm..=plan.drift_ppm),
        wall_ms: if rng.random_bool(0.8) { 0 } else { rng.random_range(-60_000..60_000) },
    };
    let node = Node::new(index, clock);
    let mkfs: Transaction = P::mkfs(map);
    // A new memory store takes any write.
    let _done = node.store.apply(&[mkfs], true);
    node
}

#[cfg(test)]
mod tests {
    use mon_core::quorum::ConsensusCommand;

    use super::*;
    use crate::Registers;

    /// Regression: a `quorum exit` that arrived after the later `quorum enter` left a monitor out permanently (seed
    /// 434).
    #[test]
    fn commands_arrive_in_the_order_sent() {
        let mut world = World::<Registers>::new(Plan::from_seed(434, 10), false);
        let given: Vec<u64> = (0..20)
            .flat_map(|_| [ConsensusCommand::QuorumExit, ConsensusCommand::QuorumEnter])
            .map(|order| world.send_request(0, Request::Consensus(order)))
            .collect();
        let arriving: Vec<u64> = std::iter::from_fn(|| world.event_queue.take_next())
            .filter_map(|(_, event)| match event {
                SimEvent::Request { id, .. } => Some(id),
                _ => None,
            })
            .collect();
        assert_eq!(arriving, given);
    }
}

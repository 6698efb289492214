//! Applies the effects of a simulated process.

use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::{Effect, Level};
use mon_core::event::Event;

use super::{SimEvent, World};
use crate::node::name;
use crate::plan::Micros;
use crate::process::Process;

/// Range of a background job's duration: long enough for an election to happen meanwhile.
const JOB_MICROS: Micros = (10, 200_000);

/// The driver that connects one process to the world.
pub(super) struct NodeDriver<'a, P> {
    world: &'a mut World<P>,
    node: usize,
    incarnation: u64,
}

impl<P: Process> Driver for NodeDriver<'_, P> {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        let machine = &mut self.world.nodes[self.node];
        Some(&mut machine.process.as_mut().filter(|_| machine.incarnation == self.incarnation)?.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        let machine = &mut self.world.nodes[self.node];
        let Some(process) = &mut machine.process else { return Vec::new() };
        process.core.handle(machine.clock.at(self.world.now), &machine.store, event);
        process.core.effects()
    }

    fn execute_effect(&mut self, effect: Effect) {
        self.world.apply_effect(self.node, effect);
    }
}

impl<P: Process> World<P> {
    /// Lets a process act, and checks the invariants afterwards.
    pub(super) fn turn(&mut self, node: usize, act: impl FnOnce(&mut NodeDriver<'_, P>)) {
        self.events += 1;
        self.detect_storm();
        let life = self.nodes[node].incarnation;
        act(&mut NodeDriver { world: self, node, incarnation: life });
        self.check(|invariants, nodes| invariants.after_event(nodes, node));
        self.schedule_wake(node);
        self.probe_daemons();
    }

    fn apply_effect(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Persist { id, transaction, sync } => self.write(node, id, transaction, sync),
            Effect::Compute(job) => {
                let result = job.run(&self.nodes[node].store);
                let (life, event) = (self.nodes[node].incarnation, Box::new(Event::Computed(result)));
                let at = self.now + self.random_duration(JOB_MICROS);
                self.schedule(at, SimEvent::Session { node, incarnation: life, event });
            }
            Effect::Send { to, message, .. } => {
                // Messages from a process to itself are dropped, as in the daemon.
                let other = |other: &usize| *other != node && self.nodes[*other].identity.addrs == to;
                if let Some(to) = (0..self.nodes.len()).find(other) {
                    self.check(|invariants, nodes| invariants.sent(nodes, (node, to), &message));
                    self.send(node, to, message);
                }
            }
            Effect::RenewPeer { peer } => {
                if let Some(peer) = (0..self.nodes.len()).find(|n| self.nodes[*n].identity.addrs == peer) {
                    self.drop_session(node, peer);
                    self.keep_session(node, peer);
                }
            }
            Effect::Peers { peers, .. } => {
                for other in (0..self.nodes.len()).filter(|other| *other != node) {
                    if !peers.contains(&self.nodes[other].identity.addrs) {
                        self.drop_session(node, other);
                    }
                    if peers.contains(&self.nodes[other].identity.addrs) {
                        self.keep_session(node, other);
                    }
                }
            }
            Effect::AdminReply { request, reply } => {
                self.check(|invariants, nodes| invariants.answered(nodes, node, request.0, reply.code));
                let at = self.now + self.random_duration(self.plan.latencies.delay);
                self.schedule(at, SimEvent::Reply { id: request.0, reply: Box::new(reply) });
            }
            Effect::ProbeLeases(probes) => self.probe_leases(node, &probes),
            Effect::WatchDaemons(watch) => self.watch_daemons(node, &watch),
            Effect::Halt(halt) => self.halted(node, halt),
            Effect::Log(level, text) => {
                self.check_death(node, &text);
                self.trace.mix_bytes(text.as_bytes());
                if level != Level::Debug || self.trace.is_readable() {
                    self.trace.line(self.now, || format!("{} {level:?}: {text}", name(node)));
                }
            }
            Effect::KvChanged(versions) => {
                let changes: Vec<_> = versions.iter().flat_map(|version| version.changes("")).collect();
                self.check(|invariants, nodes| invariants.notified_watchers(nodes, node, &changes));
            }
            Effect::Reply { .. } | Effect::CloseSession { .. } | Effect::GlobalId { .. } => {
                self.reply(node, effect);
            }
            Effect::ProcessCommand { .. }
            | Effect::KeepCopy
            | Effect::RequireFeatures(_)
            | Effect::WatchHosts(_)
            | Effect::ClientTimeout { .. }
            | Effect::Mgr(_)
            | Effect::PublishAuth(_)
            | Effect::PublishStatus(_)
            | Effect::PublishOptions(_)
            | Effect::ClusterLog(_) => {}
        }
    }
}

//! Requests of sessionless clients, sent through the admin socket of any process.

use mon_core::driver::Driver;
use mon_core::event::RequestId;

use super::{SimEvent, World};
use crate::node::name;
use crate::process::{Process, Request};

impl<P: Process> World<P> {
    pub(super) fn deliver_request(&mut self, node: usize, life: u64, id: u64, request: Request) {
        let now = self.nodes[node].clock.at(self.now);
        let machine = &mut self.nodes[node];
        if machine.incarnation != life || machine.paused {
            return;
        }
        if machine.process.is_none() {
            return;
        }
        self.trace.line(self.now, || format!("{} receives request ({id}): {request:?}", name(node)));
        if let Err(violation) = self.invariants.requested(&self.nodes, node, id, &request) {
            self.violate(violation.invariant, violation.what);
        }
        let machine = &mut self.nodes[node];
        let Some(process) = &mut machine.process else { return };
        process.core.handle_request(now, &machine.store, RequestId(id), request);
        let effects = process.core.effects();
        self.turn(node, |driver| driver.dispatch(effects));
    }

    pub(super) fn deliver_reply(&mut self, id: u64, reply: &mon_core::effect::CommandReply) {
        if self.command_checks.handle_reply(id, reply) {
            self.trace.line(self.now, || format!("answer ({id}): {} {}", reply.code, reply.message));
            return;
        }
        let Some(operation) = self.clients.open(id).copied() else { return };
        let outcome = P::outcome(operation.action, reply);
        self.trace.line(self.now, || format!("answer ({id}): {outcome:?}"));
        self.trace.mix(id);
        if let Some(client) = self.clients.handle_reply(id, self.now, outcome) {
            let rest = self.plan.think_time_max.as_micros() as u64;
            let at = self.now + self.random_duration((0, rest));
            self.schedule(at, SimEvent::Client { client, after: 0 });
        }
    }

    pub(super) fn client_turn(&mut self, client: usize, after: u64) {
        if after > 0 && self.clients.open(after).is_none() {
            return;
        }
        if self.faults_ended {
            return;
        }
        self.next_request += 1;
        let id = self.next_request;
        let (leader, count) = (self.leader(), self.nodes.len());
        let (node, key, action) = self.clients.begin(client, id, self.now, count, leader, &mut self.rng);
        let (life, at) =
            (self.nodes[node].incarnation, self.now + self.random_duration(self.plan.latencies.delay));
        let request = Box::new(Request::Client(key, action));
        self.schedule(at, SimEvent::Request { node, incarnation: life, id, request });
        // After this time the client continues, and its request remains open.
        let at = self.now + self.random_duration((200_000, 3_000_000));
        self.schedule(at, SimEvent::Client { client, after: id });
    }
}

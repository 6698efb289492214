//! The events in the world's queue, and their dispatch.

use mon_core::event::{Event, SessionId};
use mon_types::message::Envelope;

use super::faults::Repair;
use super::{World, users};
use crate::fault::Fault;
use crate::process::{Process, Request};

#[derive(Debug)]
pub(super) enum SimEvent {
    /// A timer of a process may be due.
    Wake { node: usize, incarnation: u64 },
    /// The disk may be done with a write.
    Disk { node: usize, incarnation: u64 },
    /// A message reaches its receiver.
    Arrives { from: usize, to: usize, number: u64, message: Box<Envelope> },
    /// A session change or a finished job reaches a process.
    Session { node: usize, incarnation: u64, event: Box<Event> },
    /// A process tries to connect.
    Connect { from: usize, to: usize },
    /// A request reaches a process.
    Request { node: usize, incarnation: u64, id: u64, request: Box<Request> },
    /// A reply reaches a client.
    Reply { id: u64, reply: Box<mon_core::effect::CommandReply> },
    /// A client's next operation, unless it was rescheduled.
    Client { client: usize, after: u64 },
    /// A user's next operation, unless it was rescheduled.
    User { user: usize, turn: u64 },
    /// A message reaches a user.
    ToUser { user: usize, session: SessionId, delivery: Box<users::Delivery> },
    /// A greedy client connects.
    Crowd { client: u64 },
    /// A daemon's once-a-second tick.
    Daemon { host: usize },
    /// A message reaches a daemon.
    ToDaemon { session: SessionId, delivery: Box<users::Delivery> },
    /// A session's timer may be due.
    WireTimer { node: usize, peer: usize, incarnation: u64 },
    /// A new connection reaches the other process.
    WireCall { from: usize, to: usize, incarnation: u64, attempt: u64 },
    /// A handshake may have taken too long.
    WireStall { line: u64 },
    /// Bytes arrive at one end of a connection.
    WireArrival { line: u64, end: usize },
    /// A fault begins.
    Fault(Box<Fault>),
    /// A fault ends.
    Repair(Repair),
}

impl<P: Process> World<P> {
    /// Handles the next event. Returns false if there is none.
    pub fn step(&mut self) -> bool {
        let Some((at, event)) = self.event_queue.take_next() else { return false };
        self.now = self.now.max(at);
        match event {
            SimEvent::Wake { node, incarnation: life } => self.wake(node, life),
            SimEvent::Disk { node, incarnation: life } => self.disk_done(node, life),
            SimEvent::Arrives { from, to, number, message } => self.arrives(from, to, number, message),
            SimEvent::Session { node, incarnation: life, event } => {
                if self.nodes[node].incarnation == life {
                    self.feed(node, *event);
                }
            }
            SimEvent::Connect { from, to } => self.connect(from, to),
            SimEvent::Request { node, incarnation: life, id, request } => {
                self.deliver_request(node, life, id, *request)
            }
            SimEvent::Reply { id, reply } => self.deliver_reply(id, &reply),
            SimEvent::Client { client, after } => self.client_turn(client, after),
            SimEvent::User { user, turn } => self.user_turn(user, turn),
            SimEvent::ToUser { user, session, delivery: word } => self.deliver_to_user(user, session, *word),
            SimEvent::Crowd { client } => self.crowd_turn(client),
            SimEvent::Daemon { host } => self.daemon_turn(host),
            SimEvent::ToDaemon { session, delivery: word } => self.deliver_to_daemon(session, *word),
            SimEvent::WireTimer { node, peer, incarnation: life } => self.wire_timer(node, peer, life),
            SimEvent::WireCall { from, to, incarnation: life, attempt } => {
                self.wire_call(from, to, life, attempt)
            }
            SimEvent::WireStall { line } => self.wire_stall(line),
            SimEvent::WireArrival { line, end } => self.wire_arrival(line, end),
            SimEvent::Fault(fault) => self.handle_fault(*fault),
            SimEvent::Repair(repair) => self.repair(repair),
        }
        true
    }
}

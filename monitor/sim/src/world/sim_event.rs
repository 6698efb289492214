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
    Wake { node: usize, life: u64 },
    /// The disk may be done with a write.
    Disk { node: usize, life: u64 },
    /// A message reaches its receiver.
    Arrives { from: usize, to: usize, number: u64, message: Box<Envelope> },
    /// A session change or a finished job reaches a process.
    Session { node: usize, life: u64, event: Box<Event> },
    /// A process tries to connect.
    Connect { from: usize, to: usize },
    /// A request reaches a process.
    Asked { node: usize, life: u64, id: u64, request: Box<Request> },
    /// A reply reaches a client.
    Answered { id: u64, reply: Box<mon_core::effect::CommandReply> },
    /// A client's next operation, unless it was rescheduled.
    Client { client: usize, after: u64 },
    /// A user's next operation, unless it was rescheduled.
    User { user: usize, turn: u64 },
    /// A message reaches a user.
    ToUser { user: usize, session: SessionId, word: Box<users::Word> },
    /// A daemon's once-a-second tick.
    Daemon { host: usize },
    /// A message reaches a daemon.
    ToDaemon { session: SessionId, word: Box<users::Word> },
    /// A session's timer may be due.
    WireTimer { node: usize, peer: usize, life: u64 },
    /// A new connection reaches the other process.
    WireCall { from: usize, to: usize, life: u64, attempt: u64 },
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
        let Some((at, event)) = self.agenda.take_next() else { return false };
        self.now = self.now.max(at);
        match event {
            SimEvent::Wake { node, life } => self.wake(node, life),
            SimEvent::Disk { node, life } => self.disk_done(node, life),
            SimEvent::Arrives { from, to, number, message } => self.arrives(from, to, number, message),
            SimEvent::Session { node, life, event } => {
                if self.nodes[node].life == life {
                    self.feed(node, *event);
                }
            }
            SimEvent::Connect { from, to } => self.connect(from, to),
            SimEvent::Asked { node, life, id, request } => self.asked(node, life, id, *request),
            SimEvent::Answered { id, reply } => self.answered(id, &reply),
            SimEvent::Client { client, after } => self.client(client, after),
            SimEvent::User { user, turn } => self.user_turn(user, turn),
            SimEvent::ToUser { user, session, word } => self.reaches_user(user, session, *word),
            SimEvent::Daemon { host } => self.daemon_turn(host),
            SimEvent::ToDaemon { session, word } => self.reaches_daemon(session, *word),
            SimEvent::WireTimer { node, peer, life } => self.wire_timer(node, peer, life),
            SimEvent::WireCall { from, to, life, attempt } => self.wire_call(from, to, life, attempt),
            SimEvent::WireStall { line } => self.wire_stall(line),
            SimEvent::WireArrival { line, end } => self.wire_arrival(line, end),
            SimEvent::Fault(fault) => self.inflict(*fault),
            SimEvent::Repair(repair) => self.repair(repair),
        }
        true
    }
}

//! Sessions and messages between processes, without frames.

use std::time::Duration;

use mon_core::event::Event;
use mon_types::message::Envelope;
use rand::RngExt;

use super::{SimEvent, World};
use crate::net::pair;
use crate::node::name;
use crate::process::Process;

/// Retry interval of a refused connection.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How long it takes until a connection is refused.
const DIAL: Duration = Duration::from_micros(300);

/// How long a connection survives without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);

impl<P: Process> World<P> {
    pub(super) fn send(&mut self, from: usize, to: usize, message: Box<Envelope>) {
        if self.wire.is_some() {
            return self.wire_send(from, to, &message);
        }
        let message = match self.plan.as_bytes {
            true => match Envelope::decode(&message.to_raw()) {
                Ok(decoded) => Box::new(decoded),
                Err(error) => {
                    let kind = message.message.kind();
                    return self.violate("encoding", format!("message {kind} does not decode: {error}"));
                }
            },
            false => message,
        };
        if !self.net.is_up(from, to) {
            self.net.held.entry((from, to)).or_default().push_back(message);
            self.try_connect(from, to);
            return;
        }
        self.transmit(from, to, message);
    }

    fn transmit(&mut self, from: usize, to: usize, message: Box<Envelope>) {
        let link = (from, to);
        if !self.net.passes(link) || self.net.held.contains_key(&link) {
            return self.hold(link, message);
        }
        let mut delay = self.random_duration(self.plan.latencies.delay);
        delay += self.net.clogged.get(&link).copied().unwrap_or_default();
        let last = self.net.arrival.entry(link).or_default();
        let at = (self.now + delay).max(*last);
        *last = at;
        let number = self.net.generation(link);
        self.schedule(at, SimEvent::Arrives { from, to, number, message });
    }

    pub(super) fn arrives(&mut self, from: usize, to: usize, number: u64, message: Box<Envelope>) {
        let link = (from, to);
        if self.net.generation(link) != number {
            return;
        }
        if !self.net.passes(link) {
            return self.hold(link, message);
        }
        let peer = self.nodes[from].identity.addrs.clone();
        self.feed(to, Event::PeerMessage { peer, message });
    }

    /// Holds a message on a cut link. Both ends time out a connection that makes no progress, and its messages are
    /// lost.
    fn hold(&mut self, link: (usize, usize), message: Box<Envelope>) {
        let (from, to) = link;
        self.net.held.entry(link).or_default().push_back(message);
        let since = *self.net.stuck.entry(link).or_insert(self.now);
        if self.now > since + STALL_TIMEOUT {
            self.net.close(from, to);
            self.notify_down(from, to);
            self.notify_down(to, from);
        }
    }

    /// Sends the messages that a cut link has held.
    pub(super) fn release(&mut self, from: usize, to: usize) {
        if self.wire.is_some() {
            return self.wire_release(from, to);
        }
        if !self.net.is_up(from, to) {
            self.try_connect(from, to);
            return;
        }
        self.net.stuck.remove(&(from, to));
        for message in self.net.held.remove(&(from, to)).unwrap_or_default() {
            self.transmit(from, to, message);
        }
    }

    /// Keeps a session between two processes, even without messages.
    pub(super) fn keep_session(&mut self, node: usize, peer: usize) {
        match self.wire {
            Some(_) => self.wire_keep(node, peer),
            None => self.try_connect(node, peer),
        }
    }

    /// Whether two processes have a working session.
    pub(super) fn has_session(&self, a: usize, b: usize) -> bool {
        self.wire.as_ref().map_or_else(|| self.net.is_up(a, b), |wire| wire.is_up(a, b))
    }

    /// Starts to connect, unless that is already in progress.
    pub(super) fn try_connect(&mut self, from: usize, to: usize) {
        // Real sessions do this themselves.
        if self.wire.is_some() || self.net.is_up(from, to) || !self.net.connecting.insert(pair(from, to)) {
            return;
        }
        let at = self.now + self.random_duration(self.plan.latencies.delay) * 3;
        self.schedule(at, SimEvent::Connect { from, to });
    }

    pub(super) fn connect(&mut self, from: usize, to: usize) {
        if !self.net.connecting.remove(&pair(from, to)) || self.net.is_up(from, to) {
            return;
        }
        let alive = |node: usize| self.nodes[node].process.is_some();
        if !self.net.passes_both_ways(from, to) || !alive(from) && !alive(to) {
            return; // It is retried when the link is restored or a process starts.
        }
        if alive(from) && alive(to) {
            self.establish(from, to);
            return;
        }
        let (one, dead) = if alive(from) { (from, to) } else { (to, from) };
        self.notify_down(one, dead);
        if self.net.held.contains_key(&(one, dead)) {
            self.net.connecting.insert(pair(from, to));
            self.schedule(self.now + RETRY_INTERVAL, SimEvent::Connect { from: one, to: dead });
        }
    }

    /// Opens a session. Waiting messages are either sent, or lost with the earlier session.
    fn establish(&mut self, a: usize, b: usize) {
        let kept: Vec<_> = [(a, b), (b, a)].map(|link| (link, self.net.held.remove(&link))).into();
        self.net.open(a, b);
        self.trace.line(self.now, || format!("session {} - {}", name(a), name(b)));
        for (node, peer) in [(a, b), (b, a)] {
            let features = self.nodes[peer].identity.features.0;
            let peer = self.nodes[peer].identity.addrs.clone();
            self.feed(node, Event::PeerConnected { peer, features });
        }
        for ((from, to), messages) in kept {
            if self.rng.random_bool(0.5) {
                for message in messages.unwrap_or_default() {
                    self.send(from, to, message);
                }
            }
        }
    }

    /// Closes a session from one side. The other side sees it close.
    pub(super) fn drop_session(&mut self, node: usize, peer: usize) {
        if self.wire.is_some() {
            return self.wire_drop(node, peer);
        }
        let under_way = self.net.connecting.contains(&pair(node, peer));
        let was_up = self.net.close(node, peer);
        if under_way {
            // The other side may be connecting, and keeps trying.
            self.net.connecting.insert(pair(node, peer));
        }
        if was_up && self.net.passes((node, peer)) {
            self.notify_down(peer, node);
        }
    }

    /// Resets the session between two running processes.
    pub(super) fn reset_session(&mut self, a: usize, b: usize) {
        if self.wire.is_some() {
            return self.wire_break(a, b);
        }
        // Messages that are waiting for a session are not affected.
        if self.net.is_up(a, b) {
            self.net.close(a, b);
            self.try_connect(a, b);
        }
    }

    /// Notifies a process that a peer is unreachable or has exited.
    pub(super) fn notify_down(&mut self, node: usize, peer: usize) {
        let refused = self.nodes[peer].process.is_none() && self.net.passes_both_ways(node, peer);
        self.notify_closed(node, peer, &[refused]);
    }

    /// Notifies a process of a closed connection. A second entry in `refused` is the result of a reconnect attempt.
    fn notify_closed(&mut self, node: usize, peer: usize, refused: &[bool]) {
        let life = self.nodes[node].incarnation;
        let mut at = self.now + self.random_duration(self.plan.latencies.delay);
        for refused in refused {
            let event = Event::PeerDown { peer: self.nodes[peer].identity.addrs.clone(), refused: *refused };
            self.schedule(at, SimEvent::Session { node, incarnation: life, event: Box::new(event) });
            at += DIAL;
        }
    }

    /// Closes the connections of a process that has exited. Messages already sent still arrive.
    pub(super) fn process_gone(&mut self, node: usize, power_cut: bool) {
        self.close_user_sessions(node);
        if self.wire.is_some() {
            return self.wire_gone(node, power_cut);
        }
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            if !self.net.is_up(node, other) {
                continue;
            }
            if self.rng.random_bool(0.5) {
                self.net.sever((node, other));
            }
            let number = self.net.generation((node, other));
            self.net.close(node, other);
            if self.net.passes((node, other)) {
                // A machine without power does not refuse connections.
                let refused = self.net.passes_both_ways(other, node) && !power_cut;
                self.notify_closed(other, node, if refused { &[false, true] } else { &[false] });
            }
            // What is on the wire arrives before the end of the stream.
            self.keep_arriving(node, other, number);
        }
    }

    fn keep_arriving(&mut self, from: usize, to: usize, number: u64) {
        let current = self.net.generation((from, to));
        for event in self.event_queue.all_mut() {
            if let SimEvent::Arrives { from: f, to: t, number: n, .. } = event
                && (*f, *t, *n) == (from, to, number)
            {
                *n = current;
            }
        }
    }
}

//! Fault injection: killing, pausing and resuming processes, and cutting and restoring links.

use std::time::Duration;

use mon_core::event::Event;
use rand::RngExt;

use super::{Cluster, Item, ms, pair};
use crate::node::addrs;

impl Cluster {
    /// Kills the process. Peers see the connection close, unless they are partitioned.
    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node].kill();
        self.after_death(node);
    }

    /// Simulates a power loss, which drops some writes that were not fsynced.
    pub(crate) fn crash(&mut self, node: usize) {
        let kept = self.rng.random_range(0..4);
        self.nodes[node].crash(kept);
        self.after_death(node);
    }

    pub(super) fn after_death(&mut self, node: usize) {
        for other in 0..self.nodes.len() {
            if other == node {
                continue;
            }
            *self.links.entry(pair(node, other)).or_default() += 1;
            self.held.remove(&(other, node));
            self.held.remove(&(node, other));
            if self.nodes[other].is_running() && !self.is_cut(node, other) {
                let life = self.nodes[other].incarnation;
                let at = self.time + self.random_duration((100, 1000));
                let event = Event::PeerDown { peer: addrs(node), refused: false };
                self.push(at, Item::Session { node: other, incarnation: life, event });
                self.dial_dead_node(other, node, at - self.time + Duration::from_micros(300));
            }
        }
    }

    /// Schedules connection attempts to a dead process, until either side restarts.
    pub(super) fn dial_dead_node(&mut self, node: usize, dead: usize, after: Duration) {
        let life = self.nodes[node].incarnation;
        self.push(self.time + after, Item::Dial { node, incarnation: life, dead, pause: ms(50) });
    }

    pub(crate) fn pause(&mut self, node: usize) {
        self.nodes[node].paused = true;
    }

    pub(crate) fn resume(&mut self, node: usize) {
        self.nodes[node].paused = false;
        let life = self.nodes[node].incarnation;
        // The deadline is long past: a process that wakes sees its timer and its sockets in any order.
        if self.rng.random_bool(0.5) {
            self.feed(node, Event::Deadline);
        }
        for event in std::mem::take(&mut self.nodes[node].inbox) {
            self.feed(node, event);
        }
        if !self.nodes[node].disk.is_empty() {
            self.push(self.time, Item::Disk { node, incarnation: life });
        }
        self.push(self.time, Item::Wake { node, incarnation: life });
    }

    pub(crate) fn is_cut(&self, a: usize, b: usize) -> bool {
        self.cut.contains(&pair(a, b))
    }

    pub(crate) fn cut(&mut self, a: usize, b: usize) {
        self.cut.insert(pair(a, b));
    }

    pub(crate) fn isolate(&mut self, node: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            self.cut(node, other);
        }
    }

    /// Restores a link without a reset, so the held messages arrive.
    pub(crate) fn restore_link(&mut self, a: usize, b: usize) {
        self.cut.remove(&pair(a, b));
        self.deliver_held(a, b);
    }

    fn deliver_held(&mut self, a: usize, b: usize) {
        for (from, to) in [(a, b), (b, a)] {
            for message in self.held.remove(&(from, to)).unwrap_or_default() {
                self.transmit(from, to, message);
            }
        }
    }

    pub(crate) fn heal(&mut self) {
        for (a, b) in std::mem::take(&mut self.cut) {
            if self.nodes[a].is_running() && self.nodes[b].is_running() {
                if self.rng.random_bool(0.5) {
                    self.connect(a, b);
                    continue;
                }
                self.deliver_held(a, b);
            } else {
                for (node, dead) in [(a, b), (b, a)] {
                    if self.nodes[node].is_running() && !self.nodes[dead].is_running() {
                        self.dial_dead_node(node, dead, ms(1));
                    }
                }
            }
        }
    }
}

//! The network between machines. Sessions between monitors are lossless and ordered, like those of msgr2. Messages
//! on a cut link arrive later, unless the session is replaced. Then they are lost, and both ends are notified.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mon_types::message::Envelope;

/// A directed link from one machine to another.
pub type Link = (usize, usize);

/// The state of all links and sessions.
#[derive(Debug, Default)]
pub struct Net {
    /// Links that are cut, with the number of faults that cut them.
    cut: BTreeMap<Link, u32>,
    /// Extra delay of slow links.
    pub clogged: BTreeMap<Link, Duration>,
    /// Pairs with a session, the lower index first.
    up: BTreeSet<Link>,
    /// Pairs that are establishing a session.
    pub connecting: BTreeSet<Link>,
    /// Session generation of each link. Messages of an earlier generation never arrive.
    generation: BTreeMap<Link, u64>,
    /// When the last message on each link arrives, as messages do not overtake each other.
    pub arrival: BTreeMap<Link, Duration>,
    /// Messages that wait for a cut link or for a session, in order.
    pub held: BTreeMap<Link, VecDeque<Box<Envelope>>>,
    /// Since when messages of an open session wait.
    pub stuck: BTreeMap<Link, Duration>,
}

/// Returns the key for both directions between two machines.
#[must_use]
pub fn pair(a: usize, b: usize) -> Link {
    (a.min(b), a.max(b))
}

impl Net {
    /// Cuts a link.
    pub fn cut(&mut self, link: Link) {
        *self.cut.entry(link).or_default() += 1;
    }

    /// Undoes one cut of a link. Returns whether the link is now open.
    pub fn restore(&mut self, link: Link) -> bool {
        match self.cut.get_mut(&link) {
            Some(count) if *count > 1 => {
                *count -= 1;
                false
            }
            Some(_) => {
                self.cut.remove(&link);
                true
            }
            None => true,
        }
    }

    /// Undoes all cuts; returns the links that pass again.
    pub fn restore_all(&mut self) -> Vec<Link> {
        self.clogged.clear();
        std::mem::take(&mut self.cut).into_keys().collect()
    }

    /// Whether messages pass.
    #[must_use]
    pub fn passes(&self, link: Link) -> bool {
        !self.cut.contains_key(&link)
    }

    /// Whether messages pass in both directions, which a new session requires.
    #[must_use]
    pub fn passes_both_ways(&self, a: usize, b: usize) -> bool {
        self.passes((a, b)) && self.passes((b, a))
    }

    /// Whether a session is established.
    #[must_use]
    pub fn is_up(&self, a: usize, b: usize) -> bool {
        self.up.contains(&pair(a, b))
    }

    /// Returns the session generation of a link.
    #[must_use]
    pub fn generation(&self, link: Link) -> u64 {
        self.generation.get(&link).copied().unwrap_or(0)
    }

    /// Opens a new session. Messages in flight in the old one are lost.
    pub fn open(&mut self, a: usize, b: usize) {
        self.close(a, b);
        self.up.insert(pair(a, b));
    }

    /// Closes the session on both links. Returns whether there was one.
    pub fn close(&mut self, a: usize, b: usize) -> bool {
        for link in [(a, b), (b, a)] {
            self.sever(link);
        }
        self.connecting.remove(&pair(a, b));
        self.up.remove(&pair(a, b))
    }

    /// Drops the messages in flight on a link.
    pub fn sever(&mut self, link: Link) {
        *self.generation.entry(link).or_default() += 1;
        self.held.remove(&link);
        self.stuck.remove(&link);
        // The dropped messages must not delay later ones.
        self.arrival.remove(&link);
    }
}

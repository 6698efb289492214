//! Limits how many old OSD maps are read from the store in one turn of the event loop.
//!
//! A rack that returns after an outage needs thousands of maps for each of its OSDs. Subscribers beyond the limit
//! wait in a queue, so that heartbeats and commands are handled in between.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use mon_types::message::Message;

use crate::event::SessionId;

/// The limits of one turn. The last subscriber's messages may exceed them.
const MAPS_MAX: usize = 160;
const BYTES_MAX: usize = 4 << 20;
/// Time from the start of one turn until the next.
const TURN: Duration = Duration::from_millis(1);

#[derive(Debug, Clone, Default)]
pub(super) struct OldMaps {
    turn_end: Duration,
    /// The maps and bytes that were read in this turn.
    maps: usize,
    bytes: usize,
    /// The subscribers that wait, in order, and the same as a set.
    queue: VecDeque<SessionId>,
    queued: BTreeSet<SessionId>,
}

impl OldMaps {
    /// Whether old maps may be read now for a session that is not queued.
    pub(super) fn may_read(&self, now: Duration) -> bool {
        self.queue.is_empty() && self.has_budget(now)
    }

    pub(super) fn enqueue(&mut self, session: SessionId) {
        if self.queued.insert(session) {
            self.queue.push_back(session);
        }
    }

    /// Returns the next subscriber, unless this turn's limit is reached.
    pub(super) fn dequeue(&mut self, now: Duration) -> Option<SessionId> {
        let has_budget = self.has_budget(now);
        let session = self.queue.pop_front_if(|_| has_budget)?;
        self.queued.remove(&session);
        Some(session)
    }

    /// Counts the maps of a message against this turn's limit.
    pub(super) fn record(&mut self, now: Duration, message: &Message) {
        let Message::OsdMap(message) = message else { return };
        if now >= self.turn_end {
            (self.turn_end, self.maps, self.bytes) = (now + TURN, 0, 0);
        }
        for map in message.maps.values().chain(message.incremental_maps.values()) {
            self.maps += 1;
            self.bytes += map.len();
        }
    }

    /// Returns the start of the next turn, if subscribers or `MMonGetOSDMap` requests wait for it.
    pub(super) fn deadline(&self, has_requests: bool) -> Option<Duration> {
        (has_requests || !self.queue.is_empty()).then_some(self.turn_end)
    }

    pub(super) fn has_budget(&self, now: Duration) -> bool {
        now >= self.turn_end || (self.maps < MAPS_MAX && self.bytes < BYTES_MAX)
    }
}

//! The leader's writes that wait for the next value.

use std::collections::VecDeque;

use mon_types::message::Message;

use super::fair_queue::{FairQueue, Lane};
use super::operation::Operation;

/// Requesters take turns, and the writes of each keep their order.
#[derive(Debug, Default)]
pub(super) struct WriteQueue {
    /// MDS, manager and gateway beacons go first. Behind a backlog, a healthy daemon's grace period would end.
    beacons: VecDeque<Operation>,
    /// Writes whose turn has come, but which were not proposed.
    returned: VecDeque<Operation>,
    others: FairQueue<Operation>,
}

impl WriteQueue {
    pub(super) fn push(&mut self, operation: Operation) {
        match is_beacon(&operation) {
            true => self.beacons.push_back(operation),
            false => self.others.push(Lane::of(&operation.requester), operation),
        }
    }

    pub(super) fn pop(&mut self) -> Option<Operation> {
        self.beacons.pop_front().or_else(|| self.returned.pop_front()).or_else(|| self.others.pop())
    }

    /// Undoes [`WriteQueue::pop`].
    pub(super) fn put_back(&mut self, operation: Operation) {
        match is_beacon(&operation) {
            true => self.beacons.push_front(operation),
            false => self.returned.push_front(operation),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.beacons.len() + self.returned.len() + self.others.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Operation> {
        self.beacons.iter().chain(&self.returned).chain(self.others.iter())
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Operation> {
        self.beacons.drain(..).chain(self.returned.drain(..)).chain(self.others.take_all())
    }
}

fn is_beacon(operation: &Operation) -> bool {
    matches!(operation.message, Message::MdsBeacon(_) | Message::MgrBeacon(_) | Message::GatewayBeacon(_))
}

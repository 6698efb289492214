//! The leader's writes that wait for the next value.

use mon_types::message::Message;

use super::fair_queue::{FairQueue, Lane};
use super::operation::Operation;

/// Requesters take turns, and the writes of each keep their order.
#[derive(Debug, Default)]
pub(super) struct WriteQueue {
    /// MDS, manager and gateway beacons go first. Behind a backlog, a healthy daemon's grace period would end.
    beacons: FairQueue<Operation>,
    others: FairQueue<Operation>,
}

impl WriteQueue {
    pub(super) fn push(&mut self, operation: Operation) {
        self.queue_of(&operation).push(Lane::of(&operation.requester), operation);
    }

    pub(super) fn pop(&mut self) -> Option<Operation> {
        self.beacons.pop().or_else(|| self.others.pop())
    }

    /// Undoes [`WriteQueue::pop`], and ends all deferrals.
    pub(super) fn put_back(&mut self, operation: Operation) {
        self.resume();
        self.queue_of(&operation).put_back(Lane::of(&operation.requester), operation);
    }

    /// Holds back a popped write, and the later ones of its requester, until [`WriteQueue::resume`].
    pub(super) fn defer(&mut self, operation: Operation) {
        self.queue_of(&operation).defer(Lane::of(&operation.requester), operation);
    }

    pub(super) fn resume(&mut self) {
        self.beacons.resume();
        self.others.resume();
    }

    /// Returns whether [`WriteQueue::pop`] has a write.
    pub(super) fn has_turn(&self) -> bool {
        self.beacons.has_turn() || self.others.has_turn()
    }

    pub(super) fn len(&self) -> usize {
        self.beacons.len() + self.others.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Operation> {
        self.beacons.iter().chain(self.others.iter())
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Operation> {
        self.beacons.take_all().chain(self.others.take_all())
    }

    fn queue_of(&mut self, operation: &Operation) -> &mut FairQueue<Operation> {
        if is_beacon(operation) { &mut self.beacons } else { &mut self.others }
    }
}

pub(super) fn is_beacon(operation: &Operation) -> bool {
    matches!(operation.message, Message::MdsBeacon(_) | Message::MgrBeacon(_) | Message::GatewayBeacon(_))
}

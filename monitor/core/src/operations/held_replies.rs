//! Holds the replies to writes until the commits before them are applied and sent to subscribers.
//!
//! ceph-mon applies a commit before it reads the next message, so a client gets the update that its command caused
//! before the reply. The manager relies on that: a late `MKVData` would overwrite a newer value in its cache
//! (`ActivePyModules::set_store`). Here a commit becomes visible only after the peon's own accept is on disk, and a
//! peon may lack the value altogether. So a moncluster leader puts its last committed version into the `tid` of each
//! `Route`, which ceph-mon leaves 0 and ignores. On any member, a large update takes a job or several turns.

use mon_types::id::Version;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::service::request::Answer;

/// How far this monitor is in the Paxos log.
#[derive(Debug, Clone, Copy, Default)]
pub struct LogPosition {
    /// The newest version that is known to be chosen.
    pub committed: Version,
    /// The newest version that the services have loaded.
    pub applied: Version,
}

/// A reply that waits for a version.
#[derive(Debug)]
pub(super) struct HeldReply {
    version: Version,
    pub(super) operation: Box<Operation>,
    answer: Answer,
}

impl Operations {
    /// Records how far this monitor is in the Paxos log.
    pub fn set_log_position(&mut self, position: LogPosition) {
        self.log_position = position;
    }

    /// Delivers a reply of the leader once `leader_version` is applied, and every commit that arrived before it.
    pub(super) fn relay(
        &mut self,
        cx: &mut Cx<'_>,
        operation: Box<Operation>,
        answer: Answer,
        leader_version: Version,
    ) {
        let version = leader_version.max(self.log_position.committed);
        let reply = HeldReply { version, operation, answer };
        if self.held_replies.is_empty() && self.is_releasable(&reply) {
            self.deliver(cx, &reply.operation, reply.answer);
        } else {
            self.held_replies.push(reply);
        }
    }

    /// Delivers a reply of this monitor, after the updates that its client still waits for.
    pub(super) fn deliver_after_updates(&mut self, cx: &mut Cx<'_>, operation: Operation, answer: Answer) {
        if self.awaits_update(&operation) {
            self.held_replies.push(HeldReply { version: Version(0), operation: operation.into(), answer });
        } else {
            self.deliver(cx, &operation, answer);
        }
    }

    fn awaits_update(&self, operation: &Operation) -> bool {
        matches!(operation.origin, Origin::Client(session) if self.is_update_postponed(session))
    }

    /// Delivers the held replies that no longer have to wait, in order.
    pub fn release_replies(&mut self, cx: &mut Cx<'_>) {
        for reply in std::mem::take(&mut self.held_replies) {
            if self.is_releasable(&reply) {
                self.deliver(cx, &reply.operation, reply.answer);
            } else if self.has_waiting_requester(&reply.operation) {
                self.held_replies.push(reply);
            }
        }
    }

    /// Submits the operations of held replies again, because their commits belong to a discarded history.
    pub(super) fn discard_held_replies(&mut self) {
        self.waiting.extend(self.held_replies.drain(..).map(|reply| *reply.operation));
    }

    fn is_releasable(&self, reply: &HeldReply) -> bool {
        // Without a quorum, subscribers get no updates.
        let lacks_update = || match reply.operation.origin {
            Origin::Client(session) => {
                self.is_update_postponed(session)
                    || (!self.may_serve_maps() && self.has_unsent_update(session))
            }
            Origin::Peer { .. } | Origin::Admin(_) => false,
        };
        (reply.version <= self.log_position.applied && !lacks_update()) || bug::is_on(Bug::ReplyBeforeUpdate)
    }
}

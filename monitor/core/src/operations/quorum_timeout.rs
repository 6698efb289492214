//! Timeout for operations and sessions while there is no quorum.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use super::Operations;
use super::operation::Origin;
use crate::cx::Cx;
use crate::effect::CommandReply;
use crate::service::request::{Answer, Errno};

impl Operations {
    /// Closes client sessions after too long without a quorum, so that clients try another monitor.
    pub(super) fn expire_waiting_operations(&mut self, cx: &mut Cx<'_>) {
        let without_quorum = cx.now.mono.saturating_sub(self.state.quorum_changed);
        let late =
            |arrived: Duration| cx.now.mono.saturating_sub(arrived) > self.state.settings.quorum_timeout;
        let mut to_close = BTreeSet::new();
        let mut failed = Vec::new();
        let (kept, expired): (VecDeque<_>, VecDeque<_>) =
            std::mem::take(&mut self.waiting).into_iter().partition(|operation| !late(operation.arrived));
        self.waiting = kept;
        let tids: Vec<u64> = self
            .forwarded
            .iter()
            .filter(|(_, operation)| late(operation.arrived))
            .map(|(tid, _)| *tid)
            .collect();
        let forwarded = tids.into_iter().filter_map(|tid| self.forwarded.remove(&tid)).map(|boxed| *boxed);
        for operation in expired.into_iter().chain(forwarded) {
            match operation.origin {
                Origin::Client(session) => {
                    to_close.insert(session);
                }
                Origin::Admin(_) => failed.push(operation),
                Origin::Peer { .. } => {}
            }
        }
        if without_quorum > self.state.settings.quorum_timeout * 2 {
            to_close.extend(self.state.sessions.ids());
        }
        for session in to_close {
            self.close_session(cx, session);
        }
        for operation in failed {
            let reply =
                CommandReply::refused(Errno::EBUSY, "there is no quorum: see 'mon_status' of each monitor");
            self.deliver(cx, &operation, Answer::Command(reply));
        }
    }
}

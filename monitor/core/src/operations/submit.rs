//! Routes an operation: it is served locally, queued on the leader, forwarded to the leader, or waits for a quorum.

use mon_types::entity::EntityType;
use mon_types::message::Message;

use super::Operations;
use super::operation::{Operation, Origin};
use super::parse_and_authorize::Disposition;
use super::pending_bytes::Reservation;
use crate::budget::{ITEM_WORK, Task};
use crate::bug::{self, Bug};
use crate::command::parsed::Parsed;
use crate::config::Settings;
use crate::cx::Cx;
use crate::effect::Halt;
use crate::event::SessionId;
use crate::service::handler::{Handle, find_handler};

/// A session with more pending operations has a backlog.
const BACKLOG_MIN: usize = 16;

impl Operations {
    /// Parses a new operation if necessary and submits it. Replies immediately if it is rejected.
    pub(super) fn begin(
        &mut self,
        cx: &mut Cx<'_>,
        mut operation: Operation,
        parsed: Option<Box<Parsed>>,
    ) -> Result<(), Halt> {
        match self.parse_and_authorize(cx, &mut operation, parsed)? {
            Disposition::ForManager(call) => {
                self.trace_received(cx, &operation);
                self.proxy_to_mgr(cx, operation, call);
            }
            Disposition::Valid => {
                self.trace_received(cx, &operation);
                self.submit(cx, operation);
            }
            Disposition::Answered(answer) => {
                self.trace_received(cx, &operation);
                self.audit_denied(cx, &operation, &answer);
                self.deliver(cx, &operation, answer);
            }
        }
        Ok(())
    }

    pub(super) fn submit(&mut self, cx: &mut Cx<'_>, mut operation: Operation) {
        let (settings, waiting) = (&self.state.settings, self.pending_bytes.operations());
        if let Origin::Client(session) = operation.origin
            && self.is_over_limit(session)
        {
            let text = format!(
                "closing the session of {}: this monitor has {waiting} pending operations with {} bytes; the limit is {} \
                 bytes (mon_client_bytes_max), and for a client with a backlog a quarter less or {} operations",
                operation.requester.entity,
                self.pending_bytes.bytes(),
                settings.operations_bytes_max,
                settings.backlog_operations_max
            );
            self.log_overload(cx, text);
            self.trace_command(cx, &operation, || "dropped with its session: too many pending operations");
            self.close_session(cx, session);
            return;
        }
        self.submitted += 1;
        operation.sequence = self.submitted;
        let bytes = OPERATION_BYTES + operation.size_bytes();
        operation.reservation = Some(match operation.origin {
            // The peon's limits apply. Its clients must not get those of the leader closed.
            Origin::Peer { .. } => Reservation::uncounted(bytes),
            Origin::Client(_) | Origin::Admin(_) => self.pending_bytes.reserve(bytes),
        });
        if self.state.quorum.is_none() {
            self.trace_command(cx, &operation, || "waits for a quorum");
            self.waiting.push_back(operation);
        } else if self.waiting.is_empty() && self.can_dispatch() && !cx.out.budget.is_spent(Task::Submit) {
            self.dispatch(cx, operation);
        } else {
            self.waiting.push_back(operation);
            self.resume_at = Some(cx.now.mono);
        }
    }

    /// Returns whether a session may not submit more. Only the bound on memory applies to daemons: after a reconnect
    /// they would send everything again. Clients with a backlog leave room for the others.
    fn is_over_limit(&self, session: SessionId) -> bool {
        let Settings { backlog_operations_max, operations_bytes_max, .. } = self.state.settings;
        let (operations, bytes) = (self.pending_bytes.operations(), self.pending_bytes.bytes());
        bytes > operations_bytes_max
            || (operations >= backlog_operations_max || bytes > operations_bytes_max / 4 * 3)
                && self.state.sessions.find(session).is_some_and(|it| {
                    it.operations > BACKLOG_MIN && it.requester.entity.kind == EntityType::Client
                })
    }

    /// Continues with the operations that a new quorum could not take in one turn.
    pub(super) fn submit_waiting(&mut self, cx: &mut Cx<'_>) {
        while self.can_dispatch()
            && let Some(operation) = self.waiting.pop_front()
        {
            if self.has_waiting_requester(&operation) {
                self.dispatch(cx, operation);
            }
            if cx.out.budget.is_spent(Task::Submit) {
                self.resume_at = Some(cx.now.mono);
                return;
            }
        }
    }

    /// A write whose value may have been lost goes first, so all others wait until the store has shown its outcome.
    fn can_dispatch(&self) -> bool {
        self.state.quorum.is_some() && !self.has_uncertain_writes()
    }

    fn dispatch(&mut self, cx: &mut Cx<'_>, operation: Operation) {
        cx.out.budget.charge(Task::Submit, ITEM_WORK + operation.reserved_bytes());
        match (is_read_only(&operation), self.is_leader()) {
            (true, false) if operation.call.as_ref().is_some_and(|call| call.command.needs_leader) => {
                self.forward(cx, operation);
            }
            (true, _) if bug::is_on(Bug::ReadUnconfirmed) => drop(self.query(cx, operation)),
            (true, _) => self.reads.query(operation),
            (false, true) if matches!(operation.message, Message::Log(_)) => self.log_backlog.push(operation),
            (false, true) => self.enqueue(cx.now.mono, operation),
            (false, false) => self.forward(cx, operation),
        }
    }

    /// Submits the unanswered operations again, in their order of arrival. ceph-mon keeps that order across an election,
    /// and daemons do not wait for one reply before they send the next `pg_temp` request, beacon or report.
    pub(super) fn resubmit_pending(&mut self, cx: &mut Cx<'_>) {
        self.waiting.extend(std::mem::take(&mut self.forwarded).into_values().map(|operation| *operation));
        self.waiting.extend(self.queue.take_all());
        self.waiting.make_contiguous().sort_by_key(|operation| operation.sequence);
        self.submit_waiting(cx);
    }

    /// Returns whether the requester still waits for the reply.
    pub(super) fn has_waiting_requester(&self, operation: &Operation) -> bool {
        match &operation.origin {
            Origin::Client(session) => self.state.sessions.find(*session).is_some(),
            Origin::Peer { .. } | Origin::Admin(_) => true,
        }
    }
}

/// Returns whether any member may serve the operation from committed state.
fn is_read_only(operation: &Operation) -> bool {
    match &operation.call {
        Some(call) => call.command.is_read_only(),
        None if matches!(operation.message, Message::Subscribe(_)) => true,
        None => matches!(find_handler(&operation.message), Some(Handle::Query(_))),
    }
}

/// Approximate memory in bytes of an operation, excluding its input.
pub(super) const OPERATION_BYTES: usize = 512;

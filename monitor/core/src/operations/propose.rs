//! Group commit on the leader: all queued writes are batched into one Paxos value.

use mon_types::kv::Transaction;

use super::Operations;
use super::operation::{Operation, Origin};
use super::prepare::OpenRound;
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Effect, Halt};
use crate::service::request::Answer;
use crate::service::versions::{LAST_COMMITTED, OWN_PREFIX};

/// A value that was proposed, with the operations that wait for it.
#[derive(Debug)]
pub(super) struct InFlight {
    /// Sequence number of this proposal. The value stores it, which later shows whether the value was committed.
    proposal: u64,
    waiters: Vec<(Operation, Answer)>,
}

/// A value whose remainder is computed by a background job.
#[derive(Debug)]
pub(super) enum Unproposed {
    Computing(Transaction),
    Ready(Transaction),
    /// The value will never be proposed. The job's result must not be mistaken for that of a later value.
    Abandoned,
}

impl InFlight {
    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.waiters.iter().map(|(operation, _)| operation)
    }
}

impl Operations {
    /// Returns the next value, if there is anything to change. The caller proposes it, and reports the outcome with
    /// [`Operations::committed`] or [`Operations::quorum_lost`].
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn take_proposal(&mut self, cx: &mut Cx<'_>) -> Result<Option<Transaction>, Halt> {
        if let Some(Unproposed::Ready(value)) =
            self.unproposed.take_if(|it| matches!(it, Unproposed::Ready(_)))
        {
            return Ok(Some(value));
        }
        // The next value would reuse the sequence number of a lost one, which would then look committed.
        let has_uncertain = self.has_uncertain_writes();
        let nothing_waits = self.open_round.is_none()
            && self.queue.is_empty()
            && self.log_backlog.is_empty()
            && !self.state.upkeep_due;
        if !self.is_leader()
            || self.in_flight.is_some()
            || self.unproposed.is_some()
            || has_uncertain
            || nothing_waits
        {
            return Ok(None);
        }
        let Some(OpenRound { waiters, cache, is_urgent, .. }) = self.prepare_round(cx)? else {
            return Ok(None);
        };
        let mut value = Transaction::new();
        self.charge_epoch(cx.now.mono);
        if self.state.upkeep_due {
            self.state.upkeep(cx)?;
        }
        self.record_peering_epoch(cx.now.mono, is_urgent);
        self.release_restarts(cx.now.mono);
        let packed_min = self.packed_min();
        cache.close(cx.store, &mut self.highest_tids, packed_min, &mut value)?;
        let rest = self.state.encode(cx, &mut value)?;
        if value.is_empty() && rest.is_none() {
            for (operation, answer) in waiters {
                self.reply_without_commit(cx, operation, answer);
            }
            if (!self.queue.is_empty() && !self.can_prepare(cx))
                || (self.queue.is_empty() && !self.log_backlog.is_empty())
            {
                self.resume_at = Some(cx.now.mono);
            }
            return Ok(None);
        }
        // After a sync from a ceph-mon this store lacks the counter, which the next leader may copy back.
        let stored = cx.store.read_u64(OWN_PREFIX, &self.proposal_key())?.unwrap_or(0);
        let proposal = stored.max(cx.store.read_version("paxos", LAST_COMMITTED)?.0) + 1;
        self.state.origin.mark(&mut value);
        value.put_u64(OWN_PREFIX, self.proposal_key(), proposal);
        self.in_flight = Some(InFlight { proposal, waiters });
        if bug::is_on(Bug::AnsweredBeforeCommit) {
            let waiters = self.in_flight.as_mut().map(|in_flight| std::mem::take(&mut in_flight.waiters));
            for (operation, answer) in waiters.into_iter().flatten() {
                self.deliver(cx, &operation, answer);
            }
        }
        let Some(job) = rest else { return Ok(Some(value)) };
        cx.out.push(Effect::Compute(job));
        self.unproposed = Some(Unproposed::Computing(value));
        Ok(None)
    }

    pub(super) fn complete_value(&mut self, rest: Transaction) {
        if let Some(Unproposed::Computing(mut value)) = self.unproposed.take() {
            value.append(rest);
            self.unproposed = Some(Unproposed::Ready(value));
        }
    }

    /// Abandons a value that a commit has overtaken. While a round is open or a job runs, the consensus may commit a
    /// value that it finds when it repeats phase 1. Everything prepared before that is invalid, and the services restart
    /// as after an election.
    pub(super) fn abandon_overtaken_value(&mut self, cx: &mut Cx<'_>) {
        let is_prepared =
            self.open_round.is_some() || (self.unproposed.is_some() && self.in_flight.is_some());
        if is_prepared && let Some(quorum) = self.state.quorum.clone() {
            self.state.quorum_formed(cx, &quorum);
            self.abandon_value();
        }
    }

    /// Returns the operations of a value that was never proposed to the front of the queue.
    pub(super) fn abandon_value(&mut self) {
        let mut waiters = self.open_round.take().map(|round| round.waiters);
        if let Some(unproposed) = self.unproposed.take() {
            self.unproposed = (!matches!(unproposed, Unproposed::Ready(_))).then_some(Unproposed::Abandoned);
            waiters = self.in_flight.take().map(|round| round.waiters);
        }
        self.queue.resume();
        for (operation, _) in waiters.into_iter().flatten().rev() {
            self.queue.put_back(operation);
        }
    }

    /// Replies after a confirmed read, because no commit shows that this monitor still leads.
    pub(super) fn reply_without_commit(&mut self, cx: &mut Cx<'_>, operation: Operation, answer: Answer) {
        if matches!(answer, Answer::Nothing) {
            self.deliver(cx, &operation, answer);
        } else {
            self.reads.answered(operation, answer);
        }
    }

    /// Replies to the operations of a committed value, after [`Operations::refresh`] has loaded it.
    pub fn committed(&mut self, cx: &mut Cx<'_>) {
        if let Some(in_flight) = self.in_flight.take() {
            // Count only commands: a reply does not prompt a daemon to send another message.
            let commands = in_flight.operations().filter(|operation| operation.call.is_some()).count();
            self.batch_delay.committed(cx.now.mono, commands, self.queue.len());
            for (operation, answer) in in_flight.waiters {
                self.deliver_after_updates(cx, operation, answer);
            }
        }
    }

    /// Checks in the store, after a confirmed read, whether the values that were in flight when the quorum was lost
    /// were committed.
    pub(super) fn resolve_uncertain(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let stored = cx.store.read_u64(OWN_PREFIX, &self.proposal_key())?.unwrap_or(0);
        let blocked_others = self.has_uncertain_writes();
        for in_flight in std::mem::take(&mut self.uncertain) {
            for (operation, answer) in in_flight.waiters {
                // Peons resend the operations that they forwarded.
                if matches!(operation.origin, Origin::Peer { .. }) && !bug::is_on(Bug::ForwardedAskedForAgain)
                {
                    continue;
                }
                let done = in_flight.proposal <= stored && !bug::is_on(Bug::UncertainTakenForLost);
                if done {
                    self.deliver_after_updates(cx, operation, answer);
                } else {
                    self.waiting.push_back(operation);
                }
            }
        }
        if blocked_others {
            self.resubmit_pending(cx);
        }
        Ok(())
    }

    pub(super) fn has_uncertain_writes(&self) -> bool {
        self.uncertain.iter().any(|lost| !lost.waiters.is_empty())
    }

    fn proposal_key(&self) -> String {
        format!("proposal/{}", self.state.identity.name)
    }
}

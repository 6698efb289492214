//! Group commit on the leader: all queued writes are batched into one Paxos value.

use mon_osdmap::PoolId;
use mon_types::kv::Transaction;
use mon_types::message::Message;

use super::Operations;
use super::operation::{Operation, Origin};
use super::reply_cache::ReplyCache;
use crate::budget::{ITEM_WORK, TURN_WORK, Task};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{CommandReply, Effect, Halt};
use crate::quorum::ConsensusCommand;
use crate::service::command::Run;
use crate::service::request::{Answer, Errno, Prepared};
use crate::service::versions::{LAST_COMMITTED, OWN_PREFIX};
use crate::service::{auth, log, osd};

/// This many `MOSDPGCreated` count as one operation of a value. They are tiny, but each value with one costs an OSD
/// map epoch, and new pools send one per PG.
const PG_REPORTS_PER_OPERATION: usize = 32;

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
        let nothing_waits = self.queue.is_empty() && self.log_backlog.is_empty() && !self.state.upkeep_due;
        if !self.is_leader()
            || self.in_flight.is_some()
            || self.unproposed.is_some()
            || has_uncertain
            || nothing_waits
        {
            return Ok(None);
        }
        let mut value = Transaction::new();
        self.highest_tids.enforce_limit();
        let mut cache = ReplyCache::open(cx.store, self.state.settings.results_kept_bytes)?;
        self.queue_log_backlog();
        let waiters = self.prepare_queue(cx, &mut cache)?;
        self.charge_epoch(cx.now.mono);
        if self.state.upkeep_due {
            self.state.upkeep(cx)?;
        }
        self.record_peering_epoch(cx.now.mono);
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

    /// Abandons a value that a commit has overtaken. While a job runs, the consensus may commit a value that it
    /// finds when it repeats phase 1. Everything prepared before that is invalid, and the services restart as after
    /// an election.
    pub(super) fn abandon_overtaken_value(&mut self, cx: &mut Cx<'_>) {
        if let (Some(_), Some(_), Some(quorum)) = (&self.unproposed, &self.in_flight, &self.state.quorum) {
            self.state.quorum_formed(cx, &quorum.clone());
            self.abandon_value();
        }
    }

    /// Returns the operations of a value that was never proposed to the front of the queue.
    pub(super) fn abandon_value(&mut self) {
        let Some(unproposed) = self.unproposed.take() else { return };
        self.unproposed = (!matches!(unproposed, Unproposed::Ready(_))).then_some(Unproposed::Abandoned);
        for (operation, _) in self.in_flight.take().into_iter().flat_map(|round| round.waiters).rev() {
            self.queue.put_back(operation);
        }
    }

    /// Prepares queued writes up to the size limit of a value. Returns the operations to answer when it is
    /// committed.
    fn prepare_queue(
        &mut self,
        cx: &mut Cx<'_>,
        cache: &mut ReplyCache,
    ) -> Result<Vec<(Operation, Answer)>, Halt> {
        let operations_max = self.state.settings.value_operations_max;
        let mut waiters: Vec<(Operation, Answer)> = Vec::with_capacity(self.queue.len().min(operations_max));
        let mut pg_reports = 0;
        while waiters.len() - pg_reports + pg_reports / PG_REPORTS_PER_OPERATION < operations_max
            && self.can_prepare(cx)
        {
            let Some(operation) = self.queue.pop() else { break };
            if !self.has_waiting_requester(&operation) {
                continue;
            }
            let work = self.write_work(&operation, cx.out.budget.spent(Task::Prepare));
            cx.out.budget.charge(Task::Prepare, work);
            let id = self.command_id(&operation);
            if let Some(mut reply) = cache.find(cx.store, &mut self.highest_tids, &id)? {
                if let Some(call) = &operation.call {
                    reply = auth::restore_keys(&self.state.round(cx), call, reply);
                }
                match waiters.is_empty() {
                    true => self.deliver(cx, &operation, Answer::Command(reply)),
                    // The result may belong to an operation of this round.
                    false => waiters.push((operation, Answer::Command(reply))),
                }
                continue;
            }
            if let Some(Run::Consensus(order, answer)) = operation.call.as_ref().map(|call| call.command.run)
            {
                self.audit(cx, &operation, false);
                log::keep_last(&mut self.state.local_context(cx));
                let reply = self.queue_consensus_command(cx, order(), answer);
                self.deliver(cx, &operation, Answer::Command(reply));
                continue;
            }
            let prepared = self.prepare(cx, &operation)?;
            if prepared == Prepared::NextRound {
                self.queue.put_back(operation);
                break;
            }
            self.audit(cx, &operation, matches!(prepared, Prepared::Changed(_)));
            let is_kept = cache.record(id, &prepared, |reply| match &operation.call {
                Some(call) => auth::redact_keys(&self.state.round(cx), call, reply),
                None => reply.clone(),
            });
            match prepared {
                Prepared::Changed(answer) => {
                    pg_reports += usize::from(matches!(operation.message, Message::OsdPgCreated(_)));
                    waiters.push((operation, answer));
                }
                // The reply may depend on a change of this round, or is itself stored by it.
                Prepared::Unchanged(answer) if is_kept || !waiters.is_empty() => {
                    waiters.push((operation, answer));
                }
                Prepared::Unchanged(answer) => self.reply_without_commit(cx, operation, answer),
                Prepared::NextRound => {}
            }
        }
        Ok(waiters)
    }

    /// Queues log entries for half a value, less those that are still queued.
    fn queue_log_backlog(&mut self) {
        if self.log_backlog.is_empty() {
            return;
        }
        let queued = self.queue.iter().filter(|it| matches!(it.message, Message::Log(_)));
        let mut work: usize = queued.map(|operation| self.write_work(operation, 0)).sum();
        while work < TURN_WORK / 2
            && let Some(operation) = self.log_backlog.pop()
        {
            work += self.write_work(&operation, 0);
            self.queue.push(operation);
        }
    }

    fn can_prepare(&self, cx: &Cx<'_>) -> bool {
        cx.out.budget.spent(Task::Prepare) < self.state.settings.value_bytes_max
    }

    /// Estimates the work of preparing and committing a write, in a round that has `spent` so far.
    fn write_work(&self, operation: &Operation, spent: usize) -> usize {
        let (map, bytes) = (self.osdmap(), operation.reserved_bytes());
        match (&operation.call, &operation.message) {
            (Some(call), _) if call.command.is_frequent => ITEM_WORK + bytes,
            // It reads the history for up to a turn.
            (Some(call), _) if call.name() == "config reset" => self.state.settings.value_bytes_max,
            (Some(_), _) if self.state.is_rollback_costly() => TURN_WORK / 4 + 8 * bytes,
            // The command may parse its input, and copies the round for its rollback.
            (Some(call), _) => ITEM_WORK + 8 * bytes + osd::command_work(map, call.name()) + spent / 512,
            (None, Message::OsdPgCreated(_)) => bytes,
            (None, Message::Log(log)) => (1 + log.entries.len()) * ITEM_WORK + bytes,
            (None, Message::OsdPgTemp(request)) => (1 + request.pg_temp.len()) * ITEM_WORK + bytes,
            // These visit the other reporters, and the OSDs that the round has marked down.
            (None, Message::OsdFailure(_) | Message::OsdMarkMeDown(_)) => 8 * ITEM_WORK + bytes,
            // It copies the service map, even if it has none.
            (None, Message::MonMgrReport(_)) => TURN_WORK / 4 + 2 * bytes,
            // It copies the gateway's subsystems.
            (None, Message::GatewayBeacon(beacon)) if !beacon.subsystems.is_empty() => {
                TURN_WORK / 16 + 8 * bytes
            }
            (None, Message::GatewayBeacon(_)) => 16 * ITEM_WORK,
            // It copies the pool.
            (None, Message::PoolOp(request)) => {
                let snaps = map.pool(PoolId(request.pool.into())).map_or(0, |pool| pool.snaps.len());
                4 * ITEM_WORK + bytes + 32 * snaps + map.osds.len()
            }
            (None, _) => 2 * bytes + ITEM_WORK,
        }
    }

    /// Replies after a confirmed read, because no commit shows that this monitor still leads.
    fn reply_without_commit(&mut self, cx: &mut Cx<'_>, operation: Operation, answer: Answer) {
        if matches!(answer, Answer::Nothing) {
            self.deliver(cx, &operation, answer);
        } else {
            self.reads.answered(operation, answer);
        }
    }

    fn prepare(&mut self, cx: &Cx<'_>, operation: &Operation) -> Result<Prepared, Halt> {
        if !self.state.has_initial_maps() {
            return Ok(Prepared::NextRound);
        }
        let Some(call) = &operation.call else {
            return self.state.prepare(cx, &operation.requester, &operation.message);
        };
        match call.command.run {
            Run::Write(run) => self.state.prepare_command(cx, run, call),
            Run::Read(_) | Run::LongRead(_) | Run::Scan(_) | Run::Constant(_) | Run::Consensus(..) => {
                Err(Halt::Invariant(format!("'{}' is not a write, but was queued as one", call.name())))
            }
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

    /// Queues a command for the consensus, and returns its reply. A second scrub is rejected
    /// (`Monitor::scrub_start`).
    fn queue_consensus_command(
        &mut self,
        cx: &mut Cx<'_>,
        command: ConsensusCommand,
        answer: &str,
    ) -> CommandReply {
        if command == ConsensusCommand::Scrub && self.is_scrubbing {
            log::report_scrub_in_progress(&mut self.state.local_context(cx));
            return CommandReply::refused(Errno::EBUSY, "");
        }
        self.consensus_commands.push(command);
        CommandReply::done(answer)
    }
}

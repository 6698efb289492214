//! Prepares the leader's queued writes into a round, which becomes one Paxos value.
//!
//! A round usually takes one turn. One that creates an OSD map epoch stays open for further turns while writes are queued,
//! because each epoch costs every OSD work. The whole round stays open, with the changes of all services. So a map that
//! names the pending epoch is always committed with that epoch, and no reply leaves earlier.

use std::time::Duration;

use mon_osdmap::PoolId;
use mon_types::message::Message;

use super::Operations;
use super::operation::Operation;
use super::pacing::is_paced;
use super::reply_cache::ReplyCache;
use super::restarts::is_restart;
use super::write_queue::is_beacon;
use crate::budget::{ITEM_WORK, MeteredStore, TURN_WORK, Task};
use crate::cx::Cx;
use crate::effect::{CommandReply, Halt};
use crate::quorum::ConsensusCommand;
use crate::service::command::Run;
use crate::service::request::{Answer, Errno, Prepared};
use crate::service::{auth, log, osd};

/// The longest time for which a round stays open: the default of `paxos_propose_interval`.
const OPEN_MAX: Duration = Duration::from_secs(1);
/// The longest time for which it stays open after a command that does not change the OSD map.
const BYSTANDER_WAIT_MAX: Duration = Duration::from_millis(50);
/// The share of an ordinary operation in `value_operations_max`: see [`share`].
const FULL_SHARE: usize = 32;

/// The operations of a round, and what limits it.
#[derive(Debug)]
pub(super) struct OpenRound {
    /// The operations to answer when the value is committed.
    pub(super) waiters: Vec<(Operation, Answer)>,
    pub(super) cache: ReplyCache,
    /// Whether it has a failover or an OSD's failure, for which I/O waits.
    pub(super) is_urgent: bool,
    shares: usize,
    /// The work of committing the value so far.
    work: usize,
    closes_at: Duration,
}

impl Operations {
    /// Starts or continues a round. Returns it once it is complete.
    pub(super) fn prepare_round(&mut self, cx: &mut Cx<'_>) -> Result<Option<OpenRound>, Halt> {
        let mut round = match self.open_round.take() {
            Some(round) => round,
            None => self.start_round(cx)?,
        };
        let mut is_finished = false;
        while !is_finished && self.has_room(&round) && self.can_prepare(cx) {
            is_finished = !self.prepare_next(cx, &mut round)?;
        }
        let can_continue = !is_finished && self.has_room(&round) && self.queue.has_turn();
        if can_continue && self.state.changes_osdmap() && !round.is_urgent && cx.now.mono < round.closes_at {
            self.open_round = Some(round);
            self.resume_at = Some(cx.now.mono);
            return Ok(None);
        }
        self.queue.resume();
        Ok(Some(round))
    }

    fn start_round(&mut self, cx: &Cx<'_>) -> Result<OpenRound, Halt> {
        self.highest_tids.enforce_limit();
        self.queue_log_backlog();
        let settings = &self.state.settings;
        Ok(OpenRound {
            waiters: Vec::with_capacity(self.queue.len().min(settings.value_operations_max)),
            cache: ReplyCache::open(cx.store, settings.results_kept_bytes)?,
            is_urgent: false,
            shares: 0,
            work: 0,
            closes_at: cx.now.mono + OPEN_MAX,
        })
    }

    fn has_room(&self, round: &OpenRound) -> bool {
        let settings = &self.state.settings;
        round.shares / FULL_SHARE < settings.value_operations_max && round.work < settings.value_bytes_max
    }

    /// Prepares the next queued write. Returns whether another may follow in this round.
    fn prepare_next(&mut self, cx: &mut Cx<'_>, round: &mut OpenRound) -> Result<bool, Halt> {
        let Some(operation) = self.queue.pop() else { return Ok(false) };
        if !self.has_waiting_requester(&operation) {
            return Ok(true);
        }
        let work = self.write_work(&operation, round.work.max(cx.out.budget.spent(Task::Prepare)));
        cx.out.budget.charge(Task::Prepare, work);
        let id = self.command_id(&operation);
        // The first command of each sender searches the store, and thousands of OSDs may start at once.
        let store = MeteredStore::new(cx.store);
        let cached = round.cache.find(&store, &mut self.highest_tids, &id)?;
        cx.out.budget.charge(Task::Prepare, store.work());
        if let Some(mut reply) = cached {
            if let Some(call) = &operation.call {
                reply = auth::restore_keys(&self.state.round(cx), call, reply);
            }
            match round.waiters.is_empty() {
                true => self.deliver(cx, &operation, Answer::Command(reply)),
                // The result may belong to an operation of this round.
                false => round.add(cx.now.mono, operation, Answer::Command(reply), work),
            }
            return Ok(true);
        }
        if let Some(Run::Consensus(order, answer)) = operation.call.as_ref().map(|call| call.command.run) {
            self.audit(cx, &operation, false);
            log::keep_last(&mut self.state.local_context(cx));
            let reply = self.queue_consensus_command(cx, order(), answer);
            self.deliver(cx, &operation, Answer::Command(reply));
            return Ok(true);
        }
        let prepared = self.prepare(cx, &operation)?;
        let is_kept = round.cache.record(id, &prepared, |reply| match &operation.call {
            Some(call) => auth::redact_keys(&self.state.round(cx), call, reply),
            None => reply.clone(),
        });
        match prepared {
            Prepared::Changed(answer) => {
                self.audit(cx, &operation, true);
                round.is_urgent |=
                    is_beacon(&operation) || matches!(operation.message, Message::OsdFailure(_));
                round.add(cx.now.mono, operation, answer, work);
            }
            Prepared::Unchanged(answer) => {
                self.audit(cx, &operation, false);
                // The reply may depend on a change of this round, or is itself stored by it.
                match is_kept || !round.waiters.is_empty() || self.state.changes_osdmap() {
                    true => round.add(cx.now.mono, operation, answer, work),
                    false => self.reply_without_commit(cx, operation, answer),
                }
            }
            Prepared::NextRound if is_restart(&operation) => self.restarts.held.push(operation),
            Prepared::NextRound => self.queue.defer(operation),
            Prepared::Unfinished => {
                self.queue.put_back(operation);
                return Ok(false);
            }
        }
        Ok(true)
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

    pub(super) fn can_prepare(&self, cx: &Cx<'_>) -> bool {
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
            (Some(call), _) => ITEM_WORK + 8 * bytes + osd::command_work(map, call) + spent / 512,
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

    fn prepare(&mut self, cx: &Cx<'_>, operation: &Operation) -> Result<Prepared, Halt> {
        if !self.state.has_initial_maps() {
            return Ok(Prepared::Unfinished);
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

impl OpenRound {
    /// Adds an operation that took `work` to prepare.
    fn add(&mut self, now: Duration, operation: Operation, answer: Answer, work: usize) {
        let is_for_osdmap = is_paced(&operation) || share(&operation) < FULL_SHARE;
        if operation.call.is_some() && !is_for_osdmap {
            self.closes_at = self.closes_at.min(now + BYSTANDER_WAIT_MAX);
        }
        // Copying the CRUSH map or mapping PGs takes long, and adds little to the value.
        self.work += if is_for_osdmap { work.min(ITEM_WORK + operation.reserved_bytes()) } else { work };
        self.shares += share(&operation);
        self.waiters.push((operation, answer));
    }
}

/// Returns an operation's share in `value_operations_max`. The requests of OSDs are small and come in thousands, and each
/// value with one costs an epoch.
fn share(operation: &Operation) -> usize {
    match operation.message {
        Message::OsdPgCreated(_) => 1,
        Message::OsdAlive(_) | Message::OsdPgTemp(_) | Message::OsdBoot(_) => FULL_SHARE / 4,
        _ => FULL_SHARE,
    }
}

//! The reply cache: stores the results of writes, so that a write is executed once however often it arrives.
//!
//! A client that loses its connection resends unanswered writes through another monitor, with the same tids. The
//! first copy may have been executed already. Or it may arrive late, from a monitor that was only slow, and would
//! then undo what other clients have written since. Monitors also forward writes again after an election.
//!
//! A duplicate is recognised by its sender's tid, or by the `operation_id` of any command whose signature has one.
//! Operation IDs outlive the client, so their results are stored separately, where a flood of writes does not evict
//! them.

mod by_operation_id;
mod by_tid;
mod highest_tids;
mod packed;

#[cfg(test)]
mod tests;

use mon_types::kv::{KvRead, Transaction, format_key};
use mon_types::message::Message;

use self::by_operation_id::OperationId;
use self::by_tid::{Segment, SenderTid};
pub(super) use self::highest_tids::HighestTids;
use super::Operations;
use super::operation::{Operation, Origin};
use crate::bug::{self, Bug};
use crate::effect::{CommandReply, Halt};
use crate::service::request::{Answer, Prepared};

/// Identifies a write, to recognise its duplicates.
#[derive(Debug)]
pub(super) struct CommandId {
    tid: Option<SenderTid>,
    operation_id: Option<OperationId>,
}

/// The results of the current round, with access to those in the store.
#[derive(Debug)]
pub(super) struct ReplyCache {
    segment: Segment,
    by_tid: Vec<(SenderTid, CommandReply)>,
    by_operation_id: Vec<(OperationId, CommandReply)>,
}

impl ReplyCache {
    pub(super) fn open(store: &dyn KvRead, segment_bytes_max: u64) -> Result<Self, Halt> {
        Ok(Self {
            segment: Segment::open(store, segment_bytes_max)?,
            by_tid: Vec::new(),
            by_operation_id: Vec::new(),
        })
    }

    /// Returns the stored reply to a write, or the reply that it gets when this round is committed.
    pub(super) fn find(
        &self,
        store: &dyn KvRead,
        highest: &mut HighestTids,
        id: &CommandId,
    ) -> Result<Option<CommandReply>, Halt> {
        if let Some(number) = id.tid.as_ref().filter(|_| !bug::is_on(Bug::DoneAgain))
            && let Some(reply) = self.find_by_tid(store, highest, number)?
        {
            return Ok(Some(reply));
        }
        let Some(name) = id.operation_id.as_ref().filter(|_| !bug::is_on(Bug::SameOperationTwice)) else {
            return Ok(None);
        };
        let of_round = || self.by_operation_id.iter().find(|(first, _)| first.id == name.id).cloned();
        Ok(by_operation_id::read(store, name)?.or_else(of_round).map(|first| name.duplicate_reply(first)))
    }

    fn find_by_tid(
        &self,
        store: &dyn KvRead,
        highest: &mut HighestTids,
        number: &SenderTid,
    ) -> Result<Option<CommandReply>, Halt> {
        let places = highest.record(store, &self.segment, number)?;
        if places.packed
            && !bug::is_on(Bug::PackedResultsIgnored)
            && let Some(found) = packed::find_up_to(store, &self.segment, &number.sender, number.tid)?
            && (found.tid, found.checksum) == (number.tid, number.checksum)
        {
            return Ok(Some(found.reply));
        }
        if !places.single {
            return Ok(None);
        }
        let of_round =
            || self.by_tid.iter().find(|(known, _)| known == number).map(|(_, reply)| reply.clone());
        Ok(self.segment.read(store, number)?.or_else(of_round))
    }

    /// Caches the result of a write if necessary, with its output passed through `redact`. Returns whether it was
    /// cached.
    pub(super) fn record(
        &mut self,
        id: CommandId,
        prepared: &Prepared,
        redact: impl FnOnce(&CommandReply) -> CommandReply,
    ) -> bool {
        let (Prepared::Changed(Answer::Command(reply)) | Prepared::Unchanged(Answer::Command(reply))) =
            prepared
        else {
            return false;
        };
        // A late duplicate of a rejected write might succeed, so rejections are cached too.
        let is_forgotten = matches!(prepared, Prepared::Unchanged(_)) && bug::is_on(Bug::RefusalForgotten);
        let number = id.tid.filter(|_| !is_forgotten);
        // A rejected command may be retried with the same operation ID. "Nothing to do" is cached: a late retry
        // might find something to do.
        let name = id.operation_id.filter(|_| reply.code == 0);
        let is_kept = number.is_some() || name.is_some();
        self.by_tid.extend(number.map(|number| (number, redact(reply))));
        self.by_operation_id.extend(name.map(|name| (name, reply.clone())));
        is_kept
    }

    /// Adds the results of this round to its value. They are packed if there are at least `packed_min`.
    pub(super) fn close(
        mut self,
        store: &dyn KvRead,
        highest: &mut HighestTids,
        packed_min: usize,
        value: &mut Transaction,
    ) -> Result<(), Halt> {
        let added = self.by_tid.iter().map(|(number, reply)| Segment::size_bytes(number, reply)).sum();
        let stripe = (self.by_tid.len() >= packed_min).then(|| packed::current_stripe(&self.segment));
        self.by_tid.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        self.by_tid.retain_mut(|(number, reply)| {
            let is_first = stripe.and_then(|stripe| highest.pack(number, stripe));
            match is_first {
                Some(true) => packed::record_first(&self.segment, number, value),
                Some(false) => {}
                None => self.segment.write(number, std::mem::take(reply), value),
            }
            is_first.is_some()
        });
        if !self.by_tid.is_empty() {
            packed::write(&self.segment, &self.by_tid, value);
        }
        if added > 0 {
            self.segment.close(added, value);
        }
        Ok(by_operation_id::write(store, &self.by_operation_id, value)?)
    }
}

impl Operations {
    pub(super) fn command_id(&self, operation: &Operation) -> CommandId {
        CommandId {
            tid: self.sender_tid(operation),
            operation_id: operation.call.as_ref().and_then(OperationId::of),
        }
    }

    /// Returns the minimum number of results in a value for them to be packed.
    pub(super) fn packed_min(&self) -> usize {
        let is_supported = self.state.quorum.as_ref().is_some_and(|quorum| quorum.all_read_packed);
        if is_supported { self.state.settings.results_packed_min } else { usize::MAX }
    }

    /// Returns the sender and tid of a command. Returns `None` while a ceph-mon is in the quorum: as the leader it
    /// would cache no results.
    fn sender_tid(&self, operation: &Operation) -> Option<SenderTid> {
        let Message::MonCommand(command) = &operation.message else { return None };
        if !self.state.quorum.as_ref().is_some_and(|quorum| quorum.all_moncluster) {
            return None;
        }
        let requester = &operation.requester;
        let (sender, tid) = match &operation.origin {
            // A monitor has no global ID in its own requests.
            _ if requester.global_id.0 > 0 && operation.tid > 0 => {
                (format_key!("{}/{:x}", requester.entity, requester.global_id.0), operation.tid)
            }
            Origin::Peer { addrs, tid } if *tid > 0 => (format_key!("{addrs}"), *tid),
            Origin::Client(_) | Origin::Admin(_) if operation.forward_tid > 0 => {
                (format_key!("{}", self.state.identity.addrs), operation.forward_tid)
            }
            Origin::Peer { .. } | Origin::Client(_) | Origin::Admin(_) => return None,
        };
        let words = command.cmd.iter().map(|word| word.as_bytes()).chain([&command.input[..]]);
        let checksum = words.fold(0, crc32c::crc32c_append);
        Some(SenderTid { sender, tid, checksum })
    }
}

//! Results of writes, kept in the store so that a write is carried out once, however often it arrives.
//!
//! A client that loses its connection sends unanswered writes again, through another monitor and under the same
//! numbers. The first copy may have been carried out already. Or it may arrive late, from a monitor that was only slow,
//! and would then undo what others have written since. Monitors, too, forward writes again after an election.
//!
//! A command is known again by its sender's number for it, or by a name: any command whose signature has an
//! `operation_id` gets one. Names outlive the client, so their results lie apart, where a flood of writes does not
//! push them out.

mod highest;
mod named;
mod numbered;

use std::collections::BTreeMap;

use mon_types::kv::{KvRead, Transaction};
use mon_types::message::Message;

pub(super) use self::highest::Highest;
use self::named::Name;
use self::numbered::{Number, Segment};
use super::Operations;
use super::operation::{Operation, Origin};
use crate::bug::{self, Bug};
use crate::effect::{CommandReply, Halt};
use crate::service::request::{Answer, Errno, Prepared};

/// Identifies a write when it arrives again.
#[derive(Debug)]
pub(super) struct CommandId {
    number: Option<Number>,
    name: Option<Name>,
}

/// The results of the present round, with access to those in the store.
#[derive(Debug)]
pub(super) struct ReplyCache {
    segment: Segment,
    numbered: BTreeMap<Number, CommandReply>,
    named: Vec<(Name, CommandReply)>,
}

impl ReplyCache {
    pub(super) fn open(store: &dyn KvRead, segment_bytes_max: u64) -> Result<Self, Halt> {
        Ok(Self {
            segment: Segment::open(store, segment_bytes_max)?,
            numbered: BTreeMap::new(),
            named: Vec::new(),
        })
    }

    /// The answer that a write got, or gets when this round is committed.
    pub(super) fn find(
        &self,
        store: &dyn KvRead,
        highest: &mut Highest,
        id: &CommandId,
    ) -> Result<Option<CommandReply>, Halt> {
        if let Some(number) = id.number.as_ref().filter(|_| !bug::is_on(Bug::DoneAgain))
            && !highest.is_new(store, &self.segment, number)?
            && let Some(reply) =
                self.segment.read(store, number)?.or_else(|| self.numbered.get(number).cloned())
        {
            return Ok(Some(reply));
        }
        let Some(name) = id.name.as_ref().filter(|_| !bug::is_on(Bug::SameOperationTwice)) else {
            return Ok(None);
        };
        let of_round = || self.named.iter().find(|(first, _)| first.id == name.id).cloned();
        Ok(named::read(store, name)?.or_else(of_round).map(|first| name.answer(first)))
    }

    /// Keeps the result of a write if that is necessary, and returns whether it was.
    pub(super) fn keep(&mut self, id: CommandId, prepared: &Prepared) -> bool {
        let (Prepared::Changed(Answer::Command(reply)) | Prepared::Unchanged(Answer::Command(reply))) =
            prepared
        else {
            return false;
        };
        // A late copy of a refused write might succeed, so refusals are kept too, unless the disk has no room for them.
        let is_forgotten = matches!(prepared, Prepared::Unchanged(_)) && bug::is_on(Bug::RefusalForgotten);
        let number = id.number.filter(|_| reply.code != Errno::ENOSPC.code() && !is_forgotten);
        // A refused command may be tried again under the same name. "Nothing to do" is kept: a late retry might find
        // something to do.
        let name = id.name.filter(|_| reply.code == 0);
        let is_kept = number.is_some() || name.is_some();
        self.numbered.extend(number.map(|number| (number, reply.clone())));
        self.named.extend(name.map(|name| (name, reply.clone())));
        is_kept
    }

    /// Adds the results of this round to its value.
    pub(super) fn close(self, store: &dyn KvRead, value: &mut Transaction) -> Result<(), Halt> {
        self.segment.write(self.numbered, value);
        Ok(named::write(store, &self.named, value)?)
    }
}

impl Operations {
    pub(super) fn id_of(&self, operation: &Operation) -> CommandId {
        CommandId { number: self.number_of(operation), name: operation.call.as_ref().and_then(Name::of) }
    }

    /// None while a stock monitor is in the quorum: as a leader it would keep no results.
    fn number_of(&self, operation: &Operation) -> Option<Number> {
        let Message::MonCommand(command) = &operation.message else { return None };
        if !self.state.quorum.as_ref().is_some_and(|quorum| quorum.all_ours) {
            return None;
        }
        let requester = &operation.requester;
        let (sender, tid) = match &operation.origin {
            // A monitor has no global id in its own requests.
            _ if requester.global_id.0 > 0 && operation.tid > 0 => {
                (format!("{}/{:x}", requester.entity, requester.global_id.0), operation.tid)
            }
            Origin::Peer { addrs, tid } if *tid > 0 => (addrs.to_string(), *tid),
            Origin::Client(_) | Origin::Admin(_) if operation.forwarded > 0 => {
                (self.state.identity.addrs.to_string(), operation.forwarded)
            }
            Origin::Peer { .. } | Origin::Client(_) | Origin::Admin(_) => return None,
        };
        let words = command.cmd.iter().map(|word| word.as_bytes()).chain([&command.input[..]]);
        let checksum = words.fold(0, crc32c::crc32c_append);
        Some(Number { sender, tid, checksum })
    }
}

//! Results of writes, kept in the store so that a write is carried out once, however often it arrives.
//!
//! A client that loses its connection sends unanswered writes again, through another monitor and under the same
//! numbers. The first copy may have been carried out already. Or it may arrive late, from a monitor that was only slow,
//! and would then undo what others have written since. Monitors, too, forward writes again after an election.
//!
//! ```text
//! moncluster/done/<%08x segment>/<id>    u32 crc32c of the command | i32 code | string message | bytes output
//! moncluster/done_volume                 u64 number of the segment | u64 bytes in it
//!
//! id     <entity>/<global id>/<tid>      what a client asked for, by the client's own number
//!        <address>/<number>              what a monitor forwarded for itself (its admin socket, its HTTP endpoint)
//! ```
//! Results are written into a segment until it is full. Then the next one begins, and the one before the full one is
//! deleted. So the latest `Settings::results_kept_bytes` of results are always there.
//!
//! Refusals are kept as well, because the same write might succeed when a late copy arrives. Only refusals for lack of
//! disk space are not kept.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_types::encode::Encode;
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::Message;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::bug::{self, Bug};
use crate::effect::{CommandReply, Halt};
use crate::service::request::{Answer, Errno, Prepared};
use crate::service::versions::{OWN_PREFIX, stored_optional};

const SEGMENT_KEY: &str = "done_volume";

/// Identifies a write when it arrives again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CommandId {
    text: String,
    /// Checksum of the command: a client that uses a number for another command must not get an old result.
    checksum: u32,
}

/// The results of the present round, with access to those in the store.
#[derive(Debug)]
pub(super) struct ReplyCache {
    segment: u64,
    /// Size of the segment, keys included.
    segment_bytes: u64,
    segment_bytes_max: u64,
    new: BTreeMap<CommandId, CommandReply>,
}

impl ReplyCache {
    /// Those that the store has.
    pub(super) fn open(store: &dyn KvRead, segment_bytes_max: u64) -> Result<Self, Halt> {
        let (segment, segment_bytes) = stored_optional(store, OWN_PREFIX, SEGMENT_KEY)?.unwrap_or_default();
        Ok(Self { segment, segment_bytes, segment_bytes_max, new: BTreeMap::new() })
    }

    /// The answer that a write got, or gets when this round is committed.
    pub(super) fn find(&self, store: &dyn KvRead, id: &CommandId) -> Result<Option<CommandReply>, Halt> {
        if bug::is_on(Bug::DoneAgain) {
            return Ok(None);
        }
        if let Some(reply) = self.new.get(id) {
            return Ok(Some(reply.clone()));
        }
        let older = self.segment.checked_sub(1).filter(|_| !bug::is_on(Bug::OlderResultsIgnored));
        for segment in [Some(self.segment), older].into_iter().flatten() {
            let record: Option<((u32, i32), (String, Bytes))> =
                stored_optional(store, OWN_PREFIX, &format!("{}{}", segment_key(segment), id.text))?;
            if let Some(((checksum, code), (message, output))) = record
                && checksum == id.checksum
            {
                return Ok(Some(CommandReply { code, message, output }));
            }
        }
        Ok(None)
    }

    /// Keeps the result of a write if that is necessary, and returns whether it was.
    pub(super) fn keep(&mut self, id: Option<CommandId>, prepared: &Prepared) -> bool {
        let (answer, changed) = match prepared {
            Prepared::Changed(answer) => (answer, true),
            Prepared::Unchanged(answer) => (answer, false),
            Prepared::NextRound => return false,
        };
        let (Some(id), Answer::Command(reply)) = (id, answer) else { return false };
        if reply.code == Errno::ENOSPC.code() || !changed && bug::is_on(Bug::RefusalForgotten) {
            return false;
        }
        self.new.insert(id, reply.clone());
        true
    }

    /// Adds the results of this round to its value.
    pub(super) fn close(self, value: &mut Transaction) {
        if self.new.is_empty() {
            return;
        }
        let mut bytes = self.segment_bytes;
        for (id, CommandReply { code, message, output }) in self.new {
            let key = format!("{}{}", segment_key(self.segment), id.text);
            let record = ((id.checksum, code), (message, output)).to_bytes();
            bytes += (key.len() + record.len()) as u64;
            value.put(OWN_PREFIX, key, record);
        }
        let is_full = bytes >= self.segment_bytes_max;
        if is_full {
            value.erase_range(OWN_PREFIX, segment_key(0), segment_key(self.segment));
        }
        let next = if is_full { (self.segment + 1, 0) } else { (self.segment, bytes) };
        value.put(OWN_PREFIX, SEGMENT_KEY, next.to_bytes());
    }
}

impl Operations {
    /// Identifies a command when it arrives again. None while a stock monitor is in the quorum: as a leader it would
    /// keep no results.
    pub(super) fn id_of(&self, operation: &Operation) -> Option<CommandId> {
        let Message::MonCommand(command) = &operation.message else { return None };
        if !self.state.quorum.as_ref().is_some_and(|quorum| quorum.all_ours) {
            return None;
        }
        let requester = &operation.requester;
        let text = match &operation.origin {
            // A monitor has no global id in its own requests.
            _ if requester.global_id.0 > 0 && operation.tid > 0 => {
                format!("{}/{:x}/{:x}", requester.entity, requester.global_id.0, operation.tid)
            }
            Origin::Peer { addrs, tid } if *tid > 0 => format!("{addrs}/{tid:x}"),
            Origin::Client(_) | Origin::Admin(_) if operation.forwarded > 0 => {
                format!("{}/{:x}", self.state.identity.addrs, operation.forwarded)
            }
            Origin::Peer { .. } | Origin::Client(_) | Origin::Admin(_) => return None,
        };
        let words = command.cmd.iter().map(|word| word.as_bytes()).chain([&command.input[..]]);
        let checksum = words.fold(0, crc32c::crc32c_append);
        Some(CommandId { text, checksum })
    }
}

/// Prefix of a segment's keys.
fn segment_key(segment: u64) -> String {
    format!("done/{segment:08x}/")
}

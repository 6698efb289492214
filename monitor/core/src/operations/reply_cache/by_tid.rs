//! Storage of results by the sender's transaction ID (tid).
//!
//! ```text
//! moncluster/done/<%08x segment>/<id>    u32 crc32c of the command | i32 code | string message | bytes output
//! moncluster/done_volume                 u64 number of the segment | u64 bytes in it
//!
//! id     <entity>/<global id>/<tid>      a client's request, by the client's own tid
//!        <address>/<number>              a monitor's own forwarded request (admin socket, HTTP endpoint)
//! ```
//! Results are written into a segment until it is full. Then the next one begins, and the one before the full one
//! is deleted. So the latest `Settings::results_kept_bytes` of results are always available. Packed results
//! (`packed.rs`) count with their unpacked size.

use std::fmt::Write;

use bytes::Bytes;
use mon_types::encode::Encode;
use mon_types::kv::{Key, KvRead, StoreError, Transaction};

use crate::bug::{self, Bug};
use crate::effect::{CommandReply, Halt};
use crate::service::versions::{OWN_PREFIX, read_optional};

const SEGMENT_KEY: &str = "done_volume";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SenderTid {
    pub(super) sender: Key,
    pub(super) tid: u64,
    /// Checksum of the command: a client that reuses a tid for another command must not get an old result.
    pub(super) checksum: u32,
}

/// The segment that is being filled.
#[derive(Debug)]
pub(super) struct Segment {
    pub(super) index: u64,
    /// The segment's size in bytes before this round, including keys.
    pub(super) bytes: u64,
    pub(super) bytes_max: u64,
}

impl SenderTid {
    fn key(&self, segment: u64) -> String {
        key(segment, format_args!("{}/{:x}", self.sender, self.tid))
    }
}

impl Segment {
    pub(super) fn open(store: &dyn KvRead, bytes_max: u64) -> Result<Self, Halt> {
        let (index, bytes) = read_optional(store, OWN_PREFIX, SEGMENT_KEY)?.unwrap_or_default();
        Ok(Self { index, bytes, bytes_max })
    }

    /// Returns the indexes of the retained segments, newest first.
    pub(super) fn retained_indexes(&self) -> impl Iterator<Item = u64> {
        let older = self.index.checked_sub(1).filter(|_| !bug::is_on(Bug::OlderResultsIgnored));
        [Some(self.index), older].into_iter().flatten()
    }

    /// Returns whether a sender has a result with an individual key. The scan stops at the latest at
    /// [`SEGMENT_KEY`], which sorts after all results.
    pub(super) fn has_sender(&self, store: &dyn KvRead, sender: &str) -> Result<bool, StoreError> {
        for start in self.retained_indexes().map(|segment| key(segment, format_args!("{sender}/"))) {
            if store.scan(OWN_PREFIX, &start, 1)?.iter().any(|(key, _)| key.starts_with(&start)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn read(&self, store: &dyn KvRead, id: &SenderTid) -> Result<Option<CommandReply>, Halt> {
        for segment in self.retained_indexes() {
            let record: Option<((u32, i32), (String, Bytes))> =
                read_optional(store, OWN_PREFIX, &id.key(segment))?;
            if let Some(((checksum, code), (message, output))) = record
                && checksum == id.checksum
            {
                return Ok(Some(CommandReply { code, message, output }));
            }
        }
        Ok(None)
    }

    /// Writes a result under an individual key.
    pub(super) fn write(&self, id: &SenderTid, reply: CommandReply, value: &mut Transaction) {
        let CommandReply { code, message, output } = reply;
        value.put(OWN_PREFIX, id.key(self.index), ((id.checksum, code), (message, output)).to_bytes());
    }

    /// Returns the number of bytes that [`Segment::write`] adds.
    pub(super) fn size_bytes(id: &SenderTid, reply: &CommandReply) -> u64 {
        const FIXED: usize = "done/00000000//".len() + 4 * size_of::<u32>();
        let digits = id.tid.checked_ilog2().unwrap_or(0) as usize / 4 + 1;
        (FIXED + id.sender.len() + digits + reply.message.len() + reply.output.len()) as u64
    }

    /// Adds this round's `added` bytes to the segment, and starts the next segment if it is full.
    pub(super) fn close(self, added: u64, value: &mut Transaction) {
        let bytes = self.bytes + added;
        let is_full = bytes >= self.bytes_max;
        if is_full {
            value.erase_range(OWN_PREFIX, key(0, ""), key(self.index, ""));
        }
        let next = if is_full { (self.index + 1, 0) } else { (self.index, bytes) };
        value.put(OWN_PREFIX, SEGMENT_KEY, next.to_bytes());
    }
}

pub(super) fn key(segment: u64, id: impl std::fmt::Display) -> String {
    let mut key = String::with_capacity(48);
    // Writing to a string does not fail.
    let _ = write!(key, "done/{segment:08x}/{id}");
    key
}

//! Makes a client's message small enough for one turn of the event loop, before it becomes an event.

use mon_types::message::{
    Envelope, MCommand, MLog, MMonCommand, MMonMgrReport, MOSDPGTemp, Message, Payload, RawMessage,
};

/// Maximum size of a manager's report in bytes. It has about 100 for each OSD, and 1,000 for each gateway.
const REPORT_BYTES_MAX: usize = 8 << 20;
/// Maximum size in bytes of the other messages that are handled as a whole. The largest is a manager's beacon, with
/// about 0.3 MB.
const OTHER_BYTES_MAX: usize = 2 << 20;
/// Maximum number of log entries or PGs in one part. Ceph's daemons send at most as many log entries by default.
const PART_ITEMS_MAX: usize = 1000;
/// Bytes at which a part of an `MLog` ends.
const PART_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it has {bytes} bytes; the limit for its type is {max}")]
pub struct TooLarge {
    bytes: usize,
    max: usize,
}

/// Checks a message before it is decoded.
///
/// # Errors
/// If it is far larger than any of its type that Ceph's daemons send, and cannot be split.
pub fn check_size(raw: &RawMessage) -> Result<(), TooLarge> {
    let max = match raw.kind {
        // Commands have their own limits, with an error reply.
        MMonCommand::KIND | MCommand::KIND | MLog::KIND | MOSDPGTemp::KIND => usize::MAX,
        MMonMgrReport::KIND => REPORT_BYTES_MAX,
        _ => OTHER_BYTES_MAX,
    };
    let bytes = raw.payload_len();
    if bytes > max { Err(TooLarge { bytes, max }) } else { Ok(()) }
}

/// Splits a long list of log entries or `pg_temp` requests into several messages, as its sender could have. Each gets
/// its own reply.
#[must_use]
pub fn split(Envelope { tid, message }: Envelope) -> Vec<Envelope> {
    let mut parts: Vec<Message> = Vec::new();
    match message {
        Message::Log(MLog { paxos, fsid, entries }) if !entries.is_empty() => {
            let mut entries = entries.into_iter().peekable();
            while entries.peek().is_some() {
                let (mut part, mut bytes) = (Vec::new(), 0);
                while let Some(entry) = entries.next_if(|_| part.len() < PART_ITEMS_MAX && bytes < PART_BYTES)
                {
                    bytes += entry.size_bytes();
                    part.push(entry);
                }
                parts.push(MLog { paxos, fsid, entries: part }.into());
            }
        }
        Message::OsdPgTemp(MOSDPGTemp { paxos, map_epoch, pg_temp, forced }) if !pg_temp.is_empty() => {
            let mut pgs = pg_temp.into_iter();
            while pgs.len() > 0 {
                let pg_temp = pgs.by_ref().take(PART_ITEMS_MAX).collect();
                parts.push(MOSDPGTemp { paxos, map_epoch, pg_temp, forced }.into());
            }
        }
        other => parts.push(other),
    }
    parts.into_iter().map(|part| part.with_tid(tid)).collect()
}

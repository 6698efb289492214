//! Packed storage of results: a value with many commands stores them under one key, because a key per result costs
//! more than most commands.
//!
//! ```text
//! moncluster/done/<segment>/#<!position>             the results of one value (`mon_types::results`)
//! moncluster/done/<segment>/@<sender>/<!tid>         a sender's first result in a stripe: le64 position | le64 end of the stripe
//!
//! position   segment size before these results        ! inverted and as %016x, so that a scan goes back in time
//! sender     with its length in front
//! ```
//! A segment is divided into [`STRIPES`] stripes. Only increasing tids of a sender are packed, so the second kind
//! of key identifies the stripe of a result, and no search goes beyond that stripe.

use bytes::Bytes;
use mon_types::encode::{Decode, Encode};
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::results::{CommandResult, pack, unpack};
use mon_types::text::to_bytes;

use super::by_tid::{Segment, SenderTid, key};
use crate::effect::CommandReply;
use crate::service::versions::OWN_PREFIX;

const STRIPES: u64 = 32;
/// Number of values read at a time. The result for a client that resends is in one of the last.
const PAGE: usize = 4;

/// A part of a segment: the segment's index, and the exclusive end position of the part.
pub(super) type Stripe = (u64, u64);

/// A result that was found.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) tid: u64,
    pub(super) checksum: u32,
    pub(super) reply: CommandReply,
}

/// Returns the stripe for the results of this round.
pub(super) fn current_stripe(segment: &Segment) -> Stripe {
    (segment.index, (segment.bytes + 1).next_multiple_of(segment.bytes_max.div_ceil(STRIPES).max(1)))
}

/// Records that a result of this round is its sender's first in the stripe.
pub(super) fn record_first(segment: &Segment, number: &SenderTid, value: &mut Transaction) {
    let (index, end) = current_stripe(segment);
    value.put(OWN_PREFIX, first_key(index, &number.sender, number.tid), (segment.bytes, end).to_bytes());
}

pub(super) fn write(segment: &Segment, results: &[(SenderTid, CommandReply)], value: &mut Transaction) {
    let results = results.iter().map(|(number, reply)| CommandResult {
        sender: number.sender.as_bytes(),
        tid: number.tid,
        checksum: number.checksum,
        code: reply.code,
        message: reply.message.as_bytes(),
        output: &reply.output,
    });
    value.put(OWN_PREFIX, results_key(segment.index, segment.bytes), pack(results));
}

/// Returns the sender's result with the highest tid up to `tid`.
pub(super) fn find_up_to(
    store: &dyn KvRead,
    segment: &Segment,
    sender: &str,
    tid: u64,
) -> Result<Option<Found>, StoreError> {
    for index in segment.retained_indexes() {
        let next = store.scan(OWN_PREFIX, &first_key(index, sender, tid), 1)?.pop();
        let last = first_key(index, sender, 0);
        let Some((key, place)) = next.filter(|(key, _)| to_bytes(key) <= to_bytes(&last)) else {
            continue;
        };
        let (first, behind) =
            Decode::from_bytes(&place).map_err(|error| StoreError::undecodable(OWN_PREFIX, &key, &error))?;
        let (mut from, end) = (results_key(index, behind), results_key(index, first));
        while from <= end {
            let page = store.scan(OWN_PREFIX, &from, PAGE)?;
            for (key, results) in page.iter().take_while(|(key, _)| *key <= end) {
                if let Some(found) = last_up_to(key, results, sender, tid)? {
                    return Ok(Some(found));
                }
            }
            let Some((last, _)) = page.last() else { break };
            from = format!("{last}\0");
        }
        return Err(StoreError::Damaged {
            what: format!("{OWN_PREFIX}/{end}"),
            why: "a result is missing".into(),
        });
    }
    Ok(None)
}

fn last_up_to(key: &str, results: &[u8], sender: &str, tid: u64) -> Result<Option<Found>, StoreError> {
    let mut found = None;
    let read = unpack(results, |result| {
        if result.tid <= tid && result.sender == sender.as_bytes() {
            let message = String::from_utf8_lossy(result.message).into_owned();
            let reply =
                CommandReply { code: result.code, message, output: Bytes::copy_from_slice(result.output) };
            found = Some(Found { tid: result.tid, checksum: result.checksum, reply });
        }
    });
    read.map(|()| found).map_err(|error| StoreError::undecodable(OWN_PREFIX, key, &error))
}

fn results_key(segment: u64, position: u64) -> String {
    key(segment, format_args!("#{:016x}", !position))
}

fn first_key(segment: u64, sender: &str, tid: u64) -> String {
    key(segment, format_args!("@{}:{sender}/{:016x}", sender.len(), !tid))
}

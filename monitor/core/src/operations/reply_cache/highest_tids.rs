//! The highest tid for which each client has a result. Nearly every write is new and has a higher tid, so the
//! leader can recognise it as new without reading the store.

use std::collections::BTreeMap;

use mon_types::kv::{Key, KvRead, StoreError};

use super::by_tid::{Segment, SenderTid};
use super::packed::{self, Stripe};

/// The highest tids by sender. Valid only while this leader proposes every value.
#[derive(Debug, Default)]
pub(crate) struct HighestTids(BTreeMap<Key, Sender>);

#[derive(Debug)]
struct Sender {
    tid: u64,
    /// The first segment index at which `tid` covers all results. Before it, results that this leader has not seen
    /// are still kept.
    complete_from: u64,
    /// The highest tid among packed results; 0 if there are none.
    packed: u64,
    /// The stripe into which this leader last packed a result of the sender.
    stripe: Option<Stripe>,
}

/// The places in which a tid may have a result.
#[derive(Debug, Clone, Copy)]
pub(super) struct Places {
    /// Under an individual key, or in this round.
    pub(super) single: bool,
    pub(super) packed: bool,
}

/// Above this many senders all entries are dropped, which only costs store reads.
const SENDERS_MAX: usize = 16_384;

impl HighestTids {
    /// Records a tid, and returns the places in which it may already have a result.
    pub(super) fn record(
        &mut self,
        store: &dyn KvRead,
        segment: &Segment,
        number: &SenderTid,
    ) -> Result<Places, StoreError> {
        if let Some(sender) = self.0.get_mut(&number.sender) {
            let single = number.tid <= sender.tid || segment.index < sender.complete_from;
            sender.tid = sender.tid.max(number.tid);
            return Ok(Places { single, packed: number.tid <= sender.packed });
        }
        let single = segment.has_sender(store, &number.sender)?;
        let complete_from = if single { segment.index + 2 } else { 0 };
        let packed =
            packed::find_up_to(store, segment, &number.sender, u64::MAX)?.map_or(0, |found| found.tid);
        self.0.insert(number.sender.clone(), Sender { tid: number.tid, complete_from, packed, stripe: None });
        Ok(Places { single, packed: number.tid <= packed })
    }

    /// Records that a result is packed, and returns whether it is its sender's first in the stripe. Returns `None`
    /// if it cannot be packed.
    pub(super) fn pack(&mut self, number: &SenderTid, stripe: Stripe) -> Option<bool> {
        let sender = self.0.get_mut(&number.sender).filter(|sender| number.tid > sender.packed)?;
        sender.packed = number.tid;
        Some(sender.stripe.replace(stripe) != Some(stripe))
    }

    /// Enforces `SENDERS_MAX`. Call it only between rounds, when the store has all results.
    pub(crate) fn enforce_limit(&mut self) {
        if self.0.len() > SENDERS_MAX {
            self.clear();
        }
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

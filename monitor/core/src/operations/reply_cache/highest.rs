//! The highest number under which each client has a result. Nearly every write is new and has a higher one, which a leader
//! can then tell without the store.

use std::collections::BTreeMap;

use mon_types::kv::{Key, KvRead, StoreError};

use super::numbered::{Number, Segment};
use super::packed::{self, Stretch};

/// By sender. It holds only while this leader makes every value.
#[derive(Debug, Default)]
pub(crate) struct Highest(BTreeMap<Key, Sender>);

#[derive(Debug)]
struct Sender {
    tid: u64,
    /// While an earlier segment is being filled, results that this leader has not seen are still kept.
    complete_from: u64,
    /// The highest among packed results; 0 without one.
    packed: u64,
    /// Where this leader has packed the last.
    stretch: Option<Stretch>,
}

/// Where a number may have a result.
#[derive(Debug, Clone, Copy)]
pub(super) struct Places {
    /// Under a key of its own, or in this round.
    pub(super) single: bool,
    pub(super) packed: bool,
}

/// With more, all are forgotten, which costs reads and nothing else.
const SENDERS_MAX: usize = 16_384;

impl Highest {
    /// Notes a number.
    pub(super) fn note(
        &mut self,
        store: &dyn KvRead,
        segment: &Segment,
        number: &Number,
    ) -> Result<Places, StoreError> {
        if let Some(sender) = self.0.get_mut(&number.sender) {
            let single = number.tid <= sender.tid || segment.index < sender.complete_from;
            sender.tid = sender.tid.max(number.tid);
            return Ok(Places { single, packed: number.tid <= sender.packed });
        }
        let single = segment.has_sender(store, &number.sender)?;
        let complete_from = if single { segment.index + 2 } else { 0 };
        let packed = packed::up_to(store, segment, &number.sender, u64::MAX)?.map_or(0, |found| found.tid);
        self.0
            .insert(number.sender.clone(), Sender { tid: number.tid, complete_from, packed, stretch: None });
        Ok(Places { single, packed: number.tid <= packed })
    }

    /// Notes that a result is packed, and returns whether it is its sender's first in the stretch. None if it cannot be.
    pub(super) fn pack(&mut self, number: &Number, stretch: Stretch) -> Option<bool> {
        let sender = self.0.get_mut(&number.sender).filter(|sender| number.tid > sender.packed)?;
        sender.packed = number.tid;
        Some(sender.stretch.replace(stretch) != Some(stretch))
    }

    /// Only between rounds, when the store has all results.
    pub(crate) fn limit(&mut self) {
        if self.0.len() > SENDERS_MAX {
            self.forget();
        }
    }

    pub(crate) fn forget(&mut self) {
        self.0.clear();
    }
}

//! The highest number under which each client has a result. Nearly every write is new and has a higher one, which a leader
//! can then tell without the store.

use std::collections::BTreeMap;

use mon_types::kv::{KvRead, StoreError};

use super::numbered::{Number, Segment};

/// By sender. It holds only while this leader makes every value.
#[derive(Debug, Default)]
pub(crate) struct Highest(BTreeMap<String, Sender>);

#[derive(Debug)]
struct Sender {
    tid: u64,
    /// While an earlier segment is being filled, results that this leader has not seen are still kept.
    complete_from: u64,
}

/// With more, all are forgotten, which costs reads and nothing else.
const SENDERS_MAX: usize = 16_384;

impl Highest {
    /// Notes a number, and returns whether it is certain that it has no result.
    pub(super) fn is_new(
        &mut self,
        store: &dyn KvRead,
        segment: &Segment,
        number: &Number,
    ) -> Result<bool, StoreError> {
        if let Some(sender) = self.0.get_mut(&number.sender) {
            let is_higher = number.tid > sender.tid;
            sender.tid = sender.tid.max(number.tid);
            return Ok(is_higher && segment.index() >= sender.complete_from);
        }
        let is_new = !segment.has_sender(store, &number.sender)?;
        let complete_from = if is_new { 0 } else { segment.index() + 2 };
        self.0.insert(number.sender.clone(), Sender { tid: number.tid, complete_from });
        Ok(is_new)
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

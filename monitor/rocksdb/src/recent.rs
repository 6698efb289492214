//! Changes that are in the journal, and neither in RocksDB nor parked yet. They are kept as the journal wrote them, and sorted
//! only when somebody reads. While clients only write, nobody does.

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::StoreError;

use crate::batch;
use crate::journal::Appended;
use crate::parked::Parked;

/// What is read before RocksDB is asked.
pub(crate) struct Recent {
    /// Older than the others.
    pub(crate) parked: Parked,
    /// On their way into RocksDB.
    frozen: Records,
    newer: Records,
    /// The journal's number for the last change.
    sequence: u64,
}

#[derive(Default)]
struct Records {
    all: Vec<Appended>,
    /// The changes of so many of them.
    sorted: (Changes, usize),
}

impl Recent {
    pub(crate) fn new(parked: Parked) -> Self {
        Self { parked, frozen: Records::default(), newer: Records::default(), sequence: 0 }
    }

    pub(crate) fn add(&mut self, record: Appended) {
        self.sequence = record.sequence;
        self.newer.all.extend(Some(record).filter(|record| !record.entries.is_empty()));
    }

    /// The records that leave the memory next, and the number of their last change. Only when all earlier ones have.
    pub(crate) fn freeze(&mut self) -> (Vec<Appended>, u64) {
        self.frozen = std::mem::take(&mut self.newer);
        (self.frozen.all.clone(), self.sequence)
    }

    /// All records, oldest first.
    pub(crate) fn records(&self) -> Vec<Appended> {
        [&self.frozen.all[..], &self.newer.all].concat()
    }

    /// They are in tables or parked. The caller drops them, when readers no longer wait for it.
    pub(crate) fn take_frozen(&mut self) -> impl Sized + use<> {
        std::mem::take(&mut self.frozen)
    }

    /// As [`Changes::find`]. Values are copies, here and below: whoever keeps one would keep its whole batch.
    pub(crate) fn find(&mut self, prefix: &str, key: &str) -> Option<Option<Bytes>> {
        let found = self.newer.sort().find(prefix, key).or_else(|| self.frozen.sort().find(prefix, key))?;
        Some(found.map(|value| Bytes::copy_from_slice(value)))
    }

    /// As [`Changes::scan`].
    pub(crate) fn scan(
        &mut self,
        prefix: &str,
        start: &str,
        limit: usize,
        below: impl Fn(&str) -> Result<Page, StoreError>,
    ) -> Result<Page, StoreError> {
        let below = |from: &str| self.parked.scan(prefix, from, limit, below(from)?);
        let frozen = self.frozen.sort();
        let page =
            self.newer.sort().scan(prefix, start, limit, |from| frozen.scan(prefix, from, limit, below))?;
        let own = |value: Bytes| if value.is_unique() { value } else { Bytes::copy_from_slice(&value) };
        Ok(page.into_iter().map(|(key, value)| (key, own(value))).collect())
    }
}

impl Records {
    fn sort(&mut self) -> &Changes {
        let (changes, count) = &mut self.sorted;
        for record in &self.all[std::mem::replace(count, self.all.len())..] {
            batch::ops(&record.entries).for_each(|op| changes.apply(op));
        }
        changes
    }
}

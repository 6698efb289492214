//! Changes that are in the WAL, but neither in RocksDB nor parked yet. They are kept as WAL records and sorted only
//! on a read, so a write-only load never sorts them.

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::{PageLimit, StoreError};

use crate::batch;
use crate::parked::Parked;
use crate::wal::Appended;

/// The changes that a read checks before RocksDB.
pub(crate) struct Recent {
    /// Parked values, which are older than `frozen` and `newer`.
    pub(crate) parked: Parked,
    /// Records that are being flushed to RocksDB.
    frozen: Records,
    newer: Records,
    /// WAL sequence number of the last change.
    sequence: u64,
}

#[derive(Default)]
struct Records {
    all: Vec<Appended>,
    /// The sorted changes, and the number of records that they cover.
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

    /// Freezes the records for a flush. Returns them and their last sequence number. The previous flush must be
    /// complete.
    pub(crate) fn freeze(&mut self) -> (Vec<Appended>, u64) {
        self.frozen = std::mem::take(&mut self.newer);
        (self.frozen.all.clone(), self.sequence)
    }

    /// Returns all records, oldest first.
    pub(crate) fn records(&self) -> Vec<Appended> {
        [&self.frozen.all[..], &self.newer.all].concat()
    }

    /// Removes the frozen records after a flush. The caller drops them once it no longer blocks readers.
    pub(crate) fn take_frozen(&mut self) -> impl Sized + use<> {
        std::mem::take(&mut self.frozen)
    }

    /// Like [`Changes::find`]. Values are copied, here and in `scan`: a slice would keep its whole batch alive.
    pub(crate) fn find(&mut self, prefix: &str, key: &str) -> Option<Option<Bytes>> {
        let found = self.newer.sort().find(prefix, key).or_else(|| self.frozen.sort().find(prefix, key))?;
        Some(found.map(|value| Bytes::copy_from_slice(value)))
    }

    /// Like [`Changes::scan`].
    pub(crate) fn scan(
        &mut self,
        prefix: &str,
        start: &str,
        limit: PageLimit,
        below: impl Fn(&str) -> Result<Page, StoreError>,
    ) -> Result<Page, StoreError> {
        let below = |from: &str| self.parked.scan(prefix, from, limit, &below);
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

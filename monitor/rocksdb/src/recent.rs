//! Changes that are in the WAL, but neither in RocksDB nor parked yet. They are kept as WAL records and sorted only
//! on a read, so a write-only load never sorts them.

use std::sync::Arc;

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::{KvRead, PageLimit, StoreError};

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

/// The recent changes at one moment, for the scan of one page without the lock.
pub(crate) struct Overlay<'a> {
    prefix: &'a str,
    start: &'a str,
    limit: PageLimit,
    /// Only the parked values that the page can have.
    parked: Changes,
    frozen: Arc<Changes>,
    newer: Arc<Changes>,
}

#[derive(Default)]
struct Records {
    all: Vec<Appended>,
    /// The sorted changes, and the number of records that they cover.
    sorted: (Arc<Changes>, usize),
}

impl Recent {
    pub(crate) fn new(parked: Parked) -> Self {
        Self { parked, frozen: Records::default(), newer: Records::default(), sequence: 0 }
    }

    pub(crate) fn add(&mut self, record: Appended) {
        self.sequence = record.sequence;
        self.newer.all.extend(Some(record).filter(|record| !record.entries.is_empty()));
    }

    /// Freezes the records for a flush. Returns them and their last sequence number. They include those of a flush
    /// that was postponed.
    pub(crate) fn freeze(&mut self) -> (Vec<Appended>, u64) {
        let newer = std::mem::take(&mut self.newer);
        match self.frozen.all.is_empty() {
            true => self.frozen = newer,
            false => self.frozen.all.extend(newer.all),
        }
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

    /// Reads the parked values for a page now, because their WAL files may be retired during the scan.
    pub(crate) fn overlay<'a>(
        &mut self,
        prefix: &'a str,
        start: &'a str,
        limit: PageLimit,
    ) -> Result<Overlay<'a>, StoreError> {
        let (frozen, newer) = (self.frozen.sort().clone(), self.newer.sort().clone());
        let is_current = |key: &str| newer.find(prefix, key).is_none() && frozen.find(prefix, key).is_none();
        let parked = self.parked.page(prefix, start, limit, is_current)?;
        Ok(Overlay { prefix, start, limit, parked, frozen, newer })
    }
}

impl Overlay<'_> {
    /// Returns the page. `tables` are the SST files at the same moment.
    pub(crate) fn scan(self, tables: &impl KvRead) -> Result<Page, StoreError> {
        let Self { prefix, start, limit, parked, frozen, newer } = self;
        let below =
            |from: &str| parked.scan(prefix, from, limit, |from| tables.scan_page(prefix, from, limit));
        let page = newer.scan(prefix, start, limit, |from| frozen.scan(prefix, from, limit, below))?;
        let own = |value: Bytes| if value.is_unique() { value } else { Bytes::copy_from_slice(&value) };
        Ok(page.into_iter().map(|(key, value)| (key, own(value))).collect())
    }
}

impl Records {
    fn sort(&mut self) -> &Arc<Changes> {
        let (changes, count) = &mut self.sorted;
        for record in &self.all[std::mem::replace(count, self.all.len())..] {
            // This copies the index only while an `Overlay` has it.
            let changes = Arc::make_mut(changes);
            batch::ops(&record.entries).for_each(|op| changes.apply(op));
        }
        changes
    }
}

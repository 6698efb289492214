//! Changes that are in the journal and not yet in RocksDB or parked. It gets those of a whole log at once, in the order of their
//! keys, and of each key only the last value: the counters that every commit changes, for one.
//!
//! They are kept as the journal wrote them, and sorted only when somebody reads. While clients only write, that is the
//! flusher's thread.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::StoreError;

use crate::batch;
use crate::journal::Appended;
use crate::log_writer::Place;
use crate::parked::Parked;

/// Changes that are sorted by the first who looks at them.
pub(crate) type Frozen = Arc<LazyLock<Changes, Box<dyn FnOnce() -> Changes + Send>>>;

/// What is read before RocksDB is asked.
pub(crate) struct Recent {
    /// Older than the others.
    pub(crate) parked: Parked,
    /// On their way into RocksDB.
    frozen: Option<Frozen>,
    newer: Newer,
    /// All that `newer` is made of.
    records: Vec<Appended>,
    /// The journal's number for the last change.
    sequence: u64,
}

#[derive(Default)]
struct Newer {
    sorted: Changes,
    /// They follow those that are sorted.
    batches: Vec<Bytes>,
}

/// Tells from the address of a frozen value where it lies in its log.
pub(crate) struct Origins(Vec<Appended>);

impl Origins {
    pub(crate) fn place_of(&self, value: &[u8]) -> Option<Place> {
        let record =
            self.0[..self.0.partition_point(|record| record.entries.as_ptr() <= value.as_ptr())].last()?;
        let offset = record
            .entries
            .as_ptr_range()
            .contains(&value.as_ptr())
            .then(|| value.as_ptr().addr() - record.entries.as_ptr().addr())?;
        Some(Place {
            log: record.log,
            start: record.start + offset as u64,
            length: value.len().try_into().ok()?,
        })
    }
}

impl Recent {
    pub(crate) fn new(parked: Parked) -> Self {
        Self { parked, frozen: None, newer: Newer::default(), records: Vec::new(), sequence: 0 }
    }

    pub(crate) fn add(&mut self, record: Appended) {
        self.sequence = record.sequence;
        if !record.entries.is_empty() {
            self.newer.batches.push(record.entries.clone());
            self.records.push(record);
        }
    }

    /// The changes that leave the memory next, and the number of the last. Only when all earlier ones have.
    pub(crate) fn freeze(&mut self) -> (Frozen, Origins, u64) {
        let (mut newer, mut records) = (std::mem::take(&mut self.newer), std::mem::take(&mut self.records));
        let frozen: Frozen = Arc::new(LazyLock::new(Box::new(move || std::mem::take(newer.sort()))));
        self.frozen = Some(frozen.clone());
        records.sort_unstable_by_key(|record| record.entries.as_ptr());
        (frozen, Origins(records), self.sequence)
    }

    /// They are in tables or parked.
    pub(crate) fn forget_frozen(&mut self) {
        self.frozen = None;
    }

    /// As [`Changes::find`]. Values are copies, here and below: whoever keeps one would keep its whole batch.
    pub(crate) fn find(&mut self, prefix: &str, key: &str) -> Option<Option<Bytes>> {
        let found =
            self.newer.sort().find(prefix, key).or_else(|| self.frozen.as_ref()?.find(prefix, key))?;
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
        let page = self.newer.sort().scan(prefix, start, limit, |from| match &self.frozen {
            Some(frozen) => frozen.scan(prefix, from, limit, below),
            None => below(from),
        })?;
        let own = |value: Bytes| if value.is_unique() { value } else { Bytes::copy_from_slice(&value) };
        Ok(page.into_iter().map(|(key, value)| (key, own(value))).collect())
    }
}

impl Newer {
    fn sort(&mut self) -> &mut Changes {
        for batch in self.batches.drain(..) {
            batch::ops(&batch).for_each(|op| self.sorted.apply(op));
        }
        &mut self.sorted
    }
}

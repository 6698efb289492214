//! Changes that are in the journal and not yet in RocksDB. It gets those of a whole log at once, in the order of their
//! keys, and of each key only the last value: the counters that every commit changes, for one.
//!
//! They are kept as the journal wrote them, and sorted only when somebody reads. While clients only write, that is the
//! flusher's thread.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::StoreError;

use crate::batch;

/// Changes that are sorted by the first who looks at them.
pub(crate) type Frozen = Arc<LazyLock<Changes, Box<dyn FnOnce() -> Changes + Send>>>;

/// What is read before RocksDB is asked.
#[derive(Default)]
pub(crate) struct Recent {
    /// On their way into RocksDB.
    frozen: Option<Frozen>,
    newer: Newer,
    /// The journal's number for the last change.
    sequence: u64,
}

#[derive(Default)]
struct Newer {
    sorted: Changes,
    /// They follow those that are sorted.
    batches: Vec<Bytes>,
}

impl Recent {
    pub(crate) fn add(&mut self, batch: Bytes, sequence: u64) {
        self.newer.batches.extend(Some(batch).filter(|batch| !batch.is_empty()));
        self.sequence = sequence;
    }

    /// The changes that RocksDB is to get next, and the number of the last. Only when it has all earlier ones.
    pub(crate) fn freeze(&mut self) -> (Frozen, u64) {
        let mut newer = std::mem::take(&mut self.newer);
        let frozen: Frozen = Arc::new(LazyLock::new(Box::new(move || std::mem::take(newer.sort()))));
        self.frozen = Some(frozen.clone());
        (frozen, self.sequence)
    }

    /// RocksDB has them.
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
        let page = self.newer.sort().scan(prefix, start, limit, |from| match &self.frozen {
            Some(frozen) => frozen.scan(prefix, from, limit, &below),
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

//! The core's view of the store, as of the last write that was reported to it as persisted.
//!
//! ```text
//!   writes   ... 4 | 5   6   | 7 (synced)   8
//!            store | overlay | hidden
//! ```
//! A write without a sync guarantees only that it is readable. So it is served from memory as soon as all earlier
//! writes are visible, without waiting for the writer thread.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use mon_types::kv::{KvRead, Page, PageLimit, StoreError, Transaction};

use crate::cache::Cache;
use crate::overlay::{Layer, Overlay, detached};
use crate::store::KvStore;

/// A store with later writes on top. Every write must be registered with it, and only [`View::advance`] may change
/// the store.
#[derive(Debug)]
pub struct View<S> {
    store: Arc<S>,
    overlay: Overlay,
    /// Writes that are not visible yet, each with its sync flag.
    hidden: VecDeque<(Layer, bool)>,
    cache: RefCell<Cache>,
    /// The ID of the last write that the store has applied.
    stored: u64,
}

/// Maximum number of writes visible ahead of the store. Further writes wait, so that a slow disk throttles writers
/// instead of filling the memory.
const OVERLAY_WRITES_MAX: usize = 4;

impl<S: KvStore> View<S> {
    /// Creates a view of a store in which all writes so far are visible.
    pub fn new(store: Arc<S>) -> Self {
        Self {
            store,
            overlay: Overlay::default(),
            hidden: VecDeque::new(),
            cache: Cache::new().into(),
            stored: 0,
        }
    }

    /// Registers a write that was queued for the store. IDs must increase.
    pub fn register_write(&mut self, id: u64, write: Arc<Transaction>, sync: bool) {
        self.hidden.push_back((Layer::new(id, write), sync));
    }

    /// Returns whether a further write would have to wait for the store.
    pub fn is_full(&self) -> bool {
        self.shown_early() + self.hidden.len() >= OVERLAY_WRITES_MAX
    }

    /// Returns whether the next write can become visible without waiting for the store.
    pub fn can_show_next(&self) -> bool {
        self.shown_early() < OVERLAY_WRITES_MAX && self.hidden.front().is_some_and(|(_, sync)| !sync)
    }

    fn shown_early(&self) -> usize {
        self.overlay.0.iter().rev().take_while(|layer| layer.id > self.stored).count()
    }

    /// Exposes the next write if it need not wait for the store, and returns its ID.
    pub fn show_next(&mut self) -> Option<u64> {
        let can_show = self.can_show_next();
        let (layer, _) = self.hidden.pop_front_if(|_| can_show)?;
        let id = layer.id;
        self.cache.get_mut().update(&layer);
        self.overlay.0.push_back(layer);
        Some(id)
    }

    /// Reveals the store's next batch, which ends with write `last`. Returns whether more writes are visible now.
    pub fn advance(&mut self, last: u64) -> bool {
        self.stored = last;
        self.overlay.0.retain(|layer| layer.id > last);
        let hidden = self.hidden.len();
        while let Some((layer, _)) = self.hidden.pop_front_if(|(layer, _)| layer.id <= last) {
            self.cache.get_mut().update(&layer);
            // Keep the layer: the core reads a commit next, and the store would have to sort everything that it has
            // in memory for that.
            self.overlay.0.push_back(layer);
        }
        self.store.reveal();
        self.hidden.len() < hidden
    }
}

impl<S: KvRead> KvRead for View<S> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let mut cache = self.cache.borrow_mut();
        if let Some(known) = cache.find(prefix, key) {
            return Ok(known.cloned());
        }
        let value = match self.overlay.find(prefix, key) {
            // A version is read only once, when it is new, and would evict the counters, which have eight or
            // sixteen bytes.
            Some(Some(value)) if value.len() > 16 => return Ok(Some(detached(value))),
            Some(value) => value.map(detached),
            None => self.store.read(prefix, key)?,
        };
        cache.insert(prefix, key, value.as_ref());
        Ok(value)
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        self.overlay.scan(&*self.store, prefix, start, limit)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::MemoryStore;
    use crate::changes::tests::{KEYS, PREFIXES, any_write};

    #[test]
    fn shows_reported_writes_and_no_synced_write_early() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let store = MemoryStore::new();
        let (below, mut queued) = (Arc::new(MemoryStore::new()), Vec::new());
        let mut view = View::new(below.clone());
        // By ID: the store after a write, and whether that write is synced.
        let mut history = vec![(store.clone(), true)];
        let (mut stored, mut shown, mut early) = (0, 0, 0);
        for _ in 0..4000 {
            match rng.random_range(0..7) {
                0..3 => {
                    let (write, sync) = (any_write(&mut rng), rng.random_ratio(1, 5));
                    store.apply(std::slice::from_ref(&write), true).unwrap();
                    queued.push(write.clone());
                    view.register_write(history.len() as u64, write.into(), sync);
                    history.push((store.clone(), sync));
                }
                3 => {
                    let count = rng.random_range(0..=queued.len());
                    below.apply(&queued.drain(..count).collect::<Vec<_>>(), true).unwrap();
                    stored += count;
                    assert_eq!(view.advance(stored as u64), stored > shown);
                    shown = shown.max(stored);
                }
                _ => {
                    if let Some(id) = view.show_next() {
                        (shown, early) = (shown + 1, early + 1);
                        assert_eq!((id, history[shown].1), (shown as u64, false));
                        assert!(shown <= stored + OVERLAY_WRITES_MAX);
                    }
                }
            }
            let expected = &history[shown].0;
            for (prefix, key) in PREFIXES.into_iter().flat_map(|prefix| KEYS.map(|key| (prefix, key))) {
                let limit = rng.random_range(0..6);
                assert_eq!(view.read(prefix, key), expected.read(prefix, key));
                assert_eq!(view.scan(prefix, key, limit), expected.scan(prefix, key, limit));
            }
        }
        assert!(early > 300, "{early}");
    }
}

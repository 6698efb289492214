//! What the core reads: the store as of the last write that it was told of.
//!
//! ```text
//!   writes   ... 4 | 5   6   | 7 (synced)   8
//!         snapshot | overlay | hidden
//! ```
//! A write without a sync promises only that it can be read. So it is shown from memory as soon as all writes before it
//! are shown, and nobody waits for the writer's thread.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use mon_types::kv::{KvRead, StoreError, Transaction};

use crate::cache::Cache;
use crate::overlay::{Layer, Overlay};

/// A snapshot with later writes on top. It must be told of every write.
#[derive(Debug)]
pub struct View<S> {
    snapshot: S,
    overlay: Overlay,
    /// With whether each is synced.
    hidden: VecDeque<(Layer, bool)>,
    cache: RefCell<Cache>,
}

/// More writes wait for the store, so that a slow disk slows down those who write instead of filling the memory.
const OVERLAY_WRITES_MAX: usize = 4;

impl<S> View<S> {
    /// Over a snapshot that shows all writes so far.
    pub fn new(snapshot: S) -> Self {
        Self { snapshot, overlay: Overlay::default(), hidden: VecDeque::new(), cache: Cache::new().into() }
    }

    /// A write is on its way to the store; ids must rise.
    pub fn note_write(&mut self, id: u64, write: Arc<Transaction>, sync: bool) {
        self.hidden.push_back((Layer::new(id, write), sync));
    }

    /// Whether a further write would have to wait for the store.
    pub fn is_full(&self) -> bool {
        self.overlay.0.len() + self.hidden.len() >= OVERLAY_WRITES_MAX
    }

    /// Shows the next write if that need not wait for the store, and returns its id.
    pub fn show_next(&mut self) -> Option<u64> {
        let has_room = self.overlay.0.len() < OVERLAY_WRITES_MAX;
        let (layer, _) = self.hidden.pop_front_if(|(_, sync)| has_room && !*sync)?;
        let id = layer.id;
        self.cache.get_mut().forget(&layer);
        self.overlay.0.push_back(layer);
        Some(id)
    }

    /// Goes on with a snapshot that has the writes up to `last`, and no later one. Returns whether more is shown now.
    pub fn advance(&mut self, last: u64, snapshot: S) -> bool {
        self.snapshot = snapshot;
        self.overlay.0.retain(|layer| layer.id > last);
        let hidden = self.hidden.len();
        while let Some((layer, _)) = self.hidden.pop_front_if(|(layer, _)| layer.id <= last) {
            self.cache.get_mut().forget(&layer);
        }
        self.hidden.len() < hidden
    }
}

impl<S: KvRead> KvRead for View<S> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        let mut cache = self.cache.borrow_mut();
        if let Some(known) = cache.find(prefix, key).or_else(|| self.overlay.find(prefix, key)) {
            return Ok(known.cloned());
        }
        let value = self.snapshot.read(prefix, key)?;
        cache.keep(prefix, key, value.as_ref());
        Ok(value)
    }

    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.overlay.scan(&self.snapshot, prefix, start, limit)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::{KvStore, MemoryStore};

    const PREFIXES: [&str; 2] = ["p", "pa"];
    /// `p` with `ab` has the hash of `pa` with `b`.
    const KEYS: [&str; 7] = ["", "a", "ab", "b", "b\0", "c", "d"];

    fn any_write(rng: &mut ChaCha8Rng) -> Transaction {
        let mut write = Transaction::new();
        for _ in 0..rng.random_range(0..5) {
            let prefix = PREFIXES[rng.random_range(0..PREFIXES.len())];
            let [key, end] = [(); 2].map(|()| KEYS[rng.random_range(0..KEYS.len())]);
            match rng.random_range(0..5) {
                0 => write.erase(prefix, key),
                1 => write.erase_range(prefix, key, end),
                _ => write.put_u64(prefix, key, rng.random()),
            }
        }
        write
    }

    #[test]
    fn it_shows_the_writes_that_it_has_reported_and_no_synced_one_early() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let store = MemoryStore::new();
        let mut view = View::new(store.clone());
        // By id: the store after a write, and whether that is synced.
        let mut history = vec![(store.clone(), true)];
        let (mut stored, mut shown, mut early) = (0, 0, 0);
        for _ in 0..4000 {
            match rng.random_range(0..7) {
                0..3 => {
                    let (write, sync) = (any_write(&mut rng), rng.random_ratio(1, 5));
                    store.apply(std::slice::from_ref(&write), true).unwrap();
                    view.note_write(history.len() as u64, write.into(), sync);
                    history.push((store.clone(), sync));
                }
                3 => {
                    stored = rng.random_range(stored..history.len());
                    assert_eq!(view.advance(stored as u64, history[stored].0.clone()), stored > shown);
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

//! The trait of backends.

use std::sync::Arc;

use mon_types::kv::{KvRead, StoreError, Transaction};

/// Hears how a compaction has ended.
pub type Compacted = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

/// A store that can be written. It is shared: one thread writes while others read.
///
/// Writes become durable in the order in which they were applied: when a power cut undoes an un-synced
/// write, it undoes every later one too. A synced write makes all writes before it durable.
pub trait KvStore: KvRead + Send + Sync {
    /// Applies transactions in order and as one: after a crash either all of them are there or none.
    /// With `sync` they are durable when the call returns.
    ///
    /// # Errors
    /// [`StoreError`] when the backend failed. What reached the disk is then unknown, so the caller must
    /// not try again but stop the process: a page that failed to be written may read back as written.
    fn apply(&self, batch: &[Transaction], sync: bool) -> Result<(), StoreError>;

    /// The half of [`KvStore::apply`] that waits for the disk. A backend that daemons run on does not show the batch to
    /// readers before [`KvStore::reveal`]. For one thread at a time.
    ///
    /// # Errors
    /// The same.
    fn record(&self, batch: Vec<Arc<Transaction>>, sync: bool) -> Result<(), StoreError> {
        self.apply(&batch.into_iter().map(Arc::unwrap_or_clone).collect::<Vec<_>>(), sync)
    }

    /// The other half, for the oldest batch that was recorded and not revealed. So a reader chooses when its store changes.
    fn reveal(&self) {}

    /// About how many bytes the store takes where it is kept.
    fn size_bytes(&self) -> u64;

    /// Compacts everything in the background, so that no write waits. `done` is called at the end, or when the store is
    /// closed before.
    fn compact(&self, done: Compacted);

    /// Makes a copy of the whole content beside the store, and returns its path. The caller must have no writes under
    /// way that the copy needs.
    ///
    /// # Errors
    /// [`StoreError`] when there is no room, when the backend failed, or when it has no place for copies.
    fn keep_copy(&self) -> Result<String, StoreError> {
        Err(StoreError::Backend("this kind of store has no place for a copy".into()))
    }

    /// A checksum of all keys and values of a prefix; equal for equal content in every backend.
    ///
    /// # Errors
    /// As [`KvRead::scan`].
    fn digest(&self, prefix: &str) -> Result<Digest, StoreError> {
        let mut digest = Digest::default();
        let mut start = String::new();
        loop {
            let page = self.scan(prefix, &start, DIGEST_PAGE_KEYS)?;
            for (key, value) in &page {
                digest.add(key, value);
            }
            match page.last() {
                Some((last, _)) if page.len() == DIGEST_PAGE_KEYS => {
                    // The smallest key after `last`.
                    start = format!("{last}\0");
                }
                Some(_) | None => return Ok(digest),
            }
        }
    }
}

/// Bounds what is held in memory at once.
const DIGEST_PAGE_KEYS: usize = 256;

/// What [`KvStore::digest`] says of a prefix.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest {
    pub keys: u64,
    /// Bytes of all keys and values.
    pub bytes: u64,
    /// CRC-32C over keys and values in key order, each with its length.
    pub crc32c: u32,
}

impl Digest {
    fn add(&mut self, key: &str, value: &[u8]) {
        self.keys += 1;
        for part in [key.as_bytes(), value] {
            self.bytes += part.len() as u64;
            self.crc32c = crc32c::crc32c_append(self.crc32c, &(part.len() as u64).to_le_bytes());
            self.crc32c = crc32c::crc32c_append(self.crc32c, part);
        }
    }
}

//! The trait that store backends implement.

use std::sync::Arc;

use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::text;

/// A callback that receives the result of a compaction.
pub type CompactionCallback = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

/// A writable store. It is shared: one thread writes while others read.
///
/// Writes become durable in the order in which they were applied: when a power cut undoes an un-synced
/// write, it undoes every later one too. A synced write makes all writes before it durable.
pub trait KvStore: KvRead + Send + Sync {
    /// Applies transactions in order and atomically: after a crash either all of them are present or none. With
    /// `sync` they are durable when the call returns.
    ///
    /// # Errors
    /// [`StoreError`] when the backend failed. What reached the disk is then unknown, so the caller must exit the
    /// process rather than retry: a page that failed to be written may read back as written.
    fn apply(&self, batch: &[Transaction], sync: bool) -> Result<(), StoreError>;

    /// Writes a batch to disk: the blocking half of [`KvStore::apply`]. A production backend hides the batch from
    /// readers until [`KvStore::reveal`]. Only one thread may call this at a time.
    ///
    /// # Errors
    /// As [`KvStore::apply`].
    fn record(&self, batch: Vec<Arc<Transaction>>, sync: bool) -> Result<(), StoreError> {
        self.apply(&batch.into_iter().map(Arc::unwrap_or_clone).collect::<Vec<_>>(), sync)
    }

    /// Exposes the oldest batch that was recorded and not yet revealed: the other half of [`KvStore::apply`]. This
    /// lets a reader choose when its store changes.
    fn reveal(&self) {}

    /// Returns the approximate size of the store on its medium, in bytes.
    fn size_bytes(&self) -> u64;

    /// Compacts everything in the background, without blocking writes. `done` is called on completion, or when the
    /// store is closed first.
    fn compact(&self, done: CompactionCallback);

    /// Copies the whole content next to the store, and returns the path of the copy. The caller must have no writes
    /// in progress that the copy needs.
    ///
    /// # Errors
    /// [`StoreError`] when the disk is full, when the backend failed, or when it does not support copies.
    fn keep_copy(&self) -> Result<String, StoreError> {
        Err(StoreError::Backend("this store backend does not support copies".into()))
    }

    /// Returns a checksum of all keys and values of a prefix. Equal content has the same checksum in every backend.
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

/// Number of keys read at a time, which bounds memory use.
const DIGEST_PAGE_KEYS: usize = 256;

/// The result of [`KvStore::digest`] for a prefix.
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
        for part in [&*text::to_bytes(key), value] {
            self.bytes += part.len() as u64;
            self.crc32c = crc32c::crc32c_append(self.crc32c, &(part.len() as u64).to_le_bytes());
            self.crc32c = crc32c::crc32c_append(self.crc32c, part);
        }
    }
}

//! A cache of small, recently read values. After each commit every service reads its counters, and most have not
//! changed.

use bytes::Bytes;
use mon_types::kv::Key;

use crate::overlay::{ANY_KEY, Layer, detached, hash, value_after};

/// A direct-mapped cache: each key maps to one slot, which it shares with other keys. A slot stores the hash of its
/// key.
#[derive(Debug)]
pub(crate) struct Cache(Vec<(u32, Option<Box<Entry>>)>);

#[derive(Debug)]
struct Entry {
    prefix: Key,
    key: Key,
    value: Option<Bytes>,
}

const SLOTS: usize = 1021;
/// Maximum size of key and value together.
const ENTRY_BYTES_MAX: usize = 4096;

impl Cache {
    pub(crate) fn new() -> Self {
        Self(std::iter::repeat_with(|| (ANY_KEY, None)).take(SLOTS).collect())
    }

    pub(crate) fn find(&self, prefix: &str, key: &str) -> Option<Option<&Bytes>> {
        let entry = self.0[hash(prefix, key) as usize % SLOTS].1.as_ref()?;
        (entry.key == key && entry.prefix == prefix).then_some(entry.value.as_ref())
    }

    pub(crate) fn insert(&mut self, prefix: &str, key: &str, value: Option<&Bytes>) {
        if is_small(key, value) {
            let entry = Entry { prefix: prefix.into(), key: key.into(), value: value.cloned() };
            let hash = hash(prefix, key);
            self.0[hash as usize % SLOTS] = (hash, Some(Box::new(entry)));
        }
    }

    /// Applies a write to the cached entries.
    pub(crate) fn update(&mut self, layer: &Layer) {
        for (hash, op) in layer.hashes.iter().zip(layer.write.ops()) {
            let slot = *hash as usize % SLOTS;
            // Compare hashes first: they are contiguous in memory, while the entries are scattered.
            let slots = self.0[if *hash == ANY_KEY { 0..SLOTS } else { slot..slot + 1 }].iter_mut();
            for (_, entry) in slots.filter(|(of_entry, _)| [*of_entry, ANY_KEY].contains(hash)) {
                entry.take_if(|entry| {
                    let Some(value) = value_after(op, &entry.prefix, &entry.key) else { return false };
                    let stays = is_small(&entry.key, value);
                    entry.value = value.filter(|_| stays).map(detached);
                    !stays
                });
            }
        }
    }
}

fn is_small(key: &str, value: Option<&Bytes>) -> bool {
    key.len() + value.map_or(0, Bytes::len) <= ENTRY_BYTES_MAX
}

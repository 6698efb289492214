//! Small values that were read lately. After each commit every service reads its counters, and most have not changed.

use bytes::Bytes;

use crate::overlay::{ANY_KEY, Layer, hash, outcome};

/// Each key has one slot, which it shares with others.
#[derive(Debug)]
pub(crate) struct Cache(Vec<Option<Box<Entry>>>);

#[derive(Debug)]
struct Entry {
    prefix: String,
    key: String,
    value: Option<Bytes>,
}

const SLOTS: usize = 1021;
/// Of key and value together.
const ENTRY_BYTES_MAX: usize = 4096;

impl Cache {
    pub(crate) fn new() -> Self {
        Self(std::iter::repeat_with(|| None).take(SLOTS).collect())
    }

    pub(crate) fn find(&self, prefix: &str, key: &str) -> Option<Option<&Bytes>> {
        let entry = self.0[hash(prefix, key) as usize % SLOTS].as_ref()?;
        (entry.key == key && entry.prefix == prefix).then_some(entry.value.as_ref())
    }

    pub(crate) fn keep(&mut self, prefix: &str, key: &str, value: Option<&Bytes>) {
        if key.len() + value.map_or(0, Bytes::len) <= ENTRY_BYTES_MAX {
            let entry = Entry { prefix: prefix.into(), key: key.into(), value: value.cloned() };
            self.0[hash(prefix, key) as usize % SLOTS] = Some(Box::new(entry));
        }
    }

    /// Drops the keys that a write changes.
    pub(crate) fn forget(&mut self, layer: &Layer) {
        for (hash, op) in layer.hashes.iter().zip(layer.write.ops()) {
            let slot = *hash as usize % SLOTS;
            for entry in &mut self.0[if *hash == ANY_KEY { 0..SLOTS } else { slot..slot + 1 }] {
                entry.take_if(|entry| outcome(op, &entry.prefix, &entry.key).is_some());
            }
        }
    }
}

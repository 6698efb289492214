//! An overlay of writes that are readable before the store has applied them.

use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::sync::Arc;

use bytes::Bytes;
use foldhash::fast::FixedState;
use mon_types::kv::{KvRead, Op, Page, PageLimit, StoreError, Transaction};
use mon_types::text::to_bytes;

use crate::changes::Changes;

/// A write, prepared for looking up keys.
#[derive(Debug)]
pub(crate) struct Layer {
    pub(crate) id: u64,
    pub(crate) write: Arc<Transaction>,
    /// The key hash of each op. A layer serves only a few reads, so scanning these is faster than building a hash
    /// table.
    pub(crate) hashes: Vec<u32>,
}

/// Layers of writes, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Overlay(pub(crate) VecDeque<Layer>);

/// The hash that stands for all keys of a range. No key has this hash.
pub(crate) const ANY_KEY: u32 = 0;

pub(crate) fn hash(prefix: &str, key: &str) -> u32 {
    // Tests use few distinct hashes, to force collisions.
    let mask = if cfg!(test) { 7 } else { u32::MAX };
    (FixedState::default().hash_one((prefix, key)) as u32 & mask).max(1)
}

/// Copies a value. It may be a slice of a whole Paxos value, which a reader that keeps it must not keep alive.
pub(crate) fn detached(value: &Bytes) -> Bytes {
    Bytes::copy_from_slice(value)
}

/// Returns the key's value after `op`, or `None` if `op` does not affect the key.
pub(crate) fn value_after<'a>(op: &'a Op, prefix: &str, key: &str) -> Option<Option<&'a Bytes>> {
    match op {
        Op::Put { prefix: p, key: k, value } => (k == key && p == prefix).then_some(Some(value)),
        Op::Erase { prefix: p, key: k } => (k == key && p == prefix).then_some(None),
        Op::EraseRange { prefix: p, start, end } => {
            (p == prefix && (to_bytes(start)..to_bytes(end)).contains(&to_bytes(key))).then_some(None)
        }
        Op::Compact { .. } => None,
    }
}

impl Layer {
    pub(crate) fn new(id: u64, write: Arc<Transaction>) -> Self {
        let hash_of = |op: &Op| match op {
            Op::Put { prefix, key, .. } | Op::Erase { prefix, key } => hash(prefix, key),
            Op::EraseRange { .. } | Op::Compact { .. } => ANY_KEY,
        };
        Self { id, hashes: write.ops().iter().map(hash_of).collect(), write }
    }
}

impl Overlay {
    /// Returns the key's value after the writes, or `None` if none of them affects the key.
    pub(crate) fn find(&self, prefix: &str, key: &str) -> Option<Option<&Bytes>> {
        let wanted = hash(prefix, key);
        self.0.iter().rev().find_map(|layer| {
            let ops = layer.hashes.iter().zip(layer.write.ops()).rev();
            ops.filter(|(hash, _)| [wanted, ANY_KEY].contains(hash))
                .find_map(|(_, op)| value_after(op, prefix, key))
        })
    }

    /// [`KvRead::scan_page`] of `below` with the writes applied.
    pub(crate) fn scan(
        &self,
        below: &dyn KvRead,
        prefix: &str,
        start: &str,
        limit: PageLimit,
    ) -> Result<Page, StoreError> {
        let mut changes = Changes::default();
        let ops = self.0.iter().flat_map(|layer| layer.write.ops());
        let first = to_bytes(start);
        let matters = |op: &&Op| match op {
            Op::Put { prefix: p, key, .. } | Op::Erase { prefix: p, key } => {
                p == prefix && to_bytes(key) >= first
            }
            Op::EraseRange { prefix: p, .. } => p == prefix,
            Op::Compact { .. } => false,
        };
        ops.filter(matters).for_each(|op| changes.apply(op.clone()));
        let page = changes.scan(prefix, start, limit, |from| below.scan_page(prefix, from, limit))?;
        let own = |value: Bytes| if value.is_unique() { value } else { detached(&value) };
        Ok(page.into_iter().map(|(key, value)| (key, own(value))).collect())
    }
}

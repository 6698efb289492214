//! Writes that can be read before a snapshot has them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use mon_types::kv::{KvRead, Op, StoreError, Transaction};

/// A write, prepared for looking up keys.
#[derive(Debug)]
pub(crate) struct Layer {
    pub(crate) id: u64,
    pub(crate) write: Arc<Transaction>,
    /// One for each op. A layer lives for a few reads, so to go through these is quicker than to build a table.
    pub(crate) hashes: Vec<u32>,
}

/// Oldest first.
#[derive(Debug, Default)]
pub(crate) struct Overlay(pub(crate) VecDeque<Layer>);

/// Stands for the keys of a range. No key has this hash.
pub(crate) const ANY_KEY: u32 = 0;

pub(crate) fn hash(prefix: &str, key: &str) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(prefix.as_bytes()), key.as_bytes()).max(1)
}

/// What an op leaves in a key, if it concerns that key.
pub(crate) fn outcome<'a>(op: &'a Op, prefix: &str, key: &str) -> Option<Option<&'a Bytes>> {
    match op {
        Op::Put { prefix: p, key: k, value } => (k == key && p == prefix).then_some(Some(value)),
        Op::Erase { prefix: p, key: k } => (k == key && p == prefix).then_some(None),
        Op::EraseRange { prefix: p, start, end } => {
            (p == prefix && (start.as_str()..end.as_str()).contains(&key)).then_some(None)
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
    /// What the writes leave in a key, if any of them concerns it.
    pub(crate) fn find(&self, prefix: &str, key: &str) -> Option<Option<&Bytes>> {
        let wanted = hash(prefix, key);
        self.0.iter().rev().find_map(|layer| {
            let ops = layer.hashes.iter().zip(layer.write.ops()).rev();
            ops.filter(|(hash, _)| [wanted, ANY_KEY].contains(hash))
                .find_map(|(_, op)| outcome(op, prefix, key))
        })
    }

    /// [`KvRead::scan`] of `below` with the writes applied.
    pub(crate) fn scan(
        &self,
        below: &dyn KvRead,
        prefix: &str,
        start: &str,
        limit: usize,
    ) -> Result<Vec<(String, Bytes)>, StoreError> {
        let (mut changed, mut ranges) = (BTreeMap::new(), Vec::new());
        for op in self.0.iter().flat_map(|layer| layer.write.ops()) {
            match op {
                Op::Put { prefix: p, key, .. } | Op::Erase { prefix: p, key }
                    if p == prefix && **key >= *start =>
                {
                    changed.insert(key, outcome(op, prefix, key).flatten());
                }
                Op::EraseRange { prefix: p, start, end } if p == prefix => {
                    changed.retain(|key, _| !(start..end).contains(key));
                    ranges.push(start..end);
                }
                Op::Put { .. } | Op::Erase { .. } | Op::EraseRange { .. } | Op::Compact { .. } => {}
            }
        }
        let range_of = |key: &String| ranges.iter().find(|range| *range.start <= *key && *key < *range.end);
        let exists = |key: &String| changed.get(key).map_or_else(|| range_of(key).is_none(), Option::is_some);
        let (mut found, mut next) = (BTreeMap::new(), Some(start.to_owned()));
        while let Some(from) = next.filter(|_| found.len() < limit) {
            let page = below.scan(prefix, &from, limit)?;
            let last = page.last().filter(|_| page.len() == limit);
            next = last
                .map(|(key, _)| range_of(key).map_or_else(|| format!("{key}\0"), |range| range.end.clone()));
            found.extend(page.into_iter().filter(|(key, _)| exists(key)));
        }
        found.extend(
            changed.into_iter().filter_map(|(key, value)| Some((key.clone(), value?.clone()))).take(limit),
        );
        Ok(found.into_iter().take(limit).collect())
    }
}

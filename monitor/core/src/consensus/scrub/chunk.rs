//! Checksums of a chunk of the store, computed as ceph-mon does.

use mon_types::checksum::ceph_crc32c;
use mon_types::kv::{KvRead, PageLimit, StoreError};
use mon_types::message::ScrubResult;

use crate::consensus::sync::PREFIXES;

/// The checksums of a range of keys.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ScrubChunk {
    pub(super) result: ScrubResult,
    /// Number of keys in the chunk.
    pub(super) keys: usize,
    /// Prefix and key of the last entry, or the start position if the chunk is empty.
    pub(super) last: (String, String),
    /// Whether nothing comes after it.
    pub(super) is_end: bool,
}

/// Never scrubbed, because members retain different numbers of Paxos values.
const PAXOS_PREFIX: &str = "paxos";
/// Prefixes that ceph-mon does not scrub (observed with 16.2.15 and 20.2.4).
const SKIPPED_BY_CEPH_MON: &[&str] = &["device", "moncluster", "monitor_store"];
/// The most that one scan reads.
const PAGE: PageLimit = PageLimit { keys: 256, bytes: 4 << 20 };

/// Checksums the keys after `from` until the limit is reached.
pub(super) fn checksum_chunk(
    store: &dyn KvRead,
    with_ceph_mon: bool,
    from: &(String, String),
    mut left: PageLimit,
) -> Result<ScrubChunk, StoreError> {
    let is_left_out =
        |prefix: &str| prefix == PAXOS_PREFIX || (with_ceph_mon && SKIPPED_BY_CEPH_MON.contains(&prefix));
    let mut part = ScrubChunk { last: from.clone(), ..ScrubChunk::default() };
    for prefix in PREFIXES.iter().filter(|prefix| **prefix >= from.0.as_str() && !is_left_out(prefix)) {
        // The key right after the last one.
        let mut next = Some(if *prefix == from.0 { format!("{}\0", from.1) } else { String::new() });
        while let Some(start) = next {
            if left.is_reached() {
                return Ok(part);
            }
            let limit = PageLimit { keys: left.keys.min(PAGE.keys), bytes: left.bytes.min(PAGE.bytes) };
            let page = store.scan_page(prefix, &start, limit)?;
            next = limit.next_start(&page);
            for (key, value) in page {
                let sum = part.result.prefix_crc.entry((*prefix).to_owned()).or_default();
                *sum = ceph_crc32c(*sum, &value);
                *part.result.prefix_keys.entry((*prefix).to_owned()).or_default() += 1;
                left.charge(value.len());
                part.keys += 1;
                part.last = ((*prefix).to_owned(), key);
            }
        }
    }
    part.is_end = true;
    Ok(part)
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::kv::Transaction;

    use super::*;

    fn store() -> MemoryStore {
        let mut write = Transaction::new();
        write.put_u64("config", "first_committed", 1);
        write.put_u64("config", "last_committed", 1);
        write.put("mon_config_key", "x", "y");
        let mut creating = vec![3, 1, 16];
        creating.resize(22, 0);
        write.put("osd_pg_creating", "creating", creating);
        write.put("device", "x", "1");
        write.put("moncluster", "proposal/a", "1");
        write.put("monitor_store", "last_metadata", "1");
        write.put("paxos", "1", "1");
        write.put("monitor", "joined", "1");
        let store = MemoryStore::new();
        store.apply(&[write], true).unwrap();
        store
    }

    fn counts(part: &ScrubChunk) -> Vec<(&str, u64, u32)> {
        let sums = part.result.prefix_keys.iter().zip(part.result.prefix_crc.values());
        sums.map(|((prefix, keys), sum)| (prefix.as_str(), *keys, *sum)).collect()
    }

    /// The expected checksums come from ceph-mon 16.2.15 and 20.2.4.
    #[test]
    fn checksums_match_ceph_mon() {
        let part = checksum_chunk(&store(), true, &Default::default(), 100.into()).unwrap();
        let expected = [
            ("config", 2, 3_140_514_009),
            ("mon_config_key", 1, 153_784_257),
            ("osd_pg_creating", 1, 2_470_424_306),
        ];
        assert_eq!(counts(&part), expected);
        assert_eq!((part.keys, part.is_end), (4, true));
        assert_eq!(part.last, ("osd_pg_creating".into(), "creating".into()));
    }

    /// The end of a chunk determines the remaining prefixes, so they must be sorted.
    #[test]
    fn prefixes_are_in_order() {
        assert!(PREFIXES.is_sorted());
    }

    #[test]
    fn parts_follow_each_other_without_gap_or_repetition() {
        let store = store();
        for keys_max in 1..10 {
            let (mut from, mut seen) = (Default::default(), Vec::new());
            loop {
                let part = checksum_chunk(&store, false, &from, keys_max.into()).unwrap();
                assert!(part.keys <= keys_max);
                seen.extend(part.result.prefix_keys.iter().map(|(prefix, keys)| (prefix.clone(), *keys)));
                from = part.last;
                if part.is_end {
                    break;
                }
            }
            let count = |prefix: &str| {
                seen.iter().filter(|(name, _)| name == prefix).map(|(_, keys)| keys).sum::<u64>()
            };
            let all =
                ["config", "device", "mon_config_key", "moncluster", "monitor_store", "osd_pg_creating"];
            assert_eq!(all.map(count), [2, 1, 1, 1, 1, 1], "{keys_max} at a time");
            assert_eq!(seen.iter().map(|(_, keys)| keys).sum::<u64>(), 7);
        }
    }
}

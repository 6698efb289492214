//! Direct reads from RocksDB. A raw key is prefix, NUL and key.

use bytes::Bytes;
use mon_store::Page;
use mon_types::kv::{Key, PageLimit, StoreError};
use mon_types::text;
use rocksdb::{DB, ErrorKind, ReadOptions};

/// A range of raw keys: inclusive start, exclusive end.
pub(crate) type KeyRange = (Vec<u8>, Vec<u8>);

pub(crate) fn read(db: &DB, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
    read_with(db, &ReadOptions::default(), prefix, key)
}

pub(crate) fn read_with(
    db: &DB,
    options: &ReadOptions,
    prefix: &str,
    key: &str,
) -> Result<Option<Bytes>, StoreError> {
    match db.get_pinned_opt(raw_key(prefix, key), options) {
        Ok(value) => Ok(value.map(|bytes| Bytes::copy_from_slice(&bytes))),
        Err(error) => Err(read_failed(db, &format!("{prefix}/{key}"), &error)),
    }
}

pub(crate) fn scan(db: &DB, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
    scan_with(db, ReadOptions::default(), prefix, start, limit)
}

pub(crate) fn scan_with(
    db: &DB,
    mut options: ReadOptions,
    prefix: &str,
    start: &str,
    mut limit: PageLimit,
) -> Result<Page, StoreError> {
    let (first, key_offset) = (raw_key(prefix, start), text::to_bytes(prefix).len() + 1);
    options.set_iterate_upper_bound(after_prefix(prefix));
    let mut cursor = db.raw_iterator_opt(options);
    let mut found = Vec::new();
    cursor.seek(&first);
    while !limit.is_reached() {
        let Some((raw, value)) = cursor.item() else { break };
        let key = text::from_bytes(&raw[key_offset..]);
        found.push((key.into(), Bytes::copy_from_slice(value)));
        limit.charge(value.len());
        // A single step may skip any number of tombstones, so avoid the last one.
        if !limit.is_reached() {
            cursor.next();
        }
    }
    cursor.status().map_err(|error| read_failed(db, &format!("{prefix}/"), &error))?;
    Ok(found)
}

fn read_failed(db: &DB, what: &str, error: &rocksdb::Error) -> StoreError {
    let error = to_store_error(what, error);
    crate::damage::record(db.path(), &error);
    error
}

pub(crate) fn raw_key(prefix: &str, key: &str) -> Vec<u8> {
    let mut raw = Vec::with_capacity(prefix.len() + 1 + key.len());
    raw.extend_from_slice(&text::to_bytes(prefix));
    raw.push(0);
    raw.extend_from_slice(&text::to_bytes(key));
    raw
}

/// Returns the smallest raw key after all keys of a prefix.
fn after_prefix(prefix: &str) -> Vec<u8> {
    let mut raw = text::to_bytes(prefix).into_owned();
    raw.push(1);
    raw
}

pub(crate) fn key_range(prefix: &str, range: Option<&(Key, Key)>) -> KeyRange {
    match range {
        Some((start, end)) => (raw_key(prefix, start), raw_key(prefix, end)),
        None => (raw_key(prefix, ""), after_prefix(prefix)),
    }
}

/// Joins ranges that overlap or touch; `ranges` are sorted.
pub(crate) fn merge_ranges<T: Ord + Default>(ranges: Vec<(T, T)>) -> Vec<(T, T)> {
    let mut out: Vec<(T, T)> = Vec::new();
    for (start, end) in ranges {
        match out.last_mut() {
            Some(last) if start <= last.1 => last.1 = end.max(std::mem::take(&mut last.1)),
            Some(_) | None => out.push((start, end)),
        }
    }
    out
}

/// Converts a RocksDB error, distinguishing corruption and a full disk from other backend failures.
pub(crate) fn to_store_error(what: &str, error: &rocksdb::Error) -> StoreError {
    match error.kind() {
        ErrorKind::Corruption => StoreError::Damaged { what: what.into(), why: error.to_string() },
        ErrorKind::IOError if error.as_ref().contains("No space left on device") => {
            StoreError::NoSpace(format!("{what}: {error}"))
        }
        _ => StoreError::Backend(format!("{what}: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

    use super::*;

    #[test]
    fn scan_skips_no_tombstones_after_its_last_key() {
        let data = tempfile::tempdir().unwrap();
        let db = DB::open_default(data.path()).unwrap();
        db.put(raw_key("p", "a"), "1").unwrap();
        (0..100).for_each(|n| db.delete(raw_key("p", &format!("b{n}"))).unwrap());
        let mut changes = mon_store::Changes::default();
        changes.apply(mon_types::kv::Op::Put { prefix: "p".into(), key: "a".into(), value: "2".into() });
        set_perf_stats(PerfStatsLevel::EnableCount);
        let passed = [1, 2].map(PageLimit::from).map(|limit| {
            let mut counts = PerfContext::default();
            counts.reset();
            assert_eq!(changes.scan("p", "", limit, |from| scan(&db, "p", from, limit)).unwrap().len(), 1);
            counts.metric(PerfMetric::InternalDeleteSkippedCount)
        });
        assert_eq!(passed, [0, 100]);
    }

    #[test]
    fn overlapping_ranges_become_one() {
        let range = |start: &str, end: &str| (start.as_bytes().to_vec(), end.as_bytes().to_vec());
        let ranges =
            vec![range("a", "c"), range("b", "d"), range("d", "e"), range("x", "z"), range("y", "y")];
        assert_eq!(merge_ranges(ranges), [range("a", "e"), range("x", "z")]);
    }
}

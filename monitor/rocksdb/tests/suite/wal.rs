//! WAL files that are finished, flushed and reused, with concurrent reads.

use std::path::Path;

use mon_rocksdb::{RocksStore, SYNCED_FILE, TableFormat, create, open};
use mon_store::{KvStore, MemoryStore};
use mon_types::kv::{KvRead, Transaction};

/// Builds a write that overwrites and deletes keys of earlier WAL files.
pub(crate) fn write(n: u64) -> Transaction {
    let mut write = Transaction::new();
    write.put_u64("p", "last", n);
    write.put("p", format!("k{:03}", n * 7 % 150), vec![n as u8; (n * 613 % 9000) as usize]);
    write.erase("p", format!("k{:03}", n * 11 % 150));
    if n.is_multiple_of(40) {
        write.erase_range("p", format!("k{:03}", n % 150), format!("k{:03}", n % 150 + 20));
    }
    write
}

pub(crate) fn content(store: &dyn KvRead) -> Vec<(String, bytes::Bytes)> {
    store.scan("p", "", usize::MAX).unwrap()
}

/// Applies the same writes to both, and compares them after each.
pub(crate) fn apply_and_compare(store: &RocksStore, model: &MemoryStore, writes: std::ops::Range<u64>) {
    for n in writes {
        store.apply(&[write(n)], n.is_multiple_of(4)).unwrap();
        model.apply(&[write(n)], true).unwrap();
        let key = format!("k{:03}", n * 13 % 150);
        assert_eq!(store.read("p", &key), model.read("p", &key), "write {n}");
        assert_eq!(store.scan("p", &key, 5), model.scan("p", &key, 5), "write {n}");
        let limit = mon_types::kv::PageLimit { keys: 5, bytes: 1000 };
        assert_eq!(store.scan_page("p", &key, limit), model.scan_page("p", &key, limit), "write {n}");
    }
}

/// Returns the numbers of the WAL files, RocksDB's own first.
fn logs(data: &Path) -> Vec<u64> {
    let names = std::fs::read_dir(data.join("store.db")).unwrap().map(|entry| entry.unwrap().file_name());
    let mut numbers: Vec<_> =
        names.filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok()).collect();
    numbers.sort_unstable();
    numbers
}

#[test]
fn wal_rotation_keeps_the_data_and_at_most_three_files() {
    let (data, model) = (tempfile::tempdir().unwrap(), MemoryStore::new());
    for run in 0..3 {
        let store = create(data.path(), TableFormat::Reef).unwrap().with_log_pages(16);
        assert!(content(&store) == content(&model));
        // If there was nothing to replay, RocksDB keeps the old WAL files until its next flush.
        let before = *logs(data.path()).last_chunk::<2>().unwrap();
        apply_and_compare(&store, &model, run * 600..(run + 1) * 600);
        drop(store);
        let after = logs(data.path());
        assert_eq!(after[0], before[0], "RocksDB started a WAL file, and would ignore moncluster's");
        assert!(after.len() <= 4 && after[after.len() - 1] > before[1] + 2, "{before:?} {after:?}");
    }
}

#[test]
fn checkpoint_is_unchanged_when_wal_files_are_reused() {
    let (data, model) = (tempfile::tempdir().unwrap(), MemoryStore::new());
    let store = create(data.path(), TableFormat::Reef).unwrap().with_log_pages(16);
    apply_and_compare(&store, &model, 0..200);
    let (copy, then) = (store.keep_copy().unwrap(), content(&model));
    apply_and_compare(&store, &model, 200..400);
    let other = tempfile::tempdir().unwrap();
    std::fs::rename(copy, other.path().join("store.db")).unwrap();
    assert!(content(&open(other.path(), TableFormat::Reef).unwrap()) == then);
}

/// Without a mark, RocksDB handles the torn tail, and then writes to its own WAL file.
#[test]
fn nothing_is_lost_after_rocksdb_has_met_a_torn_log() {
    let (data, model) = (tempfile::tempdir().unwrap(), MemoryStore::new());
    apply_and_compare(&create(data.path(), TableFormat::Reef).unwrap(), &model, 0..10);
    let folder = data.path().join("store.db");
    let log = folder.join(format!("{:06}.log", logs(data.path())[1]));
    let whole = std::fs::read(&log).unwrap();
    let mut torn = whole[..4096].to_vec();
    torn[100] ^= 1;
    std::fs::write(&log, [whole, torn].concat()).unwrap();
    std::fs::remove_file(folder.join(SYNCED_FILE)).unwrap();
    let store = open(data.path(), TableFormat::Reef).unwrap();
    apply_and_compare(&store, &model, 10..20);
    let (ends, ended) = std::sync::mpsc::channel();
    store.compact(Box::new(move |compacted| ends.send(compacted).unwrap()));
    ended.recv().unwrap().unwrap();
    apply_and_compare(&store, &model, 20..30);
    drop(store);
    assert!(content(&open(data.path(), TableFormat::Reef).unwrap()) == content(&model));
}

/// RocksDB's sequence numbers are far below the mark's if none of moncluster's WAL files was replayed.
#[test]
fn another_program_may_write_to_a_freshly_created_store() {
    let data = tempfile::tempdir().unwrap();
    drop(create(data.path(), TableFormat::Reef).unwrap());
    rocksdb::DB::open_default(data.path().join("store.db")).unwrap().put("p\0k", "v").unwrap();
    assert_eq!(mon_rocksdb::peek(data.path()).unwrap().read("p", "k"), Ok(Some("v".into())));
    assert_eq!(open(data.path(), TableFormat::Reef).unwrap().read("p", "k"), Ok(Some("v".into())));
}

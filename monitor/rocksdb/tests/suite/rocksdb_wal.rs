//! The store with RocksDB's own WAL, and switching between the two WAL writers.

use std::path::Path;

use mon_rocksdb::{OpenError, RocksStore, TableFormat, WalWriter, create, open, open_with, peek};
use mon_store::{KvStore, MemoryStore};

use crate::wal::{apply_and_compare, content, write};

fn create_with_rocksdb_wal(data: &Path) -> RocksStore {
    drop(create(data, TableFormat::Reef).unwrap());
    open_with(data, TableFormat::Reef, WalWriter::RocksDb).unwrap()
}

#[test]
fn passes_the_conformance_tests() {
    let (data, mut count) = (tempfile::tempdir().unwrap(), 0);
    mon_store::conformance::conformance(|| {
        count += 1;
        let folder = data.path().join(count.to_string());
        std::fs::create_dir(&folder).unwrap();
        create_with_rocksdb_wal(&folder)
    });
}

#[test]
fn a_store_moves_between_the_wal_writers_in_both_directions() {
    let (data, model) = (tempfile::tempdir().unwrap(), MemoryStore::new());
    drop(create(data.path(), TableFormat::Reef).unwrap());
    let (own, rocksdb, mut next) = (WalWriter::default(), WalWriter::RocksDb, 0);
    // A run without writes leaves nothing to replay.
    let runs = [
        (rocksdb, 90),
        (own, 90),
        (rocksdb, 90),
        (rocksdb, 0),
        (own, 0),
        (rocksdb, 90),
        (own, 90),
        (rocksdb, 0),
        (own, 9),
    ];
    for (wal, writes) in runs {
        let store = open_with(data.path(), TableFormat::Reef, wal).unwrap().with_log_pages(16);
        assert!(content(&store) == content(&model), "{wal:?} after {next} writes");
        apply_and_compare(&store, &model, next..next + writes);
        next += writes;
        drop(store);
        assert!(content(&peek(data.path()).unwrap()) == content(&model), "{wal:?} after {next} writes");
    }
}

#[test]
fn readers_and_snapshots_see_only_revealed_batches_and_a_checkpoint_has_all() {
    let (data, model) = (tempfile::tempdir().unwrap(), MemoryStore::new());
    let store = create_with_rocksdb_wal(data.path());
    apply_and_compare(&store, &model, 0..39);
    for n in 39..42 {
        store.record(vec![write(n).into()], n == 40).unwrap();
    }
    let copy = store.keep_copy().unwrap();
    let (compacted, done) = std::sync::mpsc::channel();
    store.compact(Box::new(move |result| compacted.send(result).unwrap()));
    done.recv().unwrap().unwrap();
    for n in 39..42 {
        let (snapshot, before) = (store.snapshot().unwrap(), content(&model));
        assert!(content(&store) == before);
        store.reveal();
        model.apply(&[write(n)], true).unwrap();
        assert!(content(&store) == content(&model) && content(&snapshot) == before);
    }
    let other = tempfile::tempdir().unwrap();
    std::fs::rename(copy, other.path().join("store.db")).unwrap();
    assert!(content(&open(other.path(), TableFormat::Reef).unwrap()) == content(&model));
}

#[test]
fn a_wal_that_lost_synced_writes_is_rejected() {
    let (data, model) = (tempfile::tempdir().unwrap(), MemoryStore::new());
    apply_and_compare(&create_with_rocksdb_wal(data.path()), &model, 0..21);
    let files = std::fs::read_dir(data.path().join("store.db")).unwrap().map(|entry| entry.unwrap().path());
    let log = files.filter(|path| path.extension().is_some_and(|kind| kind == "log")).max().unwrap();
    let mut bytes = std::fs::read(&log).unwrap();
    bytes[20_000] ^= 1;
    std::fs::write(log, bytes).unwrap();
    let opened = open_with(data.path(), TableFormat::Reef, WalWriter::RocksDb);
    assert!(matches!(opened, Err(OpenError::Damaged { .. })), "{opened:?}");
}

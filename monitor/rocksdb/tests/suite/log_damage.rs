//! Damage in the WAL: either all acknowledged writes are present, or the store is rejected.

use std::path::{Path, PathBuf};

use mon_rocksdb::{OpenError, SYNCED_FILE, TableFormat, create, open, peek};
use mon_store::KvStore;
use mon_types::kv::{KvRead, Transaction};

const ACKNOWLEDGED: u64 = 6;
/// Bytes that each write takes in the WAL. All but the first few are padding.
const RECORD: usize = 4096;
const RECORDS: usize = ACKNOWLEDGED as usize + 1;

fn put(store: &impl KvStore, key: u64, sync: bool) {
    let mut transaction = Transaction::new();
    transaction.put_u64("p", key.to_string(), key * 1000);
    store.apply(&[transaction], sync).unwrap();
}

/// Creates a store as a killed process leaves it: synced writes, followed by an unsynced one.
fn create_killed_store(data: &Path) {
    let live = tempfile::tempdir().unwrap();
    let store = create(live.path(), TableFormat::Reef).unwrap();
    for key in 1..=ACKNOWLEDGED {
        put(&store, key, true);
    }
    put(&store, ACKNOWLEDGED + 1, false);
    // Copy it while it is open: closing does not change the WAL, but a killed process does not close.
    copy(live.path(), data);
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

fn log(data: &Path) -> PathBuf {
    let entries = std::fs::read_dir(data.join("store.db")).unwrap().map(|entry| entry.unwrap().path());
    let mut logs = entries.filter(|path| {
        path.extension().is_some_and(|ending| ending == "log") && path.metadata().unwrap().len() > 0
    });
    let log = logs.next().unwrap();
    assert!(logs.next().is_none());
    log
}

/// Opens the store read-only and read-write. Returns `true` if both reject it with the same error; otherwise
/// asserts that every acknowledged write is present.
fn is_rejected(data: &Path, what: &str) -> bool {
    let check = |store: &dyn KvRead| {
        for key in 1..=ACKNOWLEDGED {
            assert_eq!(store.read_u64("p", &key.to_string()).unwrap(), Some(key * 1000), "{what}: key {key}");
        }
        let late = store.read_u64("p", &(ACKNOWLEDGED + 1).to_string()).unwrap();
        assert!(late.is_none_or(|value| value == (ACKNOWLEDGED + 1) * 1000), "{what}: {late:?}");
    };
    let peeked = match peek(data) {
        Ok(store) => {
            check(&store);
            None
        }
        Err(error) => Some(error),
    };
    match open(data, TableFormat::Reef) {
        Ok(store) => {
            assert_eq!(peeked, None, "{what}");
            check(&store);
            false
        }
        Err(error) => {
            assert!(matches!(error, OpenError::Damaged { .. }), "{what}: {error}");
            assert_eq!(peeked, Some(error), "{what}");
            true
        }
    }
}

#[test]
fn acknowledged_writes_are_never_lost_silently() {
    let original = tempfile::tempdir().unwrap();
    create_killed_store(original.path());
    let content = std::fs::read(log(original.path())).unwrap();
    let places =
        |step| (0..content.len()).filter(move |at| at % if at % RECORD < 48 { step } else { 997 } == 0);
    let is_acknowledged = |at| at < RECORD * (RECORDS - 1);
    for at in places(3) {
        let data = tempfile::tempdir().unwrap();
        copy(original.path(), data.path());
        let mut flipped = content.clone();
        flipped[at] ^= 1 << (at % 8);
        std::fs::write(log(data.path()), &flipped).unwrap();
        assert_eq!(
            is_rejected(data.path(), &format!("bit of byte {at} flipped")),
            is_acknowledged(at),
            "byte {at}"
        );
        if is_acknowledged(at) {
            assert_eq!(std::fs::read(log(data.path())).unwrap(), flipped, "a refused store stays as it is");
        }
    }

    for length in places(5).chain((1..=RECORDS).flat_map(|count| [count * RECORD - 1, count * RECORD])) {
        let data = tempfile::tempdir().unwrap();
        copy(original.path(), data.path());
        std::fs::write(log(data.path()), &content[..length]).unwrap();
        let cut = is_rejected(data.path(), &format!("cut to {length} bytes"));
        assert_eq!(cut, is_acknowledged(length), "cut to {length} bytes");
    }

    let data = tempfile::tempdir().unwrap();
    copy(original.path(), data.path());
    std::fs::remove_file(log(data.path())).unwrap();
    assert!(is_rejected(data.path(), "no log"));
}

#[test]
fn store_without_a_mark_opens_and_gets_one() {
    let data = tempfile::tempdir().unwrap();
    create_killed_store(data.path());
    // As in a store that ceph-mon created.
    std::fs::remove_file(data.path().join("store.db").join(SYNCED_FILE)).unwrap();
    assert!(!is_rejected(data.path(), "no mark"));
    assert!(data.path().join("store.db").join(SYNCED_FILE).exists());
    assert!(!is_rejected(data.path(), "its own mark"));
}

#[test]
fn a_write_that_was_not_synced_may_be_torn() {
    let data = tempfile::tempdir().unwrap();
    create_killed_store(data.path());
    let path = log(data.path());
    let mut content = std::fs::read(&path).unwrap();
    content[RECORDS * RECORD - 1] ^= 0x40;
    std::fs::write(&path, content).unwrap();
    assert!(!is_rejected(data.path(), "its end is torn"));
    // What comes after is complete again.
    let store = open(data.path(), TableFormat::Reef).unwrap();
    put(&store, ACKNOWLEDGED + 2, true);
    drop(store);
    let store = open(data.path(), TableFormat::Reef).unwrap();
    assert_eq!(store.read_u64("p", &(ACKNOWLEDGED + 1).to_string()).unwrap(), None);
    assert!(store.read_u64("p", &(ACKNOWLEDGED + 2).to_string()).unwrap().is_some());
}

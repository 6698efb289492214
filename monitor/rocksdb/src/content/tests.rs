//! Tests of parking values in WAL files.

use std::os::unix::fs::FileExt;

use super::*;
use crate::flusher::Flusher;
use crate::integrity::log_files;

/// Creates a store in which each value fills a WAL file.
fn content(folder: &Path, time: Duration) -> Content {
    let content = Content::new(DB::open_default(folder).unwrap().into(), folder.into()).unwrap();
    content.set_limits(4096, Parking { time, logs_max: 2 });
    content
}

fn value(fill: u8) -> Bytes {
    vec![fill; 5000].into()
}

fn put(content: &Content, key: &str, fill: u8) {
    let mut write = Transaction::new();
    write.put("p", key, value(fill));
    content.add(content.append(&[write.into()], true).unwrap());
}

fn put_and_flush(content: &Content, key: &str, fill: u8) {
    put(content, key, fill);
    content.flush().unwrap();
    content.retire().unwrap();
}

/// Counts the WAL files, except RocksDB's own and the current one.
fn finished_logs(content: &Content) -> usize {
    log_files(&content.path).unwrap().len() - 2
}

#[test]
fn only_values_that_outlive_the_kept_wal_files_are_flushed() {
    let folder = tempfile::tempdir().unwrap();
    let content = content(folder.path(), Duration::MAX);
    put_and_flush(&content, "stays", 1);
    for fill in 2..9 {
        put_and_flush(&content, "changes", fill);
        assert_eq!(
            content.scan("p", "", 9).unwrap(),
            [("changes".into(), value(fill)), ("stays".into(), value(1))]
        );
        assert_eq!(raw::read(&content.db, "p", "changes"), Ok(None));
        assert_eq!(raw::read(&content.db, "p", "stays").unwrap().is_some(), fill > 2);
        assert!(finished_logs(&content) <= 2);
    }
    content.retire_all().unwrap();
    assert_eq!((raw::read(&content.db, "p", "changes"), finished_logs(&content)), (Ok(Some(value(8))), 0));
}

#[test]
fn a_large_value_in_an_erased_range_is_flushed_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let content = content(folder.path(), Duration::MAX);
    let (mut write, large) = (Transaction::new(), Bytes::from(vec![7; 3 << 20]));
    write.erase_range("p", "a", "z");
    write.put("p", "k", large.clone());
    content.add(content.append(&[write.into()], true).unwrap());
    content.flush().unwrap();
    content.retire().unwrap();
    assert!(raw::read(&content.db, "p", "k") == Ok(Some(large)));
    assert_eq!(finished_logs(&content), 0);
}

#[test]
fn idle_store_retires_wal_files_when_due() {
    let folder = tempfile::tempdir().unwrap();
    let content = Arc::new(content(folder.path(), Duration::from_millis(200)));
    let flusher = Flusher::start(content.clone()).unwrap();
    put(&content, "k", 1);
    flusher.wake();
    let is_gone = || Ok((finished_logs(&content) == 0).then_some(()));
    moncluster_wait::until("the WAL file to be retired", Duration::from_secs(60), is_gone).unwrap();
    assert_eq!(raw::read(&content.db, "p", "k"), Ok(Some(value(1))));
}

#[test]
fn damaged_parked_value_is_an_error_and_its_wal_file_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let content = content(folder.path(), Duration::MAX);
    put_and_flush(&content, "k", 1);
    let (_, log) = log_files(folder.path()).unwrap().swap_remove(1);
    std::fs::File::options().write(true).open(log).unwrap().write_all_at(&[2], 4500).unwrap();
    assert!(matches!(content.read("p", "k"), Err(StoreError::Damaged { .. })));
    assert!(matches!(content.scan("p", "", 9), Err(StoreError::Damaged { .. })));
    assert!(matches!(content.retire_all(), Err(StoreError::Damaged { .. })));
    assert_eq!(finished_logs(&content), 1);
    assert!(content.append(&[], true).is_err());
}

#[test]
fn nothing_is_parked_with_a_park_time_of_zero() {
    let folder = tempfile::tempdir().unwrap();
    let content = content(folder.path(), Duration::MAX);
    content.set_park_time(Duration::ZERO);
    for fill in 1..4 {
        put_and_flush(&content, "changes", fill);
        assert_eq!(
            (raw::read(&content.db, "p", "changes"), finished_logs(&content)),
            (Ok(Some(value(fill))), 0)
        );
    }
}

#[test]
fn a_scan_blocks_no_write_and_keeps_no_wal_file() {
    let folder = tempfile::tempdir().unwrap();
    let content = content(folder.path(), Duration::MAX);
    put_and_flush(&content, "flushed", 1);
    content.retire_all().unwrap();
    put_and_flush(&content, "parked", 1);
    put(&content, "recent", 1);
    let (scan, keys) = (content.start_scan("p", "", 9.into()).unwrap(), ["flushed", "parked", "recent"]);
    for fill in 2..5 {
        keys.iter().for_each(|key| put_and_flush(&content, key, fill));
        content.retire_all().unwrap();
        assert_eq!(content.scan("p", "", 9).unwrap(), keys.map(|key| (key.into(), value(fill))));
    }
    assert_eq!(finished_logs(&content), 0);
    assert_eq!(scan().unwrap(), keys.map(|key| (key.into(), value(1))));
}

#[test]
fn a_page_after_erased_parked_values_has_no_outdated_value() {
    let folder = tempfile::tempdir().unwrap();
    let content = content(folder.path(), Duration::MAX);
    for fill in [1, 2] {
        content.retire_all().unwrap();
        let mut write = Transaction::new();
        ["a", "b", "c", "d"].into_iter().for_each(|key| write.put("p", key, value(fill)));
        content.add(content.append(&[write.into()], true).unwrap());
        content.flush().unwrap();
    }
    assert_eq!(raw::read(&content.db, "p", "c"), Ok(Some(value(1))));
    let mut write = Transaction::new();
    write.erase("p", "a");
    write.erase_range("p", "b", "c");
    content.add(content.append(&[write.into()], true).unwrap());
    for limit in [1.into(), PageLimit { keys: 9, bytes: 1 }] {
        assert_eq!(content.scan_page("p", "", limit).unwrap(), [("c".into(), value(2))]);
    }
}

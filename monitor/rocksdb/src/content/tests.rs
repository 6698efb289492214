//! Parking, step by step.

use std::os::unix::fs::FileExt;

use super::*;
use crate::flusher::Flusher;
use crate::history::log_files;

/// Each value fills a log.
fn content(folder: &Path, time: Duration) -> Content {
    let content = Content::new(DB::open_default(folder).unwrap(), folder.into()).unwrap();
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

/// Without RocksDB's own and the one that is being written.
fn finished_logs(content: &Content) -> usize {
    log_files(&content.path).unwrap().len() - 2
}

#[test]
fn tables_get_only_what_outlives_the_logs_that_are_kept() {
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
fn logs_go_when_their_time_is_up_though_nothing_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let content = Arc::new(content(folder.path(), Duration::from_millis(200)));
    let flusher = Flusher::start(content.clone()).unwrap();
    put(&content, "k", 1);
    flusher.wake();
    let is_gone = || Ok((finished_logs(&content) == 0).then_some(()));
    moncluster_wait::until("the log to go", Duration::from_secs(60), is_gone).unwrap();
    assert_eq!(raw::read(&content.db, "p", "k"), Ok(Some(value(1))));
}

#[test]
fn a_parked_value_that_is_damaged_is_never_shown_and_its_log_stays() {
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

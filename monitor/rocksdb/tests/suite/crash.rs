//! A process that is killed while it writes loses no durable write, and no batch is torn.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use mon_rocksdb::{TableFormat, create, open};
use mon_store::KvStore;
use mon_types::kv::{KvRead, Transaction};

const CHILD_FOLDER: &str = "MON_ROCKSDB_CRASH_TEST_FOLDER";

/// Not a test: the process that gets killed. Prints the number of each write once it is durable.
#[test]
fn child() {
    let Some(folder) = std::env::var_os(CHILD_FOLDER) else { return };
    let store = create(Path::new(&folder), TableFormat::Reef).unwrap();
    let start = store.read_u64("p", "left").unwrap().unwrap_or(0);
    for number in start + 1.. {
        let mut transaction = Transaction::new();
        transaction.put_u64("p", "left", number);
        transaction.put("p", format!("filler {}", number % 100), "x".repeat(5000));
        transaction.put_u64("p", "right", number);
        store.apply(&[transaction], number % 3 == 0).unwrap();
        if number % 3 == 0 {
            println!("durable {number}");
        }
    }
}

#[test]
fn killed_in_mid_write() {
    let folder = tempfile::tempdir().unwrap();
    for lines in [1, 40, 700] {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "crash::child", "--nocapture"])
            .env(CHILD_FOLDER, folder.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let printed = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
        let mut durable = printed.filter_map(|line| line.strip_prefix("durable ")?.parse::<u64>().ok());
        let mut last = durable.nth(lines - 1).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
        // Lines that it printed before it died count too.
        last = durable.last().unwrap_or(last);

        let store = open(folder.path(), TableFormat::Reef).unwrap();
        let left = store.read_u64("p", "left").unwrap().unwrap();
        assert!(left >= last, "{last} was durable, {left} is there");
        assert_eq!(store.read_u64("p", "right").unwrap(), Some(left), "a batch is torn");
    }
}

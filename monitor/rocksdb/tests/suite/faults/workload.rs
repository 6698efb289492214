//! The recorded workload, and the expected content after any number of its writes.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use mon_rocksdb::{TableFormat, WalWriter, create, open_with, store_exists};
use mon_store::{Digest, KvStore, MemoryStore, Writer};
use mon_types::kv::{KvRead, Op, StoreError, Transaction};

/// Prefix of the lines on standard output that report a durable write.
const DURABLE_PREFIX: &str = "durable ";

/// Pages per WAL file: few enough that each run finishes and reuses WAL files.
const LOG_PAGES: u64 = 16;

/// Builds write number `n`: counters, small and large values, key and range deletes, compaction hints.
pub(crate) fn write(n: u64) -> Transaction {
    let mut write = Transaction::new();
    write.put_u64("p", "first", n);
    write.put("p", format!("k{:02}", n % 40), text(n, (n * 37 % 700) as usize));
    if n.is_multiple_of(5) {
        write.put("q", format!("{n:05}"), text(n, 300));
    }
    if n.is_multiple_of(7) {
        write.erase("p", format!("k{:02}", n % 31));
    }
    if n.is_multiple_of(45) {
        // More than a block of RocksDB's log.
        write.put("p", "large", text(n, 40_000));
    }
    if n.is_multiple_of(50) {
        write.erase_range("q", format!("{:05}", n.saturating_sub(90)), format!("{:05}", n - 40));
    }
    if n % 80 == 79 {
        write.push(Op::Compact { prefix: "p".into(), range: None });
        write.push(Op::Compact { prefix: "q".into(), range: None });
    }
    write.put_u64("p", "last", n);
    write
}

fn is_synced(n: u64) -> bool {
    n.is_multiple_of(3)
}

fn text(n: u64, length: usize) -> Vec<u8> {
    (0..length as u64).map(|at| (n * 131 + at * 17 + at / 251) as u8).collect()
}

/// Performs writes `from..to` as the daemon does, then exits cleanly or kills itself.
pub(crate) fn run(data: &Path, from: u64, to: u64, exits_cleanly: bool, wal: WalWriter) {
    let store = if store_exists(data) {
        open_with(data, TableFormat::Reef, wal)
    } else {
        create(data, TableFormat::Reef)
    };
    let store = Arc::new(store.unwrap().with_log_pages(LOG_PAGES));
    let (reports, reported) = channel();
    let writer = Writer::start(store.clone(), move |round| reports.send(round.unwrap()).unwrap()).unwrap();
    let mut n = from;
    let mut applied = from - 1;
    while n < to {
        // Rounds of one to four writes.
        for _ in 0..=(n / 3 % 4) {
            if n < to {
                writer.queue(n, write(n).into(), is_synced(n));
                writer.wake();
                n += 1;
            }
        }
        while applied < n - 1 {
            let round = reported.recv().unwrap();
            store.reveal();
            applied = round.last;
            if round.synced {
                println!("{DURABLE_PREFIX}{applied}");
            }
        }
    }
    if exits_cleanly {
        drop((writer, store));
    } else {
        // Nothing is closed, and RocksDB's statics are not destroyed under its threads, as they would be in an
        // orderly exit. But no system call is interrupted: strace cannot report whether such a call took effect.
        wait_for_other_threads();
        rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL).unwrap();
    }
}

/// Waits until all other threads are idle. Nothing can wake them after that.
fn wait_for_other_threads() {
    let own = std::fs::read_link("/proc/thread-self").unwrap();
    let is_busy = || {
        let threads = std::fs::read_dir("/proc/self/task").unwrap().map(|entry| entry.unwrap());
        let mut others = threads.filter(|thread| Some(&*thread.file_name()) != own.file_name());
        // A thread that has exited meanwhile counts as idle.
        let state = |thread: std::fs::DirEntry| {
            let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            stat.rsplit_once(") ").map_or('S', |(_, rest)| rest.chars().next().unwrap_or('S'))
        };
        others.any(|thread| state(thread) != 'S')
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    // A thread may look idle between two calls.
    let mut idle = 0;
    while idle < 20 {
        assert!(Instant::now() < deadline, "RocksDB does not become idle");
        idle = if is_busy() { 0 } else { idle + 1 };
        std::thread::sleep(Duration::from_millis(1)); // allowed: polls the system, with a deadline
    }
}

/// Returns the last write that the output acknowledges, which implies all earlier ones.
pub(crate) fn acknowledged(output: &str) -> Option<u64> {
    output.lines().filter_map(|line| line.strip_prefix(DURABLE_PREFIX)?.trim().parse().ok()).next_back()
}

/// A digest of a store's content, small enough to keep one per write count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Content([Digest; 2]);

pub(crate) fn content(store: &dyn KvStore) -> Result<Content, StoreError> {
    Ok(Content([store.digest("p")?, store.digest("q")?]))
}

/// Returns the expected content after each number of writes, starting at zero.
pub(crate) fn contents(count: u64) -> Vec<Content> {
    let store = MemoryStore::new();
    let mut contents = vec![content(&store).unwrap()];
    for n in 1..=count {
        store.apply(&[write(n)], true).unwrap();
        contents.push(content(&store).unwrap());
    }
    contents
}

/// Returns the write count that a store records, or `None` if a write is only partly present.
pub(crate) fn writes_in(store: &impl KvRead) -> Result<Option<u64>, StoreError> {
    let (first, last) = (store.read_u64("p", "first")?, store.read_u64("p", "last")?);
    Ok((first == last).then(|| first.unwrap_or(0)))
}

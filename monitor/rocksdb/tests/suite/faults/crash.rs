//! A power cut after every call that changes a file.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use mon_rocksdb::{RocksStore, TableFormat, WalWriter, create};
use mon_store::KvStore;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::disk::{Disk, Hole, Left, NamesLeft, SECTOR};
use super::recording::{self, Call};
use super::workload::{self, Content};
use super::{SEED, keep_for_inspection, one_in, reopen, setting};
use crate::folder;

/// Environment variable with the number of recorded writes. More writes give more crash points.
const WRITES: &str = "MON_CRASH_WRITES";
const WRITES_DEFAULT: u64 = 560;
/// The sample has one cut in this many.
const SAMPLE_ONE_IN: usize = 12;
/// Environment variable for the recorded process: directory, first write, end of the range, whether it exits
/// cleanly, and the WAL writer.
const CHILD: &str = "MON_CRASH_CHILD";

/// Maximum cuts per write, at sector boundaries. In large writes they are evenly spaced.
const TEARS_MAX: usize = 24;
/// Number of random disk states per system call.
const SCATTERED: usize = 5;
const WORKERS: usize = 2;

/// Not a test: the process that is recorded.
#[test]
fn child() {
    let Ok(orders) = std::env::var(CHILD) else { return };
    let mut orders = orders.split('|');
    let mut next = || orders.next().unwrap();
    let (data, from, to, exit) = (PathBuf::from(next()), next(), next(), next());
    let wal = if next() == "rocksdb" { WalWriter::RocksDb } else { WalWriter::default() };
    workload::run(&data, from.parse().unwrap(), to.parse().unwrap(), exit == "well", wal);
}

/// A crash point: the remaining files, and the last acknowledged write.
struct Point {
    what: String,
    left: Left,
    acknowledged: u64,
}

#[derive(Default)]
struct Counts {
    points: AtomicU64,
    recreated: AtomicU64,
    written_on: AtomicU64,
    failures: Mutex<Vec<String>>,
}

/// The test stops checking after this many failures.
const FAILURES_MAX: usize = 10;

#[test]
fn nothing_acknowledged_is_lost_wherever_the_power_is_cut() {
    assert!(recording::available(), "strace is missing or may not trace: run `apt-get install strace`");
    let writes = setting(WRITES, WRITES_DEFAULT);
    let scratch = folder::scratch("mon-faults-");
    let data = scratch.path().join("data");
    std::fs::create_dir(&data).unwrap();
    let contents = workload::contents(writes);
    let counts = Counts::default();
    let (points, waiting) = sync_channel(64);
    let waiting = Mutex::new(waiting);
    std::thread::scope(|scope| {
        for worker in 0..WORKERS {
            let (waiting, contents, counts) = (&waiting, &contents, &counts);
            let place = scratch.path().join(format!("cut-{worker}"));
            scope.spawn(move || check_all(waiting, &place, contents, counts));
        }
        // A fresh store with a clean exit, a crash, a crash after recovery, a crash with RocksDB's WAL, and a clean exit.
        let (a, b, c) = (writes / 4, writes / 2, writes * 3 / 4);
        let (mut cutter, mut reused) = (Cutter::new(points), 0);
        let d = c + writes / 12;
        let runs = [
            (1, a, "well", "own"),
            (a, b, "dead", "own"),
            (b, c, "dead", "own"),
            (c, d, "dead", "rocksdb"),
            (d, writes + 1, "well", "own"),
        ];
        for (from, to, ends, wal) in runs {
            let mut child = Command::new(std::env::current_exe().unwrap());
            child.args(["--exact", "faults::crash::child", "--nocapture"]);
            child.env(CHILD, format!("{}|{from}|{to}|{ends}|{wal}", data.display()));
            for call in recording::record(&data, &child, ends == "well") {
                reused += u64::from(matches!(&call, Call::Rename { from, .. } if from.ends_with("SPARE")));
                cutter.replay(&call);
            }
            assert_eq!(
                cutter.disk.all(),
                folder::read(&data).unwrap(),
                "the replayed files differ from the real ones"
            );
        }
        assert!(reused > 0, "no WAL file was reused");
        // Every third write is synced, and with it the later ones of its round.
        assert!((writes - writes % 3..=writes).contains(&cutter.acknowledged), "{}", cutter.acknowledged);
    });
    let failures = counts.failures.into_inner().unwrap();
    assert!(failures.is_empty(), "after a cut:\n{}", failures.join("\n"));
    let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    println!(
        "crash points: {} cuts of {writes} writes, all acknowledged ones there; {} before the store was made; \
         {} written on and opened again",
        count(&counts.points),
        count(&counts.recreated),
        count(&counts.written_on)
    );
    let cuts_min = 18 * writes / one_in(SAMPLE_ONE_IN) as u64;
    assert!(count(&counts.points) >= cuts_min, "too few cuts: is something not recorded?");
}

/// Replays system calls and generates the states that a power cut after each may leave.
struct Cutter {
    disk: Disk,
    acknowledged: u64,
    number: u64,
    rng: ChaCha8Rng,
    seen: BTreeSet<u64>,
    points: SyncSender<Point>,
}

impl Cutter {
    fn new(points: SyncSender<Point>) -> Self {
        Self {
            disk: Disk::default(),
            acknowledged: 0,
            number: 0,
            rng: ChaCha8Rng::seed_from_u64(setting(SEED, 1)),
            seen: BTreeSet::new(),
            points,
        }
    }

    fn replay(&mut self, call: &Call) {
        self.number += 1;
        self.disk.apply(call);
        match call {
            Call::Stdout(said) => {
                self.acknowledged = workload::acknowledged(said).unwrap_or(self.acknowledged);
                self.submit("acknowledged, then cut", self.disk.only_durable(NamesLeft::None));
            }
            Call::SyncBegins { .. } => {}
            // RocksDB's info log holds no data.
            Call::Append { path, .. } if path.contains("/LOG") => {}
            Call::Append { path, .. } | Call::WriteAt { path, .. } => {
                if path.ends_with(".log") {
                    self.assert_mark_durable();
                }
                self.cut();
                self.tear(path);
            }
            Call::Open { .. }
            | Call::SetLength { .. }
            | Call::SyncEnds { .. }
            | Call::Rename { .. }
            | Call::Remove { .. }
            | Call::MakeFolder { .. }
            | Call::RemoveFolder { .. } => self.cut(),
        }
    }

    /// Asserts that the mark is durable. Regression: it had never been synced, so nothing proved that the lost tail
    /// of a WAL file, followed by a newer file, was unacknowledged.
    fn assert_mark_durable(&self) {
        let left = self.disk.only_durable(NamesLeft::None);
        let mark = left.get("store.db/SYNCED").and_then(Option::as_deref);
        assert!(mark.is_some_and(|text| !text.is_empty()), "call {}: changes before a mark", self.number);
    }

    fn cut(&mut self) {
        self.submit("all un-synced lost", self.disk.only_durable(NamesLeft::None));
        self.submit("un-synced data lost, names not", self.disk.only_durable(NamesLeft::All));
        if self.disk.names_pending() > 1 {
            let half = NamesLeft::First(self.disk.names_pending() / 2);
            self.submit("un-synced data and some names lost", self.disk.only_durable(half));
        }
        self.submit("killed", self.disk.all());
        for _ in 0..SCATTERED {
            let left = self.disk.scattered(&mut self.rng);
            self.submit("scattered", left);
        }
    }

    fn tear(&mut self, path: &str) {
        let Some((offset, length)) = self.disk.last_write(path) else { return };
        let to_boundary = SECTOR - offset as usize % SECTOR;
        let boundaries: Vec<usize> = (to_boundary..length).step_by(SECTOR).collect();
        let each = boundaries.len().div_ceil(TEARS_MAX).max(1);
        let kept = std::iter::once(0).chain(boundaries.into_iter().step_by(each));
        for (index, keep) in kept.enumerate() {
            for hole in [Hole::End, Hole::Zeros, Hole::Rubbish] {
                let left = self.disk.torn(path, keep, hole, index % 2 == 0);
                self.submit(&format!("torn {path} after {keep} of {length} bytes, {hole:?}"), left);
            }
        }
    }

    /// Submits a state for checking, once per acknowledged write.
    fn submit(&mut self, what: &str, left: Left) {
        let mut hasher = DefaultHasher::new();
        (&left, self.acknowledged).hash(&mut hasher);
        if self.seen.insert(hasher.finish()) && self.seen.len().is_multiple_of(one_in(SAMPLE_ONE_IN)) {
            let what = format!("call {}: {what}", self.number);
            // Sending fails only if a worker has failed, and then the test fails anyway.
            let _ = self.points.send(Point { what, left, acknowledged: self.acknowledged });
        }
    }
}

fn check_all(waiting: &Mutex<Receiver<Point>>, place: &Path, contents: &[Content], counts: &Counts) {
    loop {
        let next = waiting.lock().unwrap().recv();
        let Ok(point) = next else { return };
        if counts.failures.lock().unwrap().len() >= FAILURES_MAX {
            continue;
        }
        let number = counts.points.fetch_add(1, Ordering::Relaxed);
        folder::restore(&point.left, place);
        if let Err(why) = check(&point, number, place, contents, counts) {
            folder::restore(&point.left, place);
            let kept = keep_for_inspection(place, &number.to_string());
            let failure = format!("{}: {why}; the files are in {}", point.what, kept.display());
            counts.failures.lock().unwrap().push(failure);
        }
    }
}

fn check(
    point: &Point,
    number: u64,
    place: &Path,
    contents: &[Content],
    counts: &Counts,
) -> Result<(), String> {
    let store = match reopen(place) {
        Ok(store) => store,
        Err(_) if point.acknowledged == 0 => {
            counts.recreated.fetch_add(1, Ordering::Relaxed);
            create(place, TableFormat::Reef).map_err(|error| format!("cannot be recreated: {error}"))?
        }
        Err(error) => return Err(format!("does not open: {error}")),
    };
    let there = workload::writes_in(&store).map_err(|error| error.to_string())?;
    let there = there.ok_or("a write is only partly present")?;
    if there < point.acknowledged {
        return Err(format!("{} were acknowledged, {there} are there", point.acknowledged));
    }
    let content = |store: &RocksStore| workload::content(store).map_err(|error| error.to_string());
    if content(&store)? != contents[there as usize] {
        return Err(format!("the content differs from the result of {there} writes"));
    }
    if number.is_multiple_of(8) && there + 1 < contents.len() as u64 {
        counts.written_on.fetch_add(1, Ordering::Relaxed);
        store.apply(&[workload::write(there + 1)], true).map_err(|error| error.to_string())?;
        drop(store);
        let store = reopen(place).map_err(|error| format!("written on, does not open: {error}"))?;
        if content(&store)? != contents[there as usize + 1] {
            return Err(format!("what was written on top of {there} is not there"));
        }
    }
    Ok(())
}

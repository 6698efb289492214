//! Corrupts the files of a closed store, one damage at a time. Each must be rejected on open, detected on read, or
//! harmless.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::{Duration, Instant};

use bytes::Bytes;
use mon_rocksdb::{OpenError, SalvageMethod, TableFormat, create, salvage};
use mon_store::{KvStore, MemoryStore};
use mon_types::kv::{Op, StoreError, Transaction};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::disk::Left;
use super::{SEED, keep_for_inspection, one_in, reopen, setting, workload};
use crate::folder;

/// Environment variable that multiplies the number of damaged bits and positions per file.
const EFFORT: &str = "MON_DAMAGE_EFFORT";
/// The sample has one damage in this many, and at least one of each file.
const SAMPLE_ONE_IN: usize = 3;
const WRITES: u64 = 330;
const WORKERS: usize = 2;
const FAILURES_MAX: usize = 10;
const BLOCK: usize = 4096;

/// A corruption of one file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Damage {
    Bit {
        byte: usize,
        bit: u8,
    },
    Zeros {
        at: usize,
    },
    /// A block holds data from another offset of the file.
    Misdirected {
        from: usize,
        to: usize,
    },
    Cut {
        length: usize,
    },
    Missing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Refused,
    FoundWhenRead,
    Harmless,
}

type Counts = BTreeMap<(String, &'static str), BTreeMap<Outcome, usize>>;
type Content = Vec<(String, String, Bytes)>;

/// The file layout of the store under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// One compacted SST file, and a WAL.
    Compacted,
    /// Overlapping SST files with range tombstones, and a WAL.
    Layered,
    /// An SST file that was flushed while the store was open, as the manifest's last edit, and a WAL after it.
    Flushed,
}

#[test]
fn no_damage_goes_unnoticed() {
    let effort = setting(EFFORT, 1) as usize;
    let counts = Mutex::new(Counts::new());
    let total: usize = [Shape::Compacted, Shape::Layered, Shape::Flushed]
        .into_iter()
        .map(|shape| damage_one_by_one(shape, effort, &counts))
        .sum();
    println!("damages: {total}, each refused, found when read, or harmless");
    for ((file, damage), ends) in counts.into_inner().unwrap() {
        println!("    {file:<12} {damage:<12} {ends:?}");
    }
    assert!(total >= 2000 / one_in(SAMPLE_ONE_IN));
}

/// Regression: RocksDB aborted on the format version 1, and on the flag of a hash index in the properties block.
#[test]
fn damage_of_an_sst_footer_is_harmless_or_detected() {
    const FOOTER: usize = 53;
    let scratch = folder::scratch("mon-faults-");
    let (data, place) = (scratch.path().join("data"), scratch.path().join("damaged"));
    let expected = fill(&data, Shape::Layered);
    let sound = folder::read(&data).unwrap();
    let (path, content) = sound.iter().find(|(path, _)| path.ends_with(".sst")).unwrap();
    let content = content.as_deref().unwrap();
    let footer = content.len() - FOOTER;
    assert!(content[footer + 2] < 0x80, "the offset of the metaindex is a varint of two bytes");
    let metaindex = usize::from(content[footer + 1] & 0x7f) | usize::from(content[footer + 2]) << 7;
    // The restart array and the trailer of the properties block, the checksum type, and the format version.
    for byte in (metaindex - 13..metaindex).chain([footer, content.len() - 12]) {
        for bit in 0..8 {
            let mut damaged = sound.clone();
            damaged.insert(path.clone(), Damage::Bit { byte, bit }.apply(content));
            folder::restore(&damaged, &place);
            open_and_verify(&place, &expected).unwrap();
            let salvaged = folder::scratch("mon-faults-");
            let new = create(salvaged.path(), TableFormat::Reef).unwrap();
            salvage(&place, &salvaged.path().join("scratch"), SalvageMethod::Repair, &new).unwrap();
        }
    }
    // A power cut may leave such a footer in a file that was still being written.
    let mut unfinished = content.to_vec();
    unfinished[content.len() - 12] = 0;
    let mut left = sound.clone();
    left.insert("store.db/000999.sst".into(), Some(unfinished));
    folder::restore(&left, &place);
    assert_eq!(open_and_verify(&place, &expected), Ok(Outcome::Harmless));
}

fn damage_one_by_one(shape: Shape, effort: usize, counts: &Mutex<Counts>) -> usize {
    let scratch = folder::scratch("mon-faults-");
    let data = scratch.path().join("data");
    let expected = fill(&data, shape);
    let sound = folder::read(&data).unwrap();
    let mut rng = ChaCha8Rng::seed_from_u64(setting(SEED, 2));
    let damages: Vec<(String, Damage)> = sound
        .iter()
        .filter_map(|(path, content)| Some((path, content.as_ref()?)))
        .flat_map(|(path, content)| {
            let damages = all_damages(content, effort, &mut rng);
            // The store never reads LOG and OPTIONS. The SST files of the last shape are large and like those of
            // the others.
            let keep = match kind_of(path).as_str() {
                "LOG" | "OPTIONS" => 30,
                "*.sst" | "*.log" if shape == Shape::Flushed => 1,
                _ => usize::MAX,
            };
            let each = damages.len().div_ceil(keep).max(one_in(SAMPLE_ONE_IN));
            damages.into_iter().step_by(each).map(|damage| (path.clone(), damage)).collect::<Vec<_>>()
        })
        .collect();
    let count = damages.len();
    let failures = Mutex::new(Vec::new());
    let (work, waiting) = sync_channel(64);
    let waiting = Mutex::new(waiting);
    std::thread::scope(|scope| {
        for worker in 0..WORKERS {
            let place = scratch.path().join(format!("damaged-{worker}"));
            let (waiting, sound, expected) = (&waiting, &sound, &expected);
            let failures = &failures;
            scope.spawn(move || try_all(waiting, &place, sound, expected, counts, failures));
        }
        damages.into_iter().for_each(|damage| work.send(damage).unwrap());
        drop(work);
    });
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{} of {count} damages:\n{}", failures.len(), failures.join("\n"));
    count
}

/// Creates a closed store of the given shape and returns its content.
fn fill(data: &Path, shape: Shape) -> Content {
    std::fs::create_dir(data).unwrap();
    let expected = MemoryStore::new();
    let mut store = create(data, TableFormat::Reef).unwrap();
    for n in 1..=WRITES {
        if n.is_multiple_of(110) && n < WRITES {
            // Opening flushes the WAL to an SST file.
            drop(store);
            store = reopen(data).unwrap();
        }
        let mut write = workload::write(n);
        if shape != Shape::Compacted {
            let mut plain = Transaction::new();
            let ops = write.ops().iter().filter(|op| !matches!(op, Op::Compact { .. }));
            ops.for_each(|op| plain.push(op.clone()));
            write = plain;
        }
        if shape == Shape::Flushed && n > WRITES - 20 {
            // More than a WAL file holds.
            write.put("p", format!("filler{}", n % 3), vec![n as u8; 500_000]);
        }
        expected.apply(std::slice::from_ref(&write), true).unwrap();
        store.apply(&[write], n.is_multiple_of(3)).unwrap();
    }
    let names = || std::fs::read_dir(data.join("store.db")).unwrap().map(|entry| entry.unwrap().file_name());
    let tables = || names().filter(|name| name.to_string_lossy().ends_with(".sst")).count();
    let deadline = Instant::now() + Duration::from_secs(20);
    while shape == Shape::Flushed && tables() < 3 {
        assert!(Instant::now() < deadline, "no SST file was written");
        std::thread::yield_now();
    }
    drop(store);
    expected.dump()
}

fn all_damages(content: &[u8], effort: usize, rng: &mut ChaCha8Rng) -> Vec<Damage> {
    let length = content.len();
    let mut damages = vec![Damage::Missing];
    if length == 0 {
        return damages;
    }
    let small = length <= 600;
    let edges = (0..length).filter(|byte| small || *byte < 24 || *byte + 80 >= length);
    let bits = edges.collect::<Vec<_>>().into_iter();
    let within: Vec<usize> =
        (0..if small { 0 } else { 120 * effort }).map(|_| rng.random_range(0..length)).collect();
    damages.extend(bits.chain(within).map(|byte| Damage::Bit { byte, bit: rng.random_range(0..8) }));
    let blocks = length.div_ceil(BLOCK);
    damages.extend(evenly(blocks, 24 * effort).map(|block| Damage::Zeros { at: block * BLOCK }));
    if !small {
        damages.extend((0..16 * effort).map(|_| Damage::Zeros { at: rng.random_range(0..length) }));
    }
    if blocks > 2 {
        damages.extend((0..8 * effort).map(|_| {
            let from = rng.random_range(0..blocks - 1);
            let to = (from + rng.random_range(1..blocks - 1)) % (blocks - 1);
            Damage::Misdirected { from: from * BLOCK, to: to * BLOCK }
        }));
    }
    let last = [1, 2, 4, 8, 12, 50].into_iter().filter(|less| *less <= length).map(|less| length - less);
    damages.extend(last.chain([0]).map(|length| Damage::Cut { length }));
    damages.extend(evenly(length / 512, 24 * effort).map(|sector| Damage::Cut { length: sector * 512 }));
    if !small {
        damages.extend((0..12 * effort).map(|_| Damage::Cut { length: rng.random_range(0..length) }));
    }
    damages.retain(|damage| damage.apply(content).as_deref() != Some(content));
    damages
}

/// Returns at most `most` evenly spaced numbers of `0..count`.
fn evenly(count: usize, most: usize) -> impl Iterator<Item = usize> {
    (0..count).step_by(count.div_ceil(most).max(1))
}

impl Damage {
    fn apply(self, content: &[u8]) -> Option<Vec<u8>> {
        let mut content = content.to_vec();
        match self {
            Self::Bit { byte, bit } => content[byte] ^= 1 << bit,
            Self::Zeros { at } => {
                let end = (at + BLOCK).min(content.len());
                content[at..end].fill(0);
            }
            Self::Misdirected { from, to } => content.copy_within(from..from + BLOCK, to),
            Self::Cut { length } => content.truncate(length),
            Self::Missing => return None,
        }
        Some(content)
    }

    fn kind(self) -> &'static str {
        match self {
            Self::Bit { .. } => "bit",
            Self::Zeros { .. } => "zeros",
            Self::Misdirected { .. } => "misdirected",
            Self::Cut { .. } => "cut",
            Self::Missing => "missing",
        }
    }
}

fn try_all(
    waiting: &Mutex<Receiver<(String, Damage)>>,
    place: &Path,
    sound: &Left,
    expected: &Content,
    counts: &Mutex<Counts>,
    failures: &Mutex<Vec<String>>,
) {
    loop {
        let next = waiting.lock().unwrap().recv();
        let Ok((path, damage)) = next else { return };
        if failures.lock().unwrap().len() >= FAILURES_MAX {
            continue;
        }
        let mut damaged = sound.clone();
        let content = sound[&path].as_deref().unwrap();
        match damage.apply(content) {
            Some(content) => damaged.insert(path.clone(), Some(content)),
            None => damaged.remove(&path),
        };
        folder::restore(&damaged, place);
        match open_and_verify(place, expected) {
            Ok(end) => {
                let mut counts = counts.lock().unwrap();
                *counts.entry((kind_of(&path), damage.kind())).or_default().entry(end).or_default() += 1;
            }
            Err(why) => {
                folder::restore(&damaged, place);
                let kept = keep_for_inspection(
                    place,
                    &format!("{}-{damage:?}", path.replace('/', "_")).replace(' ', ""),
                );
                let what = format!("{path} ({} bytes), {damage:?}: {why}; {}", content.len(), kept.display());
                failures.lock().unwrap().push(what);
            }
        }
    }
}

/// Opens and reads the store twice, because opening may itself change files.
fn open_and_verify(place: &Path, expected: &Content) -> Result<Outcome, String> {
    for _ in 0..2 {
        let store = match reopen(place) {
            Ok(store) => store,
            Err(OpenError::Damaged { .. } | OpenError::OtherBackend { .. }) => return Ok(Outcome::Refused),
            Err(error) => return Err(format!("refused, but not as damaged: {error}")),
        };
        match read_all(&store, expected) {
            Ok(None) => {}
            Ok(Some(wrong)) => return Err(format!("returns wrong data: {wrong}")),
            Err(StoreError::Damaged { .. }) => return Ok(Outcome::FoundWhenRead),
            Err(error) => return Err(format!("reading fails, but not as damaged: {error}")),
        }
    }
    Ok(Outcome::Harmless)
}

/// Scans all keys, then reads each key, including deleted ones. Returns the first difference.
fn read_all(store: &dyn KvStore, expected: &Content) -> Result<Option<String>, StoreError> {
    let mut found = Content::new();
    for prefix in ["p", "q"] {
        let page = store.scan(prefix, "", usize::MAX)?;
        found.extend(page.into_iter().map(|(key, value)| (prefix.to_owned(), key, value)));
    }
    if found != *expected {
        return Ok(Some(format!("{} keys in place of {}, or other values", found.len(), expected.len())));
    }
    let removed =
        (0..40).map(|n| ("p", format!("k{n:02}"))).chain((0..WRITES).map(|n| ("q", format!("{n:05}"))));
    for (prefix, key) in removed {
        let there = store.read(prefix, &key)?;
        let wanted = expected.iter().find(|(p, k, _)| (p.as_str(), k) == (prefix, &key));
        if there.as_ref() != wanted.map(|(_, _, value)| value) {
            return Ok(Some(format!("{prefix}/{key}")));
        }
    }
    Ok(None)
}

/// Returns a file's name without its number.
fn kind_of(path: &str) -> String {
    let name = path.rsplit('/').next().unwrap_or(path);
    match name.rsplit_once('.') {
        Some((number, kind)) if number.bytes().all(|byte| byte.is_ascii_digit()) => format!("*.{kind}"),
        Some(_) | None => name.split(['-', '.']).next().unwrap_or(name).to_owned(),
    }
}

//! Copies what is readable of a damaged store into a new one. The damaged store is only read.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use bytes::Bytes;
use mon_store::KvStore;
use mon_types::kv::Transaction;
use mon_types::text;
use rocksdb::{DB, Options};

use crate::integrity::{Integrity, numbered_files};
use crate::mark::{SYNCED_FILE, Synced, SyncedMark};
use crate::open::{STORE_FOLDER, lock};
use crate::open_error::OpenError;
use crate::sst_check::find_damage;
use crate::store::RocksStore;

/// How the files of a damaged store are made to open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SalvageMethod {
    /// Ends the WAL at its first invalid record. The result is the store of an earlier moment.
    TruncateWal,
    /// RocksDB's repair, which takes every readable record and SST file. Old values of keys can reappear.
    Repair,
}

/// The keys between two readable ones, as `prefix/key`. An empty name stands for the start or the end of the store.
pub type LostRange = (String, String);

/// How often a range with unreadable ends is halved in search of readable keys.
const BISECTIONS: u32 = 10;
const TRANSACTION_BYTES: u64 = 1 << 20;

/// Copies the readable keys of the store in `data` into `new`, and returns the unreadable ranges. `scratch` is a new
/// directory on the same file system.
///
/// # Errors
/// [`OpenError::Damaged`] if the method does not suffice.
pub fn salvage(
    data: &Path,
    scratch: &Path,
    method: SalvageMethod,
    new: &RocksStore,
) -> Result<Vec<LostRange>, OpenError> {
    let folder = data.join(STORE_FOLDER);
    let (io, rocksdb) =
        (|error| OpenError::from_io(&folder, &error), |error| OpenError::from_rocksdb(&folder, &error));
    let _lock = lock(&folder)?;
    copy_files(&folder, scratch).map_err(io)?;
    let mut options = Options::default();
    options.set_disable_auto_compactions(true);
    match method {
        SalvageMethod::Repair => {
            // The repair leaves out each SST file that it cannot open, but would abort on these.
            for (_, table) in numbered_files(scratch, ".sst").map_err(io)? {
                if matches!(find_damage(&table), Ok(Some(_))) {
                    std::fs::remove_file(table).map_err(io)?;
                }
            }
            DB::repair(&options, scratch).map_err(rocksdb)?;
        }
        SalvageMethod::TruncateWal => {
            let synced = Synced { sequence: 0, ..SyncedMark::read(&folder).map_err(io)?.unwrap_or_default() };
            match Integrity::check(scratch, Some(synced)).map_err(io)? {
                Integrity::Intact { torn } => Integrity::truncate_tails(&torn).map_err(io)?,
                Integrity::Broken(why) => return Err(OpenError::Damaged { path: folder, why }),
                Integrity::UnknownFormat => {}
            }
        }
    }
    // Opening for writes turns the WAL into an SST file, so reads do not depend on what it has replayed.
    let db = DB::open(&options, scratch).map_err(rocksdb)?;
    let mut copy = Copy {
        db: &db,
        new,
        write: Transaction::new(),
        copied: BTreeSet::new(),
        lost: Vec::new(),
        failure: None,
    };
    copy.range(Vec::new(), vec![0xff], BISECTIONS);
    copy.flush();
    if let Some(why) = copy.failure {
        return Err(OpenError::Failed { path: new.path().into(), why });
    }
    let name =
        |raw: Option<&Vec<u8>>| raw.map(|raw| text::from_bytes(raw).replace('\0', "/")).unwrap_or_default();
    let around =
        |(start, end)| (name(copy.copied.range(..=start).next_back()), name(copy.copied.range(end..).next()));
    let mut lost: Vec<LostRange> = copy.lost.into_iter().map(around).collect();
    lost.dedup();
    Ok(lost)
}

/// SST files never change, so they are hard links. Closing a copy of `LOCK` would release the lock.
fn copy_files(folder: &Path, scratch: &Path) -> io::Result<()> {
    std::fs::create_dir(scratch)?;
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let (from, to) = (entry.path(), scratch.join(entry.file_name()));
        let is_skipped =
            ["LOCK", SYNCED_FILE].iter().any(|name| entry.file_name() == *name) || !from.is_file();
        if is_skipped
            || from.extension().is_some_and(|it| it == "sst") && std::fs::hard_link(&from, &to).is_ok()
        {
            continue;
        }
        // The part before a bad sector is still of use.
        match io::copy(&mut std::fs::File::open(&from)?, &mut std::fs::File::create(&to)?) {
            Err(error) if error.raw_os_error() != Some(rustix::io::Errno::IO.raw_os_error()) => {
                return Err(error);
            }
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

struct Copy<'a> {
    db: &'a DB,
    new: &'a RocksStore,
    write: Transaction,
    copied: BTreeSet<Vec<u8>>,
    /// Ranges of raw keys, in order. Their ends may be midpoints instead of stored keys.
    lost: Vec<(Vec<u8>, Vec<u8>)>,
    failure: Option<String>,
}

impl Copy<'_> {
    /// An iterator ends at the first corrupt block. So the range is read from both ends, and what remains is halved.
    fn range(&mut self, mut start: Vec<u8>, mut end: Vec<u8>, bisections: u32) {
        let mut cursor = self.db.raw_iterator();
        cursor.seek(&start);
        while let Some((key, value)) = cursor.item().filter(|(key, _)| **key <= *end) {
            self.put(key, value);
            start = key.to_vec();
            cursor.next();
        }
        if cursor.status().is_ok() {
            return;
        }
        let mut cursor = self.db.raw_iterator();
        cursor.seek_for_prev(&end);
        while let Some((key, value)) = cursor.item().filter(|(key, _)| **key >= *start) {
            self.put(key, value);
            end = key.to_vec();
            cursor.prev();
        }
        if cursor.status().is_ok() {
            return;
        }
        let middle = middle(&start, &end);
        if bisections > 0 && start < middle && middle < end {
            self.range(start, middle.clone(), bisections - 1);
            return self.range(middle, end, bisections - 1);
        }
        self.lost.push((start, end));
    }

    fn put(&mut self, raw: &[u8], value: &[u8]) {
        self.copied.insert(raw.to_vec());
        if let Some((prefix, key)) = text::from_bytes(raw).split_once('\0') {
            self.write.put(prefix, key, Bytes::copy_from_slice(value));
        }
        if self.write.size_bytes() >= TRANSACTION_BYTES {
            self.flush();
        }
    }

    fn flush(&mut self) {
        if let Err(error) = self.new.apply(&[std::mem::take(&mut self.write)], false) {
            self.failure.get_or_insert_with(|| error.to_string());
        }
    }
}

/// Returns the key halfway between two keys.
fn middle(start: &[u8], end: &[u8]) -> Vec<u8> {
    let common = start.iter().zip(end).take_while(|(a, b)| a == b).count();
    let number =
        |key: &[u8]| u128::from_be_bytes(std::array::from_fn(|at| *key.get(common + at).unwrap_or(&0)));
    [&start[..common], &number(start).midpoint(number(end)).to_be_bytes()].concat()
}

//! Integrity check of a closed store: does it still have every change that reached the disk? The check reads the
//! files before RocksDB opens them.
//!
//! ```text
//! changes   1 ................. 700 | 701 ... 912 | 913 ... 1004 | (torn)
//!           in SSTs, per MANIFEST     7.log         9.log
//!           or SYNCED
//!                                              SYNCED: at least up to 950
//! ```
//! RocksDB checks each file on its own: it treats an invalid record as the end of a WAL file or manifest, and does
//! not notice a missing WAL file. That is right after a power cut, where such records are unacknowledged writes,
//! and wrong for corruption. Two things distinguish the cases: sequence numbers have no gaps, and
//! [`SyncedMark`](crate::mark) records how far they were synced.
//!
//! A torn tail is truncated here, because RocksDB does not always do so: it rejects a manifest with a torn record
//! of full length, and skips a run of zeros in a WAL file.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use crate::batch::Batch;
use crate::log_file::{LogFile, UnknownFormat};
use crate::manifest::Manifest;
use crate::mark::Synced;
use crate::sst_check;

/// Result of the check.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Integrity {
    /// Nothing is missing. The listed tails are torn writes that were never acknowledged.
    Intact { torn: Vec<Tail> },
    /// Changes are missing.
    Broken(String),
    /// A format that moncluster does not write, so only RocksDB can check it.
    UnknownFormat,
}

/// A file with a torn tail, and the length to truncate it to.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Tail {
    path: PathBuf,
    length: u64,
}

impl Integrity {
    /// Checks the files of a store that no process has open.
    pub(crate) fn check(folder: &Path, synced: Option<Synced>) -> io::Result<Self> {
        let Some((number, path)) = current_manifest(folder)? else { return Ok(Self::UnknownFormat) };
        let content = match std::fs::read(&path) {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::UnknownFormat),
            Err(error) => return Err(error),
        };
        // A power cut may have left anything in an SST file that the manifest does not list.
        let manifest = LogFile::scan(&content, number).and_then(|edits| Manifest::from_edits(&edits.records));
        let tables = manifest.unwrap_or_default().tables;
        for (number, path) in numbered_files(folder, ".sst")? {
            if tables.contains(&number)
                && let Some(what) = sst_check::find_damage(&path)?
            {
                return Ok(Self::Broken(format!("{number:06}.sst has {what}")));
            }
        }
        // Read one file at a time: there may be dozens.
        let mut failure = Ok(());
        let logs = log_files(folder)?.into_iter().map_while(|(number, path)| {
            let content = std::fs::read(&path).map_err(|error| failure = Err(error)).ok()?;
            Some((number, path, content))
        });
        let history = check_files((number, path, &content), logs, synced).unwrap_or(Self::UnknownFormat);
        failure.map(|()| history)
    }

    /// Truncates torn tails.
    pub(crate) fn truncate_tails(torn: &[Tail]) -> io::Result<()> {
        for Tail { path, length } in torn {
            let file = OpenOptions::new().write(true).open(path)?;
            file.set_len(*length)?;
            file.sync_all()?;
        }
        Ok(())
    }
}

/// Returns the number and path of the manifest that CURRENT names, or `None` if it names none.
pub(crate) fn current_manifest(folder: &Path) -> io::Result<Option<(u64, PathBuf)>> {
    let current = match std::fs::read(folder.join("CURRENT")) {
        Ok(current) => current,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let number = std::str::from_utf8(&current).ok().and_then(|name| {
        let digits = name.strip_suffix('\n')?.strip_prefix("MANIFEST-")?;
        digits.parse().ok()
    });
    Ok(number.map(|number: u64| (number, folder.join(format!("MANIFEST-{number:06}")))))
}

/// Syncs a file and returns the length that is known to be on disk.
pub(crate) fn synced_length(file: &File) -> io::Result<u64> {
    // The length comes first: bytes that are added during the sync may not be on disk after it.
    let length = file.metadata()?.len();
    file.sync_data()?;
    Ok(length)
}

/// Lists the WAL files, sorted by number.
pub(crate) fn log_files(folder: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    numbered_files(folder, ".log")
}

pub(crate) fn numbered_files(folder: &Path, suffix: &str) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).and_then(|name| name.strip_suffix(suffix));
        if let Some(number) = name.and_then(|digits| digits.parse().ok()) {
            files.push((number, path));
        }
    }
    files.sort();
    Ok(files)
}

fn check_files(
    (number, path, content): (u64, PathBuf, &[u8]),
    logs: impl IntoIterator<Item = (u64, PathBuf, Vec<u8>)>,
    synced: Option<Synced>,
) -> Result<Integrity, UnknownFormat> {
    let broken = |why: String| Ok(Integrity::Broken(why));
    let edits = LogFile::scan(content, number)?;
    if let Some(synced) = synced {
        if number < synced.manifest {
            return broken(format!("CURRENT names manifest {number}, but {} is newer", synced.manifest));
        }
        if number == synced.manifest && (edits.end as u64) < synced.manifest_bytes {
            let Synced { manifest_bytes, .. } = synced;
            return broken(format!(
                "MANIFEST-{number:06} is valid up to byte {}, but {manifest_bytes} were on disk already",
                edits.end
            ));
        }
    }
    let mut torn = Vec::new();
    if edits.is_torn() {
        torn.push(Tail { path, length: edits.end as u64 });
    }
    let manifest = Manifest::from_edits(&edits.records)?;
    let in_tables = manifest.last_sequence.max(synced.map_or(0, |synced| synced.retired));
    let mut last = manifest.last_sequence;
    let mut expected = None;
    let mut ended = false;
    let mut gap = None;
    for (number, path, content) in logs.into_iter().filter(|(number, ..)| *number >= manifest.log_number) {
        let log = LogFile::scan(&content, number)?;
        let mut end = if ended { 0 } else { log.end };
        for (place, record) in log.records.iter().enumerate() {
            if ended {
                break;
            }
            let Some((first, count)) = Batch::sequence_range(record) else {
                return broken(format!("{number:06}.log holds an invalid write batch"));
            };
            let fits = match expected {
                // Only the mark records where the WAL's sequence numbers begin.
                None => first <= in_tables + 1 || (log.is_numbered && synced.is_none()),
                Some(expected) => first == expected,
            };
            // WAL files are synced together. A power cut may lose the tail of one and keep the next one, which was
            // started meanwhile. Neither was acknowledged; otherwise the check against the mark below fails.
            if !fits {
                let before = expected.unwrap_or(in_tables + 1);
                let why = format!("changes {before} to {} are missing before {number:06}.log", first - 1);
                if place > 0 || synced.is_none() {
                    return broken(why);
                }
                gap = Some(why);
                (ended, end) = (true, 0);
                break;
            }
            expected = Some(first + count);
            last = last.max((first + count).saturating_sub(1));
        }
        // A torn write ends the WAL. Everything after it was written later, and never acknowledged either.
        ended |= log.is_torn();
        if log.records.is_empty() {
            end = 0;
        }
        if end < log.length {
            torn.push(Tail { path, length: end as u64 });
        }
    }
    // The WAL overrides the SST files, so it must reach at least as far as they do. A program that has opened the
    // store since, with a new manifest, continues from the sequence numbers of the SST files.
    if expected.is_none() || synced.is_some_and(|synced| number > synced.manifest) {
        last = last.max(in_tables);
    }
    match synced {
        Some(synced) if last < synced.sequence => {
            let end =
                || format!("it ends with change {last}, but change {} was on disk already", synced.sequence);
            broken(gap.unwrap_or_else(end))
        }
        // Without a mark, RocksDB's own check is the stricter one for manifests.
        None => Ok(Integrity::Intact { torn: Vec::new() }),
        Some(_) => Ok(Integrity::Intact { torn }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_file::tests::encode_log;

    const MANIFEST: u64 = 5;

    /// Builds a manifest: WAL files from 7 on are needed, and changes up to 700 are in SST files.
    fn manifest() -> Vec<u8> {
        encode_log(&[&[2, 7, 4, 0xbc, 5]])
    }

    fn log(batches: &[(u64, u32)]) -> Vec<u8> {
        let records: Vec<Vec<u8>> = batches
            .iter()
            .map(|(first, count)| [&first.to_le_bytes()[..], &count.to_le_bytes()].concat())
            .collect();
        encode_log(&records.iter().map(Vec::as_slice).collect::<Vec<_>>())
    }

    fn synced(sequence: u64) -> Option<Synced> {
        Some(Synced { sequence, manifest: MANIFEST, manifest_bytes: manifest().len() as u64, retired: 0 })
    }

    fn check_logs(manifest: &[u8], logs: &[(u64, Vec<u8>)], synced: Option<Synced>) -> Integrity {
        let logs: Vec<_> = logs
            .iter()
            .map(|(number, content)| (*number, number.to_string().into(), content.clone()))
            .collect();
        check_files((MANIFEST, "m".into(), manifest), logs, synced).unwrap()
    }

    fn is_broken(history: &Integrity, by: &str) -> bool {
        matches!(history, Integrity::Broken(why) if why.contains(by))
    }

    #[test]
    fn contiguous_sequence_up_to_the_mark_is_intact() {
        let logs = [(6, log(&[(1, 1)])), (7, log(&[(701, 3), (704, 0), (704, 1)])), (9, log(&[(705, 2)]))];
        let whole = Integrity::Intact { torn: Vec::new() };
        assert_eq!(check_logs(&manifest(), &logs, synced(706)), whole);
        assert_eq!(check_logs(&manifest(), &[], synced(700)), whole);
        // Changes that are in both an SST file and the WAL, after a power cut during a flush.
        assert_eq!(check_logs(&manifest(), &[(7, log(&[(690, 11)]))], synced(700)), whole);
        assert!(is_broken(&check_logs(&manifest(), &logs, synced(707)), "ends with change 706"));
    }

    #[test]
    fn wal_is_required_after_the_retired_sequence() {
        let mark = |sequence, retired| synced(sequence).map(|synced| Synced { retired, ..synced });
        let logs = [(7, log(&[(5001, 3), (5004, 2)])), (8, log(&[(5006, 2)]))];
        let whole = Integrity::Intact { torn: Vec::new() };
        assert_eq!(check_logs(&manifest(), &logs, mark(5007, 5000)), whole);
        assert_eq!(check_logs(&manifest(), &logs[1..], mark(5007, 5005)), whole);
        assert_eq!(check_logs(&manifest(), &[], mark(5005, 5005)), whole);
        assert!(is_broken(
            &check_logs(&manifest(), &logs[1..], mark(5007, 5000)),
            "5001 to 5005 are missing"
        ));
        let part = [(7, log(&[(5001, 3)]))];
        assert!(is_broken(&check_logs(&manifest(), &part, mark(5005, 5005)), "ends with change 5003"));
        let older = mark(5005, 5005).map(|synced| Synced { manifest: MANIFEST - 1, ..synced });
        assert_eq!(check_logs(&manifest(), &[(7, log(&[(701, 3)]))], older), whole);
    }

    #[test]
    fn a_missing_log_is_noticed() {
        let logs = [(7, log(&[(701, 3)])), (9, log(&[(704, 2)])), (11, log(&[(706, 2)]))];
        assert!(is_broken(
            &check_logs(&manifest(), &logs[1..], synced(705)),
            "changes 701 to 703 are missing"
        ));
        let without = [logs[0].clone(), logs[2].clone()];
        assert!(is_broken(&check_logs(&manifest(), &without, None), "changes 704 to 705 are missing"));
        assert!(is_broken(&check_logs(&manifest(), &logs[..2], synced(707)), "ends with change 705"));
    }

    #[test]
    fn torn_wal_is_truncated_with_all_later_writes() {
        let (whole, mut torn) = (log(&[(701, 3)]), log(&[(701, 3), (704, 2)]));
        torn[whole.len() + 9] ^= 1;
        let logs = [(7, torn), (9, log(&[(706, 2)]))];
        let tails =
            vec![Tail { path: "7".into(), length: whole.len() as u64 }, Tail { path: "9".into(), length: 0 }];
        assert_eq!(check_logs(&manifest(), &logs, synced(703)), Integrity::Intact { torn: tails });
        assert!(is_broken(&check_logs(&manifest(), &logs, synced(704)), "ends with change 703"));
    }

    #[test]
    fn torn_manifest_is_truncated_and_damaged_one_rejected() {
        let mut longer = manifest();
        longer.extend([0; 30]);
        let tails = vec![Tail { path: "m".into(), length: manifest().len() as u64 }];
        assert_eq!(check_logs(&longer, &[], synced(700)), Integrity::Intact { torn: tails });
        assert_eq!(check_logs(&longer, &[], None), Integrity::Intact { torn: Vec::new() });
        let mut damaged = manifest();
        damaged[9] ^= 1;
        assert!(is_broken(&check_logs(&damaged, &[], synced(0)), "is valid up to byte 0"));
        let newer = Synced { manifest: MANIFEST + 1, ..synced(0).unwrap() };
        assert!(is_broken(&check_logs(&manifest(), &[], Some(newer)), "6 is newer"));
    }

    /// Regression, found by a power cut test: the tail of a WAL file was lost, the next file was not, and the whole
    /// store was rejected.
    #[test]
    fn wal_file_after_a_lost_tail_is_truncated() {
        let logs = [(7, log(&[(701, 10)])), (9, log(&[(721, 5)]))];
        let paths = logs.map(|(number, content)| (number, PathBuf::from(format!("{number}.log")), content));
        let check =
            |synced| check_files((MANIFEST, PathBuf::new(), &manifest()), paths.clone(), synced).unwrap();
        let torn = vec![Tail { path: "9.log".into(), length: 0 }];
        assert_eq!(check(synced(710)), Integrity::Intact { torn });
        assert!(
            matches!(check(synced(711)), Integrity::Broken(why) if why.contains("711 to 720 are missing"))
        );
        assert!(matches!(check(None), Integrity::Broken(why) if why.contains("711 to 720 are missing")));
    }
}

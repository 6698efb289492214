//! Power cuts and file damage on a real store: they must be harmless or detected.
//!
//! ```text
//!  a process with the real store and writer, under strace      recording.rs, workload.rs
//!        | every call that changes files, and every acknowledgement
//!        v
//!  a disk that is cut off after each call                      disk.rs
//!        | un-synced data and names lost, torn, scattered
//!        v
//!  the store is opened again and compared                      crash.rs
//! ```
//! `damage.rs` does the same with single corruptions of a closed store. docs/internals/testing.md describes longer
//! runs.
//!
//! `disk.rs` models what POSIX allows a power cut to leave, and no file system under a monitor does worse. The
//! writes before the cut are not modelled: they are the process's real system calls. Three checks ensure that none
//! is missed: the replayed files must finally equal the real ones, an unknown system call fails the test, and so
//! does a writable mapping.

mod crash;
mod damage;
mod disk;
mod recording;
mod workload;

use std::path::{Path, PathBuf};

use mon_rocksdb::{OpenError, RocksStore, TableFormat, open};

use crate::folder;

/// Environment variable with the seed of random cuts and damage.
const SEED: &str = "MON_TEST_SEED";

/// Returns N where one in N cuts or damages is tested: `sample`, or 1 if all are requested.
fn one_in(sample: usize) -> usize {
    if std::env::var_os("MON_ALL_CRASH_POINTS").is_some() { 1 } else { sample }
}

/// Returns the number in an environment variable.
fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap())
}

fn reopen(data: &Path) -> Result<RocksStore, OpenError> {
    open(data, TableFormat::Reef)
}

/// Copies the files of a failing test for inspection, and returns the copy's path.
fn keep_for_inspection(data: &Path, name: &str) -> PathBuf {
    let kept = std::env::temp_dir().join(format!("mon-faults-{}-{name}", std::process::id()));
    folder::restore(&folder::read(data).unwrap(), &kept);
    kept
}

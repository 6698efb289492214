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

fn reopen(data: &Path) -> Result<RocksStore, OpenError> {
    open(data, TableFormat::Reef)
}

/// Copies the files of a failing test for inspection, and returns the copy's path.
fn keep_for_inspection(data: &Path, name: &str) -> PathBuf {
    let kept = std::env::temp_dir().join(format!("mon-faults-{}-{name}", std::process::id()));
    folder::restore(&folder::read(data).unwrap(), &kept);
    kept
}

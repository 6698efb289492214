//! The files of a store that is in use.

use std::path::Path;

use crate::folder::{self, Files};

/// Reads the files of a store, except RocksDB's info log. A store that was just opened may still be deleting and
/// compacting files, so this repeats until two reads are equal.
pub(crate) fn read_stable(data: &Path) -> Files {
    let mut last = None;
    for _ in 0..10_000 {
        let mut seen = folder::read(data).ok();
        seen.iter_mut()
            .for_each(|files| files.retain(|path, content| content.is_none() || !path.contains("/LOG")));
        match seen {
            Some(files) if last.as_ref() == Some(&files) => return files,
            seen => last = seen,
        }
        std::thread::yield_now();
    }
    panic!("the files of {} keep changing", data.display());
}

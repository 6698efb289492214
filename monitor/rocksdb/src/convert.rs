//! Rewrites SST files that RocksDB before 6.27 cannot read. moncluster 0.2.0 wrote them at release 17.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use mon_types::kv::StoreError;
use rocksdb::{BottommostLevelCompaction, CompactOptions, DB};

use crate::damage::check_compactions;
use crate::sst_check::FOOTER_BYTES;

/// The footer of an SST file starts with the type of its checksums.
const XXH3: u8 = 4;

/// Compacts the whole database if a file has XXH3 checksums. Returns whether one had.
pub(crate) fn rewrite_xxh3_tables(db: &DB) -> Result<bool, StoreError> {
    let files = db.live_files().map_err(|error| StoreError::Backend(error.to_string()))?;
    // A compaction may delete a file meanwhile.
    if !files.iter().any(|file| has_xxh3(&db.path().join(file.name.trim_start_matches('/'))).unwrap_or(false))
    {
        return Ok(false);
    }
    let mut options = CompactOptions::default();
    options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
    db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &options);
    check_compactions(db).map(|()| true)
}

fn has_xxh3(path: &Path) -> io::Result<bool> {
    let (file, mut kind) = (File::open(path)?, [0]);
    file.read_exact_at(&mut kind, file.metadata()?.len().saturating_sub(FOOTER_BYTES))?;
    Ok(kind == [XXH3])
}

#[cfg(test)]
mod tests {
    use mon_store::KvStore;
    use mon_types::kv::{KvRead, Transaction};

    use crate::TableFormat;

    #[test]
    fn newer_tables_are_rewritten_once_also_in_a_copy_without_its_lock_file() {
        let (data, mut write) = (tempfile::tempdir().unwrap(), Transaction::new());
        write.put("kv", "key", "value");
        crate::create(data.path(), TableFormat::Reef).unwrap().apply(&[write], true).unwrap();
        drop(crate::open(data.path(), TableFormat::Reef).unwrap());
        std::fs::remove_file(data.path().join("store.db/LOCK")).unwrap();
        drop(crate::peek(data.path()).unwrap());
        for is_needed in [true, false] {
            let store = crate::open(data.path(), TableFormat::Pacific).unwrap();
            assert_eq!(store.rewrite_xxh3_tables().unwrap(), is_needed);
            assert_eq!(store.read("kv", "key").unwrap().unwrap(), "value");
        }
    }
}

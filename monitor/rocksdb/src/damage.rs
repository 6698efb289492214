//! The `DAMAGED` file, which records corruption that an open store has met. RocksDB finds a corrupt block only when it
//! reads that block, so a restart would forget it.

use std::path::Path;

use mon_types::kv::StoreError;
use rocksdb::{DB, WriteBatch, WriteOptions};

use crate::raw::to_store_error;

/// Name of the file in the database directory.
pub const DAMAGED_FILE: &str = "DAMAGED";

/// Records an error if it is the first corruption.
pub(crate) fn record(folder: &Path, error: &StoreError) {
    if let (StoreError::Damaged { what, why }, None) = (error, recorded(folder)) {
        // The caller reports the error itself.
        let _ = std::fs::write(folder.join(DAMAGED_FILE), format!("{what}: {why}\n"));
    }
}

pub(crate) fn recorded(folder: &Path) -> Option<String> {
    std::fs::read_to_string(folder.join(DAMAGED_FILE)).ok().map(|text| text.trim().to_owned())
}

/// Fails if a compaction has failed. RocksDB's C interface shows that only as a counter, and as the error of later
/// writes.
pub(crate) fn check_compactions(db: &DB) -> Result<(), StoreError> {
    if db.property_int_value("rocksdb.background-errors").ok().flatten().unwrap_or(0) == 0 {
        return Ok(());
    }
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    let result =
        db.write_opt(WriteBatch::default(), &options).map_err(|error| to_store_error("a compaction", &error));
    result.inspect_err(|error| record(db.path(), error))
}

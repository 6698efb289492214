//! RocksDB options and the SST file format.
//!
//! The binding has no setter for the SST checksum type, but RocksDB reads options from a text file, so the options
//! are given in that format.

use std::path::Path;
use std::time::Duration;

use rocksdb::{Cache, ColumnFamilyDescriptor, Env, Options};

use crate::content::PARK_TIME;
use crate::open_error::OpenError;

/// Who writes the WAL. The files have the same format, so a store can be opened with either.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WalWriter {
    /// The monitor, which is faster.
    Moncluster {
        /// How long large values may stay in the WAL before they go to an SST file. Zero disables parking.
        park_time: Duration,
    },
    /// RocksDB, as in ceph-mon.
    RocksDb,
}

impl Default for WalWriter {
    fn default() -> Self {
        Self::Moncluster { park_time: PARK_TIME }
    }
}

/// The format of new SST files. All formats can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableFormat {
    /// Readable by RocksDB 6.8 (Ceph 16) and that of Ceph 17: format 2, CRC-32C.
    Pacific,
    /// As written by RocksDB 7.9 (Ceph 18 and 20): format 5, XXH3.
    Reef,
}

impl TableFormat {
    /// Returns the format for a cluster that may include daemons of this Ceph release (16 to 20).
    #[must_use]
    pub fn for_release(release: u8) -> Self {
        if release <= 17 { Self::Pacific } else { Self::Reef }
    }

    fn options_text(self) -> &'static str {
        match self {
            Self::Pacific => "checksum=kCRC32c\n  format_version=2\n",
            Self::Reef => "checksum=kXXH3\n  format_version=5\n",
        }
    }
}

/// * `PointInTime`: when a power cut loses unsynced writes, all up to some point survive and none after it.
/// * `max_open_files`: all files are opened with the store, so that a missing one is noticed then.
/// * `write_buffer_size`: fits the content of a WAL file. The memtable is filled only during a flush.
/// * `compression`: the cluster log is most of what is written, and compresses well. Unmodified Ceph reads LZ4.
/// * `filter_policy`: most reads are for keys that do not exist, which bloom filters answer without a search.
/// * `level0_*`, `*_base`: each compaction of new SST files rewrites the whole base level, so that must be small
///   too.
/// * `max_background_compactions`, `level0_*_writes_trigger`: each WAL file becomes a level-0 file, also during a
///   full compaction that takes minutes. From 32 files on a second thread merges them, long before writes must wait.
/// * `block_size_deviation`: a counter never shares a block with a map of megabytes, which each read would have to
///   decompress.
/// * `info_log_level`: nothing is logged after startup. On a full disk RocksDB would log the failed compaction, and
///   a build with assertions can abort when it cannot write its info log. The next flush reports such errors.
/// * The rest: an idle monitor writes nothing, and keeps little of RocksDB's info log.
const OPTIONS: &str = r#"[Version]
  rocksdb_version=6.8.1
  options_file_version=1.1
[DBOptions]
  wal_recovery_mode=kPointInTimeRecovery
  paranoid_checks=true
  max_open_files=-1
  max_background_flushes=1
  max_background_compactions=2
  allow_concurrent_memtable_write=false
  stats_dump_period_sec=0
  stats_persist_period_sec=0
  info_log_level=HEADER_LEVEL
  keep_log_file_num=2
  max_log_file_size=1048576
[CFOptions "default"]
  compression=kLZ4Compression
  write_buffer_size=33554432
  level_compaction_dynamic_level_bytes=true
  level0_file_num_compaction_trigger=16
  level0_slowdown_writes_trigger=256
  level0_stop_writes_trigger=320
  max_bytes_for_level_base=33554432
  target_file_size_base=8388608
  table_factory=BlockBasedTable
[TableOptions/BlockBasedTable "default"]
  filter_policy=bloomfilter:10:false
  block_size_deviation=99
  "#;

const BLOCK_CACHE_BYTES: usize = 8 << 20;

/// The arguments of `DB::open_cf_descriptors`.
pub(crate) struct Setup {
    pub(crate) options: Options,
    pub(crate) families: Vec<ColumnFamilyDescriptor>,
}

/// Builds the options for opening `store`. Creates and removes the temporary directory `scratch`.
pub(crate) fn setup(format: TableFormat, store: &Path, scratch: &Path) -> Result<Setup, OpenError> {
    let loaded = write_and_load(format, store, scratch);
    let removed = std::fs::remove_dir_all(scratch);
    let setup = loaded?;
    removed.map_err(|error| OpenError::from_io(store, &error))?;
    Ok(setup)
}

fn write_and_load(format: TableFormat, store: &Path, scratch: &Path) -> Result<Setup, OpenError> {
    let io = |error| OpenError::from_io(store, &error);
    let rocksdb = |error| OpenError::from_rocksdb(store, &error);
    std::fs::create_dir_all(scratch).map_err(io)?;
    let text = format!("{OPTIONS}{}", format.options_text());
    std::fs::write(scratch.join("OPTIONS-000001"), text).map_err(io)?;
    let cache = Cache::new_lru_cache(BLOCK_CACHE_BYTES);
    let env = Env::new().map_err(rocksdb)?;
    let (options, families) = Options::load_latest(scratch, env, false, cache).map_err(rocksdb)?;
    Ok(Setup { options, families })
}

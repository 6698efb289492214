//! The RocksDB store. It has the layout of ceph-mon's store, so Ceph's tools and daemons read what moncluster
//! wrote, and vice versa. This is the only crate that links C++.
//!
//! ```text
//! <mon data>/kv_backend     "rocksdb\n"
//! <mon data>/store.db/      RocksDB, default column family, bytewise order, LZ4
//!     key = prefix | NUL | key
//! <mon data>/store.db/SYNCED  how much is synced to disk, see mark.rs
//! <mon data>/store.db/DAMAGED the first corruption that was met, see damage.rs
//! <mon data>/store.db/SPARE   a WAL file kept for reuse, see wal.rs
//! ```
//!
//! Other files of the data directory (`keyring`, `min_mon_release` ...) belong to the daemon.

mod store;

mod batch;
mod compaction;
mod content;
mod convert;
mod damage;
mod flusher;
mod free_space;
mod in_use;
mod integrity;
mod log_file;
mod log_writer;
mod manifest;
mod mark;
mod net_effect;
mod open;
mod open_error;
mod options;
mod parked;
mod raw;
mod recent;
mod rocksdb_wal;
mod salvage;
mod snapshot;
mod sst_check;
mod sst_writer;
mod wal;

pub use damage::DAMAGED_FILE;
pub use mark::SYNCED_FILE;
pub use open::{ReadOnlyStore, copy, create, open, open_with, peek, store_exists};
pub use open_error::OpenError;
pub use options::{TableFormat, WalWriter};
pub use salvage::{LostRange, SalvageMethod, salvage};
pub use snapshot::Snapshot;
pub use store::RocksStore;

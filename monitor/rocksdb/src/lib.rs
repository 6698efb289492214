//! The RocksDB store, in the layout of Ceph's monitors, so that stock tools and stock daemons read what we
//! wrote and the other way round. The only crate that links C++.
//!
//! ```text
//! <mon data>/kv_backend     "rocksdb\n"
//! <mon data>/store.db/      RocksDB, default column family, bytewise order, LZ4
//!     key = prefix | NUL | key
//! <mon data>/store.db/SYNCED  up to where it is on disk, see mark.rs
//! <mon data>/store.db/SPARE   a log that will be written over, see journal.rs
//! ```
//!
//! Other files of the data directory (`keyring`, `min_mon_release` ...) belong to the daemon.

mod store;

mod batch;
mod compaction;
mod content;
mod flusher;
mod history;
mod in_use;
mod journal;
mod log_file;
mod log_writer;
mod manifest;
mod mark;
mod net_effect;
mod next_table;
mod open;
mod open_error;
mod options;
mod parked;
mod raw;
mod recent;
mod snapshot;

pub use mark::SYNCED_FILE;
pub use open::{ReadOnlyStore, create, is_made, open, peek};
pub use open_error::OpenError;
pub use options::TableFormat;
pub use snapshot::Snapshot;
pub use store::RocksStore;
